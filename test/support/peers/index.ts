/** Real peers in the process of a test. See test/README.md. */
export { jsonLines, type Ran, runCommand, type RunOptions } from './command.ts'
export { blocksToCar, cidOf, cidText, type Files, folderToCar } from './content.ts'
export {
  createAgent,
  createKeyHeader,
  json,
  lines,
  multipart,
  type RawRequest,
  type RawResponse,
  send,
} from './http.ts'
export { clearCluster, readPinset, trackViews } from './pinset.ts'
export {
  AS_ADMIN,
  type InProcessCluster,
  LOCAL_TOKEN,
  OTHER_PEER_IDS,
  type PeerOptions,
  startCluster,
  startPeer,
} from './start.ts'
export type { ApiName, InProcessPeer, Settings, UserName } from './in-process-peer.ts'
export { until } from './until.ts'
