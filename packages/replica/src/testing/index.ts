/**
 * Finds mistakes in a state machine before they reach a cluster. It works with any test framework.
 *
 * @module `@pinset/replica/testing`
 */
export { type MachineTest, MachineTestError, type Release, testMachine } from './test-machine.ts'
