/** `--private` changes one pin. The content is private only if no other pin publishes it. */
import type { ContentVisibility } from '@pinset/interface'
import { visibilityOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { refusal } from '../command-error.ts'
import type { Context } from '../context.ts'
import { commandText, requestText, versionText } from '../output/format.ts'

/** A CID, and how the person knows it. */
interface Labelled {
  readonly cid: CID
  readonly label: string
}

/**
 * Asks the cluster whether other pins publish this content. Call this after the write.
 *
 * @returns a sentence for each of these pins whose content is public.
 */
export async function findStillPublic<Pin extends Labelled>(
  context: Context,
  pins: readonly Pin[],
): Promise<ReadonlyMap<Pin, string>> {
  const reasons = new Map<Pin, string>()
  for (const pin of pins) {
    const found = await context.client.visibility(pin.cid, { consistency: 'linearizable' })
    if (found.uncheckedPeers !== undefined) {
      context.note(
        `warning: a public folder may still contain ${pin.label}: ${found.uncheckedPeers.join(', ')} cannot tell; repeat this command later, or check the public folders yourself if a peer uses a Kubo`,
      )
    }
    if (found.visibility === 'public') {
      reasons.set(pin, `${pin.label} is still public, because ${await reasonText(context, found)}`)
    }
  }
  return reasons
}

/** @throws {CommandError} when `findStillPublic` has found a reason. */
export function failIfStillPublic(reasons: ReadonlyMap<unknown, string>): void {
  const [first, ...details] = reasons.values()
  if (first !== undefined) throw refusal(first, details)
}

/**
 * Checks after a write that `--private` has had its effect. Does nothing without this flag.
 *
 * @throws {CommandError} when another pin keeps some of the content public.
 */
export async function checkPrivate(
  context: Context,
  flags: { readonly private?: boolean },
  pins: readonly Labelled[],
): Promise<void> {
  if (flags.private === true) failIfStillPublic(await findStillPublic(context, pins))
}

async function reasonText(context: Context, found: ContentVisibility): Promise<string> {
  const { names } = context
  const { reason, publicPin } = found
  const requests = publicPin === undefined ? [] : await names.requests({ cid: publicPin })
  const other = requests.find((request) => visibilityOf(request) === 'public')

  const relation = reason === 'parent' ? 'contains it' : 'has the same content'
  if (other === undefined) return `a public pin of another owner ${relation}; ask an administrator to make it private`

  const reader = await names.owner()
  const owner = other.owner === reader ? context.options.owner : other.owner
  const change = commandText('pin set --private', owner, versionText(other))
  return `${requestText(other, reader)} is public and ${relation}; to change that: ${change}`
}

/**
 * Names the members with a Kubo, which knows neither private content nor deny rules.
 *
 * @param remark - follows the advice.
 */
export async function noteKubos(context: Context, remark = ''): Promise<void> {
  for await (const peer of context.client.peers()) {
    if (peer.ipfs?.servesEverybody !== true) continue
    context.note(
      `warning: ${peer.name} uses a Kubo, which still gives its content to every IPFS node that can reach it; to stop that, close the ports of this Kubo to outsiders${remark}`,
    )
  }
}
