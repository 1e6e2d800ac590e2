/**
 * Decides which peers keep each pin, and brings uploads to them.
 *
 * @module `@pinset/placement`
 */
export { Allocator } from './allocator/allocator.ts'
export { type CopyGroup, CopySurvey, lacksCopy } from './departure/copy-survey.ts'
export { DepartureCheck } from './departure/departure-check.ts'
export { movePinsAway } from './departure/move-pins-away.ts'
export { withMissingPaths } from './pool/shards/missing-paths.ts'
export { PoolContent } from './pool/reading/pool-content.ts'
export { Pool } from './pool/pool.ts'
export { LEAVE, REBALANCE } from './allocator/calls.ts'
export { CHECK_BLOCKS } from './pool/calls.ts'
