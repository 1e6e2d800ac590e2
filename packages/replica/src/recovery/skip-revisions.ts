/**
 * Clients may have seen the revisions of writes that a restore or a recovery has lost. The cluster never uses these
 * revisions again, so a revision alone names a point in its history.
 */
import { DamagedStateError, DataLossError } from '@pinset/interface'

import { decodeMembershipEntry } from '../codec/membership-codec.ts'
import type { ReplicaStorage } from '../ports.ts'
import type { StateMachine } from '../state-machine.ts'
import { listKeysForNewState } from '../state/index-marker.ts'
import { applyStoredLog } from './stored-log.ts'

const MIN_SKIPPED = 1_000_000_000

/** The time also separates two attempts that begin with the same data, such as two restores of one backup. */
export function revisionAfterLoss(lastRevision: number, timeMs: number): number {
  return Math.max(lastRevision + MIN_SKIPPED, timeMs)
}

/**
 * Skips the revisions if the log ends with a recovery. This needs the applied log, so the first start does it. The peer
 * installs a copy of its own state as a snapshot: after a crash, this has happened completely, or is repeated.
 *
 * @returns true if the storage has to be closed and opened again.
 */
export async function finishRecovery(
  storage: ReplicaStorage,
  machine: StateMachine<unknown, unknown>,
): Promise<boolean> {
  const { lastIndex, memberships } = storage.log.boot
  const last = memberships.at(-1)
  const cause = last?.index === lastIndex ? decodeMembershipEntry(last.data).cause : undefined
  if (cause?.op !== 'recover') return false

  try {
    await applyStoredLog(storage, machine, lastIndex)
    await moveState(storage, machine, revisionAfterLoss(lastIndex, cause.timeMs))
    return true
  } catch (error) {
    // The storage reports the damage to the replica, which then halts before it writes an entry.
    if (error instanceof DamagedStateError || error instanceof DataLossError) return false
    throw error
  }
}

async function moveState(
  storage: ReplicaStorage,
  machine: StateMachine<unknown, unknown>,
  index: number,
): Promise<void> {
  await using state = await storage.state.snapshot()
  const copy = await storage.receiveState()
  for await (const rows of state.rows()) await copy.write(rows, listKeysForNewState(machine, rows))
  await copy.finish({ ...state.meta, appliedIndex: index, membershipIndex: index })

  const { appliedTerm: term, membership } = state.meta
  const snapshot = { id: 'recovery', index, term, membership, membershipIndex: index }
  await storage.log.write([{ seq: 1, installSnapshot: { snapshot, keepEntries: false }, commitIndex: index }])
}
