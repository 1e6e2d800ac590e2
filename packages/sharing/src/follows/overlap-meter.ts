/**
 * Measures which blocks the pins of a follow share, so that its quota counts them once. It asks only members about
 * pins that have arrived, because a source may lie.
 */
import { MAX_OVERLAP_ROOTS, messageOf, type OwnerUsage, type Pin, type PinsetView } from '@pinset/interface'
import { askOverlap, askStatus } from '@pinset/members'
import { cidText, hasCopy, nameOf, ownedBy, parseCid, shardsOf } from '@pinset/model'

import { type SharedGroup, sumRepeatedBytes } from '../public-list/shared-blocks.ts'
import { FOLLOW_EXTENSION } from './follow-table.ts'
import type { Poll } from './poll.ts'

/** A measurement walks all content. So it waits until the pins have this part of the quota. */
const MIN_USED_SHARE = 0.1
/** A partial measurement is repeated after this many times its duration. */
const PAUSE_FACTOR = 10
const NOTHING_SHARED: Measurement = { groups: [] }

interface Measurement {
  readonly groups: readonly SharedGroup[]
  /** Why some shared blocks may be missing from `groups`. */
  readonly problem?: string | undefined
}

/** The CIDs that members hold, each with the pins that it belongs to. All are texts. */
type Parts = ReadonlyMap<string, readonly string[]>

/** For one revision of a follow, on one leader. */
export class OverlapMeter {
  #last: { readonly usage: string; readonly result: Measurement; readonly untilMs: number } | undefined

  /**
   * Measures the pins if their usage has changed, and corrects this usage in the pinset.
   *
   * @returns the same groups while nothing has changed. There is a problem only if they have fewer bytes than before.
   */
  async update(poll: Poll): Promise<Measurement> {
    const { peer, follow, owner, signal } = poll
    let usage: OwnerUsage
    let parts: Parts
    {
      await using view = await peer.consensus.state({ signal })
      usage = await view.usage(owner)
      if (usage.pins < 2 || sumSizes(usage) < MIN_USED_SHARE * (follow.maxBytes || Infinity)) return NOTHING_SHARED
      if (this.#last?.usage === toKey(usage) && performance.now() < this.#last.untilMs) return this.#last.result
      parts = await listParts(view, poll)
    }

    const startMs = performance.now()
    const { groups, problem } = await measure(poll, parts)
    const pauseMs = problem === undefined ? Infinity : PAUSE_FACTOR * (performance.now() - startMs)

    const recordedBytes = usage.sharedBytes ?? 0
    const isTooLow = problem !== undefined && sumRepeatedBytes(groups) < recordedBytes
    const sharedBytes = isTooLow ? recordedBytes : sumRepeatedBytes(groups)
    if (sharedBytes !== recordedBytes) {
      // After a refusal, the usage differs from `#last`, so the next poll measures again.
      const change = { kind: 'measure', name: follow.name, sharedBytes, ifBytes: sumSizes(usage) } as const
      await peer.consensus.logChange(FOLLOW_EXTENSION, change, { signal })
    }

    const result = { groups, problem: isTooLow ? problem : undefined }
    this.#last = { usage: toKey(usage, sharedBytes), result, untilMs: performance.now() + pauseMs }
    return result
  }
}

function sumSizes({ bytes, metadataBytes = 0, sharedBytes = 0 }: OwnerUsage): number {
  return bytes - metadataBytes + sharedBytes
}

function toKey(usage: OwnerUsage, sharedBytes = usage.sharedBytes ?? 0): string {
  return [sumSizes(usage), sharedBytes].join()
}

/** The largest pins that have arrived, or their shards. */
async function listParts(view: PinsetView, { owner, signal }: Poll): Promise<Parts> {
  const pins: Pin[] = []
  const keepLargest = (): void => void pins.sort((a, b) => (b.bytes ?? 0) - (a.bytes ?? 0)).splice(MAX_OVERLAP_ROOTS)

  for await (const record of view.pins({ select: { by: 'owner', owner }, signal })) {
    const own = ownedBy(record, owner)?.pin
    if (own?.bytes !== undefined && own.bytes > 0 && own.mode === 'recursive') pins.push(record.pin)
    if (pins.length === 2 * MAX_OVERLAP_ROOTS) keepLargest()
  }
  keepLargest()

  const parts = new Map<string, string[]>()
  for (const pin of pins) {
    for (const part of (shardsOf(pin)?.slice(1) ?? [pin.cid]).map(cidText)) {
      if (!parts.has(part) && parts.size < MAX_OVERLAP_ROOTS) parts.set(part, [])
      parts.get(part)?.push(cidText(pin.cid))
    }
  }
  return parts
}

/** Each part counts only at the first member that has a complete copy. So no block is subtracted twice. */
async function measure({ peer, signal }: Poll, parts: Parts): Promise<Measurement> {
  const unmeasured = new Set(Array.from(parts, ([text, pins]) => ({ cid: parseCid(text), pins })))
  const groups: SharedGroup[] = []
  let problem = 'some pins have no reachable copy; `pinset status` shows them'

  for (const member of peer.consensus.status().members.filter(({ reachable }) => reachable)) {
    const cids = Array.from(unmeasured, ({ cid }) => cid)
    const { results } = await askStatus(peer.rpc, member.peerId, cids, { signal })
    const stored = [...unmeasured].filter((_, at) => results[at] !== undefined && hasCopy(results[at]))
    if (stored.length === 0) continue

    const onError = (error: unknown): void => {
      problem = `${nameOf(member)}: ${messageOf(error)}`
    }
    const storedCids = stored.map(({ cid }) => cid)
    for (const { roots, bytes } of (await askOverlap(peer.rpc, member.peerId, storedCids, { onError, signal })) ?? []) {
      const measured = roots.flatMap((root) => stored[root] ?? [])
      for (const part of measured) unmeasured.delete(part)

      const pins = new Set(measured.flatMap((part) => part.pins))
      if (pins.size > 1) groups.push({ pins: [...pins], bytes })
    }
  }

  return { groups, problem: unmeasured.size > 0 ? problem : undefined }
}
