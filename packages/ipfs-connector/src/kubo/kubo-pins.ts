/**
 * The pins of the IPFS node. Other people and programs may have pins there, too.
 *
 * - The name of each pin of this cluster begins with `pinset-` and the id of the cluster. Only these pins and adopted
 *   pins are ever removed.
 * - A CID that is pinned recursively is never pinned again, because Kubo removes the old pin before it checks that it has
 *   all blocks.
 * - The node always finishes a removal, even if its caller stops waiting. So pinning waits for this, and then checks
 *   whether the CID is pinned.
 */
import {
  type AbortOptions,
  type AppliedBatch,
  type FetchedPin,
  type FetchOptions,
  IpfsError,
  type IpfsPin,
  messageOf,
  NotArrivedError,
  type PinMode,
  type WantedPin,
} from '@pinset/interface'
import { parseCid } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'
import { raceSignal } from 'race-signal'

import { noCluster } from '../errors.ts'
import type { AdoptedPins } from './adopted-pins.ts'
import { IS_REFUSED, PARALLEL_CALLS } from './kubo-blocks.ts'
import { supplyWantedBlocks, repeatWithEmptyBlocks } from './kubo-empty-blocks.ts'
import type { RpcClient } from './rpc-client.ts'

/** A pin with the name that it has on the Kubo. Empty: no name. */
export interface NamedPin {
  readonly mode: PinMode
  readonly name: string
}

interface Lookup {
  readonly arg: string
  pin?: NamedPin
  /** Kubo does not respond for this CID. It may still have a pin from the time before its denylist. */
  isRefused?: true
}

/** The list of direct pins that the lookups of one batch share. */
export interface DirectPins {
  /** Undefined: Kubo has not sent the list. */
  cids?: Promise<ReadonlySet<string> | undefined>
  /** As in `performance.now()`. */
  askedMs?: number
}

interface LookUpOptions extends AbortOptions {
  readonly directPins?: DirectPins | undefined
  /**
   * Also find the pins of refused CIDs, in the list of all pins. Otherwise they count as missing, because nobody can
   * read them.
   */
  readonly findsRefused?: boolean
}

export interface KuboPinsInit {
  readonly adopted: AdoptedPins
  /** The id of the cluster. Null while this peer does not belong to a cluster. */
  readonly clusterId: () => string | null
  readonly stallMs: number
}

/** The options of `KuboPins.pin`. */
export interface KuboPinOptions extends AbortOptions {
  readonly directPins?: DirectPins | undefined
  readonly onProgress?: FetchOptions['onProgress']
  /**
   * Fail if the first block is not stored. Kubo still fetches the blocks below it.
   *
   * @default false
   */
  readonly offline?: boolean
  /** Gets the errors of the connections to the origins, for the message of a pin that does not arrive. */
  readonly originErrors?: readonly string[]
}

const MODES = ['recursive', 'direct'] as const
const CIDS_PER_LOOKUP = 32
/** If Kubo's owner makes a direct pin within this time before `pin`, this pin may get the name of the cluster. */
const LIST_VALID_MS = 1_000
/** A longer list of direct pins costs more than the calls that it saves. */
const MAX_LISTED_PINS = 100
const LIST_MS = 5_000
/** The pause after a list that was too long or too slow. */
const LIST_PAUSE_MS = 600_000
const MAX_MISSES_IN_ROW = 2
const PAGE_PINS = 256
/** `pin/update` sends nothing before it has ended. */
const UPDATE_MS = 10_000
const SUPPLY_PAUSE_MS = 1_000
const MAX_PIN_NAME_BYTES = 255
const CLUSTER_ID_DIGITS = 8
/** The oldest Kubo that returns the names of single pins. */
const OLDEST_KUBO_MINOR = 38

export class KuboPins {
  readonly #rpc: RpcClient
  readonly #init: KuboPinsInit
  /** Removals that the node has not finished, by CID. */
  readonly #removals = new Map<string, Promise<unknown>>()
  /** As in `performance.now()`. */
  #nextSupplyMs = 0
  #nextListMs = 0

  constructor(rpc: RpcClient, init: KuboPinsInit) {
    this.#rpc = rpc
    this.#init = init
  }

  /** See `IpfsConnector.findPins`. Waits for the running removals of these CIDs. */
  async find(cids: readonly CID[], options: LookUpOptions): Promise<readonly (IpfsPin | undefined)[]> {
    await this.#removed(cids, options)
    const pins = await this.lookUp(cids, options)

    const areUnnamed = pins.map((pin) => pin?.name === '')
    const areAdopted = await this.#init.adopted.has(cids, areUnnamed, options)
    const isOwn = ({ name }: NamedPin, at: number): boolean => this.#isOwnName(name) || areAdopted[at] === true
    return pins.map((pin, at) => pin && { mode: pin.mode, isOwn: isOwn(pin, at), isAdoptable: pin.name === '' })
  }

  /**
   * Pins a CID, but does not check its blocks. Looks it up just before, because Kubo's owner may pin it at any time.
   *
   * @returns true if the node had the pin already.
   * @throws {NotArrivedError} when no block comes for `stallMs`.
   * @throws {IpfsError} when Kubo refuses the pin, or this peer has no cluster yet.
   */
  async pin(pin: FetchedPin, options: KuboPinOptions): Promise<boolean> {
    const { cid, mode, oldVersion = null } = pin
    const ownName = this.#ownName(pin.name)
    await this.#removed([cid], options)
    const [present] = await this.lookUp([cid], options)
    if (covers(present, mode)) return true

    const isUpdate = mode === 'recursive' && present === undefined && oldVersion !== null
    if (!isUpdate || !(await this.#update(oldVersion, cid, options))) {
      const wanted = { cid, mode, name: present?.name ?? ownName }
      await repeatWithEmptyBlocks(this.#rpc, () => this.#add(wanted, options), options.signal)
    }
    return false
  }

  /** See `IpfsCopies.unpin`. */
  async unpin(cids: readonly CID[], { signal }: AbortOptions): Promise<AppliedBatch['unpinned']> {
    const pins = await this.find(cids, { findsRefused: true, signal })
    return await pLimit(PARALLEL_CALLS).map(cids, async (cid, at) => {
      if (pins[at]?.isOwn !== true) return pins[at] === undefined ? 'unpinned' : 'kept'
      signal?.throwIfAborted()

      const key = cid.toString()
      const removal = this.#removals.get(key) ?? this.remove(cid).finally(() => this.#removals.delete(key))
      this.#removals.set(key, removal)
      try {
        await raceSignal(removal, signal)
        return 'unpinned'
      } catch (cause) {
        if (!IS_REFUSED.test(messageOf(cause))) throw cause
        return new IpfsError(
          `Kubo keeps the pin of ${key}, because it refuses this CID; take it off Kubo's denylist until the pin is removed`,
          { cause },
        )
      }
    })
  }

  /** Removes a pin, whoever has made it. */
  async remove(cid: CID): Promise<void> {
    try {
      await this.#rpc.value('pin/rm', { query: { arg: cid.toString() } })
    } catch (err) {
      if (!/not pinned/.test(messageOf(err))) throw err
    }
    await this.#init.adopted.forget([cid])
  }

  /** See `IpfsCopies.adopt`. */
  async adopt(pins: readonly Omit<WantedPin, 'name'>[], options: AbortOptions): Promise<readonly boolean[]> {
    const cids = pins.map(({ cid }) => cid)
    const found = await this.find(cids, options)
    const areAdopted = pins.map(({ mode }, at) => found[at]?.isAdoptable === true && found[at].mode === mode)
    const adopted = cids.filter((_, at) => areAdopted[at])
    await this.#init.adopted.add(adopted, options)
    return areAdopted
  }

  /**
   * See `IpfsCopies.ownPins`.
   *
   * @param onLease - called with the wrapper of each lease of this cluster.
   */
  async *ownPins(onLease: (wrapper: CID) => void, options: AbortOptions): AsyncGenerator<readonly CID[]> {
    if (this.#init.clusterId() === null) return

    const leaseName = this.leaseName()
    let page: CID[] = []
    for (const mode of MODES) {
      for await (const { Cid, Name = '' } of this.#pinList(mode, options)) {
        if (Name === leaseName) onLease(parseCid(Cid))
        if (this.#isOwnName(Name)) page.push(parseCid(Cid))
        if (page.length < PAGE_PINS) continue
        yield page
        page = []
      }
    }
    if (page.length > 0) yield page

    for await (const cids of this.#init.adopted.pages(options)) {
      const pins = await this.find(cids, options)
      yield cids.filter((_, at) => pins[at]?.isOwn === true && pins[at].isAdoptable)
    }
  }

  /** The name of the pin of a lease. It has no slash, so no pin of the pinset can have this name. */
  leaseName(): string {
    return `${this.#ownName('')}:lease`
  }

  async #add({ cid, mode, name }: WantedPin, options: KuboPinOptions): Promise<void> {
    const { offline = false, originErrors = [], onProgress, signal } = options
    const query = { arg: cid.toString(), recursive: mode === 'recursive', name, progress: true, offline }
    const lines = this.#rpc.values<{ Pins?: string[]; Progress?: number; Bytes?: number }>('pin/add', { query, signal })

    let blocks = 0
    let sinceMs = performance.now()
    let isPinned = false
    // The response is read to its end, so that its connection can be used again.
    for await (const { Pins, Progress = 0, Bytes = 0 } of lines) {
      if (Pins !== undefined) {
        isPinned = true
      } else if (Progress !== blocks) {
        blocks = Progress
        sinceMs = performance.now()
        onProgress?.({ blocks, bytes: Bytes })
      } else if (performance.now() - sinceMs > this.#init.stallMs) {
        const stall = `No block of ${cid.toString()} came for ${this.#init.stallMs / 1000} s`
        throw new NotArrivedError(`${[stall, ...originErrors].join('; ')}.`)
      } else {
        await this.#supplyWanted(signal)
      }
    }

    if (!isPinned) throw new IpfsError(`The IPFS node did not say whether it pinned ${cid.toString()}.`)
  }

  /** Only the wantlist shows which blocks a pin waits for. One look serves all pins. */
  async #supplyWanted(signal: AbortSignal | undefined): Promise<void> {
    if (performance.now() < this.#nextSupplyMs) return
    this.#nextSupplyMs = performance.now() + SUPPLY_PAUSE_MS
    // The pin may still succeed, and reports its own errors.
    await supplyWantedBlocks(this.#rpc, signal).catch(() => {})
  }

  /**
   * Pins a new version of pinned content. This skips everything that both versions have, however large it is. The new
   * pin gets the name of the old one, so the old one must be a pin of this cluster.
   *
   * @returns false if `pin/add` has to do it. It reads all blocks, but reports its progress.
   */
  async #update(oldVersion: CID, cid: CID, options: AbortOptions): Promise<boolean> {
    const [old] = await this.lookUp([oldVersion], options)
    if (old?.mode !== 'recursive' || !this.#isOwnName(old.name)) return false

    const query = { arg: [oldVersion.toString(), cid.toString()], unpin: false }
    try {
      await this.#rpc.value('pin/update', { query, idleTimeoutMs: UPDATE_MS, signal: options.signal })
      return true
    } catch {
      options.signal?.throwIfAborted()
      return false
    }
  }

  /** Resolves when no removal of these pins is running. Rejects only if the signal is aborted. */
  async #removed(cids: readonly CID[], { signal }: AbortOptions): Promise<void> {
    signal?.throwIfAborted()
    if (this.#removals.size === 0) return
    await raceSignal(Promise.allSettled(cids.flatMap((cid) => this.#removals.get(cid.toString()) ?? [])), signal)
  }

  /** Returns the pin of each CID, or undefined if it has none. Unlike `find`, this waits for no removal. */
  async lookUp(cids: readonly CID[], options: LookUpOptions): Promise<readonly (NamedPin | undefined)[]> {
    const responses = cids.map((cid): Lookup => ({ arg: cid.toString() }))
    const parts = Array.from({ length: Math.ceil(cids.length / CIDS_PER_LOOKUP) }, (_, part) =>
      responses.slice(part * CIDS_PER_LOOKUP, (part + 1) * CIDS_PER_LOOKUP),
    )
    await Promise.all(parts.map((part) => this.#lookUpPart('recursive', part, options)))

    const open = responses.filter(({ pin }) => pin === undefined)
    if (open.length > 0 && (await this.#mayHaveDirectPin(open, options))) {
      await Promise.all(parts.map((part) => this.#lookUpPart('direct', part, options)))
    }

    const refused = responses.filter(({ isRefused }) => isRefused && options.findsRefused)
    for (const mode of refused.length > 0 ? MODES : []) {
      for await (const { Cid, Name: name = '' } of this.#pinList(mode, options)) {
        for (const response of refused) {
          if (response.arg === Cid) response.pin ??= { mode, name }
        }
      }
    }

    return responses.map(({ pin }) => pin)
  }

  /** Most Kubos have few direct pins. Then their list replaces a call for each CID. */
  async #mayHaveDirectPin(lookups: readonly Lookup[], options: LookUpOptions): Promise<boolean> {
    const shared = options.directPins ?? shareDirectPins(lookups)
    if (shared === undefined || performance.now() < this.#nextListMs) return true

    if (performance.now() - (shared.askedMs ?? -Infinity) > LIST_VALID_MS) {
      shared.askedMs = performance.now()
      shared.cids = this.#listDirectPins(options)
    }
    const direct = await shared.cids
    options.signal?.throwIfAborted()
    return direct === undefined || lookups.some(({ arg }) => direct.has(arg))
  }

  /** Never rejects, because other pins may wait for the list. */
  async #listDirectPins({ signal }: AbortOptions): Promise<ReadonlySet<string> | undefined> {
    // A proxy may cut a stream unnoticed, but not a single JSON value.
    const call = { query: { type: 'direct' }, idleTimeoutMs: LIST_MS, signal }
    const list = await this.#rpc.value<{ readonly Keys?: object }>('pin/ls', call).catch(() => undefined)
    if (signal?.aborted === true) return undefined

    const direct = new Set(Object.keys(list?.Keys ?? {}))
    if (list === undefined || direct.size > MAX_LISTED_PINS) this.#nextListMs = performance.now() + LIST_PAUSE_MS
    return list && direct
  }

  /**
   * The node lists the pins in the order of the request. At the first CID that is not pinned, it stops with an error.
   */
  async #lookUpPart(mode: PinMode, responses: readonly Lookup[], options: AbortOptions): Promise<void> {
    let open = responses.filter(({ pin }) => pin === undefined)
    let missesInRow = 0
    while (open.length > 0 && missesInRow < MAX_MISSES_IN_ROW) {
      const args = open.map(({ arg }) => arg)
      let count = 0
      try {
        for await (const { Name = '' } of this.#pinList(mode, options, args)) {
          const response = open[count]
          if (response !== undefined) response.pin = { mode, name: Name }
          count += 1
        }
        // A proxy may have dropped the error after some pins. Then the next request begins with the CID that has caused
        // it.
        if (count === 0) throw this.#rpc.incomplete('pin/ls')
      } catch (err) {
        // A CID on a denylist fails the request before its first pin.
        const isRefused = IS_REFUSED.test(messageOf(err))
        if (isRefused && args.length > 1) {
          for (const each of open) await this.#lookUpPart(mode, [each], options)
          return
        }
        if (isRefused) (open[0] as Lookup).isRefused = true
        else if (!/is not pinned/.test(messageOf(err))) throw err
        missesInRow = count === 0 ? missesInRow + 1 : 1
        count += 1
      }
      open = open.slice(count)
    }

    // These are probably new pins. Each needs its own call, so they need not wait for each other.
    await pLimit(PARALLEL_CALLS).map(open, (each) => this.#lookUpPart(mode, [each], options))
  }

  #pinList(type: PinMode, { signal }: AbortOptions, arg: string[] = []): AsyncIterable<{ Cid: string; Name?: string }> {
    return this.#rpc.values('pin/ls', { query: { arg, type, names: true, stream: true }, signal })
  }

  #isOwnName(name: string): boolean {
    const clusterId = this.#init.clusterId()
    return clusterId !== null && `${name}/`.startsWith(`${prefixOf(clusterId)}/`)
  }

  #ownName(name: string): string {
    const clusterId = this.#init.clusterId()
    if (clusterId === null) throw noCluster()
    const text = Buffer.from(name === '' ? prefixOf(clusterId) : `${prefixOf(clusterId)}/${name}`)
    // If the limit cuts a character in two, its first half is left out.
    return new TextDecoder().decode(text.subarray(0, MAX_PIN_NAME_BYTES), { stream: true })
  }
}

/** Whether this pin keeps all that a pin with this mode needs. */
export function covers(pin: { readonly mode: PinMode } | undefined, mode: PinMode): boolean {
  return pin?.mode === 'recursive' || pin?.mode === mode
}

/**
 * Whether this Kubo is too old to return the names of single pins.
 *
 * @param agent - such as `kubo/0.43.0/`. Before version 0.14, Kubo was called go-ipfs.
 */
export function hidesPinNames(agent: string): boolean {
  const [, minor] = /^(?:kubo|go-ipfs)\/0\.(\d+)\./.exec(agent) ?? []
  return Number(minor) < OLDEST_KUBO_MINOR
}

export function tooOldText(agent: string): string {
  return `${agent} does not tell the names of its pins, so Pinset cannot remove any pin from it; update it to 0.${OLDEST_KUBO_MINOR} or newer`
}

function prefixOf(clusterId: string): string {
  return `pinset-${clusterId.slice(0, CLUSTER_ID_DIGITS)}`
}

/** For a single CID, a lookup is cheaper than the list. */
export function shareDirectPins(batch: readonly unknown[]): DirectPins | undefined {
  return batch.length > 1 ? {} : undefined
}
