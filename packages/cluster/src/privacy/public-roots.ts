/**
 * Tells the IPFS node which pins are public, and which unpinned CIDs it may look for outside of the cluster.
 *
 * The node stores its public pins with a position. After each start, it gets the later changes, or the whole pinset if
 * the log lacks them. This waits until the peer has caught up: a pin may have become private meanwhile.
 *
 * Invariant: the node gets a position only with or after all changes up to this position.
 *
 * New pins gather into batches. This delay is safe for a public pin, whose content only stays private for longer. A
 * private pin only makes the node forget that it has read this CID from outside; `untilPrivate` waits for that.
 */
import { type ExtensionHost, type PinsetPage, pinsetPages } from '@pinset/consensus/internal'
import {
  type Consensus,
  type Denylist,
  type IpfsAccess,
  type IpfsRoot,
  type Logger,
  type Pin,
  type PinRecord,
  type PinsetChange,
  type PinsetPosition,
  SHARD_OWNER,
  type Startable,
} from '@pinset/interface'
import { cidFromBytes, cidKey, inBatches, listPublicRoots, parseCid } from '@pinset/model'
import { waitBriefly, Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'

import { readDenylist, watchDenylist } from '../deny/deny-table.ts'
import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import type { WritePace } from '../monitor/write-pace.ts'
import { splitList } from '../rpc/methods.ts'
import { rootStateOf } from './root-state.ts'

const RETRY_MS = 1_000
const IDLE_MS = 60_000
/** Other peers wait five seconds for the caller of `flush`. */
const FLUSH_MS = 3_000
/** Longer than new pins gather. */
const SETTLE_MS = 1_500
const BATCH_ROOTS = 2048
const BATCH_DENY_ROWS = 64
/** More waiting changes are dropped, and read again from the log or the pinset. */
const MAX_CHANGES = 100_000
/**
 * The node gets a new position after this many log entries and changed pins. So a start repeats few changes, the log
 * still has them, and an idle cluster causes no write.
 */
const MAX_LAG = 256

type RequestedPin = Pick<PinRecord, 'pin' | 'requests'>

export interface PublicRootsComponents {
  readonly consensus: Pick<
    Consensus & ExtensionHost,
    'all' | 'changedPins' | 'events' | 'find' | 'hasShards' | 'isDiverged' | 'isOnHold' | 'position' | 'ready' | 'state'
  >
  readonly access: Pick<IpfsAccess, 'beginRoots' | 'resume' | 'setDenyRows' | 'setRoots'>
  readonly watch: Pick<IpfsWatch, 'check' | 'onCheck' | 'store'>
  readonly pace: WritePace
  readonly logger: Logger
}

/** Keeps the public pins and the deny rules of the IPFS node up to date. */
export class PublicRoots implements Startable {
  readonly #components: PublicRootsComponents
  readonly #maxChanges: number
  readonly #sender: Worker
  /** Changes that are sent at once. */
  readonly #urgent = new Map<string, IpfsRoot>()
  /** New pins, without their CIDs. They are newer than the urgent changes of the same CIDs. */
  readonly #gathered = new Map<string, Omit<IpfsRoot, 'cid'>>()
  /** The pages of the pinset that the node still needs. */
  #pages: AsyncIterator<PinsetPage, void> | 'all' | 'none' = 'none'
  /** The instance of the node that gets the changes. Undefined: begin again. */
  #instance: string | undefined
  /** The node serves no outsider, and waits for the part `last`. */
  #isCatchingUp = false
  /** The position of the last event. The applied state may be ahead of its events when the peer stops. */
  #position: PinsetPosition | undefined
  /** The log entries and changed pins since the node has last got a position. */
  #lag = 0
  /** Whether the node may be on hold. */
  #isOnHold = false
  /** The deny rules that this instance has. */
  #denyRows: ReadonlyMap<string, string> = new Map()
  /** The deny rules under which this instance has got the sharded pins. */
  #shardRules: Denylist | undefined
  /** Resolves when the node has the present deny rules. Undefined: nobody waits. */
  #rulesSent: PromiseWithResolvers<void> | undefined
  /** The revision at which a pin has last stopped being public, and the last such revision that the node knows. */
  readonly #hidden = { applied: 0, sent: 0, nextSent: Promise.withResolvers<void>() }
  /** When the next batch of new pins may begin, as in `performance.now()`. */
  #nextBatchMs = 0
  /** Resolves when the node has got all pins that wait now. */
  #flushed = Promise.withResolvers<void>()

  constructor(components: PublicRootsComponents, maxChanges = MAX_CHANGES) {
    const { consensus, logger, watch } = components
    this.#maxChanges = maxChanges
    this.#components = components

    const subscribe = (): (() => void)[] => [
      consensus.events.on('pin:apply', ({ changes }) => this.#onApply(changes)),
      consensus.events.on('snapshot:install', ({ revision }) => {
        this.#hidden.applied = revision
        this.#dropChanges()
      }),
      consensus.events.on('record:apply', ({ changes }) => {
        this.#lag += changes.filter(({ isReport }) => isReport).length
      }),
      watchDenylist(consensus, () => this.#sender.wake()),
      consensus.events.on('status:change', () => this.#sender.wake()),
      consensus.events.on('entries:apply', ({ revision }) => this.#onEntries(revision)),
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
        this.#beginAgain()
        // New pins must not end this pause.
        await delay(RETRY_MS, undefined, { signal })
        throw err
      }
    })
  }

  async start(): Promise<void> {
    await this.#sender.start()
  }

  async stop(): Promise<void> {
    await this.#sender.stop()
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

  #onApply(changes: readonly PinsetChange[]): void {
    for (const change of changes) {
      if (change.kind !== 'pin') {
        this.#change({ cid: change.cid, state: rootStateOf(undefined, change.before?.pin), mode: 'recursive' })
      } else if (change.isNew && rootStateOf(change.pin) === 'not-public') {
        continue
      } else if (isRootOrShard(change)) {
        this.#change(this.#allowedRootOf({ pin: change.pin, requests: change.requests ?? [] }))
      } else if (change.isNew && (change.isUpload !== true || change.pin.visibility === 'private')) {
        this.#gather(change.pin)
      } else {
        // A change of an existing pin may take rights away, and somebody may wait for a public upload.
        this.#change(rootOf(change.pin))
      }
    }

    this.#lag += changes.length
    this.#sender.wake()
  }

  /** Consensus reports the changes and sizes of these entries first. */
  #onEntries(revision: number): void {
    if (this.#position === undefined) return

    this.#lag += revision - this.#position.revision
    this.#position = { history: this.#position.history, revision }
    if (this.#isOnHold || this.#lag >= MAX_LAG) this.#sender.wake()
  }

  #gather(pin: Pin): void {
    if (this.#gathered.size >= this.#maxChanges) {
      this.#urgePrivate()
      this.#gathered.clear()
      this.#pages = 'all'
    }

    const root = { state: rootStateOf(pin), mode: pin.mode }
    // A listing that has not begun will find the pin, but too late for `untilPrivate`.
    if (this.#pages !== 'all') this.#gathered.set(cidKey(pin.cid), root)
    else if (root.state === 'private') this.#change(rootOf(pin))
  }

  #urgePrivate(): void {
    for (const [key, root] of this.#gathered) {
      if (root.state === 'private') this.#change(withCid(key, root))
    }
  }

  #change(root: IpfsRoot): void {
    this.#sender.wake()
    if (this.#urgent.size >= this.#maxChanges) this.#dropChanges()

    const key = cidKey(root.cid)
    this.#gathered.delete(key)
    this.#urgent.set(key, root)
  }

  /** The node stops serving outsiders, and gets the changes after its stored position. */
  #beginAgain(): void {
    this.#instance = undefined
    this.#sender.wake()
  }

  #dropChanges(): void {
    this.#urgent.clear()
    this.#gathered.clear()
    this.#beginAgain()
  }

  /**
   * Sends the urgent changes, and one batch of new pins if it is due.
   *
   * @returns when to call this again, in milliseconds.
   */
  async #send(signal: AbortSignal): Promise<number> {
    const { access, consensus, watch } = this.#components
    const instance = watch.store?.instance
    if (instance === undefined) return IDLE_MS
    if (consensus.isDiverged()) {
      // No pin is certainly public now. The node gets the whole pinset when the difference has ended.
      this.#instance = undefined
      await access.setRoots([], 'first', { signal })
      return IDLE_MS
    }
    if (instance !== this.#instance) await this.#begin(instance, signal)

    // The node must get all changes from before the end of the hold first.
    const isResumed = this.#isOnHold && !consensus.isOnHold()
    const denylist = readDenylist(consensus)
    await this.#sendDenyRules(signal)
    await this.#sendUrgent(signal)
    if (denylist !== this.#shardRules && consensus.hasShards()) await this.#sendSharded(signal)
    this.#shardRules = denylist
    if (instance !== this.#instance || consensus.isDiverged()) return 0

    if (this.#isCatchingUp) {
      await access.setRoots([], 'last', { isOnHold: this.#isOnHold, signal })
      this.#isCatchingUp = false
    }
    if (isResumed) {
      await access.resume({ signal })
      this.#isOnHold = false
    }
    return await this.#sendGathered(signal)
  }

  /** Sends the changes that the node has missed. If the log lacks them, it prepares the whole pinset. */
  async #begin(instance: string, signal: AbortSignal): Promise<void> {
    const { access, consensus } = this.#components
    this.#instance = instance
    this.#isCatchingUp = true
    this.#denyRows = new Map()
    this.#shardRules = undefined
    this.#isOnHold ||= consensus.isOnHold()
    this.#position = consensus.position()
    this.#lag = Infinity

    // An unfinished listing begins again.
    if (this.#pages !== 'none') this.#pages = 'all'

    const stored = await access.beginRoots({ signal })
    const missed = stored === undefined ? null : await consensus.changedPins(stored, { signal })
    if (missed === null) {
      this.#pages = 'all'
      this.#isCatchingUp = false
      await access.setRoots([], 'first', { isOnHold: this.#isOnHold, signal })
      return
    }

    for (const cids of splitList(missed, BATCH_ROOTS)) await this.#sendCurrent(cids, signal)
  }

  /** Call this after `#sendUrgent`, because a waiting change may rest on older deny rules. */
  async #sendSharded(signal: AbortSignal): Promise<void> {
    await using view = await this.#components.consensus.state({ signal })
    const requests = view.requests({ by: 'owner', owner: SHARD_OWNER }, { signal })

    for await (const batch of inBatches(requests, BATCH_ROOTS / 2)) {
      const roots = Array.from(new Set(batch.map(({ name }) => name)), (name) => parseCid(name))
      await this.#sendCurrent([...roots, ...batch.map(({ cid }) => cid)], signal)
    }
  }

  /** The log does not say whether a removed pin was private. So a missed removal never makes a CID foreign. */
  async #sendCurrent(cids: readonly CID[], signal: AbortSignal): Promise<void> {
    const { access, consensus } = this.#components
    const { records } = await consensus.find(cids, { signal })

    const roots = cids.map((cid, at) => {
      const record = records[at]
      return record !== undefined ? this.#allowedRootOf(record) : notPublic(cid)
    })
    await access.setRoots(roots, 'next', { signal })
  }

  /** The node applies the deny rules along links, but no link leads from a root to its shards. */
  #allowedRootOf(record: RequestedPin): IpfsRoot {
    const root = rootOf(record.pin)
    if ((root.state !== 'public' && root.state !== 'foreign') || !isRootOrShard(record)) return root
    return listPublicRoots(record, readDenylist(this.#components.consensus)).length > 0 ? root : notPublic(root.cid)
  }

  /** @returns when the next batch is due, in milliseconds. */
  async #sendGathered(signal: AbortSignal): Promise<number> {
    const { pace, watch } = this.#components
    const isIdle = this.#gathered.size === 0 && this.#pages === 'none'
    const waitMs = isIdle || this.#gathered.size >= BATCH_ROOTS ? 0 : this.#nextBatchMs - performance.now()
    if (waitMs > 0) return waitMs

    // In a stream, new pins arrive during each batch. Only later callers of `flush` wait for them.
    const flushed = this.#pages === 'none' && this.#gathered.size <= BATCH_ROOTS ? this.#flushed : undefined
    if (flushed !== undefined) this.#flushed = Promise.withResolvers()
    await this.#sendNewPins(signal)
    if (!isIdle) await this.#sendUrgent(signal).then(() => this.#sendPage(signal))

    // A node that has restarted meanwhile must catch up first.
    flushed?.resolve(this.#instance === watch.store?.instance ? undefined : this.#flushed.promise)
    if (isIdle) return IDLE_MS

    // A rest of the worker would delay urgent changes too.
    this.#nextBatchMs = performance.now() + pace.gatherMs()
    return 0
  }

  async #sendUrgent(signal: AbortSignal): Promise<void> {
    const hidden = this.#hidden
    while (this.#urgent.size > 0 || hidden.sent < hidden.applied) {
      // Changes were dropped, so the node must first catch up.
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

  /** A node that has started gets all rules before it serves a public pin. */
  async #sendDenyRules(signal: AbortSignal): Promise<void> {
    const { access, consensus } = this.#components
    const waiting = this.#rulesSent
    this.#rulesSent = undefined

    const before = this.#denyRows
    const { rows } = readDenylist(consensus)
    if (rows !== before) {
      const keys = [...new Set([...rows.keys(), ...before.keys()])].filter((key) => rows.get(key) !== before.get(key))
      const changes = keys.map((key) => [key, rows.get(key) ?? ''] as const)
      for (const batch of splitList(changes, BATCH_DENY_ROWS)) await access.setDenyRows(batch, { signal })
      this.#denyRows = rows
    }
    waiting?.resolve()
  }

  /** Sends one batch of new pins, and the position if it is due. */
  async #sendNewPins(signal: AbortSignal): Promise<void> {
    const roots = takeBatch(this.#gathered).map(([key, root]) => withCid(key, root))
    const position = this.#lag >= MAX_LAG && this.#isQueueEmpty ? this.#position : undefined
    if (position !== undefined) this.#lag = 0

    if (roots.length === 0 && position === undefined) return
    await this.#components.access.setRoots(roots, 'changes', { position, signal })
  }

  /** Whether no change up to `#position` waits, or was dropped. */
  get #isQueueEmpty(): boolean {
    return this.#urgent.size + this.#gathered.size === 0 && this.#pages === 'none' && this.#instance !== undefined
  }

  async #sendPage(signal: AbortSignal): Promise<void> {
    const { access, consensus } = this.#components
    // The listing begins while no urgent change waits. An older change would overwrite a page.
    if (this.#pages === 'all' && this.#urgent.size === 0) this.#pages = pinsetPages(consensus, { signal })
    const pages = this.#pages
    if (pages === 'none' || pages === 'all') return

    const roots = (await pages.next()).value?.records.flatMap((record) =>
      rootStateOf(record.pin) !== 'not-public' ? this.#allowedRootOf(record) : [],
    )
    if (roots !== undefined) await access.setRoots(roots, 'next', { signal })
    else if (this.#pages === pages) this.#pages = 'none'
  }
}

function takeBatch<Value>(changes: Map<string, Value>): readonly (readonly [string, Value])[] {
  const batch = []
  for (const entry of changes) {
    changes.delete(entry[0])
    batch.push(entry)
    if (batch.length === BATCH_ROOTS) break
  }
  return batch
}

function withCid(key: string, { state, mode }: Omit<IpfsRoot, 'cid'>): IpfsRoot {
  return { cid: cidFromBytes(Buffer.from(key, 'latin1')), state, mode }
}

function rootOf(pin: Pin): IpfsRoot {
  return { cid: pin.cid, state: rootStateOf(pin), mode: pin.mode }
}

function isRootOrShard({ pin, requests }: Partial<RequestedPin>): boolean {
  return pin?.shards !== undefined || requests?.some(({ owner }) => owner === SHARD_OWNER) === true
}

function notPublic(cid: CID): IpfsRoot {
  return { cid, state: 'not-public', mode: 'recursive' }
}
