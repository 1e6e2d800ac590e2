/**
 * The links from the root of a public sharded pin down to its pieces, and to the lists of its shards.
 *
 * The block index knows the top only as raw blocks, so that the top keeps no pieces. Under another codec, these bytes
 * may link to private blocks. So only a walk from the root proves a codec.
 *
 * A link never changes. So versions share their rows, and a row that no public root reaches publishes nothing.
 */
import { dagKey, multihashKey, RAW, readableLinks } from '@pinset/dag'
import type { Logger } from '@pinset/interface'
import { cidFromBytes, cidKey } from '@pinset/model'
import { pause, waitBriefly, Worker } from '@pinset/resources'
import { CID } from 'multiformats/cid'

import type { BlockStore } from './blockstore/block-store.ts'

interface TopLinksComponents {
  readonly store: Pick<BlockStore, 'db' | 'get' | 'index' | 'isComplete'>
  readonly logger: Logger
  /** Called when the links of a root are recorded. */
  readonly onLinked: (root: CID) => void
}

interface Parent {
  readonly cid: CID
  readonly links: readonly CID[]
}

/** A row of the table `roots`. */
interface Row {
  readonly id: number
  readonly cid: Uint8Array
  readonly top: Uint8Array
}

/** Hashes are random keys, so small transactions would write a page for each link. */
const LINKS_PER_TRANSACTION = 8192
/** The scrub may complete a damaged top without a new pin. */
const RETRY_MS = 60_000
const SETTLE_MS = 1_500
const SHARDED_ROOTS = 'SELECT id, cid, top FROM roots WHERE top IS NOT NULL AND isLinked = ?'
const UNREACHED = `SELECT id FROM topBlocks AS block
  WHERE NOT EXISTS (SELECT 1 FROM topLinks WHERE multihash = block.multihash AND codec = block.codec)
    AND NOT EXISTS (SELECT 1 FROM roots WHERE multihash = block.multihash AND top IS NOT NULL)`

export class TopLinks {
  readonly #components: TopLinksComponents
  readonly #worker: Worker
  /** The `cidKey` of each top that has no links yet. */
  readonly #awaited = new Set<string>()
  /** Resolves at the end of the next round. Undefined: no round is due. */
  #due: PromiseWithResolvers<void> | undefined
  /** Undefined: every round that was due has ended. */
  #settled: Promise<void> | undefined

  constructor(components: TopLinksComponents) {
    this.#components = components
    const init = { task: 'read the links of a sharded pin', logger: components.logger, retryMs: RETRY_MS }
    this.#worker = new Worker(init, (signal) => {
      const due = this.#due
      this.#due = undefined
      return this.#round(signal).finally(() => {
        this.#settled = this.#due?.promise
        due?.resolve()
      })
    })
  }

  async start(): Promise<void> {
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    await this.#worker.stop()
  }

  /** Call this when the table `roots` has got a sharded pin. */
  wake(): void {
    this.#due ??= Promise.withResolvers()
    this.#settled = this.#due.promise
    this.#worker.wake()
  }

  pinAdded(cid: CID): void {
    if (this.#awaited.size > 0 && this.#awaited.has(cidKey(cid))) this.wake()
  }

  /** Waits briefly for the links of the tops that have arrived. */
  async settle(): Promise<void> {
    if (this.#settled !== undefined) await waitBriefly(this.#settled, SETTLE_MS)
  }

  /** The public sharded pins whose top this node has. */
  listRoots(): readonly CID[] {
    return this.#components.store.db.all<Row>(SHARDED_ROOTS, 1).map(({ cid }) => cidFromBytes(cid))
  }

  /** Whether `listRoots` has this CID. */
  hasRoot({ multihash, bytes }: CID): boolean {
    const sql = 'SELECT 1 FROM roots WHERE multihash = ? AND cid = ? AND isLinked'
    return this.#components.store.db.get(sql, multihash.bytes, bytes) !== undefined
  }

  async #round(signal: AbortSignal): Promise<number> {
    const { store, onLinked } = this.#components
    let hasGrown = false
    this.#awaited.clear()

    for (const row of store.db.all<Row>(SHARDED_ROOTS, 0)) {
      const [root, top] = [cidFromBytes(row.cid), cidFromBytes(row.top)]
      if (!store.isComplete(top)) {
        this.#awaited.add(cidKey(top))
        continue
      }

      await this.#recordAll(this.#walk(root, top, signal))
      store.db.transaction(() => store.db.run('UPDATE roots SET isLinked = 1 WHERE id = ?', row.id))
      hasGrown = true
      onLinked(root)
    }

    if (hasGrown) await this.#deleteUnreached(signal)
    return this.#awaited.size > 0 ? RETRY_MS : Infinity
  }

  /** Yields each block of the top with its links. Then it yields the root again, with the lists. */
  async *#walk(root: CID, top: CID, signal: AbortSignal): AsyncGenerator<Parent> {
    const { store } = this.#components
    const inTop = new Map(this.#listBlocks(top).map((cid) => [multihashKey(cid.multihash), cid]))
    const lists = new Map(inTop)
    const reached = new Map([[dagKey(root), root]])

    for (const cid of reached.values()) {
      signal.throwIfAborted()
      const block = await store.get(cid)
      if (block === undefined) throw new Error(`the block ${cid.toString()} is damaged`)

      const links = readableLinks(cid, block)
      for (const link of links) {
        if (inTop.has(multihashKey(link.multihash))) reached.set(dagKey(link), link)
      }
      lists.delete(multihashKey(cid.multihash))
      yield { cid, links }
    }

    // These links are raw, so nothing is public through a list.
    yield { cid: root, links: Array.from(lists.values(), ({ multihash }) => CID.createV1(RAW, multihash)) }
  }

  #listBlocks(cid: CID): readonly CID[] {
    return [cid, ...this.#components.store.index.links(cid).flatMap((link) => this.#listBlocks(link))]
  }

  async #recordAll(parents: AsyncIterable<Parent>): Promise<void> {
    const waiting: Parent[] = []
    let links = 0
    for await (const parent of parents) {
      waiting.push(parent)
      links += parent.links.length
      if (links < LINKS_PER_TRANSACTION) continue

      this.#record(waiting.splice(0))
      links = 0
    }
    this.#record(waiting)
  }

  #record(parents: readonly Parent[]): void {
    const { db } = this.#components.store
    db.transaction(() => {
      for (const { cid, links } of parents) {
        const key = [cid.multihash.bytes, cid.code]
        db.run('INSERT OR IGNORE INTO topBlocks (multihash, codec) VALUES (?, ?)', ...key)
        const { id } = db.get('SELECT id FROM topBlocks WHERE multihash = ? AND codec = ?', ...key) as Pick<Row, 'id'>

        for (const { multihash, code } of links) {
          db.run('INSERT OR IGNORE INTO topLinks VALUES (?, ?, ?)', multihash.bytes, code, id)
        }
      }
    })
  }

  /** Deletes the rows of pins that are no longer public, level by level. */
  async #deleteUnreached(signal: AbortSignal): Promise<void> {
    const { db } = this.#components.store
    const findUnreached = (): readonly Pick<Row, 'id'>[] => db.all(UNREACHED)

    for (let level = findUnreached(); level.length > 0; level = findUnreached()) {
      for (const { id } of level) {
        signal.throwIfAborted()
        db.batch(() => {
          db.run('DELETE FROM topLinks WHERE parent = ?', id)
          db.run('DELETE FROM topBlocks WHERE id = ?', id)
        })
        await pause()
      }
    }
  }
}
