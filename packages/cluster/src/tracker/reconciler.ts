/**
 * Finds differences between the pinset and the IPFS node. Also finds changes of the pinset that came without an event: shortly before a crash, or
 * with a snapshot.
 *
 * It reads everything in pages, so memory does not grow with the pinset. It closes its view of the pinset before it asks the IPFS node. A regular
 * comparison works at most a tenth of the time. Only the search for missed changes runs without pauses.
 */
import type {
  Consensus,
  IpfsConnector,
  IpfsPin,
  IpfsPinState,
  Logger,
  Pin,
  PinMode,
  PinRecord,
} from '@pinset/interface'
import { countText } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { Pause } from '../pause.ts'

export interface ReconcilerInit {
  readonly isAllocatedHere: (pin: Pin) => boolean
  /** The pause between two comparisons. */
  readonly intervalMs: number
  /** Those CIDs that the tracker does not pin already. */
  readonly withoutJob: (cids: readonly CID[]) => Promise<readonly CID[]>
  /**
   * Called with CIDs that the IPFS node has to pin or unpin. Resolves when the comparison may continue. @returns the number of CIDs that were new to
   * the tracker.
   */
  readonly found: (cids: readonly CID[], wanted: 'pin' | 'unpin', dueMs?: number) => Promise<number>
  /** Called when all changes of the pinset up to this revision are found. */
  readonly followed: (revision: number) => void
  /** Time until the temporary pin of an unknown upload is removed. */
  readonly uploadDelayMs: number
}

const PAGE_PINS = 256
/** Each view keeps 50 kB in LevelDB until the next garbage collection. With a view per page, a million pins would need 200 MB. */
const PAGES_PER_VIEW = 8
/** The pause after a page is this many times as long as the work on it. */
const PAUSE = 9
const RETRY_MS = 5_000

export class Reconciler {
  readonly #consensus: Consensus
  readonly #ipfs: IpfsConnector
  readonly #logger: Logger
  readonly #init: ReconcilerInit
  readonly #stopped = new AbortController()
  readonly #pause = new Pause()
  /** The tracker may have missed changes after `after` and up to `upTo`. */
  #missed: { readonly after: number; readonly upTo: number } | null = null
  #mayRemove = false
  #running: Promise<void> = Promise.resolve()

  constructor(
    {
      consensus,
      ipfs,
      logger,
    }: { readonly consensus: Consensus; readonly ipfs: IpfsConnector; readonly logger: Logger },
    init: ReconcilerInit,
  ) {
    this.#consensus = consensus
    this.#ipfs = ipfs
    this.#logger = logger
    this.#init = init
  }

  start(): void {
    this.#running = this.#run()
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new Error('the pin tracker is stopping'))
    this.#pause.end()
    await this.#running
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

  hasMissed({ modifiedIndex }: PinRecord): boolean {
    return this.#missed !== null && modifiedIndex > this.#missed.after && modifiedIndex <= this.#missed.upTo
  }

  async #run(): Promise<void> {
    while (!this.#stopped.signal.aborted) {
      this.#pause.reset()
      let pauseMs = this.#init.intervalMs
      try {
        await this.#findMissed()
        const found = (await this.#findVanished()) + (this.#mayRemove ? await this.#findSurplus() : 0)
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
    while (this.#missed !== null) {
      const { after, upTo } = this.#missed
      const missed = { after, upTo: Math.min(upTo, await this.#revision()) }
      // The tracker may have missed more changes in the meantime.
      if (this.#missed.upTo !== upTo) continue
      this.#missed = missed
      if (missed.upTo > after) {
        for await (const page of this.#pages()) {
          const changed = page.filter((record) => this.hasMissed(record) && this.#init.isAllocatedHere(record.pin))
          await this.#init.found(
            changed.map(({ pin }) => pin.cid),
            'pin',
          )
        }
      }
      if (this.#missed !== missed) continue
      this.#missed = null
      this.#init.followed(missed.upTo)
    }
  }

  /** Finds pins of the pinset that are missing on the IPFS node. */
  async #findVanished(): Promise<number> {
    let found = 0
    for await (const page of this.#pages()) {
      const sinceMs = performance.now()
      const modes = new Map(
        page.flatMap(({ pin }) => (this.#init.isAllocatedHere(pin) ? [[pin.cid, pin.mode] as const] : [])),
      )
      // The IPFS node needs a request for each CID that is missing. The tracker already knows most of them.
      const cids = await this.#init.withoutJob([...modes.keys()])
      const states = await this.#ipfs.statuses(cids, { signal: this.#stopped.signal })
      const vanished = cids.filter((cid, at) => !isHeld(states[at], modes.get(cid)))
      found += await this.#init.found(vanished, 'pin')
      await this.#rest(sinceMs)
      if (this.#pause.isOver) break
    }
    return found
  }

  /** Finds pins that this cluster has made on the IPFS node, but that do not belong to this peer (any more). */
  async #findSurplus(): Promise<number> {
    let found = 0
    let page: IpfsPin[] = []
    const check = async (): Promise<void> => {
      const sinceMs = performance.now()
      const records = await this.#records(page.map(({ cid }) => cid))
      const surplus = page.filter((_, at) => {
        const pin = records[at]?.pin
        return pin === undefined || !this.#init.isAllocatedHere(pin)
      })
      const cidsOf = (uploads: boolean): CID[] =>
        surplus.filter(({ isUpload }) => isUpload === uploads).map(({ cid }) => cid)
      found += await this.#init.found(cidsOf(false), 'unpin')
      // An upload is pinned on the IPFS node before it is in the pinset.
      found += await this.#init.found(cidsOf(true), 'unpin', Date.now() + this.#init.uploadDelayMs)
      page = []
      await this.#rest(sinceMs)
    }
    for await (const pin of this.#ipfs.pins({ signal: this.#stopped.signal })) {
      if (pin.isOwn) page.push(pin)
      if (page.length === PAGE_PINS) await check()
      if (this.#pause.isOver) return found
    }
    await check()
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

function isHeld(state: IpfsPinState | undefined, mode: PinMode | undefined): boolean {
  return state?.kind === 'pinned' && (state.mode === mode || state.mode === 'recursive')
}
