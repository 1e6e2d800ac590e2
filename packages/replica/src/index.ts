/**
 * Replicates a state machine with Raft over libp2p. Begin with `startReplica`.
 *
 * @module `@pinset/replica`
 */
export { createIdempotencyKey } from './codec/idempotency-key.ts'
export { recoverReplica, restoreReplica } from './start/offline.ts'
export { type ReplicaNode, startReplica, type StartReplicaOptions } from './start/replica-node.ts'

// State machines, options and results.
export type {
  AbortOptions,
  AddPeerOptions,
  Advise,
  Committed,
  ConsensusRole,
  Diagnosis,
  DiagnosisCode,
  Emitter,
  Invitation,
  LeaderTask,
  LogFields,
  Logger,
  Member,
  MemberSettings,
  MemberSettingsChange,
  Membership,
  MembershipAt,
  MultiaddrText,
  Obstacle,
  PeerId,
  PeerRelation,
  Progress,
  ReadOptions,
  RemoveOptions,
  ReplicaEvents,
  ReplicaMemberStatus,
  ReplicaStatus,
  StoredInvitation,
  Suffrage,
  VoteSetting,
  Written,
} from '@pinset/interface'
export type { KeyValueEnvironment } from '@pinset/storage'
export type { ClusterNode, NodeEvents } from './start/cluster-node.ts'
export type { OfflineOptions, Recovered, RecoverOptions, RestoreOptions } from './start/offline.ts'
export type { FoundRows } from './reads.ts'
export type { ProposeOptions } from './replica.ts'
export type { BackupBytes } from './snapshot/byte-reader.ts'
export type { ReplicaLimits } from './settings.ts'
export type { Address, PeerIdInput } from './start/inputs.ts'
export type { StartMode, StartNetwork, StartOptions, StartSettings } from './start/start-node.ts'
export type {
  ApplyContext,
  Key,
  PrepareContext,
  RowName,
  Rows,
  StateMachine,
  Synchronous,
  Table,
  TableIndex,
} from './state-machine.ts'
export type { RangeOptions, RangePage, RangeRow } from './state/ranges.ts'
export type { StoredMachine } from './state/replica-tables.ts'
export type { AppliedCommands, WatchOptions } from './watch.ts'

// Errors.
export {
  CommitOutcomeUnknownError,
  CorruptError,
  DamagedStateError,
  DivergedError,
  InvalidRequestError,
  LockedError,
  NoLeaderError,
  NotAdmittedError,
  NotFoundError,
  OverloadedError,
  PeerUnreachableError,
  RefusedError,
  RevisionTimeoutError,
  StoppedError,
} from '@pinset/interface'
export { UpgradeRequiredError } from './codec/limits.ts'
export { StateMachineError } from './state/apply-entry.ts'
export { CompactedError } from './watch.ts'
