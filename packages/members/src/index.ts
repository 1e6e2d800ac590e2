/**
 * Asks the members of a cluster about their health and their copies.
 *
 * @module `@pinset/members`
 */
export { askMember, askMembers, failureText, type MemberResponse } from './calls/ask-members.ts'
export {
  canKeepCopies,
  PIN_INFO,
  word,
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
  type PinInfoResponse,
  SMALL_PIN_BYTES,
  STAT,
  STATUS,
  type StatusRequest,
  UNFINISHED,
  UNTIL_DONE,
  VERIFY_COPIES,
} from './calls/methods.ts'
export { QuickPoll } from './calls/quick-poll.ts'
export { mergeUnfinished, UnfinishedPins } from './calls/unfinished-pins.ts'
export { catchUp, explainNoLeader } from './catch-up.ts'
export { askOverlap, askStat, askStatus, hasContent, type MemberResults } from './copies/member-copies.ts'
export {
  beginRelease,
  type Dependency,
  type Release,
  verifyCopies,
  type VerifyCopiesComponents,
} from './copies/verify-copies.ts'
export { IpfsConnections } from './ipfs/ipfs-connections.ts'
export { watchSiblings } from './ipfs/ipfs-siblings.ts'
export { IpfsWatch } from './ipfs/ipfs-watch.ts'
export { KUBO_EXTENSION } from './ipfs/kubo-table.ts'
export { askLastSeen, watchLastSeen } from './reports/last-seen.ts'
export { MemberReports, type Report } from './reports/member-reports.ts'
export { watchMembers } from './reports/watch-members.ts'
export { WritePace } from './write-pace.ts'
export { type ConnectionSource, hasQuorumWithout, withConnections } from './reports/connections.ts'
export { measurePins } from './ipfs/measure-pins.ts'
