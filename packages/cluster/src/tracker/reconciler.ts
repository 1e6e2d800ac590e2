/**
 * Finds differences between the pinset and the IPFS node. Also finds changes of the pinset that came without an event: shortly before a crash, or
 * with a snapshot.
 *
 * It reads everything in pages, so memory does not grow with the pinset. It closes its view of the pinset before it asks the IPFS node.
 *
 * After a start of the peer or the node, the node may have lost pins or blocks. Then the comparison runs at once and without pauses, pins the stored
 * content again, also that of unapplied entries, and finally allows garbage collection. Other comparisons work at most a tenth of the time.
 */
import {
  type Consensus,
  type IpfsConnector,
  IpfsError,
  type IpfsPin,
  type Logger,
  MAX_DAMAGED_LISTED,
  type Pin,
  type PinRecord,
} from '@pinset/interface'
import { countText } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { once } from 'node:events'

import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import { Pause } from '../pause.ts'
import type { AdoptedPins } from './adopted-pins.ts'
import type { Jobs } from './jobs.ts'
import { isDamaged } from './work-table.ts'

export interface ReconcilerComponents {
  readonly consensus: Consensus
  readonly ipfs: IpfsConnector
  readonly watch: IpfsWatch
  readonly jobs: Jobs
  readonly adopted: AdoptedPins
  readonly logger: Logger
}

export interface ReconcilerInit {
  readonly isAllocatedHere: (pin: Pin) => boolean
  /** The pause between two comparisons. */
  readonly intervalMs: number
  /** Called when `isReconciled` has become true. */
  readonly onReconciled: () => void
  /** Time until a temporary pin is removed that no upload of this process uses. */
  readonly uploadDelayMs: number
}

const PAGE_PINS = 256
/** Each view keeps 50 kB in LevelDB until the next garbage collection. With a view per page, a million pins would need 200 MB. */
const PAGES_PER_VIEW = 8
/** The pause after a page is this many times as long as the work on it. */
const PAUSE = 9
const RETRY_MS = 5_000
/** How long a garbage collection waits for the comparison. */
const WAIT_MS = 60_000

export class Reconciler {
  readonly #consensus: Consensus
  readonly #ipfs: IpfsConnector
  readonly #watch: IpfsWatch
  readonly #jobs: Jobs
  readonly #adopted: AdoptedPins
  readonly #logger: Logger
  readonly #init: ReconcilerInit
  readonly #stopped = new AbortController()
  readonly #pause = new Pause()
  /** The tracker may have missed changes after `after` and up to `upTo`. */
  #missed: { readonly after: number; readonly upTo: number } | null = null
  #mayRemove = false
  #running: Promise<void> = Promise.resolve()
  readonly #events = new EventTarget()
  /** How far the comparison with the present instance of the node has come. Null while the node does not work. */
  #node: { readonly instance: string; state: 'unknown' | 'compared' | 'reconciled'; damagedBlocks: number } | null =
    null
  /** The revision up to which the tracker had followed the pinset before this start. 0 if its table is new. */
  #startRevision = 0
  /** The revision of the pinset at this start. */
  #appliedAtStart = 0
  /** Until the first comparison has ended, the table may lack copies that the node has. */
  #isFirst = true
  #reporting: Promise<unknown> | null = null

  constructor({ consensus, ipfs, watch, jobs, adopted, logger }: ReconcilerComponents, init: ReconcilerInit) {
    this.#consensus = consensus
    this.#ipfs = ipfs
    this.#watch = watch
    this.#jobs = jobs
    this.#adopted = adopted
    this.#logger = logger
    this.#init = init
  }

  start(): void {
    this.#startRevision = this.#jobs.writtenRevision
    this.#appliedAtStart = this.#consensus.status().appliedIndex
    const end = this.#watch.onCheck(() => this.#checked())
    this.#checked()
    this.#running = this.#run().finally(end)
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new Error('the pin tracker is stopping'))
    this.#pause.end()
    await Promise.all([this.#running, this.#reporting])
  }

  /** Searches for changes after this revision. `upTo` is Infinity if the pinset has to tell the end. */
  missed(after: number, upTo: number): void {
    this.#missed = { after: Math.min(after, this.#missed?.after ?? after), upTo }
    this.#pause.end()
  }

  /** Call this when the peer has caught up. Then the comparison may remove pins that are not in the pinset. */
  mayRemove(): void {
    this.#mayRemove = true
    this.#pause.end()
  }

  get isBehind(): boolean {
    return this.#missed !== null
  }

  /** Whether a pin without a job is known to be on the node. */
  get isCompared(): boolean {
    return this.#node !== null && this.#node.state !== 'unknown'
  }

  /** Whether the node has pinned all stored content that this peer has to keep. */
  get isReconciled(): boolean {
    return this.#node?.state === 'reconciled'
  }

  /** Resolves when garbage collection is safe. @throws {IpfsError} when the node does not work, or after a minute. */
  async reconciled(signal: AbortSignal): Promise<void> {
    const { error } = await this.#watch.check()
    if (error !== '') throw new IpfsError(error)
    if ((await this.#consensus.unapplied()).pins() === null)
      throw new IpfsError(
        'This peer cannot read its log, so it deletes nothing. `pinset cluster status` says what to do.',
      )
    if (this.isReconciled) return
    const timeout = AbortSignal.timeout(WAIT_MS)
    await once(this.#events, 'reconciled', { signal: AbortSignal.any([signal, timeout, this.#stopped.signal]) }).catch(
      (err: unknown) => {
        if (!timeout.aborted) throw err
        throw new IpfsError(
          'This peer still compares its pins with its IPFS node, or cannot reach the cluster. Try again later.',
        )
      },
    )
  }

  hasMissed({ modifiedIndex }: PinRecord): boolean {
    return this.#missed !== null && modifiedIndex > this.#missed.after && modifiedIndex <= this.#missed.upTo
  }

  /** Reads the result of a health check. */
  #checked(): void {
    const { store } = this.#watch
    if (store === null) return void (this.#node = null)
    const { instance, damagedPins, damagedBlocks } = store
    // Only a comparison finds the damaged pins that do not fit into the list.
    const hasUnlisted = damagedPins.length >= MAX_DAMAGED_LISTED && damagedBlocks !== this.#node?.damagedBlocks
    if (instance !== this.#node?.instance || (hasUnlisted && this.isCompared)) {
      this.#node = { instance, state: 'unknown', damagedBlocks }
      this.#pause.end()
    }
    if (damagedPins.length === 0 || this.#stopped.signal.aborted) return
    this.#reporting ??= this.#reportDamage(damagedPins)
      .catch((err: unknown) => this.#logger.debug('Cannot record the damaged pins; trying again', { err }))
      .finally(() => (this.#reporting = null))
  }

  async #reportDamage(cids: readonly CID[]): Promise<void> {
    const records = await this.#records(cids)
    await this.#jobs.lost(cids.flatMap((cid, at) => (records[at] === undefined ? [] : { cid, state: 'damaged' })))
  }

  async #run(): Promise<void> {
    while (!this.#stopped.signal.aborted) {
      this.#pause.reset()
      let pauseMs = this.#init.intervalMs
      try {
        await this.#findMissed()
        const found = (await this.#findLost()) + (this.#mayRemove && this.isReconciled ? await this.#findSurplus() : 0)
        if (found > 0)
          this.#logger.info(`Correcting ${countText(found, 'pin')} of the IPFS node that did not match the pinset`)
      } catch (error) {
        if (this.#stopped.signal.aborted) return
        this.#logger.debug('Cannot compare the pinset with the IPFS node; trying again', { err: error })
        pauseMs = RETRY_MS
      }
      await this.#pause.wait(pauseMs)
    }
  }

  async #findMissed(): Promise<void> {
    const isOwn = ({ pin }: PinRecord): boolean => this.#init.isAllocatedHere(pin)
    // A crash may have lost the job for content that was uploaded here, but is allocated to other peers.
    const mayBeLostUpload = (record: PinRecord): boolean =>
      !isOwn(record) && record.modifiedIndex <= this.#appliedAtStart
    while (this.#missed !== null) {
      const { after, upTo } = this.#missed
      const missed = { after, upTo: Math.min(upTo, await this.#revision()) }
      // The tracker may have missed more changes in the meantime.
      if (this.#missed.upTo !== upTo) continue
      this.#missed = missed
      if (missed.upTo > after) {
        for await (const page of this.#pages()) {
          const changed = page.filter((record) => this.hasMissed(record))
          const [own, others] = [changed.filter(isOwn), changed.filter(mayBeLostUpload)]
          await this.#jobs.addMissing(
            own.map(({ pin }) => pin.cid),
            'pin',
          )
          await this.#jobs.addMissing(
            others.map(({ pin }) => pin.cid),
            'hand-over',
          )
        }
      }
      if (this.#missed !== missed) continue
      this.#missed = null
      this.#jobs.followed(missed.upTo)
    }
  }

  /** Finds copies that are missing or damaged on the IPFS node. */
  async #findLost(): Promise<number> {
    const node = this.#node
    if (node === null) return 0
    const isUrgent = node.state !== 'reconciled'
    // An old pinset lacks pins. But a peer with a full disk may never catch up, so the pinset that it had before is enough.
    const isCurrent = this.#mayRemove || (this.#startRevision > 0 && (await this.#revision()) >= this.#startRevision)
    // This comes first, because these pins may enter a page of the pinset that has been compared already.
    const knowsLog = !isUrgent || (await this.#restoreUnapplied())
    let found = 0
    for await (const page of this.#pages()) {
      const sinceMs = performance.now()
      found += await this.#comparePage(page, isUrgent)
      if (!isUrgent) await this.#rest(sinceMs)
      if (isUrgent ? node !== this.#node : this.#pause.isOver) return found
    }
    if (!isUrgent) return found
    node.state = 'compared'
    if (!isCurrent || !knowsLog || this.isBehind) return found
    await this.#ipfs.reconciled(node.instance, { signal: this.#stopped.signal })
    node.state = 'reconciled'
    this.#isFirst = false
    if (node === this.#node) this.#events.dispatchEvent(new Event('reconciled'))
    this.#init.onReconciled()
    return found
  }

  /** Pins the stored content that unapplied entries want. @returns false if an entry cannot be read. */
  async #restoreUnapplied(): Promise<boolean> {
    const all = (await this.#consensus.unapplied()).pins()
    if (all === null) return false
    for (let from = 0; from < all.length; from += PAGE_PINS) {
      const page = all.slice(from, from + PAGE_PINS)
      const records = await this.#records(page.map(({ cid }) => cid))
      const pins = page.flatMap(({ cid, mode: asked }, at) => {
        const { mode: present, name = '' } = records[at]?.pin ?? {}
        const mode = present === 'recursive' ? present : (asked ?? present)
        return mode === undefined ? [] : { cid, mode, name, wasComplete: false }
      })
      await this.#ipfs.restorePins(pins, { signal: this.#stopped.signal })
    }
    return true
  }

  async #comparePage(page: readonly PinRecord[], isUrgent: boolean): Promise<number> {
    const options = { signal: this.#stopped.signal }
    const tracked = await this.#jobs.store.find(page.map(({ pin }) => pin.cid))
    const pins = page.flatMap(({ pin, modifiedIndex }, at) => {
      const { work, copy } = tracked[at] ?? {}
      const isAllocated = this.#init.isAllocatedHere(pin)
      const wasComplete = copy !== undefined || (work !== undefined && isDamaged(work))
      const isHandedOver = !isAllocated && work?.wanted === 'unpin' && work.dueMs === 0
      // Stored content that the table has not recorded may be a copy that waits for its hand-over.
      const isUnrecorded = this.#isFirst && modifiedIndex > this.#startRevision
      const mayKeep = isAllocated || wasComplete || work !== undefined || isUnrecorded
      // Kubo needs a request for each CID that is missing. The tracker already knows most of them.
      const isAsked = isUrgent ? mayKeep && !isHandedOver : isAllocated && work?.wanted !== 'pin'
      const { cid, mode, name } = pin
      return isAsked ? { cid, mode, name, isAllocated, wasComplete, hasJob: work?.wanted === 'pin' } : []
    })
    let copies = await this.#ipfs.copies(pins, options)
    const unpinned = pins.filter((_, at) => copies[at]?.state === 'missing')
    if (isUrgent && unpinned.length > 0) {
      await this.#ipfs.restorePins(unpinned, options)
      copies = await this.#ipfs.copies(pins, options)
    }
    const losses = pins.flatMap(({ cid, isAllocated, wasComplete, hasJob }, at) => {
      const state = copies[at]?.state ?? 'missing'
      if (hasJob && !wasComplete && state === 'missing') return []
      return state === 'complete' || !(isAllocated || wasComplete) ? [] : { cid, state }
    })
    // A job also records a complete copy that has no row, so that the scrub finds it.
    const wanted = pins.flatMap(({ cid, isAllocated, wasComplete, hasJob }, at) =>
      isAllocated && !hasJob && !(wasComplete && copies[at]?.state === 'complete') ? cid : [],
    )
    return (await this.#jobs.lost(losses)) + (await this.#jobs.addMissing(wanted, 'pin'))
  }

  /** Finds pins that this cluster has made or adopted on the IPFS node, but that do not belong to this peer (any more). */
  async #findSurplus(): Promise<number> {
    let found = 0
    let page: Pick<IpfsPin, 'cid' | 'isUpload'>[] = []
    const check = async (): Promise<void> => {
      const sinceMs = performance.now()
      const records = await this.#records(page.map(({ cid }) => cid))
      const surplus = page.filter((_, at) => {
        const pin = records[at]?.pin
        return pin === undefined || !this.#init.isAllocatedHere(pin)
      })
      const cidsOf = (uploads: boolean): CID[] =>
        surplus.filter(({ isUpload }) => isUpload === uploads).map(({ cid }) => cid)
      found += await this.#jobs.addMissing(cidsOf(false), 'unpin')
      // The upload may belong to another peer that uses the same Kubo.
      found += await this.#jobs.addMissing(cidsOf(true), 'unpin', Date.now() + this.#init.uploadDelayMs)
      page = []
      await this.#rest(sinceMs)
    }
    for await (const pin of this.#ipfs.pins({ signal: this.#stopped.signal })) {
      if (pin.isOwn) page.push(pin)
      if (page.length === PAGE_PINS) await check()
      if (this.#pause.isOver) return found
    }
    await check()
    for await (const cids of this.#adopted.pages({ signal: this.#stopped.signal })) {
      page = cids.map((cid) => ({ cid, isUpload: false }))
      await check()
      if (this.#pause.isOver) break
    }
    return found
  }

  async #revision(): Promise<number> {
    const { revision } = await this.#consensus.find([], { signal: this.#stopped.signal })
    return revision
  }

  async #records(cids: readonly CID[]): Promise<readonly (PinRecord | undefined)[]> {
    const { records } = await this.#consensus.find(cids, { signal: this.#stopped.signal })
    return records
  }

  async *#pages(): AsyncGenerator<readonly PinRecord[]> {
    const { signal } = this.#stopped
    for (let after: CID | undefined; ;) {
      const records: PinRecord[] = []
      {
        await using view = await this.#consensus.state({ signal })
        const range = { limit: PAGE_PINS * PAGES_PER_VIEW, signal, ...(after === undefined ? {} : { after }) }
        for await (const record of view.pins(range)) records.push(record)
      }
      after = records.at(-1)?.pin.cid
      if (after === undefined) return
      for (let at = 0; at < records.length; at += PAGE_PINS) yield records.slice(at, at + PAGE_PINS)
    }
  }

  /** Pauses between pages. Ends early when a new comparison is due. */
  async #rest(sinceMs: number): Promise<void> {
    await this.#pause.wait((performance.now() - sinceMs) * PAUSE)
    this.#stopped.signal.throwIfAborted()
  }
}
