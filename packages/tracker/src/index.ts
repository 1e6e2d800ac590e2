/**
 * Makes the IPFS node of a peer follow the pinset, and verifies and repairs its copies.
 *
 * @module `@pinset/tracker`
 */

export { MAX_CHANGED_PINS } from './changed-pins.ts'
export { PinTracker } from './pin-tracker.ts'
export { keptByKubo } from './workers/node-writer.ts'
export { OVER_QUOTA } from './workers/quota-guard.ts'
