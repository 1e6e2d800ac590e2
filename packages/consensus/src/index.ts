/**
 * A pinset that is replicated with Raft: LogPin, LogUnpin, AddPeer and RmPeer.
 *
 * @module `@pinset/consensus`
 */
export {
  CommitOutcomeUnknownError,
  CorruptError,
  DEFAULT_PIN_OPTIONS,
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
export { parseCid } from '@pinset/model'
export { CompactedError } from '@pinset/replica'
export type {
  AppliedCommands,
  BackupBytes,
  Recovered,
  RecoverOptions,
  RestoreOptions,
  WatchOptions,
} from '@pinset/replica'
export { IDEMPOTENCY_LIMITS, OPERATION_VERSION } from './codec/limits.ts'
export type { Allocate, AllocationRequest } from './machine/complete-pin.ts'
export { type Admit, createPinsetMachine } from './machine/machine.ts'
export { PinsetConsensus, type PinsetConsensusComponents } from './pinset-consensus.ts'
export { type PinsetPage, pinsetPages } from './pinset-pages.ts'
export {
  type PinCommand,
  type PinInput,
  type PinsetNode,
  recoverPinset,
  restorePinset,
  startPinset,
  type StartPinsetOptions,
} from './start-pinset.ts'
export { readStoredPinset, rowsToPins } from './stored-pinset.ts'

// For extensions.
export { optionalVisibility, quotaChange } from './codec/fields.ts'
export type { Extension, ExtensionHost } from './machine/extension.ts'
export { setQuota } from './machine/owner-table.ts'
export { refused } from './machine/refusals.ts'
