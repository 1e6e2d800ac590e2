/** Mutants of "a backup restores a cluster, or changes nothing". */
import type { Mutant } from './mutant.ts'

const file = 'packages/cli/test/restore.long.test.ts'
const allLost = { file: 'test/end-to-end/restore.long.test.ts', name: 'old tokens work' }

export const backupMutants: readonly Mutant[] = [
  {
    id: 'content-backup-of-damaged-rows',
    file: 'packages/replica/src/snapshot/backup-file.ts',
    find: '  verifier.finish()\n}',
    replace: '}',
    harm: 'Backups that cannot be restored replace the good ones.',
    test: { file, name: 'every kind of agreed state' },
  },
  {
    id: 'content-backup-has-the-secret',
    file: 'packages/replica/src/snapshot/backup-file.ts',
    find: 'secrets: [], ',
    replace: '',
    harm: 'Whoever finds a backup can connect to the peers.',
    test: { file, name: 'lacks the secret' },
  },
  {
    id: 'content-backup-keeps-an-old-record',
    file: 'packages/sharing/src/ipns/publisher.ts',
    find: 'BigInt(this.#findEpoch())',
    replace: '0n',
    and: [
      {
        file: 'packages/sharing/src/ipns/publication-table.ts',
        find: 'present?.epoch === change.epoch ? present : UNSIGNED',
        replace: 'present ?? UNSIGNED',
      },
    ],
    harm: 'A restored cluster serves a lower sequence number than its followers have seen.',
    test: allLost,
  },
  {
    id: 'c-rollback-takes-another-cluster',
    file: 'packages/replica/src/writes/rollbacks.ts',
    find: 'if (clusterId !== storage.identity.clusterId)',
    replace: 'if (false)',
    harm: 'The backup of another cluster replaces all rows.',
    test: { file: 'test/integration/library/recovery.long.test.ts', name: 'of another cluster' },
  },
  {
    id: 'c-recovery-prefers-the-longer-log',
    file: 'packages/replica/src/recovery/recovery.ts',
    find: 'compareLogs(lastId, ownLastId) > 0',
    replace: 'lastId.index > ownLastId.index',
    harm: 'A recovery loses acknowledged writes without a warning.',
    test: { file: 'test/integration/library/recovery.long.test.ts', name: 'the longer log' },
  },
]
