/**
 * The pins of this cluster on a Kubo. Other people and programs may have pins there, too.
 *
 * - Kubo has one pin for each CID. So this cluster pins only its anchors (see `createAnchor`), and relies on no other
 *   pin.
 * - A _plain_ pin is a pin of the content's own CID. It is removed only if it was adopted, whatever its name is.
 * - The only anchor of a copy is never pinned again, because Kubo removes the old pin before it checks that it has all
 *   blocks.
 * - The node always finishes a removal, even if its caller stops waiting. So pinning waits for this, and then checks
 *   whether the CID is pinned.
 */
import { type Block, createAnchor, dagCbor, findEmptyBlock, IDENTITY, readAnchor } from '@pinset/dag'
import {
  type AbortOptions,
  type AppliedBatch,
  type PinToFetch,
  type FetchOptions,
  IpfsError,
  type IpfsPin,
  messageOf,
  NotArrivedError,
  type PinMode,
  type WantedPin,
} from '@pinset/interface'
import { attempt, parseCid } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'
import { raceSignal } from 'race-signal'

import { noCluster } from '../errors.ts'
import type { AdoptedPins } from './adopted-pins.ts'
import { type KuboBlocks, PARALLEL_CALLS } from './kubo-blocks.ts'
import { putBlock, repeatWithEmptyBlocks, supplyWantedBlocks } from './kubo-empty-blocks.ts'
import { IS_REFUSED, NOTHING_TO_UNPIN } from './kubo-error-texts.ts'
import { findPinNames, listPins, type LookUpOptions } from './pin-lookup.ts'
import type { RpcClient } from './rpc-client.ts'

export interface KuboPinsInit {
  readonly blocks: KuboBlocks
  readonly adopted: AdoptedPins
  /** The id of the cluster. Null while this peer does not belong to a cluster. */
  readonly clusterId: () => string | null
  readonly stallMs: number
}

/** The options of `KuboPins.pin`. */
export interface KuboPinOptions extends AbortOptions {
  readonly onProgress?: FetchOptions['onProgress']
  /** Gets the errors of the connections to the origins, for the message of a pin that does not arrive. */
  readonly originErrors?: readonly string[]
}

export interface UnpinOptions extends AbortOptions {
  /** The direct anchor stays. */
  readonly keepsDirect?: boolean
}

const MODES = ['recursive', 'direct'] as const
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

  constructor(rpc: RpcClient, init: KuboPinsInit) {
    this.#rpc = rpc
    this.#init = init
  }

  /**
   * The mode in which an anchor keeps each CID, or undefined. Waits for the running removals of these CIDs.
   *
   * @param pins - with the mode `recursive`, a direct anchor is not looked up.
   */
  async findAnchors(
    pins: readonly { readonly cid: CID; readonly mode?: PinMode }[],
    options: AbortOptions,
  ): Promise<readonly (PinMode | undefined)[]> {
    if (this.#init.clusterId() === null) return pins.map(() => undefined)
    await this.#removed(
      pins.map(({ cid }) => cid),
      options,
    )

    const found = new Map<CID, PinMode>()
    for (const mode of MODES) {
      const open = pins.filter((pin) => !found.has(pin.cid) && covers(mode, pin.mode ?? mode))
      const anchors = open.map(({ cid }) => this.#anchorOf(cid, mode).cid)
      const names = await findPinNames(this.#rpc, 'recursive', anchors, options)
      for (const { cid } of open.filter((_, at) => names[at] !== undefined)) found.set(cid, mode)
    }
    return pins.map(({ cid }) => found.get(cid))
  }

  /** See `IpfsConnector.findPins`. If a CID has an anchor and a plain pin, the stronger pin counts. */
  async find(cids: readonly CID[], options: AbortOptions): Promise<readonly (IpfsPin | undefined)[]> {
    const anchors = await this.findAnchors(
      cids.map((cid) => ({ cid })),
      options,
    )
    const plain = await this.#findPlain(cids, options)

    return anchors.map((mode, at) => {
      const pin = plain[at]
      if (mode === undefined || !covers(mode, pin?.mode ?? mode)) return pin
      return { mode, isOwn: true, isAdoptable: pin?.mode === mode && pin.isAdoptable }
    })
  }

  /**
   * Waits for the first block. A pin that waits would hold up Kubo's garbage collection, and so all other pins.
   *
   * @returns undefined if the block is corrupt.
   * @throws {KuboError} when Kubo refuses the CID.
   * @throws {NotArrivedError} after `stallMs`.
   */
  async fetchRoot(cid: CID, options: KuboPinOptions): Promise<Uint8Array | undefined> {
    const { blocks, stallMs } = this.#init
    const { signal } = options
    const root = await (findEmptyBlock(cid) ? blocks.read(cid, signal) : blocks.fetch(cid, stallMs, signal))

    if (root === undefined) throw this.#notArrived(cid, options)
    // This call fails with Kubo's own reason.
    if (root === 'missing') {
      await this.#rpc.value('block/stat', { query: { arg: cid.toString(), offline: true }, signal })
    }
    return typeof root === 'string' ? undefined : root
  }

  /**
   * Pins an anchor that `findAnchors` has not found. Fetches the missing blocks, but does not check any block.
   *
   * @throws {NotArrivedError} when no block comes for `stallMs`.
   * @throws {IpfsError} when Kubo refuses the pin, or this peer has no cluster yet.
   */
  async pin(pin: PinToFetch, options: KuboPinOptions): Promise<void> {
    const { cid, mode, oldVersion = null } = pin
    const name = this.#nameOf(pin)
    if (mode === 'direct' || oldVersion === null) return await this.#add({ cid, mode, name }, options)

    // `pin/update` copies the name of the old pin. So this name has no CID, and the direct anchor shows the version.
    const version = { cid, mode, name: `${this.#cluster}:version` }
    if (!(await this.#update(oldVersion, version, options))) await this.#add(version, options)
    await this.#add({ cid, mode: 'direct', name }, { signal: options.signal })
  }

  /** See `NodeBatch.unpins`. */
  async unpin(cids: readonly CID[], { keepsDirect = false, signal }: UnpinOptions): Promise<AppliedBatch['unpinned']> {
    const anchors = await this.findAnchors(
      cids.map((cid) => ({ cid })),
      { signal },
    )
    const plain = await this.#findPlain(cids, { findsRefused: true, signal })

    const remove = async (cid: CID, at: number): Promise<void> => {
      if (plain[at]?.isOwn === true) {
        await this.remove(cid)
        await this.#init.adopted.forget([cid])
      }

      // A recursive pin may have a direct anchor too.
      const modes = MODES.filter((mode) => covers(anchors[at], mode) && !(keepsDirect && mode === 'direct'))
      if (modes.length > 0) await this.remove(...modes.map((mode) => this.#anchorOf(cid, mode).cid))
    }

    return await pLimit(PARALLEL_CALLS).map(cids, async (cid, at) => {
      signal?.throwIfAborted()

      const key = cid.toString()
      const removal = this.#removals.get(key) ?? remove(cid, at).finally(() => this.#removals.delete(key))
      this.#removals.set(key, removal)
      try {
        await raceSignal(removal, signal)
        return plain[at]?.isOwn === false ? 'kept' : 'unpinned'
      } catch (cause) {
        if (!IS_REFUSED.test(messageOf(cause))) throw cause
        return new IpfsError(
          `Kubo keeps the pin of ${key}, because it refuses this CID; take it off Kubo's denylist until the pin is removed`,
          { cause },
        )
      }
    })
  }

  /** Removes pins, whoever has made them. Stops at the first CID that has no pin. */
  async remove(...cids: readonly CID[]): Promise<void> {
    try {
      await this.#rpc.value('pin/rm', { query: { arg: cids.map(String) } })
    } catch (err) {
      if (!NOTHING_TO_UNPIN.test(messageOf(err))) throw err
    }
  }

  /** See `IpfsCopies.adopt`. */
  async adopt(pins: readonly Omit<WantedPin, 'name'>[], options: AbortOptions): Promise<readonly boolean[]> {
    const cids = pins.map(({ cid }) => cid)
    const found = await this.#findPlain(cids, options)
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
    const page: CID[] = []
    for await (const { Cid, Name = '' } of listPins(this.#rpc, 'recursive', options)) {
      const pinned = attempt(() => parseCid(Cid))
      if (pinned === undefined) continue
      if (Name === leaseName) onLease(pinned)

      const cid = await this.#readOwnAnchor(pinned, Name, options)
      if (cid !== undefined) page.push(cid)
      if (page.length === PAGE_PINS) yield page.splice(0)
    }
    if (page.length > 0) yield page

    for await (const cids of this.#init.adopted.pages(options)) {
      const pins = await this.#findPlain(cids, options)
      yield cids.filter((_, at) => pins[at]?.isOwn === true)
    }
  }

  /** The name of the pin of a lease. It has no slash, so no pin of the pinset can have this name. */
  leaseName(): string {
    return `${this.#cluster}:lease`
  }

  async #add(pin: WantedPin, options: KuboPinOptions): Promise<void> {
    const anchor = await this.#storeAnchor(pin, options)
    await repeatWithEmptyBlocks(this.#rpc, () => this.#pinAnchor(pin, anchor, options), options.signal)
  }

  async #storeAnchor({ cid, mode }: WantedPin, { signal }: AbortOptions): Promise<Block> {
    const anchor = this.#anchorOf(cid, mode)
    if (anchor.cid.multihash.code !== IDENTITY) await putBlock(this.#rpc, anchor, signal)
    return anchor
  }

  async #pinAnchor({ cid, name }: WantedPin, anchor: Block, options: KuboPinOptions): Promise<void> {
    const { onProgress, signal } = options
    // Nobody searches for an anchor.
    const query = { arg: anchor.cid.toString(), name, progress: true, 'fast-provide-root': false }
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
        onProgress?.({ blocks: blocks - 1, bytes: Math.max(0, Bytes - anchor.bytes.length) })
      } else if (performance.now() - sinceMs > this.#init.stallMs) {
        throw this.#notArrived(cid, options)
      } else {
        await this.#supplyWanted(signal)
      }
    }

    if (!isPinned) throw new IpfsError(`The IPFS node did not say whether it pinned ${cid.toString()}.`)
  }

  #notArrived(cid: CID, { originErrors = [] }: KuboPinOptions): NotArrivedError {
    const stall = `No block of ${cid.toString()} came for ${this.#init.stallMs / 1000} s`
    return new NotArrivedError(`${[stall, ...originErrors].join('; ')}.`)
  }

  /** Only the wantlist shows which blocks a pin waits for. One look serves all pins. */
  async #supplyWanted(signal: AbortSignal | undefined): Promise<void> {
    if (performance.now() < this.#nextSupplyMs) return
    this.#nextSupplyMs = performance.now() + SUPPLY_PAUSE_MS
    // The pin may still succeed, and reports its own errors.
    await supplyWantedBlocks(this.#rpc, signal).catch(() => {})
  }

  /**
   * Pins a new version of pinned content. This skips everything that both versions have, however large it is.
   *
   * @returns false if `pin/add` has to do it. It reads all blocks, but reports its progress.
   */
  async #update(oldVersion: CID, version: WantedPin, options: AbortOptions): Promise<boolean> {
    const old = this.#anchorOf(oldVersion, 'recursive').cid
    const [oldName] = await findPinNames(this.#rpc, 'recursive', [old], options)
    if (oldName !== version.name) return false

    const anchor = await this.#storeAnchor(version, options)
    const query = { arg: [old.toString(), anchor.cid.toString()], unpin: false, 'fast-provide-root': false }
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

  /** The plain pin of each CID, or undefined. `isOwn`: it was adopted. */
  async #findPlain(cids: readonly CID[], options: LookUpOptions): Promise<readonly (IpfsPin | undefined)[]> {
    await this.#removed(cids, options)

    const found = new Map<CID, Omit<IpfsPin, 'isOwn'>>()
    for (const mode of MODES) {
      const open = cids.filter((cid) => !found.has(cid))
      const names = await findPinNames(this.#rpc, mode, open, options)
      for (const [at, cid] of open.entries()) {
        if (names[at] !== undefined) found.set(cid, { mode, isAdoptable: names[at] === '' })
      }
    }

    const pins = cids.map((cid) => found.get(cid))
    const areUnnamed = pins.map((pin) => pin?.isAdoptable === true)
    const areAdopted = await this.#init.adopted.has(cids, areUnnamed, options)
    return pins.map((pin, at) => pin && { ...pin, isOwn: areAdopted[at] === true })
  }

  /** The CID of the content, if this is an anchor of this cluster. The name only saves reads. */
  async #readOwnAnchor(pinned: CID, name: string, { signal }: AbortOptions): Promise<CID | undefined> {
    const mayBeStored =
      pinned.code === dagCbor.code && pinned.multihash.code !== IDENTITY && name.startsWith(this.#cluster)
    const bytes = mayBeStored ? await this.#init.blocks.read(pinned, signal) : undefined

    const copy = typeof bytes === 'string' ? undefined : readAnchor(pinned, bytes)
    return copy?.cluster === this.#cluster ? copy.cid : undefined
  }

  #anchorOf(cid: CID, mode: PinMode): Block {
    return createAnchor({ cluster: this.#cluster, cid, mode })
  }

  get #cluster(): string {
    const clusterId = this.#init.clusterId()
    if (clusterId === null) throw noCluster()
    return `pinset-${clusterId.slice(0, CLUSTER_ID_DIGITS)}`
  }

  /** `pinset-CLUSTER/NAME CID`, for people. A long name is cut first. */
  #nameOf({ cid, name }: WantedPin): string {
    const end = ` ${cid.toString()}`.slice(0, MAX_PIN_NAME_BYTES - this.#cluster.length)
    const text = Buffer.from(name === '' ? this.#cluster : `${this.#cluster}/${name}`)
    // If the limit cuts a character in two, its first half is left out.
    return new TextDecoder().decode(text.subarray(0, MAX_PIN_NAME_BYTES - end.length), { stream: true }) + end
  }
}

/** Whether a pin with the `present` mode keeps all that the `wanted` mode needs. */
export function covers(present: PinMode | undefined, wanted: PinMode): boolean {
  return present === 'recursive' || present === wanted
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
  return `${agent} does not tell the names of its pins, so Pinset cannot adopt any of them; update it to 0.${OLDEST_KUBO_MINOR} or newer`
}
