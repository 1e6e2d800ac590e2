/**
 * The copies on a Kubo. Its pins say nothing about its blocks, so a copy is complete only after this peer has read and
 * hashed it.
 */
import { findEmptyBlock, IDENTITY, RAW } from '@pinset/dag'
import {
  type AbortOptions,
  type AppliedBatch,
  type ApplyOptions,
  type CompleteCopy,
  type DagStat,
  NEVER_CHECKED_MS,
  type PinToFetch,
  type IpfsCopies,
  type IpfsCopy,
  IpfsError,
  type IpfsStoreHealth,
  type IpfsVerification,
  type Logger,
  MAX_DAMAGED_LISTED,
  type PinMode,
  type PinToCheck,
  type PinToMake,
  type StatOptions,
  type VerifyOptions,
  type WantedPin,
} from '@pinset/interface'
import { bothVersionsOf } from '@pinset/model'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'
import { raceSignal } from 'race-signal'

import { type KuboBlocks, PARALLEL_CALLS } from './kubo-blocks.ts'
import { covers, type KuboPinOptions, type KuboPins, type UnpinOptions } from './kubo-pins.ts'
import type { KuboUploadsComponents } from './kubo-uploads.ts'
import { CheckedDags, type VerificationInit, verifyOnKubo } from './kubo-verification.ts'
import { KuboError } from './rpc-client.ts'
import type { VerifiedCopies } from './verified-copies.ts'

export interface KuboCopiesComponents extends KuboUploadsComponents {
  readonly blocks: KuboBlocks
  readonly verified: VerifiedCopies
  readonly logger: Logger
}

/** Undefined: the copy is damaged. */
type Checked = CompleteCopy | undefined

/** The mode of the anchor of a CID, and the last check of its copy in the wanted mode. */
interface Found {
  readonly present?: PinMode | undefined
  readonly verified?: Checked
}

/** All members ask about a new pin within this time. */
const STAT_SHARED_MS = 10_000
const REPAIR_MS = 10_000
const MAX_CANARIES = 16
/** What `pinStored` reads of one DAG, unless it is thorough. */
const QUICK_CHECK = { bytes: 4 << 20, blocks: 64 }

export class KuboCopies {
  readonly #components: KuboCopiesComponents
  readonly #blocks: KuboBlocks
  readonly #pins: KuboPins
  readonly #checked = new CheckedDags()
  readonly #stats = new LRUCache<string, Promise<DagStat>>({ max: 4096, ttl: STAT_SHARED_MS })
  /** Pins with known damage, by CID. */
  readonly #damaged = new Map<string, CID>()
  /** The latest damaged blocks, so that retries do not count them again. */
  readonly #reported = new Set<string>()
  #damagedBlocks = 0
  /**
   * Complete copies, the smallest first. If Kubo loses the pin or the first block of one, it may have lost the others
   * too.
   */
  #canaries: { readonly cid: CID; readonly bytes: number }[] = []
  #instance = 0

  constructor(components: KuboCopiesComponents) {
    this.#components = components
    this.#blocks = components.blocks
    this.#pins = components.pins
  }

  /** Call this when the repository may be another one. Earlier checks are in doubt afterwards. */
  reset(): void {
    this.#instance += 1
    this.#components.leases.postponeRemovals()
    this.#canaries = []
    this.#checked.clear()
    this.#damaged.clear()
    this.#damagedBlocks = 0
  }

  /**
   * Fetches, pins and verifies one pin of `NodeBatch.fetches`.
   *
   * @throws {NotArrivedError} when no block comes for `stallMs`.
   * @throws {IpfsError} when Kubo refuses the pin, or a damaged block cannot be repaired.
   */
  async fetch(pin: PinToFetch, options: KuboPinOptions): Promise<CompleteCopy> {
    const { cid, mode } = pin
    const { onProgress, signal } = options
    const [{ present, verified } = {}] = await this.#find([pin], options)
    const isPinned = covers(await this.#weaken(pin, present, signal), mode)
    if (isPinned && verified !== undefined && !this.#damaged.has(cid.toString())) return verified

    const rootBytes = isPinned ? undefined : await this.#pins.fetchRoot(cid, options)
    if (!isPinned) await this.#pinOrRepair(pin, options)

    const check = { sinceMs: 0, repairTimeoutMs: REPAIR_MS, rootBytes, signal, onProgress }
    const { copy, lost } = await this.#verify(pin, check)
    if (copy === undefined) throw new IpfsError(`No other IPFS node has sent block ${String(lost[0])}.`)
    return copy
  }

  /** See `NodeBatch.pins`. Stored content needs no space, so the storage limit does not apply. */
  async pinStored(pins: readonly PinToMake[], options: ApplyOptions = {}): Promise<readonly Checked[]> {
    const { isThorough = false, signal } = options
    const candidates = isThorough ? pins : await this.#withoutAbsent(pins, signal)
    const found = await this.#find(candidates, options)

    const copies = new Map<PinToMake, Checked>()
    await pLimit(PARALLEL_CALLS).map(candidates, async (pin, at) => {
      try {
        copies.set(pin, await this.#pinStored(pin, found[at] ?? {}, { isThorough, signal }))
      } catch (err) {
        // `fetch` reports why Kubo refuses this pin. But after a thorough call, the caller may give up the content.
        if (err instanceof KuboError && (!isThorough || (await this.#blocks.cannotPin(pin, signal)))) return
        throw err
      }
    })
    await this.#components.verified.flush()
    return pins.map((pin) => copies.get(pin))
  }

  async unpin(cids: readonly CID[], options: UnpinOptions): Promise<AppliedBatch['unpinned']> {
    const keys = new Set(cids.map(String))
    for (const key of keys) this.#damaged.delete(key)
    this.#canaries = this.#canaries.filter(({ cid }) => !keys.has(cid.toString()))
    await this.#components.verified.forget(cids)
    return await this.#pins.unpin(cids, options)
  }

  /** A reader has got a damaged block below this root. The tracker repairs a pin; other blocks are repaired here. */
  damagedOnRead(block: CID, root: CID = block): void {
    const { pins, logger } = this.#components
    this.#foundDamage(root, block)

    const repair = async (): Promise<void> => {
      if ((await pins.findAnchors([{ cid: root }], {}))[0] !== undefined) return
      this.#damaged.delete(root.toString())
      await this.#blocks.repair(block, 'corrupt', { timeoutMs: REPAIR_MS, signal: undefined })
    }
    repair().catch((err: unknown) => logger.debug('Cannot repair a block', { cid: block.toString(), err }))
  }

  /** Whether a check of a pin has read this block after this time, in Unix milliseconds. */
  wasChecked(block: CID, sinceMs: number): boolean {
    return bothVersionsOf(block).some((cid) => {
      const checkedMs = this.#checked.get(cid, 'recursive')?.checkedMs ?? -Infinity
      return checkedMs > sinceMs && checkedMs <= Date.now()
    })
  }

  /** If Kubo has this pin, its copy counts as damaged until the tracker has read it again. */
  async suspect(pin: CID, options: AbortOptions): Promise<void> {
    if ((await this.#pins.findAnchors([{ cid: pin }], options))[0] === undefined) return

    this.#checked.clear()
    if (this.#damaged.size < MAX_DAMAGED_LISTED) this.#damaged.set(pin.toString(), pin)
    await this.#components.verified.forget([pin])
  }

  /** Counts a corrupt block whose pins are not known. */
  foundCorrupt(block: CID): void {
    this.#checked.clear()
    this.#countDamage(block.toString())
  }

  async storeHealth({ signal }: AbortOptions = {}): Promise<IpfsStoreHealth> {
    const [canary] = this.#canaries
    if (canary !== undefined) {
      const [pin] = await this.#pins.findAnchors([canary], { signal })
      const isLost = pin === undefined || typeof (await this.#blocks.read(canary.cid, signal)) === 'string'
      // This peer may have removed the pin in the meantime.
      if (isLost && this.#canaries.includes(canary)) this.reset()
    }

    const damagedPins = [...this.#damaged.values()]
    await this.#components.verified.settled()
    return { instance: `kubo-${this.#instance}`, damagedPins, damagedBlocks: this.#damagedBlocks }
  }

  async copies(pins: readonly PinToCheck[], options: AbortOptions = {}): Promise<readonly IpfsCopy[]> {
    const found = await this.#find(pins, options)
    return await pLimit(PARALLEL_CALLS).map(pins, async (pin, at) => {
      const { present, verified } = found[at] ?? {}
      if (!covers(present, pin.mode)) return { state: 'missing' as const }

      const copy = toCopy(await this.#known(pin, options))
      const isOnlyListed = copy.state === 'complete' && copy.checkedMs === NEVER_CHECKED_MS && verified !== undefined
      return isOnlyListed ? { ...copy, ...verified, needsRecheck: true as const } : copy
    })
  }

  /** See `IpfsCopies.stat`. Missing and raw roots need no call of their own, and members share the other calls. */
  async stat(cids: readonly CID[], options: StatOptions): Promise<readonly DagStat[]> {
    const { needs = 'root', signal } = options
    if (cids.length === 1) return [await this.#blocks.stat(cids[0] as CID, options)]

    const stored = new Set(await this.#blocks.withoutMissing(cids, signal))
    const rawSizes = await this.#blocks.measureRaw(
      [...stored].filter(({ code }) => code === RAW),
      signal,
    )
    return await pLimit(PARALLEL_CALLS).map(cids, async (cid): Promise<DagStat> => {
      if (!stored.has(cid) && findEmptyBlock(cid) === undefined) return { has: 'nothing' }
      const bytes = rawSizes.get(cid.toString())
      if (bytes !== undefined) return { has: 'all', estimatedBytes: bytes, bytes }

      signal?.throwIfAborted()
      return await (needs === 'root' ? raceSignal(this.#statRoot(cid), signal) : this.#blocks.stat(cid, options))
    })
  }

  /** See `IpfsCopies.sizes`. A check counts shared blocks twice, so it gives only the size of a single block. */
  async sizes(pins: readonly Omit<WantedPin, 'name'>[], { signal }: AbortOptions): ReturnType<IpfsCopies['sizes']> {
    const entries = await this.#components.verified.get(pins.map(({ cid }) => cid))
    return await pLimit(PARALLEL_CALLS).map(pins, async ({ cid, mode }, at) =>
      cid.code === RAW && entries[at] ? entries[at].copy.bytes : await this.#blocks.size(cid, mode, signal),
    )
  }

  async verify(pin: WantedPin, options: VerifyOptions): ReturnType<IpfsCopies['verify']> {
    const [{ present } = {}] = await this.#find([pin], options)
    if (!covers(present, pin.mode)) return { blocks: 0, repaired: 0, lost: [], copy: { state: 'missing' } }

    const { copy, ...verification } = await this.#verify(pin, options)
    await this.#components.verified.flush()
    return { ...verification, copy: toCopy(copy) }
  }

  /** Kubo cannot pin a DAG with a block that it cannot read. But a plain pin keeps this block, so it needs a repair. */
  async #pinOrRepair(pin: PinToFetch, options: KuboPinOptions): Promise<void> {
    const { signal } = options
    try {
      await this.#pins.pin(pin, options)
    } catch (err) {
      if (!(err instanceof KuboError) || (await this.#pins.find([pin.cid], options))[0] === undefined) throw err

      const { repaired } = await this.#verify(pin, { sinceMs: Date.now(), repairTimeoutMs: REPAIR_MS, signal })
      if (repaired === 0) throw err
      await this.#pins.pin(pin, options)
    }
  }

  /** Forgets the checks of damaged copies, and those of lost pins, because Kubo may have deleted their blocks. */
  async #find(pins: readonly PinToCheck[], options: AbortOptions): Promise<readonly Found[]> {
    const { verified } = this.#components
    await verified.forget(pins.flatMap(({ cid, isDamaged }) => (isDamaged === true ? cid : [])))

    const cids = pins.map(({ cid }) => cid)
    const entries = await verified.get(cids)
    const found = await this.#pins.findAnchors(pins, options)

    await verified.forget(cids.filter((_, at) => entries[at] && !covers(found[at], entries[at].mode)))
    return pins.map(({ mode }, at) => ({
      present: found[at],
      verified: entries[at]?.mode === mode ? entries[at].copy : undefined,
    }))
  }

  /** Most new pins lack their first block. A direct pin stays, because it may have to replace a recursive pin. */
  async #withoutAbsent(pins: readonly PinToMake[], signal: AbortSignal | undefined): Promise<readonly PinToMake[]> {
    const cids = pins.map(({ cid }) => cid)
    const stored = new Set(await this.#blocks.withoutMissing(cids, signal))
    return pins.filter(({ cid, mode }) => stored.has(cid) || mode === 'direct' || findEmptyBlock(cid) !== undefined)
  }

  /** The call has no signal, because others may wait for it. */
  #statRoot(cid: CID): Promise<DagStat> {
    const key = cid.toString()
    const shared = this.#stats.get(key)
    if (shared !== undefined) return shared

    const stat = this.#blocks.stat(cid, {})
    this.#stats.set(key, stat)
    stat.then(
      ({ has }) => has === 'nothing' && this.#stats.delete(key),
      () => this.#stats.delete(key),
    )
    return stat
  }

  async #pinStored(
    pin: PinToMake,
    { present, verified }: Found,
    options: AbortOptions & { readonly isThorough: boolean },
  ): Promise<Checked> {
    const { isThorough, signal } = options
    const budget = isThorough ? undefined : QUICK_CHECK
    const { cid, mode, name } = pin
    const isPinned = covers(await this.#weaken(pin, present, signal), mode)
    if (isPinned && this.#damaged.has(cid.toString())) return undefined
    if (isPinned && verified !== undefined) return verified

    const onDamage = (block: CID): void => {
      // Most new pins lack their first block. This says nothing about the results for other DAGs.
      if (!block.equals(cid) || this.#checked.get(cid, mode) !== undefined) this.#checked.clear()
    }
    // Without a pin, garbage collection may have deleted blocks since the last check.
    const init = { sinceMs: isPinned ? 0 : Date.now(), repairTimeoutMs: 0, budget, onDamage, signal }
    const { copy } = await verifyOnKubo(this.#blocks, this.#checked, pin, init)
    if (copy === undefined) return undefined

    if (!isPinned) await this.#pins.pin({ cid, mode, name }, { signal })
    this.#remember(pin, copy)
    return copy
  }

  /** See `PinToMake.mayWeaken`. Returns the mode of the anchor afterwards. */
  async #weaken(pin: PinToMake, present: PinMode | undefined, signal?: AbortSignal): Promise<PinMode | undefined> {
    if (pin.mayWeaken !== true || pin.mode !== 'direct' || present !== 'recursive') return present

    const keepsDirect = typeof (await this.#blocks.read(pin.cid, signal)) !== 'string'
    if (keepsDirect) await this.#pins.pin(pin, { signal })

    const [result] = await this.unpin([pin.cid], { keepsDirect, signal })
    if (result instanceof Error) throw result
    return keepsDirect ? 'direct' : undefined
  }

  async #known({ cid, mode }: WantedPin, { signal }: AbortOptions): Promise<Checked> {
    if (this.#damaged.has(cid.toString())) return undefined

    const checked = this.#checked.get(cid, mode)
    if (checked !== undefined) {
      this.#offerCanary(cid, checked.bytes)
      return checked
    }

    const first = await this.#blocks.read(cid, signal)
    if (typeof first === 'string') {
      this.#foundDamage(cid, cid)
      await this.#components.verified.settled()
      return undefined
    }
    this.#offerCanary(cid, first.byteLength)
    return { bytes: 0, checkedMs: NEVER_CHECKED_MS }
  }

  async #verify(
    { cid, mode }: Omit<WantedPin, 'name'>,
    options: Omit<VerificationInit, 'onDamage'>,
  ): Promise<IpfsVerification & { readonly copy: Checked }> {
    const onDamage = (block: CID): void => this.#foundDamage(cid, block)
    const result = await verifyOnKubo(this.#blocks, this.#checked, { cid, mode }, { ...options, onDamage })
    await this.#components.verified.settled()
    if (result.copy === undefined) return result
    // Only a full check can show that known damage is gone.
    if (options.bases?.length) return this.#damaged.has(cid.toString()) ? { ...result, copy: undefined } : result

    if (this.#damaged.delete(cid.toString()) && this.#damaged.size === 0) this.#reported.clear()
    this.#remember({ cid, mode }, result.copy)
    return result
  }

  #remember({ cid, mode }: Omit<WantedPin, 'name'>, copy: CompleteCopy): void {
    this.#offerCanary(cid, copy.bytes)
    if (!this.#damaged.has(cid.toString())) this.#components.verified.set(cid, { mode, copy })
  }

  /** Wait for `VerifiedCopies.settled` before the tracker hears of it. Otherwise a crash could end the repair. */
  #foundDamage(pin: CID, block: CID): void {
    void this.#components.verified.forget([pin])

    const cid = block.toString()
    // Other DAGs may share the block. A retry keeps the results, or it would read the whole pin again.
    if (!this.#damaged.has(pin.toString()) || !this.#reported.has(cid)) this.#checked.clear()
    if (this.#damaged.size < MAX_DAMAGED_LISTED) this.#damaged.set(pin.toString(), pin)
    if (this.#reported.has(cid)) return

    if (this.#reported.size < MAX_DAMAGED_LISTED) this.#reported.add(cid)
    this.#countDamage(cid)
  }

  /** A dead disk has millions of damaged blocks, so the log gets the 1st, 2nd, 4th, 8th and so on. */
  #countDamage(cid: string): void {
    this.#damagedBlocks += 1
    const count = this.#damagedBlocks
    if (Number.isInteger(Math.log2(count))) {
      this.#components.logger.error('A block of Kubo is damaged or missing; check its disk', { cid, count })
    }
  }

  /** Each health check reads a canary, so a small one is best. But an empty block is never missing. */
  #offerCanary(cid: CID, bytes: number): void {
    if (cid.multihash.code === IDENTITY || findEmptyBlock(cid) !== undefined) return
    if (this.#canaries.some((canary) => canary.cid.equals(cid))) return
    this.#canaries = [...this.#canaries, { cid, bytes }].sort((a, b) => a.bytes - b.bytes).slice(0, MAX_CANARIES)
  }
}

function toCopy(copy: Checked): IpfsCopy {
  return copy === undefined ? { state: 'damaged' } : { state: 'complete', ...copy }
}
