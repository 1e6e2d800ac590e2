/**
 * Replicates a state machine with Raft over libp2p.
 *
 * @module `@pinset/replica`
 */
export {
  CommitOutcomeUnknownError,
  CorruptError,
  DivergedError,
  InvalidRequestError,
  LockedError,
  NoLeaderError,
  NotFoundError,
  OverloadedError,
  RefusedError,
  RevisionTimeoutError,
  StoppedError,
} from '@pinset/interface'
export { encodeBackup, restoreBackup } from './backup.ts'
export * as logField from './codec/fields.ts'
export { LOG_LIMITS, UpgradeRequiredError } from './codec/limits.ts'
export {
  decodeMembershipEntry,
  encodeAdmissionRecord,
  encodeMembershipEntry,
  membershipOf,
  toRaftMembership,
} from './codec/membership-codec.ts'
export { CONSENSUS_METHODS } from './codec/rpc-codec.ts'
export { foundCluster } from './membership/next-membership.ts'
export type * from './ports.ts'
export type { FoundRows } from './reads.ts'
export { newestMembership, readWholeLog, recoverCluster } from './recovery.ts'
export { Replica } from './replica.ts'
export { DEFAULT_LIMITS } from './settings.ts'
export type { JoinInit, ReplicaInit, ReplicaLimits } from './settings.ts'
export { SnapshotVerifier } from './snapshot/chunks.ts'
export { type Founder, foundIfEmpty, isEmpty } from './start/found.ts'
export { checkDirectoryVersion, lockForVersion, raiseDirectoryVersion } from './start/directory-version.ts'
export { openDirectory, type OpenedDirectory } from './start/open-directory.ts'
export { parsePreparedSecret, preparedInvitation, type PreparedSecret } from './start/prepared-secret.ts'
export * from './start/start-replica.ts'
export { type Owned, stopAll } from './start/stop-all.ts'
export type * from './state-machine.ts'
export { StateMachineError } from './state/apply-entry.ts'
export { clusterIdOf, extendChain } from './state/digests.ts'
export type { UnappliedCommands } from './unapplied.ts'
export { delay } from './waiting.ts'
export { retryAfterDamage } from './peers/first-state.ts'
