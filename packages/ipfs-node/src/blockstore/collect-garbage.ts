/**
 * Deletes the blocks that no pin and no transfer needs, oldest first. It works on the index, and reads only the blocks that it moves.
 *
 * A block without a parent, a pin and a transfer has only its **lease**, which begins at its `leasedMs` and keeps the blocks below it too.
 * So a shared block stays until its youngest lease ends. Each step decides and deletes in one transaction, so pins and uploads can
 * run between the steps, and a crash loses nothing.
 *
 * The node has no pin for content that is incomplete or was just pinned. So it asks the peer about each block before it deletes it.
 */
import { PIN_LIMITS, type PinMode, type WantedRoots } from '@pinset/interface'
import * as Digest from 'multiformats/hashes/digest'
import type { MultihashDigest } from 'multiformats/hashes/interface'
import { setImmediate } from 'node:timers/promises'

import { type BlockRow, cidOfRow, type PackRow, SECTION_HEAD_BYTES } from './block-index.ts'
import type { BlockStore } from './block-store.ts'

export interface CollectOptions {
  readonly signal: AbortSignal
  /** @default only pins and transfers keep blocks */
  readonly findWanted?: WantedRoots['find'] | undefined
  /** Leases that began at this time or earlier end. @default all leases end */
  readonly expiredMs?: number
  /** More leases end, oldest first, until the packs are this much smaller. @default 0 */
  readonly neededBytes?: number
  /** `neededBytes` ends no lease that began after this time. @default no limit */
  readonly protectedMs?: number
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
}

/** A row of the table `garbage`, which is the queue of a collection. */
type Lease = Pick<BlockRow, 'id' | 'leasedMs'>

/** Whether a lease ends, after the step has deleted so many bytes. */
type Ends = (lease: Lease, stepBytes: number) => boolean

/** How the peer wants a block. Undefined: it was not asked. */
type Verdict = PinMode | 'unwanted' | undefined

interface Step {
  readonly deleted: MultihashDigest[]
  bytes: number
  /** A lease did not end, because it was renewed or its block is needed. */
  hasSkipped: boolean
  hasKeptWanted: boolean
  isLast: boolean
}

interface Reference {
  readonly key: number | string
  readonly value: number
  readonly isIndexed: 0 | 1
}

const REFERENCES = [
  { table: 'links', index: 'linksByChild', key: 'parent', value: 'child', first: 0 },
  { table: 'pins', index: 'pinsByBlock', key: 'cid', value: 'block', first: '' },
]
const IS_UNREFERENCED = `NOT EXISTS (SELECT 1 FROM links WHERE child = blocks.id)
  AND NOT EXISTS (SELECT 1 FROM pins WHERE block = blocks.id AND isRecursive)`
/** A direct pin keeps its block, so only the links of this block can be garbage. */
const ENQUEUE = `INSERT OR IGNORE INTO garbage SELECT leasedMs, id FROM blocks WHERE id BETWEEN ? AND ? AND ${IS_UNREFERENCED}
  AND (NOT EXISTS (SELECT 1 FROM pins WHERE block = blocks.id) OR EXISTS (SELECT 1 FROM links WHERE parent = blocks.id))`
const DEQUEUE = 'DELETE FROM garbage WHERE leasedMs = ? AND id = ?'
const OLDEST = 'SELECT * FROM garbage ORDER BY leasedMs, id LIMIT 1'
/** A step blocks the event loop for some milliseconds. */
const SEARCH_ROWS = 8192
const STEP_ROWS = 256
/** A pack is compacted if this share of it is dead, or if it has only a few live bytes. */
const MIN_DEAD_SHARE = 0.1
const FEW_BYTES = 1 << 20

/** Run one collection at a time. Yields the deleted blocks. */
export async function* collectGarbage(
  store: BlockStore,
  options: CollectOptions,
): AsyncGenerator<MultihashDigest, Collected> {
  const { db, disk, index } = store
  const { signal, findWanted, expiredMs = Infinity, neededBytes = 0, protectedMs = Infinity, onFreed } = options
  await checkReferences(store, signal)
  await findLeases(store, signal)
  let lackingBytes = neededBytes
  let skippedMs = Infinity
  let hasKeptWanted = false
  const failures: unknown[] = []
  /** Packs that cannot be compacted. Their dead bytes give no space, so the next round ends more leases. */
  const stuck = new Set<number>()
  const listPacks = (): PackRow[] => index.packs().filter(({ id, deadBytes }) => deadBytes > 0 && !stuck.has(id))
  let hasChanged: boolean
  do {
    hasChanged = false
    let bytes = listPacks().reduce((rest, { deadBytes }) => rest - deadBytes, lackingBytes)
    const ends: Ends = ({ leasedMs }, stepBytes) =>
      leasedMs <= expiredMs || (leasedMs <= protectedMs && stepBytes < bytes)
    for (let isLast = false; !isLast;) {
      await setImmediate(undefined, { signal })
      const step = await runStep(store, ends, findWanted)
      hasKeptWanted ||= step.hasKeptWanted
      if (step.hasSkipped) skippedMs = Math.min(skippedMs, db.nowMs())
      hasChanged ||= step.bytes > 0
      bytes -= step.bytes
      isLast = step.isLast
      yield* step.deleted
    }
    for (const pack of listPacks().sort((a, b) => countLiveBytes(a) - countLiveBytes(b))) {
      if (lackingBytes <= 0 && countLiveBytes(pack) > FEW_BYTES && pack.deadBytes < pack.bytes * MIN_DEAD_SHARE)
        continue
      hasChanged = true
      // The last pack that is needed usually has the rest of the oldest leases.
      const isApart = lackingBytes > 0 && lackingBytes <= pack.deadBytes
      // If one pack cannot be read, the others are still compacted.
      if (await disk.compact(pack.id, signal, isApart).catch((err: unknown) => void failures.push(err))) {
        lackingBytes -= pack.deadBytes
        onFreed?.()
      } else stuck.add(pack.id)
      signal.throwIfAborted()
    }
  } while (hasChanged && lackingBytes > 0 && stuck.size > 0)
  const oldestMs = Math.min(skippedMs, db.get<Lease>(OLDEST)?.leasedMs ?? Infinity)
  db.run('DELETE FROM garbage')
  await store.createBallast()
  if (failures.length > 0) {
    store.diskCheck.suspect()
    throw failures[0]
  }
  await db.shrink(signal)
  return { oldestMs, lackingBytes: Math.max(0, lackingBytes), hasKeptWanted }
}

function countLiveBytes({ bytes, deadBytes }: PackRow): number {
  return bytes - deadBytes
}

/** Fills the queue with the blocks that have only their lease. */
async function findLeases({ db }: BlockStore, signal: AbortSignal): Promise<void> {
  db.run('DELETE FROM garbage')
  const lastId = db.get<{ id: number | null }>('SELECT max(id) AS id FROM blocks')?.id ?? 0
  for (let first = 1; first <= lastId; first += SEARCH_ROWS) {
    await setImmediate(undefined, { signal })
    db.run(ENQUEUE, first, first + SEARCH_ROWS - 1)
  }
}

/**
 * SQLite has no checksums, and one flipped bit can turn a pinned DAG into garbage. But each link and each pin is in a
 * table and in an index, so this compares both.
 */
async function checkReferences({ db }: BlockStore, signal: AbortSignal): Promise<void> {
  for (const { table, index, key, value, first } of REFERENCES) {
    const sql = `
      SELECT ${key} AS key, ${value} AS value, EXISTS (
        SELECT 1 FROM ${table} INDEXED BY ${index} WHERE ${value} = a.${value} AND ${key} = a.${key}
      ) AS isIndexed FROM ${table} a WHERE (${key}, ${value}) > (?, ?) ORDER BY ${key}, ${value} LIMIT ${SEARCH_ROWS}`
    for (let after: Reference | undefined = { key: first, value: 0, isIndexed: 1 }; after !== undefined;) {
      await setImmediate(undefined, { signal })
      const page: Reference[] = db.all(sql, after.key, after.value)
      if (page.some(({ isIndexed }) => isIndexed === 0)) db.discard(new Error(`${table} and ${index} differ`))
      after = page.at(-1)
    }
  }
}

/** Finds the blocks of the next step with a dry run, asks the peer about them, and deletes those that it does not want. */
async function runStep(store: BlockStore, ends: Ends, findWanted: CollectOptions['findWanted']): Promise<Step> {
  const planned: BlockRow[] = []
  store.db.dryRun(() =>
    endLeases(store, ends, (row) => {
      planned.push(row)
      return 'unwanted'
    }),
  )

  // The peer learns only later that a pin has not fitted.
  const asked = planned.filter((row) => canBePinned(row) && !store.hasNotFitted(row))
  const modes = asked.length === 0 ? [] : await findWanted?.(asked.map(cidOfRow))
  const verdicts = new Map<number, Verdict>(planned.map(({ id }) => [id, 'unwanted']))
  for (const [at, { id }] of asked.entries()) verdicts.set(id, modes?.[at] ?? 'unwanted')

  // Nothing may wait between the response and the deletion, because the peer may acknowledge a new pin at any time.
  return store.db.batch(() => endLeases(store, ends, ({ id }) => verdicts.get(id)))
}

/** A link inside a block may have a CID that the pinset would refuse. */
function canBePinned(row: BlockRow): boolean {
  return Number.isSafeInteger(row.codec) && cidOfRow(row).bytes.length <= PIN_LIMITS.maxCidBytes
}

/**
 * Deletes the oldest blocks of the queue. Their children join the queue, each with the time of its own lease.
 * A block without a verdict ends the step, and stays in the queue.
 */
function endLeases(store: BlockStore, ends: Ends, verdictOf: (row: BlockRow) => Verdict): Step {
  const { db, index } = store
  const step: Step = { deleted: [], bytes: 0, hasSkipped: false, hasKeptWanted: false, isLast: false }
  for (let count = 0; count < STEP_ROWS; count += 1) {
    const lease = db.get<Lease>(OLDEST)
    if (lease === undefined || !ends(lease, step.bytes)) return { ...step, isLast: true }

    const { id, leasedMs } = lease
    const row = db.get<BlockRow>(`SELECT * FROM blocks WHERE id = ? AND ${IS_UNREFERENCED}`, id)
    if (row === undefined || row.leasedMs > leasedMs || store.isHeld(row)) {
      db.run(DEQUEUE, leasedMs, id)
      step.hasSkipped ||= row !== undefined
      continue
    }

    const verdict = verdictOf(row)
    if (verdict === undefined) break
    db.run(DEQUEUE, leasedMs, id)
    if (verdict !== 'recursive') {
      for (const child of index.unlink(row)) db.run(ENQUEUE, child, child)
    }
    if (verdict !== 'unwanted') {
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
