/**
 * Applies the last entry of a rollback. The change may be larger than the memory, so it is no transaction. Each member
 * builds a new database beside the old one, which stays readable. After a crash, it applies the entry again.
 */
import type { Row, StateMeta, StateReceiver, StateSnapshot } from '@pinset/interface'

import type { DecodedEntry } from '../codec/entry-codec.ts'
import type { ReplicaStorage } from '../ports.ts'
import { positionAfter } from '../state/apply-entry.ts'
import { DIGEST_BYTES, StateDigest } from '../state/digests.ts'
import { listKeysForNewState } from '../state/index-marker.ts'
import { allTables, type StoredMachine } from '../state/replica-tables.ts'
import { readStagedBackup } from '../state/staged-backup.ts'
import { readBackupFile } from './backup-file.ts'

/**
 * Replaces `storage.state`, which must have all earlier entries.
 *
 * @returns false if a snapshot has replaced the state first.
 */
export async function applyRollback(
  storage: Pick<ReplicaStorage, 'state' | 'replaceState'>,
  machine: StoredMachine,
  entry: DecodedEntry<unknown>,
  signal?: AbortSignal,
): Promise<boolean> {
  await using before = await storage.state.snapshot()

  const fill = async (next: Pick<StateReceiver, 'write'>): Promise<StateMeta> => {
    const digest = new StateDigest(new Uint8Array(DIGEST_BYTES))
    for await (const rows of rowsAfterRollback(machine, before)) {
      signal?.throwIfAborted()
      for (const row of rows) digest.add(row)
      await next.write(rows, listKeysForNewState(machine, rows))
    }

    // The members and the position in the log go on from the old state, as after any other entry.
    return { ...positionAfter(before.meta, entry), digest: digest.bytes() }
  }
  return await storage.replaceState(fill)
}

/** The tables of the staged backup are neither kept nor replaced, so they end empty. */
async function* rowsAfterRollback(machine: StoredMachine, before: StateSnapshot): AsyncGenerator<readonly Row[]> {
  for (const { name, survivesRollback } of allTables(machine)) {
    if (survivesRollback) yield* before.rows({ table: name })
  }

  const replaced = new Set(machine.tables.filter((table) => !table.survivesRollback).map(({ name }) => name))
  for await (const part of readBackupFile(readStagedBackup(before))) {
    if (part.kind === 'rows') yield part.rows.filter(({ table }) => replaced.has(table))
  }
}
