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
export type {
  ArchiveOptions,
  CidInput,
  ClientAddOptions,
  ClientInit,
  ClusterCalls,
  ContentCalls,
  Fetch,
  IpfsPath,
  ListOptions,
  NewUser,
  PinCalls,
  PinResult,
  PinFilters,
  PinListOptions,
  PinListSource,
  PinsetClient,
  StatusOptions,
  UnpinResult,
} from './client.ts'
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
  GlobalPinInfo,
  IpfsLink,
  PeerId,
  PeerInfo,
  Pin,
  PinInfo,
  PinOptions,
  PinRecord,
  PinStatus,
  User,
} from '@pinset/interface'
