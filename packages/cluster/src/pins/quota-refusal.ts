/** Explains with figures why a quota has refused a pin. */
import {
  type AbortOptions,
  type Consensus,
  type PinRequest,
  QUOTA_REFUSALS,
  QuotaExceededError,
} from '@pinset/interface'
import { bytesText, usageText } from '@pinset/model'

/** @param reason - of a refused outcome. @throws {QuotaExceededError} when a quota has caused the refusal. */
export async function throwIfOverQuota(
  consensus: Pick<Consensus, 'state'>,
  { cid, owner = '', bytes }: PinRequest,
  reason: string,
  { signal }: AbortOptions = {},
): Promise<void> {
  if (reason !== QUOTA_REFUSALS.pins && reason !== QUOTA_REFUSALS.bytes) return
  let message: string
  try {
    await using view = await consensus.state({ signal })
    const size = bytes ?? (await view.find([cid])).at(0)?.pin.bytes
    const option = reason === QUOTA_REFUSALS.pins ? '--max-pins' : '--max-bytes'
    message =
      `${cid.toString()}${size === undefined ? '' : ` (${bytesText(size)})`} does not fit into the quota of ${owner}, who uses ${usageText(await view.usage(owner))}. ` +
      `Remove pins or old versions, or ask an administrator to raise the quota with \`pinset users set NAME ${option}\``
  } catch {
    // The refusal is certain. A failed read must not turn it into an unknown outcome.
    message = `${cid.toString()} was not pinned: ${reason}`
  }
  throw new QuotaExceededError(message)
}
