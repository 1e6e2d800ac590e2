/**
 * Tells the IPFS node what outsiders may get. It has a worker of its own, so a revocation waits for no pin.
 *
 * The node stores its public pins with a position, and may restart by itself. So it has a cursor of its own. It serves
 * its stored pins again when it has got all missed changes.
 *
 * Invariant: the node gets a position only with or after all changes up to this position.
 */
import { ChangeFeed, type ExtensionHost, type FeedSource } from '@pinset/consensus/internal'
import {
  type AccessChanges,
  type Consensus,
  type IpfsAccess,
  type IpfsCopies,
  type IpfsRoot,
  type Logger,
  NO_ERROR,
  NO_REVISION,
  type PinChange,
  type PinRecord,
  SHARD_OWNER,
  type Startable,
} from '@pinset/interface'
import { type IpfsWatch, WritePace } from '@pinset/members'
import { cidKey, listPublicRoots, shardsOf, splitList } from '@pinset/model'
import { waitBriefly, Worker } from '@pinset/resources'

import { readDenylist, watchDenylist } from '../deny/deny-table.ts'
import { rootStateOf } from './root-state.ts'

export interface NodeAccessComponents {
  readonly consensus: FeedSource &
    Pick<Consensus & ExtensionHost, 'all' | 'events' | 'isDiverged' | 'isOnHold' | 'ready'>
  readonly ipfs: Pick<IpfsCopies, 'apply'>
  readonly access: Pick<IpfsAccess, 'beginRoots' | 'resume' | 'setDenyRows'>
  readonly watch: Pick<IpfsWatch, 'check' | 'instance' | 'onCheck'>
  readonly logger: Logger
}

/** What one instance of the node has got since `beginRoots`. */
interface Session {
  readonly instance: string
  /** `seeking`: the feed is moving to the position of the node. `reset`: the node has to forget its public pins. */
  phase: 'seeking' | 'reset' | 'catching-up' | 'open'
  denyRows: ReadonlyMap<string, string>
  /** The revision of its last position, and the number of changes since then. */
  revision: number
  changes: number
}

const RETRY_MS = 1_000
/** Other peers wait five seconds for the caller of `flush`. */
const FLUSH_MS = 3_000
/** Longer than new pins wait for their batch. */
const SETTLE_MS = 1_500
const BATCH_ROOTS = 2048
const BATCH_DENY_ROWS = 64
/** More waiting changes are dropped, and the feed repeats them. */
const MAX_CHANGES = 100_000
/**
 * The node gets a new position after this many log entries and changed pins. So a start repeats few changes, the log
 * still has them, and an idle cluster causes no write.
 */
const MAX_LAG = 256

export class NodeAccess implements Startable {
  readonly pace = new WritePace()
  readonly #components: NodeAccessComponents
  readonly #maxChanges: number
  readonly #feed: ChangeFeed
  readonly #worker: Worker
  /** Changes that do not wait for the next batch of pins, by key. */
  readonly #urgent = new Map<string, IpfsRoot>()
  /** New pins. Their delay is safe, because their content only stays private for longer. */
  readonly #newPins = new Map<string, IpfsRoot>()
  /** The missed changes that the feed has just delivered. */
  #page: readonly IpfsRoot[] = []
  #session: Session | undefined
  /** Whether the node may be on hold. */
  #isOnHold = false
  /** As in `performance.now()`. */
  #retryAtMs = 0
  /** When the new pins were last sent, on the same clock. */
  #lastBatchMs = -Infinity
  /** The worker waits for the next batch, so further new pins need not wake it. */
  #hasTimer = false
  #hasCaughtUp = false
  /** Resolve when the node has the present deny rules, or all present changes. Undefined: nobody waits. */
  #rulesSent: PromiseWithResolvers<void> | undefined
  #flushed: PromiseWithResolvers<void> | undefined

  constructor(components: NodeAccessComponents, maxChanges = MAX_CHANGES) {
    this.#components = components
    this.#maxChanges = maxChanges
    this.#feed = new ChangeFeed(components.consensus, {
      onChanges: (changes, source) => this.#receive(changes, source),
      onReset: (reset) => this.#reset(reset),
    })

    const { logger } = components
    const init = { task: 'tell the IPFS node which pins are public', logger, subscribe: () => this.#subscribe() }
    this.#worker = new Worker(init, (signal) => this.#round(signal))
  }

  async start(): Promise<void> {
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    await this.#worker.stop()
  }

  /** Ends the pause of the new pins that wait for their batch. */
  sendNow(): void {
    if (this.#newPins.size === 0) return

    this.#lastBatchMs = -Infinity
    this.#worker.wake()
  }

  // ---- for readers of public content ----

  /**
   * Waits for the changes that are on their way, also to a node that has just restarted.
   *
   * @returns false if the node still lacks some after three seconds.
   */
  async flush(): Promise<boolean> {
    if ((await this.#components.watch.check()).error !== NO_ERROR) return false
    return await waitBriefly(this.#untilFlushed(), FLUSH_MS)
  }

  /** Like `flush`, but it makes no health check, so strangers may cause it. */
  async settle(): Promise<void> {
    await waitBriefly(this.#untilFlushed(), SETTLE_MS)
  }

  /**
   * Waits briefly until the node has the deny rules of this moment.
   *
   * @returns false if it lacks them.
   */
  async hasDenyRules(): Promise<boolean> {
    const { rows } = readDenylist(this.#components.consensus)
    if (rows.size === 0 || rows === this.#session?.denyRows) return true

    this.#worker.wake()
    this.#rulesSent ??= Promise.withResolvers()
    return await waitBriefly(this.#rulesSent.promise, SETTLE_MS)
  }

  // ---- the worker ----

  #subscribe(): readonly (() => void)[] {
    const { consensus, watch } = this.#components
    const wake = (): void => this.#worker.wake()
    // Only a new change says whether a removed pin was private. So the feed begins before the node asks for it.
    this.#feed.seek(consensus.position())
    return [
      () => this.#feed.close(),
      watchDenylist(consensus, wake),
      consensus.events.on('status:change', wake),
      watch.onCheck(wake),
    ]
  }

  async #round(signal: AbortSignal): Promise<number> {
    // In an old pinset, a pin may still be public.
    if (!this.#hasCaughtUp) await this.#components.consensus.ready({ signal })
    this.#hasCaughtUp = true

    const pauseMs = this.#retryAtMs - performance.now()
    if (pauseMs > 0) return pauseMs

    try {
      await this.#update(signal)
      if (this.#untilBatchMs() <= 0) await this.#sendBatch(signal)
      this.#hasTimer = this.#untilBatchMs() < Infinity
      return this.#untilBatchMs()
    } catch (err) {
      this.#session = undefined
      this.#retryAtMs = performance.now() + RETRY_MS
      throw err
    }
  }

  #untilBatchMs(): number {
    if (!this.#isOpen) return Infinity

    const { size } = this.#newPins
    const endsFlush = this.#flushed !== undefined && this.#isCurrent && size === 0
    if (endsFlush || size >= BATCH_ROOTS) return 0
    return size > 0 || this.#isPositionDue ? this.#lastBatchMs + this.pace.batchDelayMs() - performance.now() : Infinity
  }

  get #isOpen(): boolean {
    return this.#session?.phase === 'open' && this.#session.instance === this.#components.watch.instance
  }

  /** The node lacks only the new pins. */
  get #isCurrent(): boolean {
    return this.#isOpen && !this.#feed.isBehind && this.#urgent.size === 0
  }

  get #isPositionDue(): boolean {
    const { position } = this.#feed
    const session = this.#session
    return (
      session !== undefined &&
      position !== undefined &&
      position.revision - session.revision + session.changes >= MAX_LAG
    )
  }

  /** Sends new pins. The position comes with the last of them. */
  async #sendBatch(signal: AbortSignal): Promise<void> {
    const roots = takeBatch(this.#newPins)
    const isLast = this.#isCurrent && this.#newPins.size === 0
    if (roots.length > 0 || this.#isPositionDue) this.#lastBatchMs = performance.now()
    if (!isLast) return await this.#send({ roots, part: 'changes' }, signal)

    const position = this.#isPositionDue ? this.#feed.position : undefined
    if (position !== undefined && this.#session !== undefined) {
      this.#session.revision = position.revision
      this.#session.changes = 0
    }

    const flushed = this.#flushed
    this.#flushed = undefined
    let isSent = false
    try {
      if (roots.length > 0 || position !== undefined) await this.#send({ roots, part: 'changes', position }, signal)
      isSent = true
    } finally {
      // A node that has restarted meanwhile must catch up first.
      flushed?.resolve(isSent && this.#isOpen ? undefined : this.#untilFlushed())
    }
  }

  #untilFlushed(): Promise<void> {
    this.#worker.wake()
    this.#flushed ??= Promise.withResolvers()
    return this.#flushed.promise
  }

  #receive(changes: readonly PinChange[], source: 'live' | 'log' | 'pinset'): void {
    if (source === 'live') return this.#queue(changes)

    const roots = changes.map(toRoot)
    this.#page = source === 'log' ? roots : roots.filter(isPublic)
  }

  #reset({ isReplaced }: { readonly isReplaced: boolean }): void {
    if (this.#session !== undefined && (this.#session.phase === 'seeking' || !isReplaced)) {
      this.#session.phase = 'reset'
    } else {
      // A snapshot may have undone the waiting changes.
      this.#dropChanges()
      if (this.#session !== undefined) this.#session.phase = 'reset'
    }
  }

  #queue(changes: readonly PinChange[]): void {
    if (this.#urgent.size + this.#newPins.size >= this.#maxChanges) {
      this.#dropChanges()
      this.#session = undefined
    }

    for (const change of changes) {
      const root = toRoot(change)
      if (isWithoutEffect(change, root)) continue

      const key = cidKey(root.cid)
      const mayWait = mayBeBatched(change, root) && !this.#urgent.has(key)
      this.#newPins.delete(key)
      if (mayWait) this.#newPins.set(key, root)
      else this.#urgent.set(key, root)
    }

    if (this.#session !== undefined) this.#session.changes += changes.length
    if (changes.length > 0) this.pace.count(changes.length)
    const isSooner = this.#untilBatchMs() <= 0 || (!this.#hasTimer && this.#untilBatchMs() < Infinity)
    if (this.#urgent.size > 0 || this.#isOnHold || isSooner) this.#worker.wake()
  }

  #dropChanges(): void {
    this.#urgent.clear()
    this.#newPins.clear()
    this.#worker.wake()
  }

  /** Sends everything that cannot wait, and one page of missed changes. */
  async #update(signal: AbortSignal): Promise<void> {
    const { access, consensus, watch } = this.#components
    const instance = watch.instance
    if (instance === undefined) return
    if (consensus.isDiverged()) {
      // No pin is certainly public now. The node gets the whole pinset when the difference has ended.
      this.#session = undefined
      return await this.#send({ roots: [], part: 'first' }, signal)
    }

    const session = instance === this.#session?.instance ? this.#session : await this.#begin(instance, signal)
    if (session.phase !== 'open') this.#isOnHold ||= consensus.isOnHold()
    if (session.phase === 'reset') {
      Object.assign(session, createSession(instance), { phase: 'open' })
      await this.#send({ roots: [], part: 'first', isOnHold: this.#isOnHold }, signal)
    }

    // The node must get all changes from before the end of the hold first.
    const isResumed = this.#isOnHold && !consensus.isOnHold()
    await this.#sendDenyRules(session, signal)
    await this.#sendWaiting(signal)
    if (session !== this.#session || consensus.isDiverged()) return this.#worker.wake()

    if (session.phase === 'catching-up' && !this.#feed.isBehind) {
      session.phase = 'open'
      await this.#send({ roots: [], part: 'last', isOnHold: this.#isOnHold }, signal)
    }
    if (isResumed && this.#isOpen) {
      await access.resume({ signal })
      this.#isOnHold = false
    }
  }

  async #begin(instance: string, signal: AbortSignal): Promise<Session> {
    const stored = await this.#components.access.beginRoots({ signal })
    const session = createSession(instance)
    this.#session = session

    this.#feed.seek(stored)
    if (session.phase === 'seeking') session.phase = 'catching-up'
    return session
  }

  /** Sends the urgent changes, and one page of missed changes. */
  async #sendWaiting(signal: AbortSignal): Promise<void> {
    // A reset that waits would delete the page.
    if (this.#feed.isBehind && this.#session?.phase !== 'reset') {
      this.#page = []
      await this.#feed.readMissed(signal)
      if (this.#page.length > 0) await this.#send({ roots: this.#page, part: 'next' }, signal)
      this.#worker.wake()
    }

    // A stream of urgent changes must not keep the worker from new pins and deny rules.
    for (let left = this.#urgent.size; left > 0; left -= BATCH_ROOTS) {
      await this.#send({ roots: takeBatch(this.#urgent), part: 'changes' }, signal)
    }
  }

  /** A node that has started gets all rules before it serves a public pin. */
  async #sendDenyRules(session: Session, signal: AbortSignal): Promise<void> {
    const { access, consensus } = this.#components
    const waiting = this.#rulesSent
    this.#rulesSent = undefined

    const before = session.denyRows
    const { rows } = readDenylist(consensus)
    if (rows !== before) {
      const keys = [...new Set([...rows.keys(), ...before.keys()])].filter((key) => rows.get(key) !== before.get(key))
      const changes = keys.map((key) => [key, rows.get(key) ?? ''] as const)
      for (const batch of splitList(changes, BATCH_DENY_ROWS)) await access.setDenyRows(batch, { signal })
      session.denyRows = rows
    }
    waiting?.resolve()
  }

  async #send(access: AccessChanges, signal: AbortSignal): Promise<void> {
    await this.#components.ipfs.apply({ access }, { signal })
  }
}

function createSession(instance: string): Session {
  return { instance, phase: 'seeking', denyRows: new Map(), revision: NO_REVISION, changes: Infinity }
}

function toRoot({ cid, record, before }: PinChange): IpfsRoot {
  const root: IpfsRoot = { cid, state: rootStateOf(record?.pin, before?.pin), mode: record?.pin.mode ?? 'recursive' }
  if (record === undefined || !isPublic(root) || !isRootOrShard(record)) return root

  return { ...root, top: shardsOf(record.pin)?.[0], isShard: !cid.equals(listPublicRoots(record)[0]) }
}

/** Most new pins are not public, and most reports only add a size. */
function isWithoutEffect({ record, before, isReport }: PinChange, root: IpfsRoot): boolean {
  if (isReport !== true) return before === undefined && root.state === 'not-public'

  const earlier = { state: rootStateOf(before?.pin) }
  return earlier.state === rootStateOf(record?.pin) || (!isPublic(earlier) && !isPublic(root))
}

/** A change of an existing pin may take rights away, and somebody may wait for a public upload. */
function mayBeBatched({ record, before, isUpload }: PinChange, root: IpfsRoot): boolean {
  if (record === undefined || before !== undefined || isRootOrShard(record)) return false
  return isUpload !== true || !isPublic(root)
}

function takeBatch(waiting: Map<string, IpfsRoot>): readonly IpfsRoot[] {
  const batch = []
  for (const [key, root] of waiting) {
    waiting.delete(key)
    batch.push(root)
    if (batch.length === BATCH_ROOTS) break
  }
  return batch
}

function isPublic({ state }: Pick<IpfsRoot, 'state'>): boolean {
  return state === 'public' || state === 'foreign'
}

function isRootOrShard({ pin, requests }: PinRecord): boolean {
  return pin.placement.kind === 'shards' || requests.some(({ owner }) => owner === SHARD_OWNER)
}
