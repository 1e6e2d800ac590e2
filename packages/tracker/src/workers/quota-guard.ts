/**
 * Keeps pins of unknown size within the byte quotas of their owners. The state machine can refuse only a pin of known
 * size.
 *
 * The guard counts what this peer fetches for such pins, until the pinset has their sizes. It never trusts the size
 * that content declares. It never stops a pin that has a size, or that was complete here: a quota must not cost a
 * copy.
 */
import {
  type CompleteCopy,
  type Pin,
  type PinRecord,
  type PinsetView,
  QuotaExceededError,
  type WantedPin,
} from '@pinset/interface'
import { measurePins } from '@pinset/members'
import { cidKey, isReservedOwner, pinStored, unpinAll } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import type { TrackerContext } from '../context.ts'

/**
 * The error of a pin of unknown size that fits into the quota of none of its owners. It names no owner, because all
 * owners of the CID see it.
 */
export const OVER_QUOTA =
  'The pin does not fit into the quota of its owner. Remove pins, or ask an administrator for a larger quota. Then the pin continues by itself.'

type QuotaContext = Pick<TrackerContext, 'consensus' | 'ipfs' | 'logger' | 'settings' | 'stopping' | 'store'>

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

/** What the node has of an incomplete pin. */
interface StoredPart {
  readonly pin: Pin
  readonly owners: readonly string[]
  readonly bytes: number
}

/** The incomplete pins that one garbage collection has kept so far, by `cidKey`. */
export type AdmittedParts = Map<string, { readonly payer: string; readonly bytes: number }>

type Arrived = Pick<Charge, 'bytes' | 'state'>

/** Further stopped pins continue at their next regular attempt. */
const MAX_WATCHED = 1_000
const MIN_PRUNED = 256
/**
 * The quota of a reserved owner ignores up to this number of stopped pins. No user removes them, so they would block
 * later pins for ever. The number is small, because each may have written as much as the free quota.
 */
const MAX_EXEMPT = 3

export class QuotaGuard {
  readonly #context: QuotaContext
  readonly #charges = new Map<string, Charge>()
  readonly #stopped = new Map<string, CID>()
  /** One decision runs at a time, so two pins cannot take the same free bytes. */
  readonly #inTurn = pLimit(1)
  #seenRevision = 0
  /** As in `performance.now()`. */
  #lastReadMs = -Infinity
  #pruneAt = MIN_PRUNED

  constructor(context: QuotaContext) {
    this.#context = context
  }

  /** For each pin: whether its size is unknown, and all its owners have a byte quota. Such a pin needs `fetch`. */
  async areLimited(records: readonly PinRecord[]): Promise<readonly boolean[]> {
    const owners = records.map(payersOf)
    if (owners.every((payers) => payers.length === 0)) return records.map(() => false)

    await using view = await this.#context.consensus.state({ signal: this.#context.stopping })
    const free = await freeBytesOf(view, owners.flat())
    return owners.map((payers) => payers.length > 0 && payers.every((owner) => free.get(owner) !== Infinity))
  }

  /**
   * Reserves the bytes of limited pins just before their fetch. A pin that does not fit reserves nothing.
   *
   * @param sizes - as a member has measured them.
   * @returns the pins that fit. They do not need `fetch`, but `releaseMissing` if they stay incomplete.
   */
  async admitMeasured(sizes: ReadonlyMap<PinRecord, number>): Promise<ReadonlySet<PinRecord>> {
    const admitted = new Set<PinRecord>()
    if (sizes.size === 0) return admitted

    await this.#inTurn(async () => {
      await using view = await this.#context.consensus.state({ signal: this.#context.stopping })
      await this.#prune(view)
      const free = await freeBytesOf(view, [...sizes.keys()].flatMap(payersOf))

      for (const [record, bytes] of sizes) {
        const charge: Charge = { cid: record.pin.cid, owners: payersOf(record), bytes, state: 'kept' }
        const key = cidKey(charge.cid)
        // An earlier attempt has stored blocks, which have to count also after `releaseMissing`.
        if (this.#charges.has(key)) continue

        this.#charges.set(key, charge)
        if (this.#fits(charge.cid, charge.owners, free)) admitted.add(record)
        else this.#charges.delete(key)
      }
    })
    return admitted
  }

  /** Ends the reservations of those pins that the node reports as missing. An aborted call may have completed some. */
  async releaseMissing(pins: readonly WantedPin[]): Promise<void> {
    const { ipfs, stopping } = this.#context
    const reserved = pins.filter(({ cid }) => this.#charges.has(cidKey(cid)))
    if (reserved.length === 0) return

    const charges = reserved.map(({ cid }) => this.#charges.get(cidKey(cid)))
    const copies = await ipfs.copies(reserved, { signal: stopping }).catch(() => [])
    for (const [at, { cid }] of reserved.entries()) {
      // An attempt may have fetched the pin meanwhile.
      const isSame = this.#charges.get(cidKey(cid)) === charges[at]
      if (isSame && copies[at]?.state === 'missing') this.#charges.delete(cidKey(cid))
    }
  }

  /**
   * The pins whose stored blocks may stay: those without a limit, and those whose stored blocks fit.
   *
   * @param earlier - counts for the quotas too, and gets the newly admitted parts.
   */
  async admitStored(
    records: readonly PinRecord[],
    earlier: AdmittedParts,
    signal: AbortSignal,
  ): Promise<readonly Pin[]> {
    const { ipfs } = this.#context
    const areLimited = await this.areLimited(records)
    const pins = records.map(({ pin }) => pin)
    const limited = pins.filter((_, at) => areLimited[at] === true)
    const admitted = pins.filter((_, at) => areLimited[at] === false)

    const sizes = await measurePins(ipfs, limited, signal)
    const incomplete = limited.filter((pin) => sizes.get(pin) === undefined)
    const partSizes = incomplete.length === 0 ? [] : await ipfs.storedBytes(incomplete, { signal })

    for (const [pin, bytes] of sizes) {
      if (bytes !== undefined && (await this.#decide(pin.cid, { bytes, state: 'measured' }))) admitted.push(pin)
    }
    const recordOf = new Map(records.map((record) => [record.pin, record]))
    const parts = incomplete.map((pin, at) => ({ pin, owners: payersOf(recordOf.get(pin)), bytes: partSizes[at] ?? 0 }))
    const stored = parts.filter(({ bytes }) => bytes > 0)
    return [...admitted, ...(await this.#admitParts(stored, earlier, signal))]
  }

  /**
   * Runs `fetch` while an owner of the pin has quota left.
   *
   * @throws {QuotaExceededError} when no owner has enough quota left for the content. The node then has no new pin.
   */
  async fetch(record: PinRecord, signal: AbortSignal, fetch: Fetch): Promise<CompleteCopy> {
    const { ipfs } = this.#context
    const { pin } = record
    const { cid, name } = pin
    if (pin.bytes !== undefined) return await fetch(signal, () => {})

    const [isLimited] = await this.areLimited([record])
    // A quota may also begin to apply during the fetch.
    if (isLimited !== true) return await this.#watch(cid, signal, fetch)

    const direct = { cid, name, mode: 'direct' } as const
    const [whole, root] = await ipfs.copies([pin, direct], { signal })
    if (whole?.state !== 'missing') return await fetch(signal, () => {})

    await this.#require(cid, null)
    const options = { signal: this.#context.stopping }
    try {
      const copy = await this.#watch(cid, signal, fetch)
      // Stored blocks and quick fetches report no progress.
      const [bytes = copy.bytes] = await ipfs.sizes([pin], options)
      await this.#require(cid, { bytes, state: 'measured' })
      return copy
    } catch (error) {
      // The node may also have finished an aborted attempt.
      await (root?.state === 'missing'
        ? unpinAll(ipfs, [cid], options)
        : pinStored(ipfs, [{ ...direct, mayWeaken: true }], options))
      throw error
    }
  }

  /**
   * Begins the work again for the stopped pins that fit now. Reads the quotas at most once in `quotaPauseMs`.
   *
   * @returns the time until this is due again.
   */
  async resumeFitting(): Promise<number> {
    const { settings, store } = this.#context
    if (this.#stopped.size === 0) return Infinity

    if (performance.now() >= this.#lastReadMs + settings.quotaPauseMs) {
      const fitting = await this.#takeFitting().finally(() => {
        this.#lastReadMs = performance.now()
      })
      await store.send(fitting.map((cid) => ({ cid, event: { kind: 'woken', reason: 'space' } })))
    }
    return this.#lastReadMs + settings.quotaPauseMs - performance.now()
  }

  /** The stopped pins that can continue now. They do not count as stopped any more. */
  async #takeFitting(): Promise<readonly CID[]> {
    return await this.#inTurn(async () => {
      await using view = await this.#context.consensus.state({ signal: this.#context.stopping })
      if (view.revision === this.#seenRevision) return []

      await this.#prune(view)
      const cids = [...this.#stopped.values()]
      const owners = (await view.find(cids)).map(payersOf)
      const free = await freeBytesOf(view, owners.flat())
      const fitting = cids.filter((cid, at) => this.#fits(cid, owners[at] ?? [], free))

      for (const cid of fitting) this.#stopped.delete(cidKey(cid))
      this.#seenRevision = view.revision
      return fitting
    })
  }

  /** Admits the smallest parts first, so that a pin over the quota costs no other pin its blocks. */
  async #admitParts(
    parts: readonly StoredPart[],
    earlier: AdmittedParts,
    signal: AbortSignal,
  ): Promise<readonly Pin[]> {
    if (parts.length === 0) return []
    await using view = await this.#context.consensus.state({ signal })
    const allOwners = parts.flatMap(({ owners }) => owners)
    const free = new Map(await freeBytesOf(view, allOwners))
    for (const { pin } of parts) earlier.delete(cidKey(pin.cid))
    for (const { payer, bytes } of earlier.values()) free.set(payer, (free.get(payer) ?? Infinity) - bytes)

    const admitted: Pin[] = []
    for (const { pin, owners, bytes } of parts.toSorted((a, b) => a.bytes - b.bytes)) {
      const payer = owners.find((owner) => bytes <= (free.get(owner) ?? Infinity))
      if (payer === undefined) continue
      free.set(payer, (free.get(payer) ?? Infinity) - bytes)
      earlier.set(cidKey(pin.cid), { payer, bytes })
      admitted.push(pin)
    }
    return admitted
  }

  async #watch(cid: CID, signal: AbortSignal, fetch: Fetch): Promise<CompleteCopy> {
    const stop = new AbortController()
    let deciding: Promise<unknown> | null = null
    const onBytes = (bytes: number): void => {
      deciding ??= this.#decide(cid, { bytes, state: 'partial' })
        .then((fits) => fits || stop.abort(new QuotaExceededError(OVER_QUOTA)))
        .catch((err: unknown) => this.#context.logger.debug('Cannot read the quotas', { err }))
        .finally(() => {
          deciding = null
        })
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
    if (!(await this.#decide(cid, arrived))) throw new QuotaExceededError(OVER_QUOTA)
  }

  /**
   * Records what has arrived.
   *
   * @returns true if an owner has enough quota left for it.
   */
  async #decide(cid: CID, arrived: Arrived | null): Promise<boolean> {
    return await this.#inTurn(async () => {
      const key = cidKey(cid)
      await using view = await this.#context.consensus.state({ signal: this.#context.stopping })
      const owners = payersOf((await view.find([cid]))[0])
      const free = await freeBytesOf(view, owners)

      const known = this.#charges.get(key)
      if (owners.length === 0 || [...free.values()].includes(Infinity)) {
        this.#charges.delete(key)
      } else if (arrived?.state === 'measured') {
        this.#charges.set(key, { cid, owners, ...arrived })
      } else if (arrived !== null && arrived.bytes > (known?.bytes ?? 0)) {
        // Each attempt counts its bytes from 0, so only a new maximum counts.
        this.#charges.set(key, { cid, owners, ...arrived })
      }

      if (!this.#fits(cid, owners, free) || this.#charges.size > this.#pruneAt) await this.#prune(view)
      const fits = this.#fits(cid, owners, free)
      const charge = this.#charges.get(key)
      if (fits && arrived?.state === 'measured' && charge !== undefined) charge.state = 'kept'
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
      const stoppedSizes: number[] = []
      for (const [key, other] of this.#charges) {
        if (other !== own && (!isComplete || other.state === 'kept') && other.owners.includes(owner)) {
          bytes += other.bytes
          if (isReservedOwner(owner) && this.#stopped.has(key)) stoppedSizes.push(other.bytes)
        }
      }

      for (const exempt of stoppedSizes.toSorted((a, b) => b - a).slice(0, MAX_EXEMPT)) bytes -= exempt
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
