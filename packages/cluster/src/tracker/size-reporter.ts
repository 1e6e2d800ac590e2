/**
 * Writes the sizes of complete copies into the pinset.
 *
 * Every peer with a copy queues its pin. The peers wait for different times, and skip pins that have a size by then. So
 * usually one peer writes, and any other can take its place. The queue is in memory: after a start, and after the queue was
 * full, the reporter reads the pinset once.
 */
import {
  type Consensus,
  type IpfsConnector,
  type Logger,
  type PeerId,
  type Pin,
  PIN_MANY_LIMITS,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { code as RAW } from 'multiformats/codecs/raw'

import { cidKey } from '../cid-key.ts'
import { Pause } from '../pause.ts'
import type { JobStore } from './job-store.ts'

export interface SizeReporterComponents {
  readonly consensus: Pick<Consensus, 'find' | 'leader' | 'logUpdates' | 'peers' | 'ready' | 'state' | 'status'>
  readonly ipfs: Pick<IpfsConnector, 'sizes'>
  readonly jobs: { readonly store: Pick<JobStore, 'find'> }
  readonly logger: Logger
}

export interface SizeReporterInit {
  /** How long each holder of a pin waits for the holder before it. */
  readonly turnMs: number
  /** The limit for the pins in each queue. */
  readonly capacity: number
  readonly signal: AbortSignal
}

interface Item {
  readonly cid: CID
  /** As in `performance.now()`. */
  dueMs: number
  attempts: number
}

interface Queue {
  readonly items: Map<string, Item>
  readonly pause: Pause
  readonly batchPins: number
}

/** A Kubo reads all blocks to measure a pin. So larger copies have a queue of their own, and do not delay the others. */
const LARGE_BYTES = 100e6
/** Bytes of a size in the log, besides those of the CID. */
const UPDATE_BYTES = 16
const PAGE_PINS = 1_000
const MAX_WAIT_MS = 300_000

export class SizeReporter {
  readonly #components: SizeReporterComponents
  readonly #init: SizeReporterInit
  readonly #small: Queue = { items: new Map(), pause: new Pause(), batchPins: PIN_MANY_LIMITS.maxPins }
  readonly #large: Queue = { items: new Map(), pause: new Pause(), batchPins: 1 }
  #peerId: PeerId | undefined
  /** Some copies without a size may be in no queue. */
  #hasMissed = true
  /** Where the reading of the pinset continues. */
  #scan: { readonly after?: CID } | null = null

  constructor(components: SizeReporterComponents, init: SizeReporterInit) {
    this.#components = components
    this.#init = init
    init.signal.addEventListener('abort', () => [this.#small, this.#large].forEach(({ pause }) => pause.end()))
  }

  /** This peer has a complete copy of the pin. @param copyBytes - see `CompleteCopy`. */
  add(pin: Pin, copyBytes: number): void {
    if (pin.bytes !== undefined) return
    const { items, pause } = copyBytes > LARGE_BYTES ? this.#large : this.#small
    if (items.size >= this.#init.capacity) return void (this.#hasMissed = true)
    if (items.size === 0) pause.end()
    items.set(cidKey(pin.cid), { cid: pin.cid, dueMs: performance.now() + this.#delayMs(pin), attempts: 0 })
  }

  /** Resolves when the signal is aborted. Never rejects. */
  async run(): Promise<void> {
    try {
      await this.#components.consensus.ready({ signal: this.#init.signal })
    } catch {
      return // this peer has stopped or halted
    }
    await Promise.all([this.#work(this.#small), this.#work(this.#large)])
  }

  get #self(): PeerId {
    return (this.#peerId ??= this.#components.consensus.status().peerId)
  }

  /** The leader is the first of all peers, because its writes need no forwarding. */
  #delayMs({ allocations }: Pin): number {
    const { consensus } = this.#components
    const self = this.#self
    const position =
      allocations.length > 0
        ? Math.max(0, allocations.indexOf(self))
        : consensus.leader() === self
          ? 0
          : consensus.peers().membership.members.findIndex(({ peerId }) => peerId === self) + 1
    return position * this.#init.turnMs
  }

  async #work(queue: Queue): Promise<void> {
    const { signal, turnMs } = this.#init
    const { items, pause } = queue
    while (!signal.aborted) {
      pause.reset()
      let isBusy = false
      try {
        isBusy = (await this.#report(queue)) || (queue === this.#small && (await this.#scanPage()))
      } catch (err) {
        if (!signal.aborted) this.#components.logger.debug('Cannot record the sizes of pins; trying again', { err })
      }
      const isIdle = items.size === 0 && (queue === this.#large || (!this.#hasMissed && this.#scan === null))
      if (isIdle) await pause.wait(MAX_WAIT_MS)
      // The pause lets a batch fill.
      if (signal.aborted || isBusy) continue
      pause.reset()
      await pause.wait(turnMs / 10)
    }
  }

  /** Writes one batch. A pin leaves the queue only when it needs nothing more. @returns true if more pins are due. */
  async #report(queue: Queue): Promise<boolean> {
    const { consensus, jobs } = this.#components
    const { signal } = this.#init
    const { batch, isFull } = this.#takeDue(queue)
    if (batch.length === 0) return false
    // The CID may have been queued again, for example with another mode.
    const finish = (item: Item): void =>
      void (queue.items.get(cidKey(item.cid)) === item && queue.items.delete(cidKey(item.cid)))
    const cids = batch.map(({ cid }) => cid)
    const [{ revision, records }, tracked] = await Promise.all([
      consensus.find(cids, { signal }),
      jobs.store.find(cids),
    ])
    const open = batch.flatMap((item, at) => {
      const pin = records[at]?.pin
      const copy = tracked[at]?.copy
      if (pin !== undefined && pin.bytes === undefined && copy?.isDirect === (pin.mode === 'direct'))
        return { item, pin, copyBytes: copy.bytes }
      finish(item)
      return []
    })
    const measured = await this.#measure(open.flatMap(({ pin }) => (pin.cid.code === RAW ? [] : pin)))
    const updates = open.flatMap(({ item, pin, copyBytes }) => {
      const bytes = pin.cid.code === RAW ? copyBytes : measured.get(pin)
      return bytes === undefined ? [] : { item, cid: pin.cid, bytes }
    })
    if (updates.length === 0) return isFull
    // Another peer may have measured faster.
    if (queue === this.#large && (await consensus.find(cids, { signal })).records[0]?.pin.bytes !== undefined)
      return isFull
    const { outcome } = await consensus.logUpdates(
      updates.map(({ cid, bytes }) => ({ cid, bytes })),
      { ifUnchangedSince: revision, signal },
    )
    if (outcome.kind === 'refused') return false
    const refused = new Set(outcome.refused.map(({ cid }) => cidKey(cid)))
    for (const { item, cid } of updates) if (!refused.has(cidKey(cid))) finish(item)
    return isFull
  }

  /** Also sets the time of the next attempt. */
  #takeDue({ items, batchPins }: Queue): { readonly batch: readonly Item[]; readonly isFull: boolean } {
    const nowMs = performance.now()
    const batch: Item[] = []
    let bytes = 0
    for (const item of items.values()) {
      if (item.dueMs > nowMs) continue
      bytes += item.cid.bytes.length + UPDATE_BYTES
      if (batch.length === batchPins || bytes > PIN_MANY_LIMITS.maxBytes) return { batch, isFull: true }
      item.dueMs = nowMs + Math.min((this.#init.turnMs / 2) * 2 ** item.attempts, MAX_WAIT_MS)
      item.attempts += 1
      batch.push(item)
    }
    return { batch, isFull: false }
  }

  async #measure(pins: readonly Pin[]): Promise<ReadonlyMap<Pin, number | undefined>> {
    if (pins.length === 0) return new Map()
    const { ipfs } = this.#components
    const options = { signal: this.#init.signal }
    const sizes = await ipfs.sizes(pins, options).catch(async () => {
      // One pin that the node cannot measure must not keep the others unknown.
      const singles: (number | undefined)[] = []
      for (const pin of pins) singles.push((await ipfs.sizes([pin], options).catch(() => []))[0])
      return singles
    })
    return new Map(pins.map((pin, at) => [pin, sizes[at]]))
  }

  /** Queues the copies without a size in the next page of the pinset. @returns true if it can continue at once. */
  async #scanPage(): Promise<boolean> {
    const { consensus, jobs } = this.#components
    const { signal, capacity } = this.#init
    const queued = Math.max(this.#small.items.size, this.#large.items.size)
    if (this.#scan === null && this.#hasMissed && queued <= capacity / 100) [this.#scan, this.#hasMissed] = [{}, false]
    const limit = Math.min(PAGE_PINS, capacity - queued)
    if (this.#scan === null || limit < Math.min(PAGE_PINS, capacity / 2)) return false
    const page: Pin[] = []
    {
      await using view = await consensus.state({ signal })
      if (view.held(this.#self).unknownSizes > 0)
        for await (const { pin } of view.pins({ ...this.#scan, limit, signal })) page.push(pin)
    }
    const pins = page.filter(({ bytes }) => bytes === undefined)
    for (const [at, { copy }] of (await jobs.store.find(pins.map(({ cid }) => cid))).entries())
      if (copy !== undefined) this.add(pins[at] as Pin, copy.bytes)
    const after = page[limit - 1]?.cid
    this.#scan = after === undefined ? null : { after }
    return after !== undefined
  }
}
