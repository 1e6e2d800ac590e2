/** The settings of the clients for a seed: their number, their requests and how often they send them. */
import type { PinRequest } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { Random } from '../random.ts'
import { ON_ALL_PEERS } from './pin-options.ts'
import { millisecond } from './swarm.ts'

export interface ClientSwarm {
  readonly clients: number
  /** Number of CIDs that the clients use at the same time. */
  readonly slots: number
  /** Mean time between two operations of all clients, in µs. */
  readonly mean: number
  /** The chance of a read, and the chance that a read is local. */
  readonly read: number
  readonly localRead: number
  /** For writes: the chance of an unpin, of other options, of a condition, of an idempotency key. */
  readonly unpin: number
  readonly unique: number
  readonly conditional: number
  readonly keyed: number
  /** The chance that a client does not wait for the response. */
  readonly impatient: number
  /** Limit of attempts for a write with a key, while it has no response. */
  readonly attempts: number
  /** The chance that an answered write with a key is sent again. */
  readonly again: number
}

/** Uses its own random numbers, so that the rest of the seed does not change. */
export function swarmOfClients(random: Random): ClientSwarm {
  return {
    clients: random.pick([2, 3, 5, 8]),
    slots: random.pick([1, 1, 2, 4]),
    mean: random.pick([4, 10, 25, 80]) * millisecond,
    read: random.pick([0.1, 0.3, 0.5]),
    localRead: random.pick([0, 0.2, 0.5]),
    unpin: random.pick([0.1, 0.3, 0.5]),
    unique: random.pick([0.2, 0.5, 0.9]),
    conditional: random.pick([0, 0.3, 0.7]),
    keyed: random.pick([0.3, 0.7, 1]),
    impatient: random.pick([0, 0, 0.05, 0.3]),
    attempts: random.pick([2, 4, 10]),
    again: random.pick([0, 0.1, 0.4]),
  }
}

/** Later than all clocks. The leader never changes or removes these pins, so the clients know every change. */
const neverMs = 2 ** 45

/**
 * All clients write the same request of a CID, so each write replaces the one before.
 *
 * @param unique - a text that no other write has. Null: a text that other writes have, too.
 */
export function drawRequest(random: Random, cid: CID, unique: string | null): PinRequest {
  return {
    ...ON_ALL_PEERS,
    cid,
    name: '',
    mode: random.chance(0.2) ? 'direct' : 'recursive',
    metadata: { text: unique ?? random.pick(['a', 'b', 'c']) },
    ...(random.chance(0.1) && { expireAtMs: neverMs }),
  }
}

/** The n-th idempotency key of a run, with this time: a UUID of version 7. */
export function keyText(timeMs: number, number: number): string {
  const time = timeMs.toString(16).padStart(12, '0')
  return `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-${number.toString(16).padStart(12, '0')}`
}
