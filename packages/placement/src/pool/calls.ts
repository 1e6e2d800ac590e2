/** The calls with which members use each other's disks. */
import { MAX_BLOCKS_ASKED, MAX_SHARDS, PIN_LIMITS } from '@pinset/interface'
import { MAX_CIDS_PER_REQUEST, UNTIL_DONE } from '@pinset/members'
import { declareCall, field, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import { MAX_RUNS } from '../allocator/plan.ts'

const { jsonCid: cid, list, peerId } = field
const count = field.int()
const peers = list(peerId, PIN_LIMITS.maxReplicationFactor)
const uploadId = field.text({ max: 4096 })

const shares = list(z.object({ peerId, bytes: count }), PIN_LIMITS.maxReplicationFactor)
const parts = list(
  z.object({
    peerId,
    hasPrevious: z.optional(z.boolean()),
    pinnedBytes: z.optional(count),
    storedBytes: z.optional(count),
  }),
  PIN_LIMITS.maxReplicationFactor,
)

const unit = z.object({ cid, bytes: count, present: peers, related: peers, parts })
/** See `Unit`. */
export type PlannedUnit = ValueOf<typeof unit>

/** See `Demand` and `AdmitOptions`. */
const planRequest = z.object({
  kind: z.literal(['whole', 'divided', 'any', 'shards']),
  units: list(unit, MAX_SHARDS),
  topBytes: count,
  copies: count,
  maxCopies: count,
  userAllocations: peers,
  needsRoom: z.boolean(),
  avoided: peers,
  isEstimate: z.optional(z.boolean()),
  uploadId: z.optional(uploadId),
  root: z.optional(cid),
  /** The blocks are still to come from this member, so the plan gets runs. */
  sender: z.optional(peerId),
})
export type PlanRequest = ValueOf<typeof planRequest>

const plan = z.object({
  /** See `Decision`. */
  kind: z.literal(['placed', 'cut', 'lacks-room', 'lacks-peers']),
  reason: field.note(16_384),
  peers: list(peers, MAX_SHARDS),
  reserved: shares,
  runs: list(z.object({ peerId, maxBytes: count, unusedBytes: count }), MAX_RUNS),
  /** The members whose writes have not failed. Those with the most room for new pins come first. */
  writers: peers,
  /** See `chooseShardBytes` and `findMaxBytes`. */
  shardBytes: count,
  maxBytes: count,
  /** What each member can take without deleting removed content. */
  unusedBytes: count,
})
export type Plan = ValueOf<typeof plan>

/** Asks the planner on the leader. See `Placer.admit`. */
export const PLAN = declareCall('pool.plan', planRequest, plan, { timeoutMs: 30_000 })

/** Keeps the room of a plan reserved. `END_UPLOAD` ends this. */
export const RENEW = declareCall('pool.renew', z.object({ uploadId, reserved: shares }), z.null())

const storeRequest = z.object({ uploadId, isForeign: z.boolean(), mayReclaim: z.boolean(), expectedBytes: count })
export type StoreRequest = ValueOf<typeof storeRequest>

/** A bulk upload of a CAR file. The member gathers what its roots lack, and protects them until `END_UPLOAD`. */
export const STORE = declareCall('pool.store', storeRequest, z.object({ blocks: count, blockBytes: count }), UNTIL_DONE)

const uploadEnd = z.object({ uploadId, minRevision: count })
export type UploadEnd = ValueOf<typeof uploadEnd>

export const END_UPLOAD = declareCall('pool.end-upload', uploadEnd, z.null())

/** A bulk download of stored blocks. See `IpfsContent.blocks`. */
export const READ = declareCall(
  'pool.read',
  z.object({ cids: list(cid, MAX_BLOCKS_ASKED), unchecked: z.boolean() }),
  z.null(),
  { timeoutMs: 30_000 },
)

/** See `HasOptions.checkedWithinMs`. A Kubo reads its whole repository to replace a block. */
export const CHECK_BLOCKS = declareCall(
  'ipfs.check-blocks',
  z.object({ cids: list(cid, MAX_CIDS_PER_REQUEST), checkedWithinMs: count, pin: cid.optional() }),
  list(z.boolean(), MAX_CIDS_PER_REQUEST),
  UNTIL_DONE,
)
