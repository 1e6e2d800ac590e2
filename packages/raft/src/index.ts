/**
 * The Raft algorithm, without I/O, clock or randomness.
 *
 * @module `@pinset/raft`
 */
export { createRaft, type Raft } from './core.ts'
export { describeEntry, describeMembership, describeMessage, describePersistOp, describeReady } from './describe.ts'
export * from './invariant.ts'
export { compareLogs } from './log.ts'
export type * from './ports.ts'
export type { ProgressStatus, RaftStatus } from './status.ts'
export type * from './types.ts'
export { type Health, BEHIND_AFTER_ELECTION_TIMEOUTS, STALLED_AFTER_ELECTION_TIMEOUTS } from './health.ts'
