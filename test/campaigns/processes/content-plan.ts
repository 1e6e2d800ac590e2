/** The rounds of a content campaign. The same seed gives the same plan. */
import { must } from '../../../packages/ipfs-connector/test/samples.ts'
import { Random } from '../../simulation/simulator/random.ts'

export const PEERS = 5
export const FACTOR = 2
/** The disks of a pool, and its folders. The first folder is larger than any disk, and the second one is passed on. */
export const POOL = { diskMegabytes: [12, 18, 20, 22, 22], shardedBytes: 23e6, wholeBytes: 5e6 }

const DISK_FAULTS = [
  'rot',
  'cut a pack',
  'wipe the blocks',
  'wipe the blocks of a running node',
  'wipe the indexes of both holders',
  'damage the index',
  'reach the storage limit',
] as const
const OPERATIONS = ['add', 'add a version', 'move', 'remove'] as const
/** A pool chooses the peers itself. It has room for a new folder only after the removal of an old one. */
const POOL_OPERATIONS = ['replace', 'add a version'] as const

/** One fault of a disk, then one operation with garbage collection, during which one process is killed. */
export interface Round {
  readonly fault: (typeof DISK_FAULTS)[number]
  readonly operation: (typeof OPERATIONS | typeof POOL_OPERATIONS)[number]
  readonly kill: 'peer' | 'node'
  /** `source`: takes the upload, or gives up a copy. `target`: gets a copy. */
  readonly victim: 'source' | 'target'
  /** The kill comes after this many changes in the victim's block folder. */
  readonly afterChanges: number
  /** For the files, and for the choice of peers and blocks. */
  readonly random: Random
}

/** Whether the peers of this seed have small disks. */
export function isPool(seed: number): boolean {
  return seed % 2 === 0
}

/** Whether the last peer of this seed uses a Kubo. */
export function usesKubo(seed: number): boolean {
  return seed % 3 === 0
}

export function planOf(seed: number, rounds: number): Round[] {
  const random = new Random(seed)
  const [faults, operations] = [
    shuffled(random, DISK_FAULTS),
    shuffled(random, isPool(seed) ? POOL_OPERATIONS : OPERATIONS),
  ]
  return Array.from({ length: rounds }, (_, at) => ({
    fault: must(faults[at % faults.length]),
    operation: must(operations[at % operations.length]),
    kill: random.chance(0.5) ? 'peer' : 'node',
    victim: random.chance(0.5) ? 'source' : 'target',
    afterChanges: 1 + random.int(8),
    random: random.fork(),
  }))
}

export function shuffled<Item>(random: Random, items: readonly Item[]): Item[] {
  const keyed = items.map((item) => ({ item, key: random.float() }))
  return keyed.sort((a, b) => a.key - b.key).map(({ item }) => item)
}
