/** Mutants of "a rollback gives the old or the new state", and of "a watch has no gap and no repetition". */
import type { Mutant } from './mutant.ts'

const replica = 'packages/replica/src'
const faults = 'packages/replica/test/rollback.long.test.ts'
const library = 'test/integration/library/history.long.test.ts'

export const historyMutants: readonly Mutant[] = [
  {
    id: 'recovery-uses-lost-revisions',
    file: `${replica}/recovery/skip-revisions.ts`,
    find: "if (cause?.op !== 'recover') return false",
    replace: "if (cause?.op !== 'recover' || lastIndex > 0) return false",
    harm: 'A watch keeps lost writes, and misses the new writes with their revisions.',
    test: { file: library, name: 'not used again after a recovery' },
  },
  {
    id: 'skipped-indexes-are-deleted',
    file: 'packages/storage/src/log/log-database.ts',
    find: 'if (from >= end) return from',
    replace: 'if (from > 0) return from',
    harm: 'A new member of a restored cluster writes to its disk without end.',
    test: { file: library, name: 'cost a new member no writes' },
  },
  {
    id: 'forwarded-write-loses-its-key',
    file: `${replica}/writes/forwarder.ts`,
    find: 'idempotency: request.idempotency, ',
    replace: '',
    harm: 'A write that is repeated on a follower takes effect twice.',
    test: { file: 'test/integration/library/repeated-writes.test.ts', name: 'after a restart' },
  },
  {
    id: 'rollback-to-an-unchecked-backup',
    file: `${replica}/writes/rollbacks.ts`,
    find: 'await this.#checkStaged(attempt)',
    replace: '{ meta: this.#runtime.applier.meta(), clusterId: this.#runtime.storage.identity.clusterId }',
    harm: 'A damaged backup halts every member, and a backup of another program empties all tables.',
    test: { file: library, name: 'changes nothing if the backup is bad' },
  },
  {
    id: 'rollback-confirmed-by-its-index',
    file: `${replica}/writes/rollbacks.ts`,
    find: 'return entry.term === term',
    replace: 'return true',
    harm: 'A rollback that the next leader has dropped is reported as done.',
    test: { file: faults, name: 'cut off before' },
  },
  {
    id: 'rollback-forgets-serials',
    file: `${replica}/state/submitters.ts`,
    find: 'survivesRollback: true',
    replace: 'survivesRollback: false',
    harm: 'A request that is sent again after a rollback takes effect twice.',
    test: { file: faults, name: 'keeps the serials' },
  },
  {
    id: 'rollback-replaces-a-newer-snapshot',
    file: 'packages/storage/src/peer-storage.ts',
    find: 'state.head.stateNumber !== oldNumber',
    replace: 'oldNumber < 0',
    harm: 'The log begins after the state that it selects, so the peer halts.',
    test: { file: faults, name: 'gives way to a snapshot' },
  },
  {
    id: 'watch-shows-repeated-requests',
    file: `${replica}/state/apply-entry.ts`,
    find: "result.kind !== 'applied' ||",
    replace: "result.kind === 'applied' &&",
    harm: 'A watcher handles a command twice.',
    test: { file: 'packages/replica/test/watch.test.ts' },
  },
]
