/** The calls with which members use each other's disks. */
import { MAX_BLOCKS_ASKED, PIN_LIMITS } from '@pinset/interface'
import { declareCall, field, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import { UNTIL_DONE } from '../rpc/methods.ts'

const { jsonCid: cid, list, peerId } = field
const count = field.int()
const peers = list(peerId, PIN_LIMITS.maxReplicationFactor)
const uploadId = field.text({ max: 4096 })

const room = z.object({ peerId, roomBytes: count, usedBytes: count, capacityBytes: count })
/** The space of a member that can take pins. See `Space`. */
export type Room = ValueOf<typeof room>

const plan = z.object({ holders: peers, rooms: list(room, PIN_LIMITS.maxReplicationFactor) })
/** `holders` is empty if too few members have room for the whole pin. */
export type Plan = ValueOf<typeof plan>

const planRequest = z.object({ cid, bytes: count, copies: count, userAllocations: peers, related: peers })
export type PlanRequest = ValueOf<typeof planRequest>

/** Asks the leader where it would allocate a pin. Reserves nothing. */
export const PLAN = declareCall('pool.plan', planRequest, plan)

const storeRequest = z.object({ uploadId, isForeign: z.boolean(), expectedBytes: count })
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
