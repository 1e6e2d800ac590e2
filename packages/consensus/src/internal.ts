/**
 * The inner parts, for programs that connect storage and transport themselves. They may change in any release.
 *
 * @module `@pinset/consensus/internal`
 */
export { ChangeFeed, type FeedListeners, type FeedSource } from './change-feed.ts'
export { OPERATION_VERSION } from './codec/limits.ts'
export { changesToEvents } from './machine/applied-change.ts'
export type { AllocateAll } from './machine/complete-pin.ts'
export { createPinsetMachine } from './machine/machine.ts'
export { PinsetConsensus, type PinsetConsensusComponents, type PinsetEvents } from './pinset-consensus.ts'
export { type PinsetPage, pinsetPages } from './pinset-pages.ts'
export { readStoredPinset, rowsToPins, rowsToSettings } from './stored-pinset.ts'

// For extensions.
export { optionalVisibility, quotaChange } from './codec/fields.ts'
export { type SizedRequest, sizedRequestCodec } from './codec/pin-codec.ts'
export { type Extension, type ExtensionHost, refused } from './machine/extension.ts'
export { HOLD_EXTENSION } from './machine/hold-table.ts'
export { setQuota, setSharedBytes } from './machine/owner-table.ts'
