/**
 * Decides which peers keep each pin, and brings uploads to them.
 *
 * @module `@pinset/placement`
 */
export { Allocator } from './allocator/allocator.ts'
export { type CopyGroup, CopySurvey, lacksCopy } from './departure/copy-survey.ts'
export { DepartureCheck } from './departure/departure-check.ts'
export { movePinsAway } from './departure/move-pins-away.ts'
export { withMissingPaths } from './pool/missing-paths.ts'
export { PoolContent } from './pool/pool-content.ts'
export { Pool } from './pool/pool.ts'
