/** Mutants of "a mistake in a state machine gets an error". */
import type { Mutant } from './mutant.ts'

export const mistakeMutants: readonly Mutant[] = [
  {
    id: 'c-mistake-two-calls-are-not-compared',
    file: 'packages/replica/src/state/apply-checked.ts',
    find: 'first.rows.findDifference(rows)',
    replace: 'undefined',
    harm: 'The nodes store different rows.',
    test: { file: 'test/integration/library/mistakes.long.test.ts', name: 'not deterministic' },
  },
  {
    id: 'c-mistake-clock-is-not-shifted',
    file: 'packages/replica/src/testing/observed-machine.ts',
    find: 'shiftMs = CLOCK_SHIFT_MS - shiftMs',
    replace: 'shiftMs = CLOCK_SHIFT_MS',
    harm: 'The test kit accepts a machine with which each node stores its own time.',
    test: { file: 'test/integration/library/test-kit.long.test.ts', name: 'Date' },
  },
  {
    id: 'c-mistake-change-is-lost',
    file: 'packages/replica/src/state/apply-checked.ts',
    find: 'first.rows.checkNothingIsLost()',
    replace: '',
    harm: 'A change is confirmed, but not stored.',
    test: { file: 'test/integration/library/mistakes.long.test.ts', name: 'a changed value' },
  },
  {
    id: 'c-mistake-readers-share-values',
    file: 'packages/replica/src/state/applied-state.ts',
    find: 'this.#sharesValues = machine.unchecked === true',
    replace: 'this.#sharesValues = true',
    harm: 'A reader changes the state of one node.',
    test: { file: 'test/integration/library/mistakes.long.test.ts', name: 'a changed value' },
  },
  {
    id: 'c-mistake-large-row-halts',
    file: 'packages/replica/src/state/apply-entry.ts',
    find: 'isChecked && cause instanceof InvalidRowError',
    replace: 'false',
    harm: 'One large row stops the cluster.',
    test: { file: 'test/integration/library/mistakes.long.test.ts', name: 'too large' },
  },
]
