/** Mutants of the storage: failed writes, and the next start. */
import type { Mutant } from './mutant.ts'

const src = 'packages/storage/src'

export const storageFailureMutants: readonly Mutant[] = [
  {
    id: 's-write-after-a-failed-write',
    breaks: 'P10',
    file: `${src}/fail-stop.ts`,
    find: 'if (this.#failure !== null) throw this.#failure',
    replace: '',
    harm: 'A second sync succeeds although data is lost.',
  },
  {
    id: 's-failed-write-is-a-loss-of-data',
    breaks: 'P10',
    file: `${src}/fail-stop.ts`,
    find: 'this.fail(new StorageFailedError(',
    replace: 'this.fail(new DataLossError(',
    harm: 'After one failed sync on a majority, no peer uses its database again, and the cluster ends.',
  },
  {
    id: 's-any-failure-counts-as-a-full-disk',
    file: `${src}/fail-stop.ts`,
    find: "isErrno(err, 'ENOSPC', 'EDQUOT')",
    replace: "err instanceof Error && 'code' in err",
    harm: 'The operator of a failing disk is told to free some space.',
  },
  {
    id: 's-disk-quota-counts-as-a-broken-disk',
    file: `${src}/fail-stop.ts`,
    find: "'ENOSPC', 'EDQUOT'",
    replace: "'ENOSPC'",
    harm: 'The operator of a peer that has reached its disk quota is not told to free some space.',
  },
  {
    id: 's-full-disk-of-leveldb-counts-as-a-broken-disk',
    file: `${src}/level/level-store.ts`,
    find: 'this.#failure = writeError(err)',
    replace: 'this.#failure = err instanceof Error ? err : new Error(String(err))',
    harm: 'When a real disk is full, the operator is not told to free some space.',
  },
  {
    id: 's-batches-after-a-damaged-one',
    breaks: 'P10',
    file: `${src}/level/level-store.ts`,
    find: 'if (this.#failure !== null) throw this.#failure\n',
    replace: '',
    harm: 'LevelDB writes and syncs a batch after a damaged one, and loses both at the next start.',
  },
  {
    id: 's-abandoned-database-is-used-again',
    breaks: 'P10, P18',
    file: `${src}/open-storage.ts`,
    find: "if (context.clusterFile.status !== 'in-use') return MAY_HAVE_LOST\n",
    replace: '',
    and: [
      {
        file: `${src}/open-storage.ts`,
        find: 'if (storage.identity.storageId === file.storageId) return storage',
        replace: 'return storage',
      },
    ],
    harm: 'A peer that has lost confirmed entries votes after a restart.',
  },
  {
    id: 's-new-database-has-the-old-storage-id',
    breaks: 'P18, P40',
    file: `${src}/open-storage.ts`,
    find: 'const next = { ...file, storageId: newStorageId() }',
    replace: 'const next = { ...file, storageId: file.storageId }',
    harm: 'The leader believes that the new, empty database has the entries of the damaged one.',
  },
  {
    id: 's-database-is-replaced-without-a-leader',
    file: `${src}/open-storage.ts`,
    find: "if (clusterFile.status === 'replaceable') return",
    replace: "if (clusterFile.status !== 'in-use') return",
    harm: 'When a majority has damaged databases, their peers show no pins any more.',
  },
  {
    id: 's-unused-snapshot-hides-a-newer-state',
    file: `${src}/open-storage.ts`,
    find: 'a.meta.appliedIndex - b.meta.appliedIndex',
    replace: 'a.number - b.number',
    harm: 'After damage to its log, a peer shows, exports and recovers an old pinset.',
  },
  {
    id: 's-only-copy-of-the-data-is-replaced',
    file: `${src}/open-storage.ts`,
    find: 'if (file?.canRejoin === true && init.mayReplace !== false) {',
    replace: 'if (file !== null && init.mayReplace !== false) {',
    harm: 'The only copy of the pinset is moved away, and the peer waits for ever to be added again.',
  },
]
