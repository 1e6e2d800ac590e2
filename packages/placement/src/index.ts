/**
 * Decides which peers keep each pin, and brings uploads to them.
 *
 * @module `@pinset/placement`
 */

// Allocations
export { Allocator } from './allocator/allocator.ts'
export { LEAVE, REBALANCE } from './allocator/calls.ts'

// Peers that leave
export { type CopyGroup, CopySurvey, lacksCopy } from './departure/copy-survey.ts'
export { DepartureCheck } from './departure/departure-check.ts'
export { movePinsAway } from './departure/move-pins-away.ts'

// The disks of all members as one store
export { CHECK_BLOCKS } from './pool/calls.ts'
export { Pool } from './pool/pool.ts'
export { PoolContent } from './pool/reading/pool-content.ts'
export { withMissingPaths } from './pool/shards/missing-paths.ts'
