/** Reads the log of a peer that does not run. */
import type { Membership } from '@pinset/interface'

import { type DecodedEntry, EntryCodec } from '../codec/entry-codec.ts'
import { decodeMembershipEntry, membershipOrNone } from '../codec/membership-codec.ts'
import type { ReplicaStorage } from '../ports.ts'
import { applyRollback } from '../snapshot/apply-rollback.ts'
import type { Rows, StateMachine } from '../state-machine.ts'
import { AppliedState, type Position } from '../state/applied-state.ts'
import { applyEntry, StateMachineError } from '../state/apply-entry.ts'
import { claimIndexes } from '../state/index-marker.ts'
import { isRollback } from '../state/staged-backup.ts'

const READ_BYTES = 64 * 1024

/** The newest membership in the log. It may not be committed. */
export function newestMembership(storage: Pick<ReplicaStorage, 'log'>): Membership {
  return membershipOrNone(newestMembershipData(storage))
}

/** The `StateMachine.version` of the entry with the newest membership. */
export function versionOfMembership(storage: Pick<ReplicaStorage, 'log'>): number {
  const data = newestMembershipData(storage)
  return data.length === 0 ? 1 : decodeMembershipEntry(data).version
}

function newestMembershipData({ log }: Pick<ReplicaStorage, 'log'>): Uint8Array {
  const { base, memberships } = log.boot
  return memberships.at(-1)?.data ?? base.membership
}

/**
 * Applies the log to the stored state, as each start does.
 *
 * @param lastIndex - go beyond the commit index only after a recovery, or in a copy of the database.
 * @throws {UpgradeRequiredError} when a newer version has written the log.
 * @throws {StateMachineError} when an entry cannot be applied. The stored state is then that of an earlier entry.
 */
export async function applyStoredLog<Command>(
  storage: ReplicaStorage,
  machine: StateMachine<Command, unknown>,
  lastIndex: number,
): Promise<void> {
  if (lastIndex > storage.state.meta.appliedIndex) await claimIndexes(machine, storage.state)
  let state = new AppliedState(storage.state)

  for await (const entries of readUnapplied(storage, machine, lastIndex)) {
    for (const entry of entries) {
      if (isRollback(entry)) {
        await writeChanges(state)
        await applyRollback(storage, machine, entry)
        state = new AppliedState(storage.state)
      } else {
        state.transaction(() => applyEntry(machine, state, entry))
      }
    }
    await writeChanges(state)
  }
}

function writeChanges(state: AppliedState): Promise<void> {
  try {
    return state.write({ sync: false })
  } catch (cause) {
    throw new StateMachineError('to encode a row', cause)
  }
}

/**
 * Shows the state after the whole log. Entries that may not be committed are applied only in memory. A rollback does
 * not fit there, so the preview ends before such an entry.
 *
 * @throws {UpgradeRequiredError} when a newer version has written the log.
 */
export async function previewStoredLog<Command>(
  storage: ReplicaStorage,
  machine: StateMachine<Command, unknown>,
): Promise<Pick<Rows, 'get'> & { readonly position: Position }> {
  const { commitIndex, lastIndex } = storage.log.boot
  await applyStoredLog(storage, machine, commitIndex)

  const state = new AppliedState(storage.state)
  for await (const entries of readUnapplied(storage, machine, lastIndex)) {
    for (const entry of entries) {
      if (isRollback(entry)) return state
      state.transaction(() => applyEntry(machine, state, entry))
    }
  }
  return state
}

async function* readUnapplied<Command>(
  { log, state }: ReplicaStorage,
  machine: StateMachine<Command, unknown>,
  lastIndex: number,
): AsyncGenerator<readonly DecodedEntry<Command>[]> {
  const codec = new EntryCodec(machine)
  let next = state.meta.appliedIndex + 1

  while (next <= lastIndex) {
    const { decoded, stopped } = codec.decodeEntries(await log.read(next, lastIndex, READ_BYTES))
    if (stopped !== null) throw stopped

    yield decoded
    next += decoded.length
  }
}
