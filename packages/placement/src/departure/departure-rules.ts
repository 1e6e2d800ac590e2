/** The one answer to "may this machine go now?". Pure functions; `docs/decisions/allocations.md` has the reasons. */
import { type ClusterStatus, type DepartureVerdict, NOT_PINNED_INDEX, type PeerId } from '@pinset/interface'
import { allocationsOf, isAllocatedTo, SAFE_COPIES } from '@pinset/model'

import { type CopyGroup, isNeverFound, lacksCopy } from './copy-survey.ts'

/** A member in a survey. */
export interface Machine {
  readonly peerId: PeerId
  /** Members that share an IPFS node have the same value. Each of them may take this node with it. */
  readonly node: string
  /** It has told which copies it has. */
  readonly isKnown: boolean
  readonly mayBeAway: boolean
}

/** What a group of pins needs. */
export interface CopyNeeds {
  /** The number of machines that may fail. Undefined: nobody has the content, so nobody can lose it. */
  readonly tolerates: number | undefined
  readonly needed: ReadonlyMap<PeerId, Extract<DepartureVerdict, 'last-copy' | 'few-copies'>>
}

/**
 * A machine may go if another machine keeps each of its pins. If a pin should have three or more copies, two others
 * must keep it.
 */
export function judgeCopies(
  group: CopyGroup,
  machines: readonly Machine[],
  { membershipIndex }: Pick<ClusterStatus, 'membershipIndex'>,
): CopyNeeds {
  const findNodes = (test: (machine: Machine) => boolean): ReadonlySet<string> =>
    new Set(machines.filter(test).map(({ node }) => node))
  const kept = findNodes(({ peerId }) => group.holders.includes(peerId))
  const involved = findNodes((machine) => mayHaveCopy(group, machine))
  const least = Math.min(countExpected(group, machines, membershipIndex) - 1, SAFE_COPIES)

  const needed = new Map<PeerId, 'last-copy' | 'few-copies'>()
  for (const { peerId, node } of machines.filter((machine) => involved.has(machine.node))) {
    const left = kept.size - Number(kept.has(node))
    if (left === 0) needed.set(peerId, 'last-copy')
    else if (left < least) needed.set(peerId, 'few-copies')
  }
  return { tolerates: involved.size === 0 ? undefined : Math.max(0, kept.size - 1), needed }
}

/**
 * Whether a member that does not tell its copies may have the only one. The allocations do not matter, because any
 * member may have received the upload, or held the pin before.
 */
export function mayBeOnlyOnSilent(group: CopyGroup): boolean {
  return group.placement.kind !== 'shards' && lacksCopy(group) && !isNeverFound(group)
}

/** Whether the only copy may be one that no tracker knows yet, such as an earlier pin of a Kubo. */
export function mayBeUnverified(group: CopyGroup): boolean {
  // One member may have found a source that the others have not seen yet.
  const copies = [...group.work.values()]
  return lacksCopy(group) && copies.some(({ has, mayHaveSource }) => mayHaveSource === true && has !== 'never-found')
}

/** Whether the cluster has had this content, and no member that responds has it now. */
export function isUnreachable(group: CopyGroup): boolean {
  const { record, unconfirmed, work } = group
  const hasExisted = record === undefined || record.pin.bytes !== undefined
  const isBeingChecked = [...work.values()].some(({ has, status }) => has === 'unknown' && status.endsWith('queued'))
  return (
    hasExisted && group.placement.kind !== 'shards' && lacksCopy(group) && unconfirmed.length === 0 && !isBeingChecked
  )
}

/** The revision that has added these pins to the pinset, or an earlier one. */
export function findCreation({ record }: CopyGroup): number {
  return record?.createdIndex ?? record?.modifiedIndex ?? NOT_PINNED_INDEX
}

function mayHaveCopy(group: CopyGroup, { peerId, isKnown }: Machine): boolean {
  if (group.holders.length > 0) return isKnown ? group.holders.includes(peerId) : isAllocatedTo(group, peerId)

  if (group.unconfirmed.includes(peerId)) return true
  if (!isKnown) return mayBeOnlyOnSilent(group)

  const has = group.work.get(peerId)?.has ?? 'nothing'
  return has !== 'nothing' && has !== 'never-found'
}

/**
 * The number of copies that a pin should have by now.
 *
 * A member that still fetches a new pin does not count. Otherwise, no machine could go while a slow member gets steady
 * writes. A pin is new if it was created after the last change of the membership, such as the return of a wiped
 * machine.
 */
function countExpected(group: CopyGroup, machines: readonly Machine[], membershipIndex: number): number {
  const isNew = findCreation(group) > membershipIndex
  const isExpected = ({ peerId, isKnown, mayBeAway }: Machine): boolean => {
    const isFirstFetch = isNew && isKnown && group.work.get(peerId)?.hadCopy === false
    return isAllocatedTo(group, peerId) && !isFirstFetch && (isKnown || !mayBeAway)
  }
  const expected = new Set(machines.filter(isExpected).map(({ node }) => node)).size

  // The leader has not replaced these peers yet.
  const removed = allocationsOf(group).filter((id) => !machines.some(({ peerId }) => peerId === id))
  return Math.min(expected + removed.length, new Set(machines.map(({ node }) => node)).size)
}
