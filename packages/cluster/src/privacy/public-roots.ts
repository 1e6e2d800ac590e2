/**
 * Tells the IPFS node which pins are public, and which unpinned CIDs it may look for outside of the cluster.
 *
 * The node gets the whole pinset after each start, but only when this peer has caught up: a pin may have become
 * private while the peer was away.
 *
 * A public pin that the node learns late is only private for longer. So new public pins wait while many more arrive, and do not slow down an import.
 */
import { type PinsetPage, pinsetPages } from '@pinset/consensus'
import { Worker } from '@pinset/dag'
import type { Consensus, ConsensusEvents, IpfsAccess, IpfsRoot, Logger, Pin, Startable } from '@pinset/interface'
import { cidKey, visibilityOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'

import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import type { PrivateContent } from './private-content.ts'

const RETRY_MS = 1_000
const IDLE_MS = 60_000
const BATCH_ROOTS = 2048
/** With more waiting changes, the node gets the whole pinset again. */
const MAX_CHANGES = 100_000
/** The pause after a batch of public pins grows by a millisecond for each pin that has arrived since the batch before. */
const PAUSE_MS = { least: 20, most: 1_000 }
/** With more new pins in one pause, the batch waits for another pause. */
const MAX_ARRIVALS = 1_000

export interface PublicRootsComponents {
  readonly consensus: Pick<Consensus, 'events' | 'ready' | 'state'>
  readonly access: IpfsAccess
  readonly watch: Pick<IpfsWatch, 'check' | 'onCheck' | 'store'>
  readonly privateContent: Pick<PrivateContent, 'check'>
  readonly logger: Logger
}

export function followPublicRoots(components: PublicRootsComponents, maxChanges = MAX_CHANGES): Startable {
  const { consensus, watch } = components
  const sender = new RootSender(components, maxChanges)
  const deciding = decideReads(components, (root) => sender.isWaiting(root.cid) || sender.change(root))
  const ends = [
    consensus.events.on('pin:apply', (applied) => sender.onApply(applied)),
    consensus.events.on('snapshot:install', () => sender.beginAgain()),
    watch.onCheck(() => sender.worker.wake()),
  ]
  return {
    start: async () => void (await Promise.all([sender.worker.start(), deciding.start()])),
    stop: async () => {
      for (const end of ends) end()
      await Promise.all([sender.worker.stop(), deciding.stop()])
    },
  }
}

/** What the node does not know yet. */
class RootSender {
  readonly worker: Worker
  readonly #components: PublicRootsComponents
  readonly #maxChanges: number
  /** Changes that are sent at once. */
  readonly #urgent = new Map<string, IpfsRoot>()
  /** New public pins. They are newer than the urgent changes of the same CIDs. */
  readonly #published = new Map<string, IpfsRoot>()
  /** The pages of the pinset that the node still needs. */
  #pages: AsyncIterator<PinsetPage, void> | 'all' | 'none' = 'none'
  /** The instance of the node that has forgotten the public pins of its past. */
  #instance: string | undefined
  /** Public pins that have arrived since the last batch began. */
  #arrivals = 0
  /** When the next batch of public pins may begin, as in `performance.now()`. */
  #nextBatchMs = 0

  constructor(components: PublicRootsComponents, maxChanges: number) {
    this.#maxChanges = maxChanges
    this.#components = components
    let ready: Promise<void> | undefined
    const task = 'tell the IPFS node which pins are public'
    this.worker = new Worker({ task, logger: components.logger, retryMs: 0 }, async (signal) => {
      try {
        await (ready ??= components.consensus.ready({ signal }))
        return await this.#send(signal)
      } catch (err) {
        this.#listAgain()
        // New pins must not end this pause.
        await delay(RETRY_MS, undefined, { signal })
        throw err
      }
    })
  }

  isWaiting(cid: CID): boolean {
    return this.#urgent.has(cidKey(cid)) || this.#published.has(cidKey(cid))
  }

  onApply({ pinned, unpinned, changes }: ConsensusEvents['pin:apply']): void {
    // A change of an existing pin may take rights away, and somebody may wait for an upload.
    const pressing = changes.filter((each) => each.kind !== 'pin' || !each.isNew || each.isUpload)
    const urgent = new Set(pressing.map((each) => cidKey(each.kind === 'pin' ? each.pin.cid : each.cid)))
    for (const pin of pinned) {
      if (pin.visibility === 'private' || (urgent.size > 0 && urgent.has(cidKey(pin.cid)))) this.change(rootOf(pin))
      else this.#addPublic(pin)
    }
    for (const cid of unpinned) this.change({ cid, state: 'unpinned', mode: 'recursive' })
  }

  #addPublic(pin: Pin): void {
    this.worker.wake()
    this.#arrivals += 1
    if (this.#published.size >= this.#maxChanges) {
      this.#published.clear()
      this.#pages = 'all'
    }
    // A listing that has not begun will find the pin.
    if (this.#pages !== 'all') this.#published.set(cidKey(pin.cid), rootOf(pin))
  }

  change(root: IpfsRoot): void {
    this.worker.wake()
    if (this.#urgent.size >= this.#maxChanges) this.beginAgain()
    const key = cidKey(root.cid)
    // The node remembers a removed pin as private, unless it knew the pin as public.
    const wasPublic = this.#published.delete(key) || this.#urgent.get(key)?.state === 'public'
    this.#urgent.set(key, wasPublic && root.state === 'unpinned' ? { ...root, state: 'foreign' } : root)
  }

  /** The node forgets all public pins, and gets the whole pinset. */
  #listAgain(): void {
    this.#instance = undefined
    this.worker.wake()
  }

  /** Like `listAgain`, and drops the changes that wait. */
  beginAgain(): void {
    this.#urgent.clear()
    this.#published.clear()
    this.#listAgain()
  }

  /** Sends the urgent changes, and one batch of public pins if it is due. @returns when to call this again, in milliseconds. */
  async #send(signal: AbortSignal): Promise<number> {
    const { access, watch } = this.#components
    const instance = watch.store?.instance
    if (instance === undefined) return IDLE_MS
    if (instance !== this.#instance) {
      this.#instance = instance
      this.#pages = 'all'
      await access.setRoots([], 'first', { signal })
    }
    while (this.#urgent.size > 0) await access.setRoots(takeBatch(this.#urgent), 'changes', { signal })
    if (this.#published.size === 0 && this.#pages === 'none') return IDLE_MS
    if (performance.now() >= this.#nextBatchMs) await this.#sendPublic(signal)
    return this.#nextBatchMs - performance.now()
  }

  async #sendPublic(signal: AbortSignal): Promise<void> {
    const { access, consensus } = this.#components
    const arrivals = this.#arrivals
    this.#arrivals = 0
    this.#nextBatchMs = performance.now() + (arrivals === 0 ? 0 : Math.min(PAUSE_MS.most, PAUSE_MS.least + arrivals))
    if (arrivals > MAX_ARRIVALS) return
    // The listing begins while no urgent change waits. An older change would overwrite a page.
    if (this.#pages === 'all') this.#pages = pinsetPages(consensus, { signal })
    const pages = this.#pages
    if (this.#published.size > 0) await access.setRoots(takeBatch(this.#published), 'changes', { signal })
    if (pages === 'none') return
    const roots = (await pages.next()).value?.records.map(({ pin }) => rootOf(pin))
    if (roots !== undefined) await access.setRoots(roots, 'next', { signal })
    else if (this.#pages === pages) this.#pages = 'none'
  }
}

function takeBatch(changes: Map<string, IpfsRoot>): readonly IpfsRoot[] {
  const batch = []
  for (const [key, root] of changes) {
    changes.delete(key)
    if (batch.push(root) === BATCH_ROOTS) break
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
    await (ready ??= consensus.ready({ signal }))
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

function rootOf(pin: Pin): IpfsRoot {
  return { cid: pin.cid, state: visibilityOf(pin), mode: pin.mode }
}
