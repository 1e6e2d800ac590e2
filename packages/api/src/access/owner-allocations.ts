/**
 * Counts the pins of one owner by their allocations. The pinset has no such counters. So the first count reads the pins
 * of the owner, and later counts read only the changes.
 */
import type { AbortOptions, PeerId, PinRecord, PinsetView } from '@pinset/interface'

import type { Owned } from './owner-view.ts'

/** The number of pins that have the same allocations. */
export interface AllocationCount {
  readonly allocations: readonly PeerId[]
  readonly pins: number
}

interface Tally {
  readonly revision: number
  requests: number
  readonly groups: Map<string, AllocationCount>
}

const tallies = new WeakMap<Owned['cluster'], Map<string, Tally>>()

/** @param view - must have all pins of the owner. The counts are those of its revision. */
export async function countAllocations(
  owned: Owned,
  view: PinsetView,
  { signal }: AbortOptions = {},
): Promise<readonly AllocationCount[]> {
  const { cluster, owner } = owned
  const { pins: requests } = await view.usage(owner)
  const byOwner = tallies.get(cluster) ?? new Map<string, Tally>()
  tallies.set(cluster, byOwner)

  const known = byOwner.get(owner)
  let tally = known && applyChanges(owned, known, view.revision)
  // The counter of the owner also shows a replaced state, which has no changes.
  if (tally?.requests !== requests) {
    tally = { revision: view.revision, requests: 0, groups: new Map() }
    for await (const page of view.pages({ select: { by: 'owner', owner }, signal })) {
      for (const record of page) addRecord(tally, owner, record, 1)
    }
  }

  byOwner.set(owner, tally)
  return [...tally.groups.values()]
}

export function allocationKey({ allocations }: Pick<AllocationCount, 'allocations'>): string {
  return allocations.toSorted().join()
}

/** @returns a new tally. Undefined: the changes are not known. */
function applyChanges({ cluster, owner }: Owned, known: Tally, revision: number): Tally | undefined {
  const changes = cluster.changes(known.revision, revision)
  if (changes === undefined) return undefined

  const tally = { revision, requests: known.requests, groups: new Map(known.groups) }
  for (const change of changes) {
    if (change.before !== undefined) addRecord(tally, owner, change.before, -1)
    if (change.kind === 'pin') addRecord(tally, owner, { pin: change.pin, requests: change.requests ?? [] }, 1)
  }
  return tally
}

function addRecord(tally: Tally, owner: string, record: Pick<PinRecord, 'pin' | 'requests'>, sign: 1 | -1): void {
  const own = record.requests.filter((request) => request.owner === owner)
  if (own.length === 0) return

  const { allocations } = record.pin
  const key = allocationKey(record.pin)
  const pins = (tally.groups.get(key)?.pins ?? 0) + sign
  tally.requests += sign * own.length
  if (pins === 0) tally.groups.delete(key)
  else tally.groups.set(key, { allocations, pins })
}
