/**
 * A backup is the snapshot that a new member would get. So it has every table and every setting, without a list of
 * them.
 */
import { RefusedError, type StateSnapshot } from '@pinset/interface'
import { type KeyValueEnvironment, restoreStorage } from '@pinset/storage'

import { UpgradeRequiredError } from '../codec/limits.ts'
import { decodeMembershipEntry, encodeMembershipEntry } from '../codec/membership-codec.ts'
import { foundCluster, type NewCluster } from '../membership/next-membership.ts'
import { encodeSnapshot, SnapshotVerifier } from '../snapshot/chunks.ts'
import type { StateMachine } from '../state-machine.ts'
import { listIndexKeys } from '../state/index-entries.ts'

/** Clients may have seen later revisions than that of the backup. A restored cluster must not use these again. */
const SKIPPED_REVISIONS = 1_000_000_000

/**
 * The chunks of a backup. They contain nothing that lets a machine join.
 *
 * @throws {CorruptError} the stored rows are damaged.
 */
export async function* encodeBackup(snapshot: StateSnapshot): AsyncGenerator<Uint8Array> {
  if (snapshot.meta.membershipIndex === 0) {
    throw new RefusedError('this peer has no data of a cluster; make the backup on a member')
  }
  const entry = decodeMembershipEntry(snapshot.meta.membership)
  const next = { ...entry.next, secrets: [], invitations: [] }
  const membership = encodeMembershipEntry({ ...entry, next, vouchers: [] })
  const state = { meta: { ...snapshot.meta, membership }, rows: () => snapshot.rows() }
  // A backup of a damaged database must not replace a good backup.
  const verifier = new SnapshotVerifier()
  for await (const chunk of encodeSnapshot(state, '', new Uint8Array())) {
    verifier.accept(chunk)
    yield chunk
  }
  verifier.finish()
}

/**
 * Creates the databases for the only member of a new cluster. See `restoreStorage`.
 *
 * @throws {CorruptError} when the backup is damaged or incomplete.
 * @throws {UpgradeRequiredError} when a newer release has written the backup.
 */
export async function restoreBackup(
  environment: KeyValueEnvironment,
  machine: Pick<StateMachine<unknown, unknown>, 'tables'>,
  cluster: NewCluster,
  chunks: AsyncIterable<Uint8Array>,
): Promise<void> {
  const { clusterId, entry } = foundCluster(cluster)
  const first = decodeMembershipEntry(entry.data)
  const { members, secrets, invitations, returning, replaced } = first.next
  const ids = { storageId: cluster.member.storageId, clusterId, epoch: cluster.timeMs }
  await restoreStorage(environment, ids, async (state) => {
    const verifier = new SnapshotVerifier()
    for await (const chunk of chunks) {
      const rows = verifier.accept(chunk)
      if (rows.length > 0) await state.write(rows, listIndexKeys(machine, rows))
    }
    const meta = verifier.finish()
    if (meta.operationVersion > first.version) {
      throw new UpgradeRequiredError('a newer release has written this backup; install that release, and try again')
    }
    const next = { ...decodeMembershipEntry(meta.membership).next, members, secrets, invitations, returning, replaced }
    const membership = encodeMembershipEntry({ ...first, next })
    const index = meta.appliedIndex + SKIPPED_REVISIONS
    return { ...meta, membership, appliedIndex: index, membershipIndex: index }
  })
}
