/**
 * What other programs get when they import `pinset`: a peer, and the types and errors that it uses.
 *
 * @module pinset
 */
export {
  CommitOutcomeUnknownError,
  DEFAULT_PIN_OPTIONS,
  InvalidRequestError,
  LockedError,
  NoLeaderError,
  NotFoundError,
  PinsetError,
  RefusedError,
  RevisionGoneError,
  silentLogger,
} from '@pinset/interface'
export { parseCid } from '@pinset/model'
export type {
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
