/** A typed client of the HTTP API. */
export { createClient } from './create-client.ts'
export { follow } from './follow.ts'
export type { FollowedEvent } from './follow.ts'
export type { AddedRoot } from '@pinset/endpoints'
export type {
  ArchiveOptions,
  ClientAddOptions,
  ClientInit,
  Fetch,
  IpfsPath,
  ListOptions,
  NewUser,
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
