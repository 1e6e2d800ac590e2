/**
 * Names, versions, imported lists and removed pins.
 *
 * @module `@pinset/catalog`
 */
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
export { Adoption, handleAdoption } from './lists/adoption.ts'
export type { ListConsensus } from './lists/list-writer.ts'
export { pinMany } from './lists/pin-many.ts'
export { RemovedCids } from './removed/removed-cids.ts'
export { findRemovedSizes, forgetOldRemovals, listRemoved } from './removed/removed-list.ts'
export { REMOVED_EXTENSION } from './removed/removed-table.ts'
export { undelete } from './removed/undelete.ts'
export { clusterVersions, unpinAfter } from './versions/cluster-versions.ts'
export { checkListNotEmpty } from './versions/empty-version.ts'
export { releaseOldVersions } from './versions/old-versions.ts'
export { chooseUpdated } from './versions/read-name.ts'
export type { VersionComponents } from './versions/request-store.ts'
export { noVersion } from './versions/retention.ts'
export { pinByCid } from './versions/write-version.ts'
export { LogReserve } from './writes/log-reserve.ts'
export { WriteThrottle } from './writes/write-throttle.ts'
export { parseGivenPeerId } from './checks/given-peer-id.ts'
