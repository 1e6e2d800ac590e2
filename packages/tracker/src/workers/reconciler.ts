/**
 * Finds differences between the pinset and the IPFS node. It reads everything in pages, so memory does not grow with
 * the pinset.
 *
 * After a start of the peer or the node, the node may have lost pins or blocks. A node with an index counts the changes
 * of its pins, so it shows that it has lost none. Otherwise the comparison runs at once and without pauses, and pins
 * the stored content again. Then the content of unapplied entries is pinned, and garbage collection is allowed.
 *
 * Other comparisons work at most a tenth of the time.
 */
import { pinsetPages } from '@pinset/consensus/internal'
import {
  IpfsError,
  type IpfsStoreHealth,
  MAX_DAMAGED_LISTED,
  NO_ERROR,
  NO_REVISION,
  type PinRecord,
  UNNAMED,
} from '@pinset/interface'
import { MAX_CIDS_PER_REQUEST } from '@pinset/members'
import { countText, pinStored, splitList } from '@pinset/model'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { once } from 'node:events'

import type { TrackerContext } from '../context.ts'
import { desiredOf, hadCopy, isComplete, NO_COPY } from '../machine/copy-row.ts'
import type { Cursor } from './cursor.ts'
import type { Jobs } from './jobs.ts'
import type { Verifier } from './verifier.ts'

interface ReconcilerContext extends Pick<
  TrackerContext,
  'consensus' | 'ipfs' | 'logger' | 'stopping' | 'store' | 'wake' | 'watch'
> {
  readonly jobs: Jobs
  readonly cursor: Cursor
  readonly verifier: Verifier
}

/** How far the comparison with one instance of the node has come. */
interface NodeState {
  readonly instance: string
  readonly damagedBlocks: number
  state: 'unknown' | 'compared' | 'reconciled'
}

interface PageOptions {
  /** The node may have lost pins, so it pins the stored content again. */
  readonly isUrgent: boolean
  readonly signal: AbortSignal
}

const PAGES = { pagePins: 256, pagesPerView: 8 }
const TIME_SHARE = 0.1
const RETRY_MS = 5_000
/** How long a garbage collection waits for the comparison. */
const WAIT_MS = 60_000
/** How long a stop waits for the last count of the node. */
const LAST_COUNT_MS = 1_000

export class Reconciler {
  readonly #context: ReconcilerContext
  readonly #worker: Worker
  readonly #events = new EventTarget()
  /** Null while the node does not work. */
  #node: NodeState | null = null
  /** The running comparison. It yields after each page. */
  #comparison: AsyncGenerator<void, void> | null = null
  /** Another comparison has to follow the running one. */
  #isDue = false
  /** The CIDs that were pinned for unapplied entries. The leader may replace these entries. */
  #unapplied: CID[] = []
  /** The revision up to which the tracker had followed the pinset before this start. 0 if its table is new. */
  #startRevision = NO_REVISION
  /** The table is new, and the node has not responded yet. */
  #isNewPeer = false
  /** The instance of the node whose count is in the notes. */
  #lastInstance: string | undefined
  #reporting: Promise<unknown> | null = null
  #unsubscribe = (): void => {}

  constructor(context: ReconcilerContext) {
    this.#context = context
    const share = (): number => (this.isReconciled && !this.#isDue && !context.store.notes.hasSurplus ? TIME_SHARE : 1)
    const task = 'compare the pinset with the IPFS node'
    this.#worker = new Worker({ task, logger: context.logger, retryMs: RETRY_MS, share }, (signal) =>
      this.#round(signal),
    )
  }

  /** Call this before the table changes. */
  async start(): Promise<void> {
    this.#startRevision = this.#context.store.cursor.revision
    this.#isNewPeer = this.#startRevision === NO_REVISION
    this.#unsubscribe = this.#context.watch.onCheck(() => this.#checked())
    this.#checked()
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    this.#unsubscribe()
    await Promise.all([this.#worker.stop(), this.#reporting])
    await this.#comparison?.return()

    const { ipfs, store } = this.#context
    if (this.#node === null || store.notes.nodePins === undefined) return
    const state = await ipfs.state({ signal: AbortSignal.timeout(LAST_COUNT_MS) }).catch(() => undefined)
    if (state?.store.instance === this.#node.instance) this.#noteNodePins(state.store)
  }

  /** Does what had to wait until the peer had caught up. */
  resume(): void {
    this.#isDue = true
    this.#worker.wake()
  }

  /** Compares the whole pinset with the node, also if the peer restarts before the end. */
  #compareAll(): void {
    void this.#context.store.note({ nodePins: undefined })
    this.resume()
  }

  /** Looks for pins of the node that do not belong to this peer, also if the peer restarts before the end. */
  expectSurplus(): void {
    void this.#context.store.note({ hasSurplus: true })
    this.resume()
  }

  /** Gives up all pins of the node that do not belong to this peer. Yields after each page. */
  async *removeSurplus(signal: AbortSignal): AsyncGenerator<void, void> {
    const { ipfs, jobs } = this.#context
    if (this.#node?.state !== 'reconciled' || !jobs.hasCaughtUp) return

    yield* this.#findSurplus(this.#node, ipfs.ownPins({ signal }), signal)
  }

  /** Whether a complete copy is known to have its pin on the node. */
  get isCompared(): boolean {
    return this.#node !== null && this.#node.state !== 'unknown'
  }

  /** Whether the node has pinned all stored content that this peer has to keep. */
  get isReconciled(): boolean {
    return this.#node?.state === 'reconciled'
  }

  /**
   * Resolves when garbage collection is safe.
   *
   * @throws {IpfsError} when the node does not work, or after a minute.
   */
  async reconciled(signal: AbortSignal): Promise<void> {
    const { consensus, cursor, stopping, store, watch } = this.#context
    const { error } = await watch.check()
    if (error !== NO_ERROR) throw new IpfsError(error)
    if ((await consensus.unapplied()).pins() === null) {
      throw new IpfsError(
        'This peer cannot read its log, so it deletes nothing. `pinset cluster status` says what to do.',
      )
    }

    // Without rows for the newest pins, only a comparison finds their stored content.
    if (this.#node?.state === 'reconciled' && (store.failure !== null || cursor.isBehind)) {
      this.#node = { ...this.#node, state: 'compared' }
      this.#compareAll()
    }
    if (this.isReconciled) return

    const timeout = AbortSignal.timeout(WAIT_MS)
    await once(this.#events, 'reconciled', { signal: AbortSignal.any([signal, timeout, stopping]) }).catch(
      (err: unknown) => {
        if (!timeout.aborted) throw err
        throw new IpfsError(
          'This peer still compares its pins with its IPFS node, or cannot reach the cluster. Try again later.',
        )
      },
    )
  }

  /** Reads the result of a health check. */
  #checked(): void {
    const { logger, store, watch } = this.#context
    if (watch.store === null) {
      this.#node = null
      return
    }

    const { instance, damagedPins, damagedBlocks, pinChanges } = watch.store
    // A new peer with an empty node has nothing to compare. Its feed lists all pins.
    const isEmpty = pinChanges?.now === 0 && watch.storage?.usedBytes === 0
    if (this.#isNewPeer && isEmpty) this.#noteNodePins(watch.store)
    this.#isNewPeer = false

    // Only a comparison finds the damaged pins that do not fit into the list.
    const hasUnlisted = damagedPins.length >= MAX_DAMAGED_LISTED && damagedBlocks !== this.#node?.damagedBlocks
    if (instance !== this.#node?.instance || (hasUnlisted && this.isCompared)) {
      const isIntact = !hasUnlisted && this.#hasKeptPins(watch.store)
      this.#node = { instance, state: isIntact ? 'compared' : 'unknown', damagedBlocks }
      if (isIntact) this.resume()
      else this.#compareAll()
    }
    if (store.notes.nodePins !== undefined) this.#noteNodePins(watch.store)

    if (damagedPins.length === 0) return
    this.#reporting ??= this.#reportDamage(damagedPins)
      .catch((err: unknown) => logger.debug('Cannot record the damaged pins; trying again', { err }))
      .finally(() => {
        this.#reporting = null
      })
  }

  /** Whether the node has started with all pins that it had when the tracker last saw it. */
  #hasKeptPins({ instance, damagedPins, pinChanges }: IpfsStoreHealth): boolean {
    const noted = this.#context.store.notes.nodePins
    if (noted === undefined || noted.indexId !== pinChanges?.indexId) return false

    const hasRestarted = instance !== this.#lastInstance
    const changes = hasRestarted ? pinChanges.atStart : pinChanges.now
    return changes >= noted.changes && damagedPins.length < MAX_DAMAGED_LISTED
  }

  #noteNodePins({ instance, pinChanges }: IpfsStoreHealth): void {
    if (pinChanges === undefined) return

    this.#lastInstance = instance
    void this.#context.store.note({ nodePins: { indexId: pinChanges.indexId, changes: pinChanges.now } })
  }

  async #reportDamage(cids: readonly CID[]): Promise<void> {
    const { consensus, verifier } = this.#context
    const { records } = await consensus.find(cids, { signal: this.#context.stopping })
    await verifier.lost(cids.flatMap((cid, at) => (records[at] === undefined ? [] : { cid, state: 'damaged' })))
  }

  async #round(signal: AbortSignal): Promise<number> {
    if (this.#comparison === null) this.#isDue = false

    const comparison = this.#comparison ?? this.#compare(signal)
    this.#comparison = null
    if ((await comparison.next()).done !== true) this.#comparison = comparison

    if (this.#comparison !== null || this.#isDue) return 0
    return this.#context.ipfs.policy.reconcileIntervalMs
  }

  async *#compare(signal: AbortSignal): AsyncGenerator<void, void> {
    const { ipfs, jobs, store, watch } = this.#context
    const node = this.#node
    if (node === null) return
    const { hasCaughtUp } = jobs
    const isUrgent = node.state !== 'reconciled'
    const readsAll = store.notes.nodePins === undefined
    const readsOwnPins = readsAll || store.notes.hasSurplus === true

    const isCurrent = await this.#knowsAllPins(signal)
    // This comes first, because these pins may enter a page of the pinset that has been compared already.
    const knowsLog = !isUrgent || (await this.#restoreUnapplied(signal))
    if (readsAll) yield* this.#findLosses(node, { isUrgent, signal })
    if (node !== this.#node) return

    if (isUrgent) node.state = 'compared'
    if (isUrgent && isCurrent && knowsLog) {
      await ipfs.reconciled(node.instance, { signal })
      node.state = 'reconciled'
      if (node === this.#node) this.#events.dispatchEvent(new Event('reconciled'))
      this.#context.wake()
    }
    if (!hasCaughtUp || !this.isReconciled) return

    yield* this.#findSurplus(
      node,
      readsOwnPins ? ipfs.ownPins({ signal }) : splitList(this.#unapplied, MAX_CIDS_PER_REQUEST),
      signal,
    )
    if (node !== this.#node) return
    this.#unapplied = []
    // The next comparison may be due because of a loss that this one has not seen.
    if (this.#isDue) return
    if (readsAll && watch.store !== null) this.#noteNodePins(watch.store)
    await store.note({ hasSurplus: undefined })
  }

  /**
   * An old pinset lacks pins. But a peer with a full disk may never catch up, so the pins that it had before are
   * enough. The state is written later than the table, so some of them may be only in the log.
   */
  async #knowsAllPins(signal: AbortSignal): Promise<boolean> {
    const { consensus, jobs } = this.#context
    const revision = await consensus.waitForRevision(0, { signal })
    const known = Math.max(revision, (await consensus.unapplied()).lastIndex)
    return jobs.hasCaughtUp || (this.#startRevision !== NO_REVISION && known >= this.#startRevision)
  }

  async *#findLosses(node: NodeState, options: PageOptions): AsyncGenerator<void, void> {
    const { consensus, logger } = this.#context
    let lost = 0
    for await (const { records } of pinsetPages(consensus, { ...PAGES, signal: options.signal })) {
      lost += await this.#comparePage(records, options)
      yield
      if (node !== this.#node) return
    }

    if (lost > 0) {
      logger.warn(
        `The IPFS node has lost its copy of ${countText(lost, 'pin')}; check its disk, unless the node is new. \`pinset status\` shows whether the content comes back`,
      )
    }
  }

  /** Gives up those of these pins of the node that do not belong to this peer. */
  async *#findSurplus(
    node: NodeState,
    pages: AsyncIterable<readonly CID[]> | Iterable<readonly CID[]>,
    signal: AbortSignal,
  ): AsyncGenerator<void, void> {
    let found = 0
    for await (const cids of pages) {
      found += await this.#beginSurplus(cids, signal)
      yield
      if (node !== this.#node) return
    }

    if (found > 0) {
      this.#context.logger.info(`Correcting ${countText(found, 'pin')} of the IPFS node that did not match the pinset`)
    }
  }

  /**
   * Pins the stored content that unapplied entries want.
   *
   * @returns false if an entry cannot be read.
   */
  async #restoreUnapplied(signal: AbortSignal): Promise<boolean> {
    const { consensus, ipfs } = this.#context
    const all = (await consensus.unapplied()).pins()
    if (all === null) return false

    for (const page of splitList(all, PAGES.pagePins)) {
      const { records } = await consensus.find(
        page.map(({ cid }) => cid),
        { signal },
      )
      const pins = page.flatMap(({ cid, mode: asked }, at) => {
        const { mode: present, name = UNNAMED } = records[at]?.pin ?? {}
        const mode = present === 'recursive' ? present : (asked ?? present)
        return mode === undefined ? [] : { cid, mode, name }
      })
      const copies = await pinStored(ipfs, pins, { isThorough: true, signal })
      this.#unapplied.push(...pins.flatMap(({ cid }, at) => (copies[at] ? cid : [])))
    }
    return true
  }

  /**
   * Finds copies that are missing or damaged on the IPFS node.
   *
   * @returns the number of new losses.
   */
  async #comparePage(records: readonly PinRecord[], { isUrgent, signal }: PageOptions): Promise<number> {
    const { cursor, ipfs, jobs, store, verifier } = this.#context
    const areNew = records.map((record) => cursor.isNew(record))
    const rows = await cursor.findCopies(
      records.map(({ pin }) => pin.cid),
      records,
    )

    const pins = records.flatMap((record, at) => {
      const { cid, mode, name } = record.pin
      const row = rows[at]
      // A failure undoes the last changes of the table.
      const isNew = areNew[at] === true || store.failure !== null
      const isAllocated = jobs.desire(record) === 'pin'
      // Stored content that the table does not know yet may be a copy that waits for its hand-over.
      const mayKeep = row === undefined ? isAllocated || isNew : row.failure?.code !== 'ERR_QUOTA_EXCEEDED' || isNew
      const isBusy = isNew || (row !== undefined && !isComplete(row))
      // Kubo needs a request for each CID that is missing. The tracker already works on most of them.
      const isAsked = isUrgent ? mayKeep : isAllocated && !isBusy
      return isAsked ? { cid, mode, name, keepsIncomplete: hadCopy(row) } : []
    })

    let copies = await ipfs.copies(pins, { signal })
    const unpinned = pins.filter((_, at) => copies[at]?.state === 'missing')
    if (isUrgent && unpinned.length > 0) {
      await pinStored(ipfs, unpinned, { isThorough: true, signal })
      copies = await ipfs.copies(pins, { signal })
    }

    const losses = pins.flatMap(({ cid, keepsIncomplete }, at) => {
      const state = copies[at]?.state ?? 'missing'
      return state === 'damaged' || (state === 'missing' && keepsIncomplete) ? { cid, state } : []
    })
    return await verifier.lost(losses)
  }

  /** @returns the number of pins for which it has begun work. */
  async #beginSurplus(cids: readonly CID[], signal: AbortSignal): Promise<number> {
    const { consensus, jobs, store } = this.#context
    const { records } = await consensus.find(cids, { signal })
    const surplus = cids.flatMap((cid, at) =>
      jobs.desire(records[at]) === 'pin' ? [] : { cid, event: jobs.begin(records[at]) },
    )

    const rows = await store.find(surplus.map(({ cid }) => cid))
    const events = surplus.filter((_, at) => desiredOf(rows[at] ?? NO_COPY) === 'pin')
    await store.send(events)
    return events.length
  }
}
