/** The rounds of a power-cut campaign. The same seed gives the same plan. */
import { must } from '../../../packages/ipfs-connector/test/samples.ts'
import { Random } from '../../simulation/simulator/random.ts'
import type { Operation } from './power-load.ts'

export const PEERS = 3

/**
 * When the power goes:
 *
 * - `ack`: right after the response to the last operation.
 * - `load`: while several operations run.
 * - `gc`: between the steps of a garbage collection.
 * - `in-turn`: first on the victims. The others go on with the load, and lose their power later.
 * - `log-sync`, `block-sync`: after a sync of the victims' logs or packs has failed, and the cluster has recovered from
 *   this.
 */
export const MOMENTS = ['ack', 'load', 'gc', 'in-turn', 'log-sync', 'block-sync'] as const
export type Moment = (typeof MOMENTS)[number]

export interface Round {
  readonly moment: Moment
  /** The number of peers that get the fault. */
  readonly victims: number
  /** For the moment `ack`. */
  readonly last: Operation
  /** For the files, and for the choice of peers and operations. */
  readonly random: Random
}

const LAST: readonly Operation[] = ['add and wait', 'add', 'hide a site', 'add again', 'remove', 'move']

/** @param only - the moment of all rounds. */
export function planOf(seed: number, cuts: number, only?: Moment): Round[] {
  const random = new Random(seed)
  const moments = only === undefined ? random.shuffle<Moment>([...MOMENTS, 'ack', 'ack', 'load', 'gc']) : [only]
  return Array.from({ length: cuts }, (_, at) => {
    const moment = must(moments[at % moments.length])
    const victims = moment === 'in-turn' ? 1 : random.pick([1, 2, PEERS, PEERS])
    return { moment, victims, last: random.pick(['add and wait', ...LAST]), random: random.fork() }
  })
}
