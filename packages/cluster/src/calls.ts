/** The calls with which the `Cluster` of one peer reaches the other members. */
import { CONSENSUS_ROLES, MAX_DAMAGED_LISTED, MAX_GARBAGE_LISTED } from '@pinset/interface'
import { MAX_CIDS_PER_REQUEST, PIN_INFO, UNTIL_DONE, word } from '@pinset/members'
import { declareCall, field, type ValueOf } from '@pinset/protocol'
import { MAX_CHANGED_PINS } from '@pinset/tracker'
import * as z from 'zod'

const { jsonCid: cid, list, peerId } = field
const count = field.int()
const cids = list(cid, MAX_CIDS_PER_REQUEST)

const changesResponse = z.object({
  /** See `Changes`. */
  last: count,
  isComplete: z.boolean(),
  cids: list(cid, MAX_CHANGED_PINS),
  /** The pinset had this revision, or a newer one, when the member had these statuses. */
  revision: count,
  /** The present status of each pin in `cids`. */
  infos: list(PIN_INFO, MAX_CHANGED_PINS),
})
export type ChangesResponse = ValueOf<typeof changesResponse>

/** Pins of a member whose status has changed. See `ChangedPins.since`. */
export const CHANGES = declareCall('tracker.changes', z.object({ after: count }), changesResponse)

export const RECOVER = declareCall('tracker.recover', cid, z.null())

/** See `PinTracker.retry`. */
export const RETRY = declareCall(
  'tracker.retry',
  z.object({ cids, dryRun: z.boolean() }),
  list(z.boolean(), MAX_CIDS_PER_REQUEST),
)

/** Asks the leader to let this voter lead, or the one with the newest log. Returns the new leader, if it is known. */
export const TRANSFER = declareCall('cluster.transfer', peerId.nullable(), peerId.nullable(), { timeoutMs: 30_000 })

const logPosition = z.object({
  role: word(CONSENSUS_ROLES, 'follower'),
  term: count,
  lastIndex: count,
  commitIndex: count,
  appliedIndex: count,
  snapshotIndex: count.nullable(),
})

/** Asks a member for its place in Raft. The status must not wait long for a silent member. */
export const LOG_POSITION = declareCall('cluster.logPosition', z.null(), logPosition, { timeoutMs: 2_000 })

const garbage = z.object({ blocks: count, cids: list(cid, MAX_GARBAGE_LISTED), freedBytes: count.nullable() })

/** Deletes unpinned content. */
export const COLLECT_GARBAGE = declareCall('ipfs.collectGarbage', z.null(), garbage, UNTIL_DONE)

const verification = z.object({ blocks: count, repaired: count, lost: list(cid, MAX_DAMAGED_LISTED), missing: count })

/** Checks the content of these pins, or of all pins. */
export const VERIFY_STORE = declareCall('ipfs.verify', cids, verification, UNTIL_DONE)
