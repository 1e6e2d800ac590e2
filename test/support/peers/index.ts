/** Real peers in the process of a test. See README.md. */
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
  LOCAL_TOKEN,
  OTHER_PEER_IDS,
  type PeerOptions,
  startCluster,
  startPeer,
  type TestCluster,
} from './start.ts'
export type { ApiName, Settings, TestPeer, UserName } from './test-peer.ts'
export { until } from './until.ts'
