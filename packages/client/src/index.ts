/**
 * A typed client of the HTTP API.
 *
 * @module @pinset/client
 */
export { createClient } from './create-client.ts'
export { follow } from './follow.ts'
export type { FollowedEvent } from './follow.ts'
export type { Operation } from './operation.ts'
export type { AddedRoot } from '@pinset/endpoints'
export type * from './client.ts'
export type * from './options.ts'
export type {
  NameFilters,
  PruneOptions,
  PublishOptions,
  RequestCalls,
  RequestFilters,
  RollbackOptions,
} from './request-calls.ts'
export type { UsageCalls } from './usage-calls.ts'
export { ApiError, ApiUnreachableError } from './errors.ts'
export type { FailureFields } from './errors.ts'
export {
  CommitOutcomeUnknownError,
  CorruptError,
  DataLossError,
  InvalidRequestError,
  IpfsError,
  LockedError,
  NoLeaderError,
  NoSpaceError,
  NotAdmittedError,
  NotFoundError,
  OverloadedError,
  PeerUnreachableError,
  PinsetError,
  QuotaExceededError,
  RefusedError,
  RevisionGoneError,
  RevisionTimeoutError,
  StoppedError,
  UnauthorizedError,
} from '@pinset/interface'
export type {
  AddSource,
  AddSourceEntry,
  ClusterEvent,
  ClusterStatus,
  DomainResult,
  DomainStatus,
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
  RequestChange,
  RequestResult,
  Usage,
  UsageGroup,
  User,
  UserWithUsage,
  QuotaChange,
  OwnerUsage,
  VersionOptions,
} from '@pinset/interface'
export type { UserCalls } from './user-calls.ts'
