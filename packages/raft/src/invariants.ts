/** Checks the state of a node between steps. */
import { invariant } from './invariant.ts'
import { isWellFormed, nodesOf } from './membership-history.ts'
import { isInstalling, type Core, type LeaderState } from './state.ts'

/** Runs after every step, also in production. */
export function checkAlways(core: Core): void {
  const { log, commitIndex, apply, persistence } = core
  invariant(
    commitIndex >= log.base.index && commitIndex <= log.lastIndex,
    () => `base ${log.base.index} ≤ commit ${commitIndex} ≤ last ${log.lastIndex}`,
  )
  invariant(
    apply.appliedIndex <= apply.handedOutIndex && apply.handedOutIndex <= commitIndex,
    () => `applied ${apply.appliedIndex} ≤ handed out ${apply.handedOutIndex} ≤ commit ${commitIndex}`,
  )
  invariant(log.lastId.term <= core.term, () => `term of the last entry ${log.lastId.term} ≤ term ${core.term}`)
  if (isDiskBehind(core)) return
  invariant(
    apply.handedOutIndex <= persistence.durableIndex,
    () => `handed out ${apply.handedOutIndex} ≤ durable ${persistence.durableIndex}`,
  )
  invariant(
    persistence.durableIndex <= log.lastIndex && persistence.durableIndex >= log.base.index,
    () => `the durable index ${persistence.durableIndex} must be in the log`,
  )
}

/** A snapshot has replaced the log in memory, but not on disk yet; or a write has failed. */
function isDiskBehind(core: Core): boolean {
  return isInstalling(core) || core.role.role === 'halted'
}

/** Slow: for tests and the simulator. */
export function checkEverything(core: Core): void {
  checkAlways(core)

  const { log, persistence } = core
  invariant(
    log.cachedFrom > log.base.index && log.cachedFrom <= log.lastIndex + 1,
    () => `the first entry in memory, ${log.cachedFrom}, must be in the log`,
  )
  if (!isDiskBehind(core)) {
    invariant(
      log.cachedFrom <= persistence.durableIndex + 1,
      () => `entries from ${persistence.durableIndex + 1} on must be in memory, not only from ${log.cachedFrom} on`,
    )
  }
  invariant(
    persistence.durableSeq <= persistence.handedOutSeq && persistence.handedOutSeq <= persistence.lastSeq,
    'durable ≤ handed out ≤ last write',
  )

  let bytes = 0
  for (let index = log.cachedFrom; index <= log.lastIndex; index += 1) {
    const entry = log.slice(index, 1, Infinity)[0]
    invariant(
      entry !== undefined && entry.index === index && log.matches(entry),
      () => `the entry at ${index} must have the right index and term`,
    )
    bytes += entry.data.byteLength
    if (entry.kind === 'membership') {
      invariant(
        log.memberships.items.some((item) => item.index === index),
        () => `the membership at ${index} must be in the history`,
      )
    }
  }
  invariant(bytes <= log.cachedBytes, 'the bytes in memory must be counted')

  checkTerms(core)
  checkMemberships(core)
  if (core.role.role === 'leader') checkLeader(core, core.role)
}

function checkTerms(core: Core): void {
  let previous = -1
  for (const run of core.log.termRuns) {
    invariant(run.term > previous || (previous <= 0 && run.term === 0), 'terms must ascend')
    invariant(run.index >= core.log.base.index && run.index <= core.log.lastIndex, 'terms must begin inside the log')
    previous = run.term
  }
}

function checkMemberships(core: Core): void {
  const { items } = core.log.memberships
  let previous = -1
  for (const { index, membership } of items) {
    invariant(
      index > previous && index <= core.log.lastIndex,
      () => `memberships must be in order and in the log: ${index} after ${previous}`,
    )
    invariant(isWellFormed(membership), () => `the membership at ${index} must be valid`)
    previous = index
  }
  const base = core.log.base
  invariant(
    (core.log.memberships.at(base.index)?.index ?? 0) === base.membershipIndex,
    'the base must have the membership of its index',
  )
}

function checkLeader(core: Core, leader: LeaderState): void {
  const { log } = core
  const current = log.memberships.current
  const uncommitted = log.memberships.items.filter(({ index }) => index > core.commitIndex)
  invariant(
    uncommitted.length <= 1 || core.commitIndex < leader.firstOwnIndex,
    'at most one membership may be uncommitted',
  )
  invariant(core.vote === core.id, 'a leader must have voted for itself')
  invariant(current !== null, 'a leader must have a membership')
  invariant(
    log.termAt(leader.firstOwnIndex <= log.base.index ? log.base.index : leader.firstOwnIndex) === core.term,
    'the first entry of a leader must have its term',
  )

  const members = new Set(nodesOf(current.membership))
  members.delete(core.id)
  const known = [...leader.progress.keys()]
  invariant(
    known.filter((id) => members.has(id)).join() === [...members].sort().join() &&
      (known.length === members.size || leader.dirty || current.index > core.commitIndex),
    'a leader must track all members, and removed nodes until their removal is committed',
  )

  for (const progress of leader.progress.values()) {
    invariant(
      progress.matchIndex < progress.nextIndex,
      () => `${progress.id} match ${progress.matchIndex} < next ${progress.nextIndex}`,
    )
    invariant(
      progress.matchIndex <= log.lastIndex && progress.nextIndex <= log.lastIndex + 1,
      () => `the progress of ${progress.id} must be in the log`,
    )
    invariant(
      progress.flow.kind === 'replicate' || progress.inflights.count === 0,
      'messages may be in flight only while replicating',
    )
    invariant(
      progress.inflights.count > 0 || progress.inflights.bytes === 0,
      'without messages in flight, there must be no bytes in flight',
    )
    invariant(progress.ackedRound <= leader.reads.round, 'no round of reads can be confirmed before it is sent')
  }

  const counted = leader.uncommitted.reduce((sum, bytes) => sum + bytes, 0)
  invariant(counted === leader.uncommittedBytes, 'the uncommitted bytes must be counted')
}
