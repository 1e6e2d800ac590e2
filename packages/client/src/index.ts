/**
 * A typed client of the HTTP API.
 *
 * @module `@pinset/client`
 */
export { createClient } from './create-client.ts'
export { watchCluster, type WatchedEvent } from './watch-cluster.ts'
export * from './names.ts'
export type { Operation } from './operation.ts'
export type {
  AddedRoot,
  DomainResult,
  DomainStatus,
  FollowStatus,
  NewFollow,
  NewPublication,
  Publication,
  PublicationResult,
  PublicationStatus,
} from '@pinset/endpoints'
export type * from './client.ts'
export type * from './options.ts'
export type * from './request-calls.ts'
export type * from './user-calls.ts'
export { ApiError, ApiUnreachableError, type FailureFields } from './errors.ts'
export {
  CommitOutcomeUnknownError,
  CorruptError,
  DeniedError,
  DataLossError,
  IncompleteDagError,
  DivergedError,
  InvalidRequestError,
  IpfsError,
  LockedError,
  NoLeaderError,
  NoSpaceError,
  NotAdmittedError,
  NotFoundError,
  OnHoldError,
  OverloadedError,
  PeerUnreachableError,
  PinsetError,
  QuotaExceededError,
  RefusedError,
  SecretFilesError,
  RevisionGoneError,
  RevisionTimeoutError,
  SourceError,
  StoppedError,
  UnauthorizedError,
} from '@pinset/interface'
export type {
  AddSource,
  AddSourceEntry,
  ClusterEvent,
  ClusterStatus,
  GlobalPinInfo,
  IpfsLink,
  ListedName,
  ListedRequest,
  PeerId,
  PeerInfo,
  Pin,
  PinInfo,
  PinOptions,
  PinRecord,
  PinStatus,
  RemovedRequest,
  RequestChange,
  RequestResult,
  UndeleteOptions,
  Usage,
  UsageGroup,
  User,
  UserWithUsage,
  CurrentUser,
  QuotaChange,
  OwnerUsage,
  VersionOptions,
  Written,
} from '@pinset/interface'
