/** The copies on a Kubo. Its pins say nothing about its blocks, so a copy is complete only after this peer has read and hashed it. */
import { IDENTITY } from '@pinset/dag'
import {
  type AbortOptions,
  type CompleteCopy,
  type IpfsCopies,
  type IpfsCopy,
  IpfsError,
  type IpfsPinOptions,
  type IpfsStoreHealth,
  type Logger,
  MAX_DAMAGED_LISTED,
  type VerifyOptions,
  type WantedPin,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { KuboBlocks } from './kubo-blocks.ts'
import type { FetchingNode, KuboPins } from './kubo-pins.ts'
import { CheckedDags, KuboVerification, type VerificationInit } from './kubo-verification.ts'
import type { RpcClient } from './rpc-client.ts'

export interface KuboCopiesComponents {
  readonly rpc: RpcClient
  readonly pins: KuboPins
  readonly node: FetchingNode
  readonly logger: Logger
}

const REPAIR_MS = 10_000
const EMPTY_DIRECTORY_BYTES = 4
const MAX_CANARIES = 16

export class KuboCopies implements IpfsCopies {
  readonly #components: KuboCopiesComponents
  readonly #blocks: KuboBlocks
  readonly #checked = new CheckedDags()
  /** Pins with known damage, by CID. */
  readonly #damaged = new Map<string, CID>()
  /** The latest damaged blocks, so that retries do not count them again. */
  readonly #reported = new Set<string>()
  #damagedBlocks = 0
  /** Complete copies, the smallest first. If Kubo loses the pin or the first block of one, it may have lost the others too. */
  #canaries: { readonly cid: CID; readonly bytes: number }[] = []
  #instance = 0

  constructor(components: KuboCopiesComponents, responseTimeoutMs: number) {
    this.#components = components
    this.#blocks = new KuboBlocks(components.rpc, responseTimeoutMs)
  }

  /** Call this when the repository may be another one. */
  reset(): void {
    this.#instance += 1
    this.#canaries = []
    this.#checked.clear()
    this.#damaged.clear()
    this.#damagedBlocks = 0
  }

  /** See `IpfsConnector.pin`. */
  async pin(cid: CID, options: IpfsPinOptions): Promise<CompleteCopy> {
    const { pins, node } = this.#components
    const { mode, verified, onProgress, signal } = options
    const wasPinned = await pins.pin(cid, options, node)
    if (wasPinned && verified !== undefined && !this.#damaged.has(cid.toString())) return verified
    const { copy, lost } = await this.#verify(
      { cid, mode },
      { sinceMs: 0, repairTimeoutMs: REPAIR_MS, signal, onProgress },
    )
    if (copy.state === 'complete') return { bytes: copy.bytes, checkedMs: copy.checkedMs }
    throw new IpfsError(`No other IPFS node has sent the damaged block ${String(lost[0])}.`)
  }

  /** Call this before the pin is removed. */
  forget(cid: CID): void {
    this.#damaged.delete(cid.toString())
    this.#canaries = this.#canaries.filter((canary) => !canary.cid.equals(cid))
  }

  /** A reader has got a damaged block below this root. The tracker repairs a pin; other blocks are repaired here. */
  damagedOnRead(block: CID, root: CID = block): void {
    const { pins, logger } = this.#components
    this.#foundDamage(root, block)
    const repair = async (): Promise<void> => {
      if ((await pins.lookUp([root], {}))[0] !== undefined) return
      this.#damaged.delete(root.toString())
      await this.#blocks.repair(block, 'corrupt', { timeoutMs: REPAIR_MS, signal: undefined })
    }
    repair().catch((err: unknown) => logger.debug('Cannot repair a block', { cid: block.toString(), err }))
  }

  async storeHealth({ signal }: AbortOptions = {}): Promise<IpfsStoreHealth> {
    const [canary] = this.#canaries
    if (canary !== undefined) {
      const [pin] = await this.#components.pins.lookUp([canary.cid], { signal })
      const isLost = pin === undefined || typeof (await this.#blocks.read(canary.cid, signal)) === 'string'
      // This peer may have removed the pin in the meantime.
      if (isLost && this.#canaries.includes(canary)) this.reset()
    }
    const damagedPins = [...this.#damaged.values()]
    return { instance: `kubo-${this.#instance}`, damagedPins, damagedBlocks: this.#damagedBlocks }
  }

  async copies(pins: readonly WantedPin[], options: AbortOptions = {}): Promise<readonly IpfsCopy[]> {
    const arePinned = await this.#arePinned(pins, options)
    const copies: IpfsCopy[] = []
    for (const [at, pin] of pins.entries())
      copies.push(arePinned[at] === true ? await this.#known(pin, options) : { state: 'missing' })
    return copies
  }

  async sizes(...[pins, options]: Parameters<IpfsCopies['sizes']>): ReturnType<IpfsCopies['sizes']> {
    const sizes: (number | undefined)[] = []
    for (const { cid, mode } of pins) sizes.push(await this.#blocks.size(cid, mode, options?.signal))
    return sizes
  }

  async verify(pin: WantedPin, options: VerifyOptions): ReturnType<IpfsCopies['verify']> {
    const [isPinned] = await this.#arePinned([pin], options)
    if (isPinned !== true) return { blocks: 0, repaired: 0, lost: [], copy: { state: 'missing' } }
    return await this.#verify(pin, options)
  }

  async pinPresent(pins: readonly WantedPin[]): Promise<readonly undefined[]> {
    return pins.map(() => undefined)
  }

  async unpinMany(): Promise<boolean> {
    return false
  }

  async restorePins(pins: readonly WantedPin[], { signal }: AbortOptions = {}): Promise<void> {
    const { pins: kuboPins, node } = this.#components
    for (const { cid, mode, name } of pins) {
      // Without a pin, garbage collection may have deleted blocks since the last check.
      const init = { sinceMs: Date.now(), repairTimeoutMs: 0, onDamage: () => this.#checked.clear(), signal }
      const copy = await new KuboVerification(this.#blocks, this.#checked, init).run([cid], mode)
      if (copy !== undefined) await kuboPins.pin(cid, { mode, name, signal }, node)
    }
  }

  async reconciled(): Promise<void> {}

  async #arePinned(pins: readonly WantedPin[], options: AbortOptions): Promise<readonly boolean[]> {
    const found = await this.#components.pins.lookUp(
      pins.map(({ cid }) => cid),
      options,
    )
    return found.map((pin, at) => pin?.mode === 'recursive' || pin?.mode === pins[at]?.mode)
  }

  async #known({ cid, mode }: WantedPin, { signal }: AbortOptions): Promise<IpfsCopy> {
    if (this.#damaged.has(cid.toString())) return { state: 'damaged' }
    const checked = this.#checked.get(cid, mode)
    if (checked !== undefined) {
      this.#offerCanary(cid, checked.bytes)
      return { state: 'complete', ...checked }
    }
    const first = await this.#blocks.read(cid, signal)
    if (typeof first === 'string') {
      this.#foundDamage(cid, cid)
      return { state: 'damaged' }
    }
    this.#offerCanary(cid, first.byteLength)
    return { state: 'complete', bytes: 0, checkedMs: 0 }
  }

  async #verify(
    { cid, mode }: Omit<WantedPin, 'name'>,
    options: Omit<VerificationInit, 'onDamage'>,
  ): ReturnType<IpfsCopies['verify']> {
    const onDamage = (block: CID): void => this.#foundDamage(cid, block)
    const verification = new KuboVerification(this.#blocks, this.#checked, { ...options, onDamage })
    const copy = await verification.run([cid], mode)
    const { blocks, repaired, lost } = verification
    if (copy === undefined) return { blocks, repaired, lost, copy: { state: 'damaged' } }
    if (this.#damaged.delete(cid.toString()) && this.#damaged.size === 0) this.#reported.clear()
    this.#offerCanary(cid, copy.bytes)
    return { blocks, repaired, lost, copy: { state: 'complete', ...copy } }
  }

  /** A dead disk has millions of damaged blocks, so the log gets the 1st, 2nd, 4th, 8th and so on. */
  #foundDamage(pin: CID, block: CID): void {
    const cid = block.toString()
    // Other DAGs may share the block. A retry keeps the results, or it would read the whole pin again.
    if (!this.#damaged.has(pin.toString()) || !this.#reported.has(cid)) this.#checked.clear()
    if (this.#damaged.size < MAX_DAMAGED_LISTED) this.#damaged.set(pin.toString(), pin)
    if (this.#reported.has(cid)) return
    if (this.#reported.size < MAX_DAMAGED_LISTED) this.#reported.add(cid)
    const count = (this.#damagedBlocks += 1)
    if (Number.isInteger(Math.log2(count)))
      this.#components.logger.error('A block of Kubo is damaged or missing; check its disk', { cid, count })
  }

  /** Each health check reads a canary, so a small one is best. But a new repository has the empty directory too. */
  #offerCanary(cid: CID, bytes: number): void {
    if (cid.multihash.code === IDENTITY || bytes <= EMPTY_DIRECTORY_BYTES) return
    if (this.#canaries.some((canary) => canary.cid.equals(cid))) return
    this.#canaries = [...this.#canaries, { cid, bytes }].sort((a, b) => a.bytes - b.bytes).slice(0, MAX_CANARIES)
  }
}
