/** Mutants of "a rollback gives the old or the new state", and of "a watch has no gap and no repetition". */
import type { Mutant } from './mutant.ts'

const replica = 'packages/replica/src'
const faults = 'packages/replica/test/rollback.test.ts'
const library = 'test/library/history.test.ts'

export const historyMutants: readonly Mutant[] = [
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
    file: `${replica}/state/origins.ts`,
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
