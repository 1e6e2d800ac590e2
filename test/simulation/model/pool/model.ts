/** What a pool has promised, counted in blocks. This file imports nothing of the product. */

/** A shard moves whole, so each disk may leave the size of one shard unused. The rest is for lists and tops. */
const SLACK_BYTES = 300_000

/** The size of each block, by its hash. */
export type Blocks = ReadonlyMap<string, number>

export interface Store {
  readonly limitBytes: number
  readonly blocks: Blocks
  readonly isWritable: boolean
}

export interface Version {
  readonly name: string
  readonly cid: string
  /** The number of each file. Its bytes follow from this number, and its path from its position. */
  readonly files: readonly number[]
  readonly blocks: Blocks
  readonly copies: number
  /** The disk of the named peer. */
  readonly named?: Store | undefined
}

type Wanted = ReadonlyMap<string, Pick<Version, 'copies' | 'named'> & { readonly bytes: number }>

export class PoolModel {
  /** The oldest first. */
  versions: readonly Version[] = []
  /** The removed versions whose blocks have all stayed so far. The last removal comes first. */
  removed: readonly Version[] = []
  /** The versions that a retention may remove. */
  readonly replaced = new Set<Version>()
  /** These blocks may have one more copy, because their holder could not write a version that shares them. */
  readonly stranded = new Set<string>()
  /** All versions had their copies after the last step, and no member had work left. */
  isComplete = true

  versionsOf(name: string): readonly Version[] {
    return this.versions.filter((version) => version.name === name)
  }

  /** @param keep - 0: all versions. */
  add(version: Version, keep: number, stores: readonly Store[]): void {
    this.versions = [...this.versions, version]
    this.removed = this.removed.filter((each) => each !== version)
    for (const old of this.versionsOf(version.name).slice(0, -keep)) this.replaced.add(old)

    for (const hash of version.blocks.keys()) {
      if (stores.some(({ isWritable, blocks }) => !isWritable && blocks.has(hash))) this.stranded.add(hash)
    }
  }

  remove(version: Version): void {
    this.versions = this.versions.filter((each) => each !== version)
    this.removed = [version, ...this.removed]
    this.replaced.delete(version)
  }

  /** The bytes of all wanted copies. A block that versions share counts once. */
  get wantedBytes(): number {
    return sum(listWanted(this.versions).values(), ({ bytes, copies }) => bytes * copies)
  }

  get strandedBytes(): number {
    return sum(listWanted(this.versions), ([hash, { bytes }]) => (this.stranded.has(hash) ? bytes : 0))
  }

  /**
   * Whether these disks surely have room for all copies of the present and the added versions. The proof is a placement
   * that moves no stored block: each missing copy goes to the disk with the most room.
   */
  fits(stores: readonly Store[], added: readonly Version[] = []): boolean {
    const wanted = listWanted([...this.versions, ...added])
    const rooms = stores
      .filter(({ isWritable }) => isWritable)
      .map((store) => {
        const usedBytes = sum(store.blocks, ([hash, bytes]) => (wanted.has(hash) ? bytes : 0))
        return { store, bytes: store.limitBytes - SLACK_BYTES - usedBytes }
      })

    for (const [hash, { bytes, copies, named }] of wanted) {
      const needsWrites = this.stranded.has(hash) || added.some(({ blocks }) => blocks.has(hash))
      const allowed = named !== undefined && stores.includes(named) ? [named] : stores
      const holders = allowed.filter(({ blocks, isWritable }) => blocks.has(hash) && (isWritable || !needsWrites))
      const missing = Math.max(0, copies - holders.length)

      const chosen = rooms
        .filter((room) => allowed.includes(room.store) && !holders.includes(room.store) && room.bytes >= bytes)
        .sort((a, b) => b.bytes - a.bytes)
        .slice(0, missing)
      if (chosen.length < missing) return false
      for (const room of chosen) room.bytes -= bytes
    }
    return true
  }
}

/** The number of disks that have the rarest block of this version. */
export function countCopies({ blocks }: Version, stores: readonly Store[]): number {
  return Math.min(...[...blocks.keys()].map((hash) => stores.filter((store) => store.blocks.has(hash)).length))
}

export function hasPartOf({ blocks }: Version, store: Store): boolean {
  return [...blocks.keys()].some((hash) => store.blocks.has(hash))
}

export function describe({ name, cid, files, copies }: Version): string {
  return `${name} …${cid.slice(-6)} (${copies} × ${files.length} files)`
}

export function sum<Item>(items: Iterable<Item>, valueOf: (item: Item) => number): number {
  return [...items].reduce((total, item) => total + valueOf(item), 0)
}

/** Only versions with the same rules share blocks. */
function listWanted(versions: readonly Version[]): Wanted {
  return new Map(
    versions.flatMap(({ blocks, copies, named }) =>
      Array.from(blocks, ([hash, bytes]) => [hash, { bytes, copies, named }] as const),
    ),
  )
}
