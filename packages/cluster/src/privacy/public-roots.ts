/**
 * Tells the IPFS node which pins are public, and which unpinned CIDs it may look for outside of the cluster.
 *
 * The node gets the whole pinset after each start, but only when this peer has caught up: a pin may have become
 * private while the peer was away.
 *
 * A public pin that the node learns late is only private for longer. So new public pins may gather into batches.
 */
import { type ExtensionHost, type PinsetPage, pinsetPages } from '@pinset/consensus/internal'
import type { Consensus, IpfsAccess, IpfsRoot, Logger, Pin, PinMode, PinsetChange, Startable } from '@pinset/interface'
import { cidFromBytes, cidKey, visibilityOf } from '@pinset/model'
import { waitBriefly, Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'
import { raceSignal } from 'race-signal'

import { readDenylist, watchDenylist } from '../deny/deny-table.ts'
import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import type { WritePace } from '../monitor/write-pace.ts'
import { endsPublicPin, type PrivateContent } from './private-content.ts'

const RETRY_MS = 1_000
const IDLE_MS = 60_000
/** Other peers wait five seconds for the caller of `flush`. */
const FLUSH_MS = 3_000
const SETTLE_MS = 1_000
const BATCH_ROOTS = 2048
const BATCH_DENY_ROWS = 64
/** With more waiting changes, the node gets the whole pinset again. */
const MAX_CHANGES = 100_000

export interface PublicRootsComponents {
  readonly consensus: Pick<Consensus & ExtensionHost, 'all' | 'events' | 'isDiverged' | 'isOnHold' | 'ready' | 'state'>
  readonly access: IpfsAccess
  readonly watch: Pick<IpfsWatch, 'check' | 'onCheck' | 'store'>
  readonly privateContent: Pick<PrivateContent, 'check'>
  readonly pace: WritePace
  readonly logger: Logger
}

export class PublicRoots implements Startable {
  readonly #components: PublicRootsComponents
  readonly #maxChanges: number
  readonly #sender: Worker
  readonly #decider: Worker
  /** Changes that are sent at once. */
  readonly #urgent = new Map<string, IpfsRoot>()
  /** The modes of new public pins. They are newer than the urgent changes of the same CIDs. */
  readonly #published = new Map<string, PinMode>()
  /** The pages of the pinset that the node still needs. */
  #pages: AsyncIterator<PinsetPage, void> | 'all' | 'none' = 'none'
  /** The instance of the node that has forgotten the public pins of its past. */
  #instance: string | undefined
  /** Whether the node may be on hold. */
  #isOnHold = false
  /** The deny rules that this instance has. */
  #denyRows: ReadonlyMap<string, string> = new Map()
  /** Resolves when the node has the present deny rules. Undefined: nobody waits. */
  #rulesSent: PromiseWithResolvers<void> | undefined
  /** The revision at which a pin has last stopped being public, and the last such revision that the node knows. */
  readonly #hidden = { applied: 0, sent: 0, nextSent: Promise.withResolvers<void>() }
  /** When the next batch of public pins may begin, as in `performance.now()`. */
  #nextBatchMs = 0
  /** Resolves when the node has got all pins that wait now. */
  #flushed = Promise.withResolvers<void>()

  constructor(components: PublicRootsComponents, maxChanges = MAX_CHANGES) {
    const { consensus, logger, watch } = components
    this.#maxChanges = maxChanges
    this.#components = components
    this.#decider = decideReads(components, (root) => this.#isWaiting(root.cid) || this.#change(root))
    const subscribe = (): (() => void)[] => [
      consensus.events.on('pin:apply', ({ changes }) => this.#onApply(changes)),
      consensus.events.on('snapshot:install', ({ revision }) => {
        this.#hidden.applied = revision
        this.#beginAgain()
      }),
      watchDenylist(consensus, () => this.#sender.wake()),
      consensus.events.on('status:change', () => this.#sender.wake()),
      consensus.events.on('entries:apply', () => this.#isOnHold && this.#sender.wake()),
      watch.onCheck(() => this.#sender.wake()),
    ]
    let ready: Promise<void> | undefined
    const task = 'tell the IPFS node which pins are public'
    this.#sender = new Worker({ task, logger, retryMs: 0, subscribe }, async (signal) => {
      try {
        ready ??= components.consensus.ready({ signal })
        await ready
        return await this.#send(signal)
      } catch (err) {
        this.#listAgain()
        // New pins must not end this pause.
        await delay(RETRY_MS, undefined, { signal })
        throw err
      }
    })
  }

  async start(): Promise<void> {
    await Promise.all([this.#sender.start(), this.#decider.start()])
  }

  async stop(): Promise<void> {
    await Promise.all([this.#sender.stop(), this.#decider.stop()])
  }

  /** Whether the node has got the whole pinset since its start. */
  get hasListed(): boolean {
    const { store } = this.#components.watch
    return this.#instance !== undefined && this.#instance === store?.instance && this.#pages === 'none'
  }

  /** Resolves when the node knows all pins that have stopped being public until now. */
  async untilHidden(signal: AbortSignal): Promise<void> {
    const { applied } = this.#hidden
    while (this.#hidden.sent < applied) await raceSignal(this.#hidden.nextSent.promise, signal)
  }

  /**
   * Sends the pins that wait, also to a node that has just restarted.
   *
   * @returns false if the node still lacks some after three seconds.
   */
  async flush(): Promise<boolean> {
    if ((await this.#components.watch.check()).error !== '') return false
    this.#sender.wake()
    return await waitBriefly(this.#flushed.promise, FLUSH_MS)
  }

  /**
   * Waits briefly for the changes that are on their way to the node. Unlike `flush`, it makes no health check, so
   * strangers may cause it.
   */
  async settle(): Promise<void> {
    this.#sender.wake()
    await waitBriefly(this.#flushed.promise, SETTLE_MS)
  }

  /**
   * Waits briefly until the node has the deny rules of this moment.
   *
   * @returns false if it lacks them.
   */
  async hasDenyRules(): Promise<boolean> {
    const { rows } = readDenylist(this.#components.consensus)
    if (rows.size === 0 || rows === this.#denyRows) return true
    this.#sender.wake()
    this.#rulesSent ??= Promise.withResolvers()
    return await waitBriefly(this.#rulesSent.promise, SETTLE_MS)
  }

  #isWaiting(cid: CID): boolean {
    return this.#urgent.has(cidKey(cid)) || this.#published.has(cidKey(cid))
  }

  #onApply(changes: readonly PinsetChange[]): void {
    for (const change of changes) {
      if (endsPublicPin(change)) this.#hidden.applied = change.revision

      if (change.kind !== 'pin' || !isDecided(change.pin)) {
        const cid = change.kind === 'pin' ? change.pin.cid : change.cid
        const wasSent = change.before === undefined ? change.kind !== 'pin' : isDecided(change.before.pin)
        if (wasSent) this.#change({ cid, state: endsPublicPin(change) ? 'foreign' : 'unpinned', mode: 'recursive' })
      } else if (change.isNew && change.isUpload !== true && change.pin.visibility !== 'private') {
        this.#addPublic(change.pin)
      } else {
        // A change of an existing pin may take rights away, and somebody may wait for an upload.
        this.#change(rootOf(change.pin))
      }
    }
    this.#sender.wake()
  }

  #addPublic(pin: Pin): void {
    if (this.#published.size >= this.#maxChanges) {
      this.#published.clear()
      this.#pages = 'all'
    }
    // A listing that has not begun will find the pin.
    if (this.#pages !== 'all') this.#published.set(cidKey(pin.cid), pin.mode)
  }

  #change(root: IpfsRoot): void {
    this.#sender.wake()
    if (this.#urgent.size >= this.#maxChanges) this.#beginAgain()
    const key = cidKey(root.cid)
    this.#published.delete(key)
    this.#urgent.set(key, root)
  }

  /** The node forgets all public pins, and gets the whole pinset. */
  #listAgain(): void {
    this.#instance = undefined
    this.#sender.wake()
  }

  /** Like `listAgain`, and drops the changes that wait. */
  #beginAgain(): void {
    this.#urgent.clear()
    this.#published.clear()
    this.#listAgain()
  }

  /**
   * Sends the urgent changes, and one batch of public pins if it is due.
   *
   * @returns when to call this again, in milliseconds.
   */
  async #send(signal: AbortSignal): Promise<number> {
    const { access, consensus, pace, watch } = this.#components
    const instance = watch.store?.instance
    if (instance === undefined) return IDLE_MS
    if (consensus.isDiverged()) {
      // No pin is certainly public now. The node gets the whole pinset when the difference has ended.
      this.#instance = undefined
      await access.setRoots([], 'first', { signal })
      return IDLE_MS
    }
    if (instance !== this.#instance) {
      this.#instance = instance
      this.#pages = 'all'
      this.#denyRows = new Map()
      this.#isOnHold ||= consensus.isOnHold()
      await access.setRoots([], 'first', { isOnHold: this.#isOnHold, signal })
    }
    // The node must get all changes from before the end of the hold first.
    const isResumed = this.#isOnHold && !consensus.isOnHold()
    const waiting = this.#rulesSent
    this.#rulesSent = undefined
    await this.#sendDenyRules(signal)
    waiting?.resolve()
    await this.#sendUrgent(signal)
    if (isResumed && instance === this.#instance) {
      await access.resume({ signal })
      this.#isOnHold = false
    }
    const isIdle = this.#published.size === 0 && this.#pages === 'none'
    const waitMs = isIdle ? 0 : this.#nextBatchMs - performance.now()
    if (waitMs > 0) return waitMs
    // In a stream, new pins arrive during each batch. Only later callers of `flush` wait for them.
    const flushed = this.#pages === 'none' && this.#published.size <= BATCH_ROOTS ? this.#flushed : undefined
    if (flushed !== undefined) this.#flushed = Promise.withResolvers()
    if (!isIdle) await this.#sendPublic(signal)
    // A node that has restarted meanwhile needs the whole pinset first.
    flushed?.resolve(this.#instance === watch.store?.instance ? undefined : this.#flushed.promise)
    if (isIdle) return IDLE_MS
    // A rest of the worker would delay urgent changes too.
    this.#nextBatchMs = performance.now() + pace.gatherMs()
    return 0
  }

  async #sendUrgent(signal: AbortSignal): Promise<void> {
    const hidden = this.#hidden
    while (this.#urgent.size > 0 || hidden.sent < hidden.applied) {
      // Changes were dropped, so the node must first forget all public pins.
      if (this.#instance === undefined) return

      const roots = takeBatch(this.#urgent).map(([, root]) => root)
      // Only the batch that empties the queue covers all applied revisions.
      const sent = this.#urgent.size === 0 ? hidden.applied : hidden.sent
      await this.#components.access.setRoots(roots, 'changes', { signal })

      hidden.sent = sent
      hidden.nextSent.resolve()
      hidden.nextSent = Promise.withResolvers()
    }
  }

  /** A node that has started gets all rules before the first public pin. */
  async #sendDenyRules(signal: AbortSignal): Promise<void> {
    const { access, consensus } = this.#components
    const [before, { rows }] = [this.#denyRows, readDenylist(consensus)]
    if (rows === before) return
    const keys = [...new Set([...rows.keys(), ...before.keys()])].filter((key) => rows.get(key) !== before.get(key))
    const changes = keys.map((key) => [key, rows.get(key) ?? ''] as const)
    while (changes.length > 0) await access.setDenyRows(changes.splice(0, BATCH_DENY_ROWS), { signal })
    this.#denyRows = rows
  }

  async #sendPublic(signal: AbortSignal): Promise<void> {
    const { access, consensus } = this.#components
    // The listing begins while no urgent change waits. An older change would overwrite a page.
    if (this.#pages === 'all') this.#pages = pinsetPages(consensus, { signal })
    const pages = this.#pages
    const published = takeBatch(this.#published).map(([key, mode]): IpfsRoot => {
      return { cid: cidFromBytes(Buffer.from(key, 'latin1')), state: 'public', mode }
    })
    if (published.length > 0) await access.setRoots(published, 'changes', { signal })
    if (pages === 'none') return
    const roots = (await pages.next()).value?.records.flatMap(({ pin }) => (isDecided(pin) ? rootOf(pin) : []))
    if (roots !== undefined) await access.setRoots(roots, 'next', { signal })
    else if (this.#pages === pages) this.#pages = 'none'
  }
}

function takeBatch<Value>(changes: Map<string, Value>): readonly (readonly [string, Value])[] {
  const batch = []
  for (const entry of changes) {
    changes.delete(entry[0])
    if (batch.push(entry) === BATCH_ROOTS) break
  }
  return batch
}

/** Finds the foreign CIDs among those that somebody reads and no member sends. */
function decideReads(
  { consensus, access, watch, privateContent, logger }: PublicRootsComponents,
  onForeign: (root: IpfsRoot) => void,
): Worker {
  let ready: Promise<void> | undefined
  let isFailing = false
  return new Worker({ task: 'decide which reads may leave the cluster', logger }, async (signal) => {
    ready ??= consensus.ready({ signal })
    await ready
    try {
      const cids = await access.undecided({ signal })
      isFailing = false
      const verdicts = await privateContent.check(cids, { signal })
      const foreign = cids.filter((_, at) => verdicts[at] === 'foreign')
      for (const cid of foreign) onForeign({ cid, state: 'foreign', mode: 'recursive' })
      if (foreign.length > 0) return 0
    } catch {
      // The node may have restarted, and then needs the members and the public pins.
      if (!isFailing && !signal.aborted) void watch.check()
      isFailing = true
    }
    return RETRY_MS
  })
}

/**
 * The node never hears of an undecided pin. It would forget what it knows about the CID, and the decision needs that.
 */
function isDecided({ visibility }: Pin): boolean {
  return visibility !== 'undecided'
}

function rootOf(pin: Pin): IpfsRoot {
  return { cid: pin.cid, state: visibilityOf(pin), mode: pin.mode }
}
