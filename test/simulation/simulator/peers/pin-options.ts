/** The CIDs and the options of the pins in a run. */
import {
  DEFAULT_PIN_OPTIONS,
  EVERYWHERE,
  type PinOptions,
  type PinRequest,
  type ReplicationFactors,
} from '@pinset/interface'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import { create as createDigest } from 'multiformats/hashes/digest'

import type { Random } from '../random.ts'
import { passedByMajority } from './pin-rules.ts'
import type { World } from './world.ts'

const sha2 = 0x12

/** The n-th CID of a run. */
export function cidOf(number: number): CID {
  const digest = new Uint8Array(32)
  new DataView(digest.buffer).setUint32(0, number)
  return CID.createV1(raw.code, createDigest(sha2, digest))
}

/** The options of a pin that every peer holds, whatever the default of the cluster is. */
export const ON_ALL_PEERS: PinOptions = { ...DEFAULT_PIN_OPTIONS, replicationFactorMin: -1, replicationFactorMax: -1 }

export function requestOf(cid: CID, name: string): PinRequest {
  return { ...ON_ALL_PEERS, name, cid }
}

export const FACTORS: readonly ReplicationFactors[] = [
  EVERYWHERE,
  { min: 1, max: 1 },
  { min: 1, max: 2 },
  { min: 2, max: 2 },
  { min: 2, max: 3 },
  { min: 3, max: 3 },
]
/** Some pass during the run. The others pass only if most clocks are wrong. */
const LIFETIMES_MS = [0, 1_000, 10_000, 300_000, 3_000_000, 100 * 24 * 3_600_000]

/** Draws from a fork, so that the rest of the operation is the same without these options. */
export function drawOptions(world: World, random: Random): Omit<PinOptions, 'name'> {
  const { placed, expiring, cids } = world.swarm.workload
  const own = random.fork()
  const { min, max } = own.chance(placed) ? own.pick([...FACTORS, { min: 0, max: 0 }, { min: 0, max: 2 }]) : EVERYWHERE
  const isUpdate = placed > 0 && own.chance(0.1)
  return {
    ...DEFAULT_PIN_OPTIONS,
    replicationFactorMin: min,
    replicationFactorMax: max,
    userAllocations: max !== -1 && own.chance(0.3) ? [own.pick(world.peers).id] : [],
    expireAtMs: own.chance(expiring) ? timeMs(world) + own.exponential(own.pick(LIFETIMES_MS)) : null,
    pinUpdate: isUpdate ? cidOf(own.int(cids)) : null,
  }
}

/** By most of the clocks. */
function timeMs({ peers }: World): number {
  return passedByMajority(peers.map(({ wallClock }) => wallClock.ms))
}
