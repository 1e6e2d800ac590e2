/** Ends an upload as soon as it is larger than the rest of its owner's quota. The state machine checks the exact size later, when the root is pinned. */
import { type AbortOptions, type Cluster, QuotaExceededError } from '@pinset/interface'
import { bytesText, ownerToName } from '@pinset/model'

/** For the header of a CAR file, and the CIDs of its blocks. */
const OVERHEAD_BYTES = 64 << 10

/** Passes on chunks, and counts the chunks of all calls together. @throws {QuotaExceededError} when they are too many. */
export type ByteMeter = (chunks: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>

/** Creates the meter for one upload. */
export async function createQuotaMeter(cluster: Cluster, owner: string, options: AbortOptions): Promise<ByteMeter> {
  await using view = await cluster.state({ signal: options.signal })
  const { bytes, maxBytes } = await view.usage(owner)
  if (maxBytes === null) return (chunks) => chunks
  const leftBytes = Math.max(0, maxBytes - bytes)
  let receivedBytes = 0
  return async function* (chunks) {
    for await (const chunk of chunks) {
      receivedBytes += chunk.byteLength
      if (receivedBytes > leftBytes + OVERHEAD_BYTES)
        throw new QuotaExceededError(
          `the upload is too large for the quota of ${ownerToName(owner)}, which has ${bytesText(leftBytes)} of ${bytesText(maxBytes)} left; ${bytes === 0 ? '' : 'remove some pins, or '}ask an administrator for a larger quota`,
        )
      yield chunk
    }
  }
}
