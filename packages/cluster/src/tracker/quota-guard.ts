/**
 * Keeps pins of unknown size within the byte quotas of their owners. The state machine can refuse only a pin of known size.
 *
 * The guard counts what this peer has fetched for such pins, until the pinset has their sizes. It never trusts the size that
 * content declares. It never stops a pin that has a size, or that was complete here: a quota must not cost a copy.
 */
import {
  type CompleteCopy,
  type Consensus,
  type IpfsConnector,
  type Logger,
  OVER_QUOTA,
  type Pin,
  type PinRecord,
  type PinsetView,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import { cidKey } from '../cid-key.ts'
import { Pause } from '../pause.ts'

export interface QuotaGuardComponents {
  readonly consensus: Pick<Consensus, 'find' | 'state'>
  readonly ipfs: Pick<IpfsConnector, 'makeDirect' | 'sizes' | 'statuses' | 'unpin'>
  readonly logger: Logger
}

export interface QuotaGuardInit {
  /** Called when a stopped pin can continue. */
  readonly onRoom: (cid: CID) => void
  /** The pause between two looks at the quotas of stopped pins. */
  readonly pauseMs: number
  readonly signal: AbortSignal
}

/** Fetches a pin, and calls `onBytes` with the bytes that have arrived so far. */
export type Fetch = (signal: AbortSignal, onBytes: (bytes: number) => void) => Promise<CompleteCopy>

/** The content of one pin that no usage in the pinset counts yet. */
interface Charge {
  readonly cid: CID
  owners: readonly string[]
  bytes: number
  /** `measured`: `bytes` is the whole size. `kept`: the pin has also fitted. */
  state: 'partial' | 'measured' | 'kept'
}

type Arrived = Pick<Charge, 'bytes' | 'state'>

/** Further stopped pins continue at their next regular attempt. */
const MAX_WATCHED = 1_000
const MIN_PRUNED = 256
const IDLE_MS = 3_600_000

export class QuotaGuard {
  readonly #components: QuotaGuardComponents
  readonly #init: QuotaGuardInit
  readonly #charges = new Map<string, Charge>()
  readonly #stopped = new Map<string, CID>()
  /** One decision runs at a time, so two pins cannot take the same free bytes. */
  readonly #inTurn = pLimit(1)
  readonly #pause = new Pause()
  #pruneAt = MIN_PRUNED

  constructor(components: QuotaGuardComponents, init: QuotaGuardInit) {
    this.#components = components
    this.#init = init
    init.signal.addEventListener('abort', () => this.#pause.end())
  }

  /** For each pin: whether its size is unknown, and all its owners have a byte quota. Such a pin needs `fetch`. */
  async areLimited(pins: readonly Pin[]): Promise<readonly boolean[]> {
    const { consensus } = this.#components
    const { signal } = this.#init
    const unknown = pins.filter(({ bytes }) => bytes === undefined)
    if (unknown.length === 0) return pins.map(() => false)
    const { records } = await consensus.find(
      unknown.map(({ cid }) => cid),
      { signal },
    )
    const owners = new Map(unknown.map((pin, at) => [pin, payersOf(records[at])]))
    const all = [...new Set([...owners.values()].flat())]
    if (all.length === 0) return pins.map(() => false)
    await using view = await consensus.state({ signal })
    const free = await freeBytesOf(view, all)
    return pins.map((pin) => {
      const payers = owners.get(pin) ?? []
      return payers.length > 0 && payers.every((owner) => free.get(owner) !== Infinity)
    })
  }

  /** Runs `fetch` while an owner of the pin has room. @throws {Error} with `OVER_QUOTA`. Then the node has no new pin. */
  async fetch(pin: Pin, signal: AbortSignal, fetch: Fetch): Promise<CompleteCopy> {
    const { ipfs } = this.#components
    const { cid, mode, name } = pin
    if (pin.bytes !== undefined) return await fetch(signal, () => {})
    const [isLimited] = await this.areLimited([pin])
    // A quota may also begin to apply during the fetch.
    if (isLimited !== true) return await this.#watch(cid, signal, fetch)
    const [before] = await ipfs.statuses([cid], { signal })
    if (before?.kind === 'pinned' && (before.mode === 'recursive' || mode === 'direct'))
      return await fetch(signal, () => {})
    await this.#require(cid, null)
    const options = { signal: this.#init.signal }
    try {
      const copy = await this.#watch(cid, signal, fetch)
      // Stored blocks and quick fetches report no progress.
      const [bytes = copy.bytes] = await ipfs.sizes([pin], options)
      await this.#require(cid, { bytes, state: 'measured' })
      return copy
    } catch (error) {
      // The node may also have finished an aborted attempt.
      await (before?.kind === 'pinned' ? ipfs.makeDirect(cid, { name, ...options }) : ipfs.unpin(cid, options))
      throw error
    }
  }

  /** Lets stopped pins continue. Resolves when the signal is aborted, and never rejects. */
  async run(): Promise<void> {
    const { signal, pauseMs, onRoom } = this.#init
    let seenRevision = 0
    while (!signal.aborted) {
      this.#pause.reset()
      await this.#pause.wait(this.#stopped.size === 0 ? IDLE_MS : pauseMs)
      if (this.#stopped.size === 0 || this.#pause.isOver) continue
      try {
        await this.#inTurn(async () => {
          await using view = await this.#components.consensus.state({ signal })
          if (view.revision === seenRevision) return
          await this.#prune(view)
          const cids = [...this.#stopped.values()]
          const owners = (await view.find(cids)).map(payersOf)
          const free = await freeBytesOf(view, owners.flat())
          for (const cid of cids.filter((each, at) => this.#fits(each, owners[at] ?? [], free))) {
            this.#stopped.delete(cidKey(cid))
            onRoom(cid)
          }
          seenRevision = view.revision
        })
      } catch (err) {
        this.#components.logger.debug('Cannot read the quotas; trying again', { err })
      }
    }
  }

  async #watch(cid: CID, signal: AbortSignal, fetch: Fetch): Promise<CompleteCopy> {
    const stop = new AbortController()
    let deciding: Promise<unknown> | null = null
    const onBytes = (bytes: number): void => {
      deciding ??= this.#decide(cid, { bytes, state: 'partial' })
        .then((fits) => fits || stop.abort(new Error(OVER_QUOTA)))
        .catch((err: unknown) => this.#components.logger.debug('Cannot read the quotas', { err }))
        .finally(() => (deciding = null))
    }
    try {
      return await fetch(AbortSignal.any([signal, stop.signal]), onBytes)
    } catch (error) {
      throw stop.signal.aborted ? stop.signal.reason : error
    } finally {
      await Promise.resolve(deciding)
    }
  }

  async #require(cid: CID, arrived: Arrived | null): Promise<void> {
    if (!(await this.#decide(cid, arrived))) throw new Error(OVER_QUOTA)
  }

  /** Records what has arrived. @returns true if an owner has room for it. */
  async #decide(cid: CID, arrived: Arrived | null): Promise<boolean> {
    return await this.#inTurn(async () => {
      const key = cidKey(cid)
      await using view = await this.#components.consensus.state({ signal: this.#init.signal })
      const owners = payersOf((await view.find([cid]))[0])
      const free = await freeBytesOf(view, owners)
      const known = this.#charges.get(key)
      if (owners.length === 0 || [...free.values()].includes(Infinity)) this.#charges.delete(key)
      else if (arrived?.state === 'measured') this.#charges.set(key, { cid, owners, ...arrived })
      // Each attempt counts its bytes from 0.
      else if (arrived !== null && arrived.bytes > (known?.bytes ?? 0))
        this.#charges.set(key, { cid, owners, ...arrived })
      if (!this.#fits(cid, owners, free) || this.#charges.size > this.#pruneAt) await this.#prune(view)
      const fits = this.#fits(cid, owners, free)
      const charge = this.#charges.get(key)
      if (fits && arrived?.state === 'measured' && charge !== undefined) charge.state = 'kept'
      if (!fits && this.#stopped.size === 0) this.#pause.end()
      if (fits) this.#stopped.delete(key)
      else if (this.#stopped.size < MAX_WATCHED) this.#stopped.set(key, cid)
      return fits
    })
  }

  /** A pin that is complete competes only with kept pins. Otherwise, pins that arrive together would all be stopped. */
  #fits(cid: CID, owners: readonly string[], free: ReadonlyMap<string, number>): boolean {
    const own = this.#charges.get(cidKey(cid))
    const isComplete = own !== undefined && own.state !== 'partial'
    const hasRoom = (owner: string): boolean => {
      let bytes = own?.bytes ?? 0
      for (const other of this.#charges.values())
        if (other !== own && (!isComplete || other.state === 'kept') && other.owners.includes(owner))
          bytes += other.bytes
      return bytes <= (free.get(owner) ?? Infinity)
    }
    return owners.length === 0 || owners.some(hasRoom)
  }

  /** Forgets the pins that are removed or have a size. */
  async #prune(view: PinsetView): Promise<void> {
    const charges = [...this.#charges.values()]
    const records = await view.find(charges.map(({ cid }) => cid))
    for (const [at, charge] of charges.entries()) {
      charge.owners = payersOf(records[at])
      if (charge.owners.length === 0) this.#charges.delete(cidKey(charge.cid))
    }
    this.#pruneAt = Math.max(MIN_PRUNED, 2 * this.#charges.size)
  }
}

/** The owners that want all of a pin of unknown size. Empty: no quota applies. The administrators have none. */
function payersOf(record: PinRecord | undefined): readonly string[] {
  if (record === undefined || record.pin.bytes !== undefined) return []
  const owners = record.requests.flatMap(({ owner, mode }) => (mode === record.pin.mode ? owner : []))
  return owners.includes('') ? [] : [...new Set(owners)]
}

/** Infinity for an owner without a byte quota. */
async function freeBytesOf(view: PinsetView, owners: readonly string[]): Promise<ReadonlyMap<string, number>> {
  const usages = await Promise.all([...new Set(owners)].map((owner) => view.usage(owner)))
  return new Map(usages.map(({ owner, bytes, maxBytes }) => [owner, (maxBytes ?? Infinity) - bytes]))
}
