/**
 * What other programs get when they import `pinset`: a peer, a client for its HTTP API, and their types and errors.
 *
 * @module pinset
 */
export { ApiError, ApiUnreachableError, createClient, type PinsetClient } from '@pinset/client'
export {
  CommitOutcomeUnknownError,
  CorruptError,
  DEFAULT_PIN_OPTIONS,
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
  silentLogger,
} from '@pinset/interface'
export { parseCid } from '@pinset/model'
export type {
  AddedEntry,
  AddSource,
  Cluster,
  ClusterEvent,
  ClusterStatus,
  LeaderTask,
  GlobalPinInfo,
  Logger,
  PeerId,
  Pin,
  PinInfo,
  PinOptions,
  PinRequest,
  PinStatus,
} from '@pinset/interface'
export * from '@pinset/peer'
