/** Finds out how much a collection could free, before it deletes anything. */
import { RAW } from '@pinset/dag'
import type { AbortOptions } from '@pinset/interface'
import { setImmediate } from 'node:timers/promises'

import { type BlockRow, SECTION_HEAD_BYTES } from './block-index.ts'
import type { Database } from './database.ts'

/** A row with the columns `LEASED`. */
export type Leased = Pick<BlockRow, 'id' | 'multihash' | 'codec'> & { readonly bytes: number }

export interface MeasuredStore {
  readonly db: Database
  /** This block and the blocks below it do not count. */
  isInUse(row: Leased): boolean
}

interface MeasureOptions {
  /** Count only the leases that end first. */
  readonly onlyFirst: boolean
  /** The walk ends at this sum. */
  readonly maxBytes: number
  readonly signal: AbortSignal
}

export const IS_UNREFERENCED = `NOT EXISTS (SELECT 1 FROM links WHERE child = blocks.id)
  AND NOT EXISTS (SELECT 1 FROM pins WHERE block = blocks.id AND isRecursive)`
/** A direct pin keeps its block, so only the links of this block can be garbage. */
export const HAS_ONLY_LEASE = `${IS_UNREFERENCED}
  AND (NOT EXISTS (SELECT 1 FROM pins WHERE block = blocks.id) OR EXISTS (SELECT 1 FROM links WHERE parent = blocks.id))`
/** Missing and inline blocks free nothing, and neither does the block of a direct pin. */
export const LEASED = `id, multihash, codec,
  iif(pack > 0 AND NOT EXISTS (SELECT 1 FROM pins WHERE block = blocks.id), length + ${SECTION_HEAD_BYTES}, 0) AS bytes`

/** Other calls can run after this many rows. */
const PAGE_ROWS = 1024
const QUEUED = `SELECT garbage.leasedMs, endsFirst, ${LEASED} FROM garbage CROSS JOIN blocks USING (id)
  WHERE (garbage.leasedMs, garbage.id) > (?, ?) ORDER BY garbage.leasedMs, garbage.id LIMIT ${PAGE_ROWS}`
const UNPINNED_CHILDREN = `SELECT ${LEASED} FROM links JOIN blocks ON id = child
  WHERE parent = ? AND NOT EXISTS (SELECT 1 FROM pins WHERE block = id AND isRecursive)`
const COUNT_PARENTS = 'SELECT count(*) AS count FROM links WHERE child = ?'

/**
 * The bytes that only the leases in the queue of a collection keep. This includes incomplete content that the peer
 * wants, so the sum may be too high.
 */
export async function measureLeases(store: MeasuredStore, options: MeasureOptions): Promise<number> {
  return await sumLeases(store, readQueue(store, options), options)
}

/** The bytes of these blocks, and of the blocks that only they lead to. */
export async function sumLeases(
  store: MeasuredStore,
  leases: AsyncIterable<Leased[]>,
  options: Pick<MeasureOptions, 'maxBytes'> & AbortOptions,
): Promise<number> {
  const { db } = store
  /** For each shared block: the number of its parents that are not counted yet. */
  const parentsLeft = new Map<number, number>()
  let bytes = 0
  let rows = 0

  for await (const pending of leases) {
    for (let block = pending.pop(); block !== undefined; block = pending.pop()) {
      if (store.isInUse(block)) continue
      bytes += block.bytes
      if (bytes >= options.maxBytes) return bytes

      for (const child of block.codec === RAW ? [] : db.all<Leased>(UNPINNED_CHILDREN, block.id)) {
        const parents = parentsLeft.get(child.id) ?? db.get<{ count: number }>(COUNT_PARENTS, child.id)?.count ?? 1
        if (parents > 1) parentsLeft.set(child.id, parents - 1)
        else pending.push(child)
        rows += 1
      }

      rows += 1
      if (rows >= PAGE_ROWS) {
        rows = 0
        await setImmediate(undefined, { signal: options.signal })
      }
    }
  }
  return bytes
}

async function* readQueue({ db }: MeasuredStore, { onlyFirst, signal }: MeasureOptions): AsyncGenerator<Leased[]> {
  type Queued = Leased & { readonly leasedMs: number; readonly endsFirst: 0 | 1 }

  let after: Pick<Queued, 'id' | 'leasedMs'> | undefined = { leasedMs: -1, id: 0 }
  while (after !== undefined) {
    await setImmediate(undefined, { signal })
    const page: Queued[] = db.all(QUEUED, after.leasedMs, after.id)
    after = page.at(-1)
    yield page.filter(({ endsFirst }) => endsFirst === 1 || !onlyFirst)
  }
}
