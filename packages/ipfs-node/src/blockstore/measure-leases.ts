/** Finds out how much a collection could free, before it deletes anything. */
import { setImmediate } from 'node:timers/promises'

import { type BlockRow, SECTION_HEAD_BYTES } from './block-index.ts'
import type { BlockStore } from './block-store.ts'

type Leased = Pick<BlockRow, 'id' | 'multihash' | 'length'>

interface MeasureOptions {
  /** Count only the leases that end first. */
  readonly onlyFirst: boolean
  /** The walk ends at this sum. */
  readonly maxBytes: number
  readonly signal: AbortSignal
}

/** Other calls can run after this many rows. */
const PAGE_ROWS = 1024
const QUEUED = `SELECT garbage.*, multihash, length FROM garbage CROSS JOIN blocks USING (id)
  WHERE (garbage.leasedMs, garbage.id) > (?, ?) ORDER BY garbage.leasedMs, garbage.id LIMIT ${PAGE_ROWS}`
const UNPINNED_CHILDREN = `SELECT id, multihash, length FROM links JOIN blocks ON id = child
  WHERE parent = ? AND NOT EXISTS (SELECT 1 FROM pins WHERE block = id AND isRecursive)`
const COUNT_PARENTS = 'SELECT count(*) AS count FROM links WHERE child = ?'

/**
 * The bytes that only the leases in the queue of a collection keep. This includes incomplete content that the peer
 * wants, so the sum may be too high.
 */
export async function measureLeases(store: BlockStore, options: MeasureOptions): Promise<number> {
  const { db } = store
  /** For each shared block: the number of its parents that are not counted yet. */
  const parentsLeft = new Map<number, number>()
  let bytes = 0
  let rows = 0

  for await (const pending of readQueue(store, options)) {
    for (let block = pending.pop(); block !== undefined; block = pending.pop()) {
      if (store.isHeld(block)) continue
      bytes += block.length + SECTION_HEAD_BYTES
      if (bytes >= options.maxBytes) return bytes

      for (const child of db.all<Leased>(UNPINNED_CHILDREN, block.id)) {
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

async function* readQueue({ db }: BlockStore, { onlyFirst, signal }: MeasureOptions): AsyncGenerator<Leased[]> {
  type Queued = Leased & { readonly leasedMs: number; readonly endsFirst: 0 | 1 }

  let after: Pick<Queued, 'id' | 'leasedMs'> | undefined = { leasedMs: -1, id: 0 }
  while (after !== undefined) {
    await setImmediate(undefined, { signal })
    const page: Queued[] = db.all(QUEUED, after.leasedMs, after.id)
    after = page.at(-1)
    yield page.filter(({ endsFirst }) => endsFirst === 1 || !onlyFirst)
  }
}
