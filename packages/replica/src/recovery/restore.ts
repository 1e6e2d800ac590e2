/** Checks a backup against a state machine, and creates a new cluster from it. */
import {
  type AbortOptions,
  type IndexKey,
  InvalidRequestError,
  messageOf,
  type Row,
  type StateReceiver,
} from '@pinset/interface'
import { invariant } from '@pinset/raft'
import { type KeyValueEnvironment, restoreStorage } from '@pinset/storage'

import { UpgradeRequiredError } from '../codec/limits.ts'
import { foundCluster, type NewCluster } from '../membership/next-membership.ts'
import { type BackupSource, readBackupFile } from '../snapshot/backup-file.ts'
import type { BackupBytes } from '../snapshot/byte-reader.ts'
import { isIndexed } from '../state/index-entries.ts'
import { listKeysForNewState } from '../state/index-marker.ts'
import { allTables, type StoredMachine } from '../state/replica-tables.ts'
import { revisionAfterLoss } from './skip-revisions.ts'

interface RestoreInit extends AbortOptions {
  readonly machine: StoredMachine
  readonly cluster: NewCluster
  readonly backup: BackupBytes
}

/**
 * Creates the databases for the only member of a new cluster. After a failure or a crash, there are none.
 *
 * @throws the errors of `checkBackup`.
 */
export async function restoreBackup(
  environment: KeyValueEnvironment,
  { machine, cluster, backup, signal }: RestoreInit,
): Promise<void> {
  // The new cluster id keeps the members of the old cluster out.
  const { clusterId, entry } = foundCluster(cluster)
  const ids = { storageId: cluster.member.storageId, clusterId, epoch: cluster.timeMs }

  await restoreStorage(environment, ids, async (state) => {
    const { meta } = await checkBackup(backup, machine, { copyTo: state, signal })

    const index = revisionAfterLoss(meta.appliedIndex, cluster.timeMs)
    return {
      ...meta,
      membership: entry.data,
      appliedIndex: index,
      membershipIndex: index,
      operationVersion: machine.version ?? 1,
    }
  })
}

/**
 * Reads a whole backup, and returns its meta data if the state machine can use all of its rows.
 *
 * @param options.copyTo - gets the rows, before the result of the check is known.
 * @throws {CorruptError} when the backup is damaged or incomplete.
 * @throws {UpgradeRequiredError} when a newer release has written the backup.
 * @throws {InvalidRequestError} when the backup belongs to another state machine.
 */
export async function checkBackup(
  backup: BackupBytes,
  machine: StoredMachine,
  { copyTo, signal }: AbortOptions & { readonly copyTo?: Pick<StateReceiver, 'write'> },
): Promise<BackupSource> {
  let source: BackupSource | undefined
  let mismatch: string | undefined

  // Read on after a mismatch. The rows of a newer release may not fit either, and the version comes last.
  for await (const part of readBackupFile(backup, signal)) {
    if (part.kind === 'meta') {
      source = part
    } else if (mismatch === undefined) {
      const decoded = tryDecode(machine, part.rows)
      if ('mismatch' in decoded) mismatch = decoded.mismatch
      else await copyTo?.write(part.rows, decoded.indexKeys)
    }
  }
  invariant(source !== undefined, 'a backup ends with its meta data')

  if (source.meta.operationVersion > (machine.version ?? 1)) {
    throw new UpgradeRequiredError('a newer release has written this backup; install that release, and try again')
  }
  if (mismatch !== undefined) {
    throw new InvalidRequestError(
      `this backup does not fit the state machine: ${mismatch}; use a backup of this program`,
    )
  }
  return source
}

function tryDecode(
  machine: StoredMachine,
  rows: readonly Row[],
): { readonly indexKeys: readonly IndexKey[] } | { readonly mismatch: string } {
  const tables = new Map(allTables(machine).map((table) => [table.name, table]))

  try {
    for (const row of rows) {
      const table = tables.get(row.table)
      if (table === undefined) return { mismatch: `its table "${row.table}" is unknown` }
      // `listKeysForNewState` decodes the other rows.
      if (!isIndexed(table)) table.decode(row.value, row.key)
    }
    return { indexKeys: listKeysForNewState(machine, rows) }
  } catch (error) {
    return { mismatch: `a row cannot be decoded (${messageOf(error)})` }
  }
}
