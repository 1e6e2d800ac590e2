/**
 * The inner parts, for programs that connect storage and transport themselves. They may change in any release.
 *
 * @module `@pinset/replica/internal`
 */
export * as logField from './codec/fields.ts'
export { idempotencyKey, parseIdempotencyKey } from './codec/idempotency-key.ts'
export { LOG_LIMITS } from './codec/limits.ts'
export {
  decodeMembershipEntry,
  encodeAdmissionRecord,
  encodeMembershipEntry,
  membershipOf,
  toRaftMembership,
} from './codec/membership-codec.ts'
export { CONSENSUS_METHODS } from './codec/rpc-codec.ts'
export { foundCluster } from './membership/next-membership.ts'
export { whyNeeded } from './membership/quorum.ts'
export type * from './ports.ts'
export {
  ABORT_OPTIONS,
  checkArgument,
  checkOptions,
  READ_OPTIONS,
  type Shape,
  WATCH_OPTIONS,
} from './start/arguments.ts'
export { checkStartOptions } from './start/start-arguments.ts'
export { ClusterNode } from './start/cluster-node.ts'
export { readBackupFile, writeBackupFile } from './snapshot/backup-file.ts'
export { assessLoss, hasFailed, recoverCluster, type RecoveryObstacle } from './recovery/recovery.ts'
export { checkBackup, restoreBackup } from './recovery/restore.ts'
export { saveBackup } from './recovery/save.ts'
export { applyStoredLog, newestMembership, previewStoredLog } from './recovery/stored-log.ts'
export { Replica } from './replica.ts'
export { DEFAULT_LIMITS } from './settings.ts'
export type { JoinInit, ReplicaInit } from './settings.ts'
export { type Bootstrap, type BootstrapOptions, joinByList, parseBootstrap } from './start/bootstrap.ts'
export { ownListedAddress } from './start/peer-list.ts'
export { type Founder, foundIfEmpty, isEmpty } from './start/found.ts'
export { checkDirectoryVersion, initDirectoryVersion, lockForVersion, VERSION_FILE } from './start/directory-version.ts'
export { openDirectory, type OpenedDirectory } from './start/open-directory.ts'
export { parsePreparedSecret, preparedInvitation, type PreparedSecret } from './start/prepared-secret.ts'
export { toPeerId } from './start/inputs.ts'
export { type StartedNode, startNode } from './start/start-node.ts'
export { type Owned, stopAll } from './start/stop-all.ts'
export { StateMachineError } from './state/apply-entry.ts'
export { clusterIdOf, extendChain } from './state/digests.ts'
export { IdempotencyKeys } from './state/idempotency-keys.ts'
export type { TunedMachine, TunedTable } from './state/tuning.ts'
export type { UnappliedCommands } from './unapplied.ts'
export { retryAfterDamage } from './membership/first-state.ts'
