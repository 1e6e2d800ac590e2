/**
 * Asks the members of a cluster about their health and their copies.
 *
 * @module `@pinset/members`
 */
export { askMember, askMembers, failureText, type MemberResponse } from './calls/ask-members.ts'
export {
  canKeepCopies,
  type Changes,
  CHANGES,
  type ChangesResponse,
  CHECK_BLOCKS,
  type CheckRequest,
  cids,
  COLLECT_GARBAGE,
  type CopyStatus,
  CUT,
  INFO,
  LEAVE,
  LOG_POSITION,
  MAX_CHANGED_PINS,
  MAX_CIDS_PER_REQUEST,
  MAX_UNFINISHED,
  OPEN_COPIES,
  type OpenCopies,
  type OpenCopiesRequest,
  type OpenCopy,
  OVERLAP,
  type PeerResponse,
  type PinInfoResponse,
  type PinsLeft,
  PUBLIC_PARENT,
  PUBLIC_PINS,
  REBALANCE,
  RECOVER,
  RETRY,
  SMALL_PIN_BYTES,
  splitList,
  STAT,
  STATUS,
  type StatusRequest,
  TRANSFER,
  UNFINISHED,
  UNTIL_DONE,
  VERIFY_COPIES,
  VERIFY_STORE,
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
