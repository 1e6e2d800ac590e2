/**
 * Deletes the blocks that no pin and no transfer needs, oldest first. It works on the index, and reads only the blocks
 * that it moves.
 *
 * A block without a parent, a pin and a transfer has only its **lease**, which begins at its `leasedMs` and keeps the
 * blocks below it too. So a shared block stays until its youngest lease ends. Each step decides and deletes in one
 * transaction, so pins and uploads can run between the steps, and a crash loses nothing.
 *
 * If space is needed, the leases of content that never had a pin end first. So removed pins can still come back.
 *
 * The node has no pin for content that is incomplete or was just pinned. So it asks the peer about each block before it
 * deletes it.
 */
import { RAW } from '@pinset/dag'
import { PIN_LIMITS, type PinMode, type WantedRoots } from '@pinset/interface'
import { sumBy } from '@pinset/model'
import { varint } from 'multiformats'
import * as Digest from 'multiformats/hashes/digest'
import type { MultihashDigest } from 'multiformats/hashes/interface'
import { setImmediate } from 'node:timers/promises'

import { type BlockRow, cidOfRow, type PackRow, SECTION_HEAD_BYTES } from './block-index.ts'
import type { BlockStore } from './block-store.ts'
import { HAS_ONLY_LEASE, IS_UNREFERENCED, measureLeases } from './measure-leases.ts'

export interface CollectOptions {
  readonly signal: AbortSignal
  /** @default only pins and transfers keep blocks */
  readonly findWanted?: WantedRoots['find'] | undefined
  /**
   * Leases that began at this time or earlier end.
   *
   * @default all leases end
   */
  readonly expiredMs?: number
  /**
   * More leases end, oldest first, until the packs are this much smaller. Infinity: only the leases of the transfer
   * that has just failed for lack of space end.
   *
   * @default 0
   */
  readonly neededBytes?: number
  /**
   * `neededBytes` ends no lease that began after this time.
   *
   * @default no limit
   */
  readonly protectedMs?: number
  /**
   * Set if a write waits: the bytes that its upload still needs in all, or 0 if this is unknown. Nothing is deleted
   * if all leases together have fewer bytes.
   */
  readonly uploadBytes?: number
  /** The waiting write gets only the space of content that never had a pin. */
  readonly sparesRemoved?: boolean
  /** Called whenever the disk has got more free space. */
  readonly onFreed?: () => void
}

/** What a collection leaves to the next one. */
export interface Collected {
  /** When the oldest lease began. Infinity: there is none. */
  readonly oldestMs: number
  /** How much of `neededBytes` could not be freed. */
  readonly lackingBytes: number
  /** Some blocks have stayed only because the peer wants them. */
  readonly hasKeptWanted?: boolean
  /** Removed content has stayed, although more space is needed. Another write may get its space. */
  readonly hasSpared?: boolean
}

/** A row of the table `garbage`, which is the queue of a collection. */
type Lease = Pick<BlockRow, 'id' | 'leasedMs'>

/** The next lease that ends, after the step has deleted this many bytes. */
type NextLease = (stepBytes: number) => Planned | undefined

/** A block that a step may delete. `leasedMs` is its time in the queue. */
type Planned = Lease & Pick<BlockRow, 'multihash' | 'codec' | 'length'> & { readonly hadPin: 0 | 1 }

interface Step {
  readonly deleted: MultihashDigest[]
  bytes: number
  /** A lease did not end, because it was renewed or its block is needed. */
  hasSkipped: boolean
  hasKeptWanted: boolean
  isLast: boolean
}

interface Reference {
  readonly key: number
  readonly value: number
  readonly isIndexed: 0 | 1
}

const REFERENCES = [
  { table: 'links', index: 'linksByChild', key: 'parent', value: 'child' },
  { table: 'pins', index: 'pinsByBlock', key: 'serial', value: 'block' },
]
const ENQUEUE = `INSERT OR IGNORE INTO garbage SELECT leasedMs, id, NOT hadPin FROM blocks
  WHERE id BETWEEN ? AND ? AND ${HAS_ONLY_LEASE}`
const DEQUEUE = 'DELETE FROM garbage WHERE leasedMs = ? AND id = ?'
const QUEUE = 'SELECT garbage.*, multihash, codec, length, hadPin FROM garbage CROSS JOIN blocks USING (id)'
const OLDEST = `${QUEUE} ORDER BY garbage.leasedMs, garbage.id LIMIT 1`
const OLDEST_OF_FIRST = `${QUEUE} WHERE endsFirst ORDER BY garbage.leasedMs, garbage.id LIMIT 1`
const UNLINK = 'DELETE FROM links WHERE parent = ? RETURNING child'
/** A step blocks the event loop for some milliseconds. */
const SEARCH_ROWS = 8192
const STEP_ROWS = 512
/** A pack is compacted if this share of it is dead, or if it has only a few live bytes. */
const MIN_DEAD_SHARE = 0.1
/** The share for a collection that ends all leases. A person has asked for it, and expects the space back. */
const MIN_DEAD_SHARE_ON_REQUEST = 0.02
const FEW_BYTES = 1 << 20

/** Runs one collection at a time. Yields the deleted blocks. */
export async function* collectGarbage(
  store: BlockStore,
  options: CollectOptions,
): AsyncGenerator<MultihashDigest, Collected> {
  await findLeases(store, options)
  if (mayEndLease(store, options)) await checkReferences(store, options.signal)
  return yield* new Collection(store, options).run()
}

/** Works through the queue. */
class Collection {
  readonly #store: BlockStore
  readonly #options: CollectOptions
  readonly #failures: unknown[] = []
  /** Packs that cannot be compacted. Their dead bytes give no space, so the next round ends more leases. */
  readonly #stuck = new Set<number>()
  /** The part of `neededBytes` that a waiting write has asked for only to spare the next collections. */
  readonly #collectAheadBytes: number
  #lackingBytes: number
  /** The lacking bytes that a compaction would not give yet. */
  #bytesToDelete = 0
  #skippedMs = Infinity
  #hasKeptWanted = false
  #hasSpared = false

  constructor(store: BlockStore, options: CollectOptions) {
    this.#store = store
    this.#options = options
    this.#collectAheadBytes = store.space.collectAheadBytes()
    this.#lackingBytes = options.neededBytes ?? 0
  }

  async *run(): AsyncGenerator<MultihashDigest, Collected> {
    if (!(await this.#canUploadFit())) {
      this.#hasSpared = true
      await this.#compact()
      return await this.#finish()
    }

    let hasChanged: boolean
    do {
      this.#bytesToDelete = this.#lackingBytes - this.#countDeadBytes()
      const firstBytes = this.#bytesToDelete > 0 ? yield* this.#endLeases(OLDEST_OF_FIRST, 0) : 0

      const sparedBytes = await this.#countSparedBytes(firstBytes)
      this.#hasSpared = sparedBytes > 0
      const otherBytes = yield* this.#endLeases(OLDEST, sparedBytes)

      hasChanged = (await this.#compact()) || firstBytes + otherBytes > 0
    } while (hasChanged && this.#lackingBytes > 0 && this.#stuck.size > 0)

    return await this.#finish()
  }

  async #canUploadFit(): Promise<boolean> {
    const { uploadBytes = 0, signal } = this.#options
    const maxBytes = uploadBytes === 0 ? 0 : uploadBytes - this.#countDeadBytes()
    return maxBytes <= 0 || (await measureLeases(this.#store, { onlyFirst: false, maxBytes, signal })) >= maxBytes
  }

  /**
   * How many of the bytes to delete must not come from removed content.
   *
   * @param firstBytes - what the leases that end first have just given.
   */
  async #countSparedBytes(firstBytes: number): Promise<number> {
    const { neededBytes, uploadBytes, sparesRemoved = false, signal } = this.#options
    if (this.#bytesToDelete <= 0) return 0

    // Nobody waits. The leases that end first are too young now, but will give their space in some minutes.
    if (uploadBytes === undefined) {
      return await measureLeases(this.#store, { onlyFirst: true, maxBytes: this.#bytesToDelete, signal })
    }

    // The write may fit now. If not, it asks again.
    return firstBytes > 0 || sparesRemoved || neededBytes === Infinity ? Infinity : 0
  }

  /**
   * Ends the expired leases, and more until only `sparedBytes` are left to delete.
   *
   * @param query - selects the next lease.
   * @returns the deleted bytes.
   */
  async *#endLeases(query: string, sparedBytes: number): AsyncGenerator<MultihashDigest, number> {
    const { db } = this.#store
    const { signal, findWanted, expiredMs = Infinity, protectedMs = Infinity } = this.#options
    const next: NextLease = (stepBytes) => {
      const lease = db.get<Planned>(query)
      if (lease === undefined || lease.leasedMs <= expiredMs) return lease
      if (this.#sparesPart(lease, stepBytes)) {
        this.#hasSpared = true
        return undefined
      }
      return lease.leasedMs <= protectedMs && stepBytes + sparedBytes < this.#bytesToDelete ? lease : undefined
    }

    for (let bytes = 0; ;) {
      await setImmediate(undefined, { signal })
      const step = await runStep(this.#store, next, findWanted)
      if (step.isLast) return bytes

      this.#hasKeptWanted ||= step.hasKeptWanted
      if (step.hasSkipped) this.#skippedMs = Math.min(this.#skippedMs, db.nowMs())
      this.#bytesToDelete -= step.bytes
      bytes += step.bytes
      yield* step.deleted
    }
  }

  /** A recent part may belong to the upload that waits. So it gives only space that this upload cannot do without. */
  #sparesPart({ hadPin, leasedMs }: Planned, stepBytes: number): boolean {
    const { neededBytes = 0, uploadBytes } = this.#options
    if (uploadBytes === undefined || neededBytes === Infinity || hadPin === 1) return false

    const { fromMs = Infinity } = this.#store.transfers.recentParts ?? {}
    const freedBytes = neededBytes - this.#bytesToDelete + stepBytes
    return leasedMs >= fromMs && freedBytes >= Math.max(1, uploadBytes, neededBytes - this.#collectAheadBytes)
  }

  /** @returns false if no pack was worth it. */
  async #compact(): Promise<boolean> {
    const { expiredMs, signal, onFreed } = this.#options
    const minShare = expiredMs === undefined ? MIN_DEAD_SHARE_ON_REQUEST : MIN_DEAD_SHARE
    let hasTried = false

    for (const pack of this.#listPacks().sort((a, b) => countLiveBytes(a) - countLiveBytes(b))) {
      const isCostly = countLiveBytes(pack) > FEW_BYTES && pack.deadBytes < pack.bytes * minShare
      if (isCostly && this.#lackingBytes <= 0) continue
      hasTried = true

      // The last pack that is needed usually has the rest of the oldest leases.
      const isApart = this.#lackingBytes > 0 && this.#lackingBytes <= pack.deadBytes
      // If one pack cannot be read, the others are still compacted.
      const compacting = this.#store.disk.compact(pack.id, signal, isApart)
      if (await compacting.catch((err: unknown) => void this.#failures.push(err))) {
        this.#lackingBytes -= pack.deadBytes
        onFreed?.()
      } else {
        this.#stuck.add(pack.id)
      }
      signal.throwIfAborted()
    }
    return hasTried
  }

  async #finish(): Promise<Collected> {
    const { db, diskCheck } = this.#store
    const oldest = db.get<Lease>(OLDEST)
    db.run('DELETE FROM garbage')
    await this.#store.space.createBallast()
    if (this.#failures.length > 0) {
      diskCheck.suspect()
      throw this.#failures[0]
    }

    await db.shrink(this.#options.signal)
    return {
      oldestMs: Math.min(this.#skippedMs, oldest?.leasedMs ?? Infinity),
      lackingBytes: Math.max(0, this.#lackingBytes),
      hasKeptWanted: this.#hasKeptWanted,
      hasSpared: this.#hasSpared && oldest !== undefined,
    }
  }

  #listPacks(): PackRow[] {
    return this.#store.index.packs().filter(({ id, deadBytes }) => deadBytes > 0 && !this.#stuck.has(id))
  }

  #countDeadBytes(): number {
    return sumBy(this.#listPacks(), ({ deadBytes }) => deadBytes)
  }
}

function countLiveBytes({ bytes, deadBytes }: PackRow): number {
  return bytes - deadBytes
}

/**
 * Fills the queue with the blocks that have only their lease. Skips the old blocks that were needed at the last search,
 * and have lost no pin or parent since. This can only keep a block, and never delete one.
 */
async function findLeases(store: BlockStore, { neededBytes = 0, signal }: CollectOptions): Promise<void> {
  const { db, index, transfers } = store
  const { recentParts } = transfers
  db.run('DELETE FROM garbage')
  const lastId = db.get<{ id: number | null }>('SELECT max(id) AS id FROM blocks')?.id ?? 0
  // On a full disk, a failed commit may have undone pins and links.
  if (neededBytes > 0) index.suspectLease(1)

  const firstId = index.takeFirstLeaseId(lastId)
  try {
    for (let first = firstId; first <= lastId; first += SEARCH_ROWS) {
      await setImmediate(undefined, { signal })
      if (db.run(ENQUEUE, first, first + SEARCH_ROWS - 1).changes > 0) index.suspectLease(first)
    }
  } catch (err) {
    index.suspectLease(firstId)
    throw err
  }

  if (neededBytes === Infinity) {
    const sql = 'UPDATE garbage SET endsFirst = 0 WHERE id NOT IN (SELECT value FROM json_each(?))'
    db.run(sql, JSON.stringify(transfers.listFailedRows()))
  } else if (recentParts !== undefined) {
    // Otherwise, each part of an upload would push out the parts before it.
    db.run('UPDATE garbage SET endsFirst = 0 WHERE leasedMs BETWEEN ? AND ?', recentParts.fromMs, recentParts.toMs)
  }
}

/** If no lease can end, the collection deletes nothing. */
function mayEndLease({ db }: BlockStore, { expiredMs = Infinity, neededBytes = 0 }: CollectOptions): boolean {
  const sql = 'SELECT 1 FROM garbage WHERE leasedMs <= ?'
  return db.get(sql, neededBytes > 0 ? Infinity : expiredMs) !== undefined
}

/**
 * SQLite has no checksums, and one flipped bit can turn a pinned DAG into garbage. But each link and each pin is in a
 * table and in an index, so this compares both.
 */
async function checkReferences({ db }: BlockStore, signal: AbortSignal): Promise<void> {
  for (const { table, index, key, value } of REFERENCES) {
    const sql = `
      SELECT ${key} AS key, ${value} AS value, EXISTS (
        SELECT 1 FROM ${table} INDEXED BY ${index} WHERE ${value} = a.${value} AND ${key} = a.${key}
      ) AS isIndexed FROM ${table} a WHERE (${key}, ${value}) > (?, ?) ORDER BY ${key}, ${value} LIMIT ${SEARCH_ROWS}`
    for (let after: Reference | undefined = { key: 0, value: 0, isIndexed: 1 }; after !== undefined;) {
      await setImmediate(undefined, { signal })
      const page: Reference[] = db.all(sql, after.key, after.value)
      if (page.some(({ isIndexed }) => isIndexed === 0)) db.discard(new Error(`${table} and ${index} differ`))
      after = page.at(-1)
    }
  }
}

/** Plans a step, asks the peer about its blocks, and deletes those that the peer does not want. */
async function runStep(store: BlockStore, next: NextLease, findWanted: CollectOptions['findWanted']): Promise<Step> {
  const plan = store.db.dryRun(() => planStep(store, next))

  const asked = plan.filter(canBePinned)
  const tooLarge = asked.filter((block) => store.transfers.hasNotFitted(block))
  const modes = asked.length === 0 ? [] : await findWanted?.(asked.map(cidOfRow), tooLarge.map(cidOfRow))
  const wanted = new Map(asked.map(({ id }, at) => [id, modes?.[at]]))

  // Nothing may wait between the response and the deletion, because the peer may acknowledge a new pin at any time.
  return store.db.batch(() => deletePlanned(store, plan, wanted))
}

/**
 * The oldest blocks of the queue. Their children join the queue, each with the time of its own lease.
 * This removes links, so call it only in a dry run.
 */
function planStep(store: BlockStore, next: NextLease): Planned[] {
  const { db } = store
  const plan: Planned[] = []
  for (let bytes = 0; plan.length < STEP_ROWS;) {
    const block = next(bytes)
    if (block === undefined) break
    db.run(DEQUEUE, block.leasedMs, block.id)
    plan.push(block)
    if (store.isInUse(block)) continue

    bytes += block.length + SECTION_HEAD_BYTES
    const children = block.codec === RAW ? [] : db.all<{ child: number }>(UNLINK, block.id)
    for (const { child } of children) db.run(ENQUEUE, child, child)
  }
  return plan
}

/** A link inside a block may have a CID that the pinset would refuse. */
function canBePinned({ codec, multihash }: Planned): boolean {
  return Number.isSafeInteger(codec) && 1 + varint.encodingLength(codec) + multihash.length <= PIN_LIMITS.maxCidBytes
}

/** Deletes the planned blocks that are still garbage. A block that stays also keeps the planned blocks below it. */
function deletePlanned(
  store: BlockStore,
  plan: readonly Planned[],
  wanted: ReadonlyMap<number, PinMode | undefined>,
): Step {
  const { db, index } = store
  const step: Step = { deleted: [], bytes: 0, hasSkipped: false, hasKeptWanted: false, isLast: plan.length === 0 }
  for (const { id, leasedMs } of plan) {
    db.run(DEQUEUE, leasedMs, id)
    const row = db.get<BlockRow>(`SELECT * FROM blocks WHERE id = ? AND ${IS_UNREFERENCED}`, id)
    if (row === undefined) continue
    if (row.leasedMs > leasedMs || store.isInUse(row)) {
      step.hasSkipped = true
      continue
    }

    const mode = wanted.get(id)
    if (mode !== 'recursive') {
      for (const child of index.unlink(row)) db.run(ENQUEUE, child, child)
    }
    if (mode !== undefined) {
      step.hasSkipped = true
      step.hasKeptWanted = true
      continue
    }

    const isPinned = db.get('SELECT 1 FROM pins WHERE block = ?', id) !== undefined
    if (isPinned || !index.delete(row)) continue
    step.deleted.push(Digest.decode(row.multihash))
    step.bytes += row.length + SECTION_HEAD_BYTES
  }
  return step
}
