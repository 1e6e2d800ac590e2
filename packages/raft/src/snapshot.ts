/**
 * Compacts the log, and replaces the state of nodes that need entries which are not in the log any more.
 *
 * The host opens and sends the snapshot. The receiver first stores it next to its present state. Then one write to the
 * log switches to the new state (P36).
 */
import { commitTo } from './commit.ts'
import { accept } from './follower.ts'
import { neededAfter } from './health.ts'
import { invariant } from './invariant.ts'
import { lowestLoading } from './loading.ts'
import { snapshotToBase } from './log.ts'
import { replacesLostState } from './lost-state.ts'
import { tryDecode } from './membership.ts'
import { becomeFollower } from './roles.ts'
import { isInstalling, leaderOf, type Core } from './state.ts'
import type { Index, InstallSnapshot, NodeId, RaftMembership, SnapshotMeta } from './types.ts'

/** Longest wait before a failed transfer is tried again, in election timeouts. */
const MAX_RETRY_ELECTION_TIMEOUTS = 8

/** The host has opened a snapshot for `to`. Send it, unless it is not useful any more. */
export function handleSnapshotOpened(core: Core, to: NodeId, snapshot: SnapshotMeta): void {
  const { role } = core
  if (role.role !== 'leader') return
  const progress = role.progress.get(to)
  if (progress?.flow.kind !== 'snapshot' || progress.flow.index !== 0) return
  invariant(
    snapshot.index <= core.apply.appliedIndex,
    () => `a snapshot must contain only applied entries: up to ${core.apply.appliedIndex}, not ${snapshot.index}`,
  )

  // The log of this leader or of the node may have been compacted past the snapshot meanwhile.
  const isTooOld = !core.log.matches(snapshot) || snapshot.index < (progress.wantedIndex ?? 0)
  if (isTooOld || core.isStateLost) {
    progress.becomeProbe()
    role.dirty = true
    return
  }

  progress.becomeSnapshot(snapshot.index)
  core.outbox.send({ kind: 'installSnapshot', from: core.id, to, term: core.term, snapshot })
}

/** The transfer has ended, or the host could not open a snapshot. */
export function handleSnapshotSent(core: Core, to: NodeId, received: boolean): void {
  const { role } = core
  if (role.role !== 'leader') return
  const progress = role.progress.get(to)
  if (progress?.flow.kind !== 'snapshot') return

  const { electionTicks } = core.settings
  if (received && progress.flow.index > 0) {
    // The node uses the snapshot soon. Its next response shows whether it does.
    progress.snapshotFailures = 0
    progress.wait.advanced()
    progress.snapshotRetryTick = core.now + electionTicks
    progress.becomeProbe(progress.flow.index + 1, true)
    return
  }

  // Each attempt sends the whole state, so the pause doubles with each failure.
  progress.snapshotFailures += 1
  const pauseTicks = Math.min(2 ** (progress.snapshotFailures - 1), MAX_RETRY_ELECTION_TIMEOUTS) * electionTicks
  progress.snapshotRetryTick = core.now + pauseTicks
  progress.becomeProbe(progress.matchIndex + 1, true)
}

/** The state is on disk up to `index`. Remove these entries from the log, unless a node still needs them (P37). */
export function handleCompact(core: Core, index: Index, forcedIndex: Index = 0): void {
  if (isInstalling(core)) return

  // Only a leader knows what the others need. Entries up to `forcedIndex` go anyway: the host cannot keep them.
  const { log, role } = core
  const unneededIndex = role.role === 'leader' ? Math.max(neededAfter(core, role), forcedIndex) : Infinity
  const limit = Math.min(index, unneededIndex, core.apply.appliedIndex, lowestLoading(core) - 1)
  if (limit <= log.base.index) return

  const base = log.baseAt(limit)
  log.compact(base)
  core.persistence.compact(base)
}

/** The leader offers a snapshot. Take it only if this node needs it. */
export function handleInstallSnapshot(core: Core, message: InstallSnapshot): void {
  const { log } = core
  const { snapshot, from } = message
  if (snapshotMembership(core, snapshot) === undefined) return

  // The leader has an old picture of this log. The response corrects it, so that entries follow.
  const isWanted = replacesLostState(core, snapshot)
  if (snapshot.index <= core.commitIndex) {
    invariant(
      !log.knows(snapshot.index) || log.matches(snapshot),
      () => `a snapshot has term ${snapshot.term} where ${log.termAt(snapshot.index)}/${snapshot.index} is committed`,
    )
    accept(core, from, 0, core.commitIndex)
    if (!isWanted) return
  }

  if (isInstalling(core)) return
  if (log.matches(snapshot) && !isWanted) {
    // This log has all entries of the snapshot. They are committed, because a state contains only committed entries.
    commitTo(core, snapshot.index)
    accept(core, from, 0, core.commitIndex)
    return
  }

  core.receipt = { kind: 'receiving', from, snapshot }
  core.outbox.receive({ from, snapshot })
}

export function handleSnapshotReceived(core: Core, snapshot: SnapshotMeta): void {
  const { receipt } = core
  if (receipt?.kind !== 'receiving' || !isSame(receipt.snapshot, snapshot)) return
  core.receipt = { kind: 'received', from: receipt.from, snapshot: receipt.snapshot }
  install(core)
}

export function handleSnapshotReceiveFailed(core: Core, snapshot: SnapshotMeta): void {
  const { receipt } = core
  if (receipt?.kind === 'receiving' && isSame(receipt.snapshot, snapshot)) core.receipt = null
}

/** Switches to the received snapshot, once no entries are being read from the old log. */
export function install(core: Core): void {
  const { receipt, log } = core
  if (receipt?.kind !== 'received' || core.loads.size > 0) return

  const { snapshot, from } = receipt
  const membership = snapshotMembership(core, snapshot)
  if (core.role.role === 'leader' || core.role.role === 'halted' || membership === undefined) {
    core.receipt = null
    return
  }

  // Entries have arrived during the transfer, and the snapshot would take the state back.
  if (snapshot.index <= core.commitIndex && !replacesLostState(core, snapshot)) {
    core.receipt = null
    accept(core, leaderOf(core) ?? from, 0, core.commitIndex)
    return
  }

  // A campaign with the old log has no meaning any more.
  if (core.role.role !== 'follower') becomeFollower(core, core.term, null)

  // If this log differs at the snapshot's index, its later entries belong to another history (P34).
  const keepEntries = log.matches(snapshot)
  const agreedIndex = core.commitIndex
  if (!keepEntries) log.reset(snapshot, membership)
  else if (snapshot.index > log.base.index) log.compact(snapshotToBase(snapshot))

  commitTo(core, snapshot.index)
  const seq = core.persistence.installSnapshot(snapshot, keepEntries, agreedIndex)
  core.receipt = { kind: 'installing', snapshot, seq }
  accept(core, leaderOf(core) ?? from, 0, snapshot.index)
}

/** Once the switch is on disk, tell the state machine to use the new state (P38). */
export function restore(core: Core): void {
  const { receipt } = core
  if (receipt?.kind !== 'installing' || core.persistence.durableSeq < receipt.seq) return
  core.receipt = { kind: 'restoring', snapshot: receipt.snapshot }
  core.outbox.restore(receipt.snapshot)
}

/** Decodes the membership of a snapshot. Null: there was no membership yet. Undefined: the membership is not valid. */
function snapshotMembership(core: Core, snapshot: SnapshotMeta): RaftMembership | null | undefined {
  if (snapshot.membershipIndex === 0) return null
  if (snapshot.membershipIndex > snapshot.index) return undefined
  return tryDecode(core, snapshot.membership) ?? undefined
}

function isSame(one: SnapshotMeta, other: SnapshotMeta): boolean {
  return one.id === other.id && one.index === other.index && one.term === other.term
}
