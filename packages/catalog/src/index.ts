/**
 * Names, versions, imported lists and removed pins.
 *
 * @module `@pinset/catalog`
 */

// Checks and limits of a write
export { parseGivenPeerId } from './checks/given-peer-id.ts'
export { checkReservedOwners } from './checks/reserved-owners.ts'
export {
  checkCid,
  checkExpiry,
  checkPinOptions,
  checkReplication,
  checkText,
  isOrigin,
  validatePinRequest,
} from './checks/validate-pin.ts'
export { LogReserve } from './writes/log-reserve.ts'
export { WriteThrottle } from './writes/write-throttle.ts'

// Names and versions
export { clusterVersions, unpinAfter } from './versions/cluster-versions.ts'
export { checkListNotEmpty } from './versions/empty-version.ts'
export { releaseOldVersions } from './versions/old-versions.ts'
export { chooseUpdated, usesLabel } from './versions/read-name.ts'
export type { VersionComponents } from './versions/request-store.ts'
export { noVersion } from './versions/retention.ts'
export { pinByCid } from './versions/write-version.ts'

// Imported lists
export { Adoption, handleAdoption } from './lists/adoption.ts'
export type { ListConsensus } from './lists/list-writer.ts'
export { pinMany } from './lists/pin-many.ts'

// Removed pins
export { RemovedCids } from './removed/removed-cids.ts'
export { findRemovedSizes, forgetOldRemovals, listRemoved } from './removed/removed-list.ts'
export { REMOVED_EXTENSION } from './removed/removed-table.ts'
export { undelete } from './removed/undelete.ts'
