/** Measures how much of a new version each member has, so that the planner counts only the rest. */
import { dagKey } from '@pinset/dag'
import {
  type AbortOptions,
  type Consensus,
  MAX_OVERLAP_ROOTS,
  type OverlapGroup,
  type PeerId,
  type Pin,
  type Rpc,
} from '@pinset/interface'
import { askOverlap } from '@pinset/members'
import { cidKey, isAllocatedTo, shardsOf, splitList } from '@pinset/model'

import type { Part } from '../../allocator/allocate.ts'
import type { Piece } from './cut-dag.ts'
import type { EarlierShards } from './shard-lists.ts'

type Base = Omit<NonNullable<Piece['base']>, 'keepers'>

/** Their shards fill at most half of a comparison. */
export const MAX_COMPARED_VERSIONS = 8

/** The members that keep this pin whole. */
export function listKeepers(consensus: Pick<Consensus, 'peers'>, pin: Pin | undefined): readonly PeerId[] {
  return consensus.peers().membership.members.flatMap(({ peerId }) => (pin && isAllocatedTo(pin, peerId) ? peerId : []))
}

/** Gives the pieces their `base`. If a holder does not respond, its new pieces count in full. */
export async function findBases(
  { consensus, rpc }: { readonly consensus: Pick<Consensus, 'find' | 'peers'>; readonly rpc: Pick<Rpc, 'call'> },
  pieces: readonly Piece[],
  earlier: EarlierShards,
  { signal }: AbortOptions,
): Promise<readonly Piece[]> {
  const { pin: previous, older = [] } = earlier
  if (previous === undefined || previous.mode === 'direct') return pieces

  const versions = [previous, ...older.filter(({ mode }) => mode === 'recursive')]
  const cids = versions.flatMap((pin) => shardsOf(pin)?.slice(1) ?? pin.cid)
  const { records } = await consensus.find(cids, { signal })
  const pins = new Map(records.flatMap((record) => (record ? [[cidKey(record.pin.cid), record.pin] as const] : [])))

  const bases = new Map<Piece, Base>()
  const keptCounts = new Map<Pin, number>()
  const changed = new Set(pins.values())
  for (const piece of pieces) {
    const list = earlier.pieces.get(dagKey(piece.cid))
    const pin = list?.blocks[0] && pins.get(cidKey(list.blocks[0].cid))
    if (pin === undefined) continue

    bases.set(piece, { pin, bytes: piece.bytes })
    keptCounts.set(pin, (keptCounts.get(pin) ?? 0) + 1)
    if (keptCounts.get(pin) === list?.pieces.length) changed.delete(pin)
  }

  const compared = [...changed]
  const keepersOf = new Map(Array.from(pins.values(), (pin) => [pin, listKeepers(consensus, pin)]))
  const keepers = new Set(compared.flatMap((pin) => keepersOf.get(pin) ?? []))
  const fresh = pieces.filter((piece) => !bases.has(piece))
  for (const [peerId, own] of Map.groupBy(fresh, ({ holders }) => holders.find((holder) => keepers.has(holder)))) {
    if (peerId === undefined) continue

    for (const page of splitList(own, MAX_OVERLAP_ROOTS - compared.length)) {
      const roots = [...compared, ...page].map(({ cid }) => cid)
      const overlap = await askOverlap(rpc, peerId, roots, { signal })
      for (const [piece, base] of chooseBases(overlap ?? [], compared, page)) bases.set(piece, base)
    }
  }

  return pieces.map((piece) => {
    const base = bases.get(piece)
    return base === undefined ? piece : { ...piece, base: { ...base, keepers: keepersOf.get(base.pin) ?? [] } }
  })
}

/** @param overlap - of the pins, followed by the pieces. */
function chooseBases(
  overlap: readonly OverlapGroup[],
  pins: readonly Pin[],
  pieces: readonly Piece[],
): ReadonlyMap<Piece, Base> {
  const sums = new Map<string, number>()
  const bases = new Map<Piece, Base>()
  for (const { roots, bytes: groupBytes } of overlap) {
    for (const pinAt of roots.slice(0, MAX_COMPARED_VERSIONS)) {
      for (const at of roots) {
        const [pin, piece] = [pins[pinAt], pieces[at - pins.length]]
        if (pin === undefined || piece === undefined) continue

        const pair = `${pinAt} ${at}`
        const bytes = (sums.get(pair) ?? 0) + groupBytes
        sums.set(pair, bytes)
        if (bytes > (bases.get(piece)?.bytes ?? 0)) bases.set(piece, { pin, bytes })
      }
    }
  }
  return bases
}

/** @param preferred - these members come first, also if they share no bytes with the pieces. */
export function sumParts(pieces: readonly Piece[], preferred: readonly PeerId[] = []): readonly Part[] {
  const pinned = new Map<PeerId, number>()
  const stored = new Map<PeerId, number>()
  for (const { base, bytes, holders } of pieces) {
    for (const peerId of holders) stored.set(peerId, (stored.get(peerId) ?? 0) + bytes)
    // A pin without a size has not arrived anywhere.
    if (base?.pin.bytes === undefined) continue
    for (const peerId of base.keepers) pinned.set(peerId, (pinned.get(peerId) ?? 0) + base.bytes)
  }

  const peerIds = new Set([...preferred, ...pinned.keys(), ...stored.keys()])
  return Array.from(peerIds, (peerId) => ({
    peerId,
    hasPrevious: preferred.includes(peerId),
    pinnedBytes: pinned.get(peerId),
    storedBytes: stored.get(peerId),
  }))
}
