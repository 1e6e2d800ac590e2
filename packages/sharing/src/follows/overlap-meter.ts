/**
 * Measures which blocks the pins of a follow share, so that its quota counts them once. It asks only members about
 * pins that have arrived, because a source may lie.
 */
import { askOverlap } from '@pinset/cluster'
import { MAX_OVERLAP_ROOTS, type OverlapGroup, type OwnerUsage, type Pin, type PinsetView } from '@pinset/interface'
import { cidText, ownedBy, parseCid, shardsOf } from '@pinset/model'

import { type SharedGroup, sumRepeatedBytes } from '../public-list/shared-blocks.ts'
import { FOLLOW_EXTENSION } from './follow-table.ts'
import type { Poll } from './poll.ts'

/** A measurement walks all content. So it waits until the pins have this part of the quota. */
const MIN_USED = 0.1
const NOTHING_SHARED: readonly SharedGroup[] = []

/** The CIDs that members hold, each with the pins that it belongs to. All are texts. */
type Parts = ReadonlyMap<string, readonly string[]>

/** For one revision of a follow, on one leader. */
export class OverlapMeter {
  #last: { readonly usage: string; readonly groups: readonly SharedGroup[] } | undefined

  /**
   * Measures the pins if their usage has changed, and corrects this usage in the pinset.
   *
   * @returns the same array while nothing has changed. Undefined: a silent member may hold shared blocks.
   */
  async update(poll: Poll): Promise<readonly SharedGroup[] | undefined> {
    const { peer, follow, owner, signal } = poll
    let usage: OwnerUsage
    let parts: Parts
    {
      await using view = await peer.consensus.state({ signal })
      usage = await view.usage(owner)
      if (usage.pins < 2 || sumSizes(usage) < MIN_USED * (follow.maxBytes || Infinity)) return NOTHING_SHARED
      if (this.#last?.usage === toKey(usage)) return this.#last.groups
      parts = await listParts(view, poll)
    }

    const { groups, isCertain } = await measure(poll, parts)
    const sharedBytes = sumRepeatedBytes(groups)
    const recordedBytes = usage.sharedBytes ?? 0
    if (!isCertain && sharedBytes < recordedBytes) return undefined

    if (sharedBytes !== recordedBytes) {
      // After a refusal, the usage differs from `#last`, so the next poll measures again.
      const change = { kind: 'measure', name: follow.name, sharedBytes, ifBytes: sumSizes(usage) } as const
      await peer.consensus.logChange(FOLLOW_EXTENSION, change, { signal })
    }
    this.#last = isCertain ? { usage: toKey(usage, sharedBytes), groups } : undefined
    return groups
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
    if (own?.bytes !== undefined && own.mode === 'recursive') pins.push(record.pin)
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

/** Each part counts only at the first member that has most of it. So no block is subtracted twice. */
async function measure(
  { peer, signal }: Poll,
  parts: Parts,
): Promise<{ readonly groups: readonly SharedGroup[]; readonly isCertain: boolean }> {
  const cids = Array.from(parts.keys(), (text) => parseCid(text))
  const { members } = peer.consensus.status()
  const responses = await Promise.all(members.map(({ peerId }) => askOverlap(peer.rpc, peerId, cids, { signal })))

  const stored = responses.map((response = []) => sumByRoot(response))
  const holders = cids.map((_, root) => {
    const sizes = stored.map((sums) => sums.get(root) ?? 0)
    return sizes.indexOf(Math.max(...sizes))
  })

  const pinsOfPart = [...parts.values()]
  const groups = responses.flatMap((response = [], member) =>
    response.flatMap(({ roots, bytes }) => {
      const pins = new Set(roots.flatMap((root) => (holders[root] === member ? (pinsOfPart[root] ?? []) : [])))
      return pins.size > 1 ? { pins: [...pins], bytes } : []
    }),
  )

  const hasAll = cids.every((_, root) => stored.some((sums) => sums.has(root)))
  return { groups, isCertain: hasAll || !responses.includes(undefined) }
}

function sumByRoot(groups: readonly OverlapGroup[]): ReadonlyMap<number, number> {
  const sums = new Map<number, number>()
  for (const { roots, bytes } of groups) {
    for (const root of roots) sums.set(root, (sums.get(root) ?? 0) + bytes)
  }
  return sums
}
