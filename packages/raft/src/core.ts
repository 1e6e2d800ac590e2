/**
 * Entry point of the Raft core. `step` takes an input, and `takeReady` returns what the host has to do.
 *
 * The same inputs always give the same outputs (P48).
 */
import { handlePropose } from './appending.ts'
import { canApply, handleApplied, handOut, loadForApply } from './applying.ts'
import { advanceCommit } from './commit.ts'
import { describeCore } from './describe.ts'
import { checkQuorum, countSelfVote, handleClosed, preCampaign, tickElection } from './election.ts'
import { halt } from './halt.ts'
import { tickHealth } from './health.ts'
import { invariant } from './invariant.ts'
import { checkAlways, checkEverything } from './invariants.ts'
import { handleEntriesLoaded } from './loading.ts'
import { RaftLog } from './log.ts'
import { handleDiscardState, passLeadershipOn } from './lost-state.ts'
import { handleProposeMembership } from './membership.ts'
import { handleMessage } from './messages.ts'
import { Outbox } from './outbox.ts'
import { Persistence } from './persistence.ts'
import { handleReadIndex } from './reads.ts'
import { handleUnreachable } from './responses.ts'
import { drawTimeout, endHandover } from './roles.ts'
import { broadcastHeartbeat, replicate } from './sending.ts'
import { resolveSettings } from './settings.ts'
import {
  handleCompact,
  handleSnapshotOpened,
  handleSnapshotReceived,
  handleSnapshotReceiveFailed,
  handleSnapshotSent,
  install,
  restore,
} from './snapshot.ts'
import { leaderOf, type Core, type LeaderState } from './state.ts'
import { statusOf, type RaftStatus } from './status.ts'
import { advanceTransfer, handleTransfer, tickTransfer } from './transfer.ts'
import type { Input, RaftBoot, RaftInit, Ready } from './types.ts'
import { Wait } from './wait.ts'

/** One Raft node. Do not call it from within another call (P46). */
export interface Raft {
  /**
   * Takes an input. Do not change the input afterwards.
   *
   * @throws {InvariantViolation} when the state contradicts itself. The node must stop.
   */
  step(input: Input): void
  /** Whether `takeReady` would return anything. */
  hasReady(): boolean
  /** What the host has to do now. The core never changes what it has returned (P45). */
  takeReady(): Ready
  status(): RaftStatus
  /** The whole state as text. */
  describe(): string
  /**
   * Checks all invariants. This is slow; each step makes only the cheap checks.
   *
   * @throws {InvariantViolation} when one of them does not hold.
   */
  checkInvariants(): void
}

/**
 * Creates a node from what its disk has. It starts as a follower without a leader.
 *
 * @throws {RangeError} when the settings contradict each other.
 * @throws {InvariantViolation} when the data from disk contradicts itself.
 */
export function createRaft(init: RaftInit, boot: RaftBoot): Raft {
  return new RaftNode(createCore(init, boot))
}

function createCore(init: RaftInit, boot: RaftBoot): Core {
  const settings = resolveSettings(init)
  const { base, hardState, lastIndex, appliedIndex } = boot
  const log = new RaftLog({
    base,
    termRuns: boot.termRuns,
    lastIndex,
    memberships: boot.memberships,
    decodeMembership: settings.decodeMembership,
  })

  invariant(lastIndex >= base.index, () => `the base ${base.index} must not be above the end of the log, ${lastIndex}`)
  const isStateLost = appliedIndex === 0 && base.index > 0
  invariant(
    isStateLost || (appliedIndex >= base.index && appliedIndex <= lastIndex),
    () => `the applied index ${appliedIndex} must be in the log, from ${base.index} to ${lastIndex}`,
  )
  invariant(
    hardState.term >= log.lastId.term,
    () => `the term ${hardState.term} must not be below the term of the last entry, ${log.lastId.term}`,
  )

  return {
    id: settings.id,
    settings,
    log,
    persistence: new Persistence(lastIndex),
    outbox: new Outbox(),
    now: 0,
    term: hardState.term,
    vote: hardState.vote,
    role: { role: 'follower', leader: null, elapsedTicks: 0, timeoutTicks: drawTimeout({ settings }) },
    // The commit index on disk is only a hint. But what was applied or compacted was certainly committed.
    commitIndex: Math.max(appliedIndex, base.index, Math.min(boot.commitIndex, lastIndex)),
    apply: {
      appliedIndex,
      handedOutIndex: appliedIndex,
      outstandingBytes: 0,
      outstanding: [],
      staged: [],
      loadRequest: 0,
    },
    writeWait: new Wait(),
    applyWait: new Wait(),
    electionWait: new Wait(),
    termsWithoutLeader: 0,
    loads: new Map(),
    nextLoad: 0,
    receipt: null,
    isStateLost,
    handover: null,
    lostLeader: null,
    emittedSoft: { role: 'follower', term: hardState.term, leader: null },
    emittedMembership: log.memberships.current,
  }
}

class RaftNode implements Raft {
  readonly #core: Core
  #busy = false

  constructor(core: Core) {
    this.#core = core
  }

  step(input: Input): void {
    this.#enter()
    const core = this.#core
    dispatch(core, input)
    if (leaderOf(core) !== null) core.termsWithoutLeader = 0
    checkAlways(core)
    this.#busy = false
  }

  hasReady(): boolean {
    this.#enter()
    const core = this.#core
    settle(core)
    const ready =
      !core.outbox.isEmpty || core.persistence.hasWork || canApply(core) || softChanged(core) || membershipChanged(core)
    this.#busy = false
    return ready
  }

  takeReady(): Ready {
    this.#enter()
    const core = this.#core
    settle(core)

    const apply = handOut(core)
    const soft = takeSoftState(core)
    const membership = takeMembership(core)

    const ready: Ready = {
      ...core.outbox.take(),
      persist: core.persistence.take(core.commitIndex),
      apply,
      soft,
      membership,
    }
    invariant(ready.restore === null || apply.length === 0, 'nothing may be applied together with a restore')

    // Evict last, because the messages and the entries above come from the cache.
    core.log.evict(core.persistence.durableIndex, core.settings.maxCachedBytes)
    this.#busy = false
    return ready
  }

  status(): RaftStatus {
    return statusOf(this.#core)
  }

  describe(): string {
    return describeCore(this.#core)
  }

  checkInvariants(): void {
    checkEverything(this.#core)
  }

  /** After a violation the node stays busy for ever, because its state may be wrong. */
  #enter(): void {
    invariant(!this.#busy, 'the core must not be called from within another call, or after a violation')
    this.#busy = true
  }
}

/**
 * Creates the messages and disk reads that are due. They are created this late so that several proposals share a
 * message.
 */
function settle(core: Core): void {
  const { role } = core
  if (role.role === 'leader' && role.dirty) {
    replicate(core, role)
    advanceTransfer(core, role)
  }
  loadForApply(core)
}

/** The role, the term and the leader. Null: the host knows them. */
function takeSoftState(core: Core): Ready['soft'] {
  if (!softChanged(core)) return null

  core.emittedSoft = { role: core.role.role, term: core.term, leader: leaderOf(core) }
  return core.emittedSoft
}

/** The membership in use, with those before it. Null: the host knows it. */
function takeMembership(core: Core): Ready['membership'] {
  const { current, items } = core.log.memberships
  const membership = current !== null && membershipChanged(core) ? { ...current, before: items.slice(0, -1) } : null
  core.emittedMembership = current
  return membership
}

function softChanged(core: Core): boolean {
  const { emittedSoft, role, term } = core
  return emittedSoft.role !== role.role || emittedSoft.term !== term || emittedSoft.leader !== leaderOf(core)
}

function membershipChanged(core: Core): boolean {
  const { emittedMembership: emitted, log } = core
  const { current } = log.memberships
  if (emitted === null || current === null) return emitted !== current

  // A different membership may have the same index. And a snapshot may bring the same membership again.
  return emitted.index !== current.index || (emitted !== current && !isSame(emitted.data, current.data))
}

function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, at) => byte === other[at])
}

function dispatch(core: Core, input: Input): void {
  // A halted node only serves queries.
  if (core.role.role === 'halted' && !('context' in input)) return

  switch (input.kind) {
    case 'tick':
      tick(core, input.passive === true)
      return
    case 'message':
      handleMessage(core, input.message)
      return
    case 'propose':
      handlePropose(core, input.data, input.context)
      return
    case 'proposeMembership':
      handleProposeMembership(core, input.data, input.expectedIndex, input.context)
      return
    case 'readIndex':
      handleReadIndex(core, input.context)
      return
    case 'transfer':
      handleTransfer(core, input.to, input.context)
      return
    case 'campaign':
      preCampaign(core)
      return
    case 'persisted':
      handlePersisted(core, input.seq)
      return
    case 'persistFailed':
      halt(core, 'a write to the log failed')
      return
    case 'applied':
      handleApplied(core, input.index)
      core.applyWait.advanced()
      return
    case 'compact':
      handleCompact(core, input.index, input.forcedIndex)
      return
    case 'discardState':
      handleDiscardState(core)
      return
    case 'entriesLoaded':
      handleEntriesLoaded(core, input.request, input.entries)
      // A received snapshot may have waited for the end of this read.
      install(core)
      return
    case 'snapshotOpened':
      handleSnapshotOpened(core, input.to, input.snapshot)
      return
    case 'snapshotSent':
      handleSnapshotSent(core, input.to, input.received)
      return
    case 'snapshotReceived':
      handleSnapshotReceived(core, input.snapshot)
      return
    case 'snapshotReceiveFailed':
      handleSnapshotReceiveFailed(core, input.snapshot)
      return
    case 'unreachable':
      handleUnreachable(core, input.node)
      if (input.cause === 'closed') handleClosed(core, input.node)
  }
}

function handlePersisted(core: Core, seq: number): void {
  core.persistence.acknowledge(seq)
  core.writeWait.advanced()

  // Three things wait for the disk: a candidate's own vote, a leader's own part of a quorum, and a new snapshot.
  countSelfVote(core)
  if (core.role.role === 'leader') advanceCommit(core, core.role)
  restore(core)
}

function tick(core: Core, isPassive: boolean): void {
  core.now += 1
  tickHealth(core)

  if (core.handover !== null) {
    core.handover.ticksLeft -= 1
    if (core.handover.ticksLeft <= 0) endHandover(core, leaderOf(core))
  }

  if (core.role.role === 'leader') tickLeader(core, core.role)
  else tickElection(core, isPassive)
}

function tickLeader(core: Core, leader: LeaderState): void {
  checkQuorum(core, leader)
  if (core.role !== leader) return
  tickTransfer(core, leader)

  leader.heartbeatElapsedTicks += 1
  if (leader.heartbeatElapsedTicks < core.settings.heartbeatTicks) return

  leader.heartbeatElapsedTicks = 0

  // Messages get lost, so each heartbeat also repeats the request to take over.
  if (leader.transfer !== null) leader.transfer.hasAskedToCampaign = false
  broadcastHeartbeat(core, leader)
  if (core.isStateLost) passLeadershipOn(core, leader)
  leader.dirty = true
}
