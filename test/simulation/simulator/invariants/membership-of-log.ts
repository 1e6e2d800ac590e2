/**
 * A node always uses the newest membership in its log, committed or not (thesis §4.1).
 *
 * If the disk fails, the changes of the log in the same turn are never written. The membership that is reported with
 * the halt belongs to this unwritten log, of which only the end and the commit index are known.
 */
import type { EntryId, Index, NodeId, RaftMembership, Ready, Role } from '@pinset/raft'

import type { LogView, MembershipAt } from '../simulated-log.ts'
import { Violation } from './violation.ts'

export interface Followed {
  readonly index: Index
  readonly membership: RaftMembership
}

const text = ({ voters, learners }: RaftMembership): string => `[${voters.join(' ')}] and [${learners.join(' ')}]`

/**
 * Call this after each Ready.
 *
 * @param decode - reads the data of a membership entry. Its lists must be sorted.
 */
export function checkFollowed(
  { id, log, commitIndex }: { readonly id: NodeId; readonly log: LogView; readonly commitIndex: Index },
  { role, lastId }: { readonly role: Role; readonly lastId: EntryId },
  told: Ready['membership'],
  followed: Followed,
  decode: (data: Uint8Array) => RaftMembership,
): void {
  if (role !== 'halted') {
    checkMembershipOfLog(id, log, followed, decode)
  } else if (told !== null) {
    checkMembershipOfHalted(id, log, { commitIndex, lastIndex: lastId.index }, followed, decode)
  }
}

export function checkMembershipOfLog(
  node: NodeId,
  log: LogView,
  followed: Followed,
  decode: (data: Uint8Array) => RaftMembership,
): void {
  const newest = log.membershipAt(log.lastIndex)
  if (newest.index !== followed.index) {
    throw new Violation(
      'membership of the log',
      `${node} follows membership ${followed.index}, the newest in its log is ${newest.index}`,
    )
  }
  checkContent(node, newest, followed, decode)
}

/** @param unwritten - the log in the memory of the halted node. `log` ends before the last turn. */
export function checkMembershipOfHalted(
  node: NodeId,
  log: LogView,
  unwritten: { readonly commitIndex: Index; readonly lastIndex: Index },
  followed: Followed,
  decode: (data: Uint8Array) => RaftMembership,
): void {
  const committed = log.membershipAt(unwritten.commitIndex)
  if (followed.index < committed.index || followed.index > unwritten.lastIndex) {
    throw new Violation(
      'membership of the log',
      `${node} halts with membership ${followed.index}, committed is ${committed.index}, its log ends at ${unwritten.lastIndex}`,
    )
  }
  if (followed.index === committed.index) {
    checkContent(node, committed, followed, decode)
  }
}

function checkContent(
  node: NodeId,
  { index, data }: MembershipAt,
  { membership: found }: Followed,
  decode: (data: Uint8Array) => RaftMembership,
): void {
  const wanted = decode(data)
  if (!areEqual(found.voters, wanted.voters) || !areEqual(found.learners, wanted.learners)) {
    throw new Violation(
      'membership of the log',
      `${node} follows ${text(found)}; its log says ${text(wanted)} at ${index}`,
    )
  }
}

function areEqual(some: readonly NodeId[], others: readonly NodeId[]): boolean {
  return some.length === others.length && some.every((node, i) => node === others[i])
}
