/**
 * Keeps the pinned content: tracks pins on the IPFS node, allocates them to peers, and reports their status.
 *
 * @module `@pinset/cluster`
 */
export { Allocator } from './allocator/allocator.ts'
export { createCluster } from './create-cluster.ts'
export { ANY_DENY_RULE, DENY_EXTENSION, readDenylist, watchDenylist } from './deny/deny-table.ts'
export { AwayCopies } from './members/away-copies.ts'
export { watchMembers } from './members/watch-members.ts'
export { MemberReports } from './members/member-reports.ts'
export { IpfsConnections } from './monitor/ipfs-connections.ts'
export { watchSiblings } from './monitor/ipfs-siblings.ts'
export { IpfsWatch } from './monitor/ipfs-watch.ts'
export { watchLastSeen } from './monitor/last-seen.ts'
export { checkExpiry, checkText, isOrigin } from './checks/validate-pin.ts'
export { releaseOldVersions } from './release/old-versions.ts'
export { forgetOldRemovals } from './removed/removed-list.ts'
export { REMOVED_EXTENSION } from './removed/removed-table.ts'
export { countPins } from './status/count-pins.ts'
export { PinTracker } from './tracker/pin-tracker.ts'
export { type ConnectionSource, withConnections } from './monitor/connections.ts'
export { isHidden, PrivateContent } from './privacy/private-content.ts'
export { PublicContent } from './privacy/public-content.ts'
export { PublicRoots } from './privacy/public-roots.ts'
export { decideUndecidedPins } from './privacy/undecided-pins.ts'
export { VisibilityGate } from './privacy/visibility-gate.ts'
export { COMPLETE, MAX_CIDS_PER_REQUEST } from './rpc/methods.ts'
export { noVersion } from './versions/retention.ts'
