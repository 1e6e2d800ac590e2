/**
 * Asks the members of a cluster about their health and their copies.
 *
 * @module `@pinset/members`
 */

// Calls between members
export { askMember, askMembers, failureText, type MemberResponse } from './calls/ask-members.ts'
export {
  canKeepCopies,
  type CheckRequest,
  type CopyStatus,
  INFO,
  MAX_CIDS_PER_REQUEST,
  MAX_UNFINISHED,
  OPEN_COPIES,
  type OpenCopies,
  type OpenCopiesRequest,
  type OpenCopy,
  OVERLAP,
  type PeerResponse,
  PIN_INFO,
  type PinInfoResponse,
  SMALL_PIN_BYTES,
  STAT,
  STATUS,
  type StatusRequest,
  UNFINISHED,
  UNTIL_DONE,
  VERIFY_COPIES,
  word,
} from './calls/methods.ts'
export { QuickPoll } from './calls/quick-poll.ts'
export { mergeUnfinished, UnfinishedPins } from './calls/unfinished-pins.ts'

// The copies of members
export { askOverlap, askStat, askStatus, hasContent, type MemberResults } from './copies/member-copies.ts'
export {
  beginRelease,
  type Dependency,
  type Release,
  verifyCopies,
  type VerifyCopiesComponents,
} from './copies/verify-copies.ts'

// The reports of members
export { type ConnectionSource, hasQuorumWithout, withConnections } from './reports/connections.ts'
export { askLastSeen, watchLastSeen } from './reports/last-seen.ts'
export { MemberReports, type Report } from './reports/member-reports.ts'
export { watchMembers } from './reports/watch-members.ts'

// The IPFS node of this peer
export { IpfsConnections } from './ipfs/ipfs-connections.ts'
export { watchSiblings } from './ipfs/ipfs-siblings.ts'
export { IpfsWatch } from './ipfs/ipfs-watch.ts'
export { KUBO_EXTENSION } from './ipfs/kubo-table.ts'
export { measurePins } from './ipfs/measure-pins.ts'

// Waiting for the pinset
export { catchUp, explainNoLeader } from './catch-up.ts'
export { WritePace } from './write-pace.ts'
