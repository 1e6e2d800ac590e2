/** The calls between the allocator on the leader and the other members. */
import { UNTIL_DONE } from '@pinset/members'
import { declareCall, field, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

const { jsonCid: cid, list, peerId } = field
const count = field.int()

const pinsLeft = z.object({
  /** Pins that the peer still holds, at this revision of the pinset. */
  pins: count,
  revision: count,
  /** Why some pins stay, or empty. */
  problem: field.note(4096),
})
export type PinsLeft = ValueOf<typeof pinsLeft>

/** Asks the leader to move the pins of a peer to others, because this peer will be removed. */
export const LEAVE = declareCall('allocation.leave', z.object({ peerId }), pinsLeft)

const changes = list(z.object({ peerId, pins: field.int({ min: -(2 ** 40), max: 2 ** 40 }) }), 4096)
const plan = z.object({ pins: count, copies: count, bytes: count, unknownSizes: count, changes })

/** Asks the leader to plan new allocations of all pins, and to carry them out unless `dryRun` is true. */
export const REBALANCE = declareCall('allocation.rebalance', z.object({ dryRun: z.boolean() }), plan, UNTIL_DONE)

/**
 * The leader asks a holder to shard a pin, because its missing copies do not fit whole. False: its last cut has failed.
 */
export const CUT = declareCall('pool.cut', cid, z.boolean())
