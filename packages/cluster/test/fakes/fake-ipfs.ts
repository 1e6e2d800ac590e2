/** A fake IPFS node. Tests decide when the content of a pin has arrived. */
import type {
  AddedEntry,
  IpfsConnector,
  IpfsGarbage,
  IpfsIdentity,
  IpfsPin,
  IpfsPinOptions,
  IpfsPinState,
  IpfsStorage,
  IpfsCopy,
  IpfsStoreHealth,
  CompleteCopy,
  NamedIpfsPin,
  WantedPin,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

interface Fetch {
  readonly finish: () => void
  readonly fail: (error: Error) => void
  readonly options: IpfsPinOptions
}

export class FakeIpfs implements IpfsConnector {
  readonly pinned = new Map<string, IpfsPin>()
  /** The names of other people's pins, by CID. */
  readonly names = new Map<string, string>()
  readonly fetching = new Map<string, Fetch>()
  /** Calls in order: `pin <cid>`, `unpin <cid>`. */
  readonly calls: string[] = []
  /** If false, a fetch waits for `fetching.get(cid).finish()`. */
  immediate = true
  /** CIDs that are always fetched at once. */
  readonly local = new Set<string>()
  /** While set, every call throws this error. */
  broken: Error | undefined
  /** The next attempt to pin one of these CIDs fails. */
  readonly failing = new Set<string>()
  /** Like the built-in node: `pinPresent` pins the `local` CIDs, and `unpinMany` works. */
  hasBatches = false
  /** The size of content, by CID. Other content has one byte. */
  readonly bytes = new Map<string, number>()
  siblings: readonly string[] = []
  nodeId = 'ipfs'
  #most = 0

  /** The highest number of pins that were fetched at the same time. */
  get mostFetching(): number {
    return this.#most
  }

  async pin(cid: CID, options: IpfsPinOptions): Promise<CompleteCopy> {
    this.calls.push(`pin ${cid.toString()}`)
    if (this.broken !== undefined) throw this.broken
    options.signal?.throwIfAborted()
    const key = cid.toString()
    if (this.pinned.get(key)?.mode === 'recursive') return this.#copy(cid)
    if (this.failing.delete(key)) throw new Error('it did not work this time')
    if (!this.immediate && !this.local.has(key)) {
      const { promise, resolve, reject } = Promise.withResolvers<void>()
      this.fetching.set(key, { finish: resolve, fail: reject, options })
      this.#most = Math.max(this.#most, this.fetching.size)
      options.signal?.addEventListener('abort', () => reject(options.signal?.reason as Error))
      try {
        await promise
      } finally {
        this.fetching.delete(key)
      }
    }
    const isOwn = this.pinned.get(key)?.isOwn ?? true
    this.pinned.set(key, { cid, mode: options.mode, isOwn, isUpload: false })
    return this.#copy(cid)
  }

  async unpin(cid: CID, { isAdopted = false } = {}): Promise<'unpinned' | 'kept'> {
    this.calls.push(`unpin ${cid.toString()}`)
    if (this.broken !== undefined) throw this.broken
    const [pin] = this.#named([cid])
    if (pin?.name === 'own' || (isAdopted && pin?.name === '')) this.pinned.delete(cid.toString())
    return this.pinned.has(cid.toString()) ? 'kept' : 'unpinned'
  }

  async makeDirect(cid: CID): Promise<void> {
    const pin = this.pinned.get(cid.toString())
    if (pin?.isOwn === true) this.pinned.set(cid.toString(), { ...pin, mode: 'direct' })
  }

  async namedPins(cids: readonly CID[]): Promise<readonly (NamedIpfsPin | undefined)[]> {
    if (this.broken !== undefined) throw this.broken
    return this.#named(cids)
  }

  #named(cids: readonly CID[]): readonly (NamedIpfsPin | undefined)[] {
    return cids.map((cid) => {
      const pin = this.pinned.get(cid.toString())
      return pin && { mode: pin.mode, name: pin.isOwn ? 'own' : (this.names.get(cid.toString()) ?? '') }
    })
  }

  async statuses(cids: readonly CID[]): Promise<readonly IpfsPinState[]> {
    if (this.broken !== undefined) throw this.broken
    return cids.map((cid) => {
      const pin = this.pinned.get(cid.toString())
      return pin === undefined ? { kind: 'unpinned' } : { kind: 'pinned', mode: pin.mode, isOwn: pin.isOwn }
    })
  }

  async *pins(): AsyncIterable<IpfsPin> {
    if (this.broken !== undefined) throw this.broken
    yield* this.pinned.values()
  }

  async id(): Promise<IpfsIdentity> {
    if (this.broken !== undefined) throw this.broken
    return { id: this.nodeId, addresses: ['/ip4/127.0.0.1/tcp/4001/p2p/ipfs'] }
  }

  async setSiblings(addresses: readonly string[]): Promise<void> {
    this.siblings = addresses
  }

  async stop(): Promise<void> {}

  async *add(): AsyncIterable<AddedEntry> {}
  async *blocks(): AsyncIterable<Uint8Array> {}
  async connect(): Promise<void> {}

  async neighbours(): Promise<readonly string[]> {
    return ['neighbour']
  }

  async open(): Promise<never> {
    throw new Error('not part of this fake')
  }

  async stat(): Promise<never> {
    throw new Error('not part of this fake')
  }

  async has(): Promise<never> {
    throw new Error('not part of this fake')
  }

  async resolve(): Promise<never> {
    throw new Error('not part of this fake')
  }

  async storage(): Promise<IpfsStorage> {
    return { usedBytes: 0, freeBytes: 0 }
  }

  async collectGarbage(): Promise<IpfsGarbage> {
    return { blocks: 0, cids: [], freedBytes: 0 }
  }

  async storeHealth(): Promise<IpfsStoreHealth> {
    return { instance: 'fake', damagedPins: [], damagedBlocks: 0 }
  }

  async copies(pins: readonly WantedPin[]): Promise<readonly IpfsCopy[]> {
    const states = await this.statuses(pins.map(({ cid }) => cid))
    return states.map((state, at) =>
      state.kind === 'pinned' && (state.mode === 'recursive' || pins[at]?.mode === 'direct')
        ? { state: 'complete', ...this.#copy(pins[at]?.cid) }
        : { state: 'missing' },
    )
  }

  async sizes(pins: readonly Pick<WantedPin, 'cid'>[]): Promise<readonly (number | undefined)[]> {
    if (this.broken !== undefined) throw this.broken
    return pins.map(({ cid }) => (this.pinned.has(cid.toString()) ? (this.bytes.get(cid.toString()) ?? 1) : undefined))
  }

  async verify(pin: WantedPin): ReturnType<IpfsConnector['verify']> {
    const [copy = { state: 'missing' } as const] = await this.copies([pin])
    return { blocks: 1, repaired: 0, lost: [], copy }
  }

  async pinPresent(pins: readonly WantedPin[]): Promise<readonly (CompleteCopy | undefined)[]> {
    if (!this.hasBatches) return pins.map(() => undefined)
    await new Promise(setImmediate)
    return await Promise.all(
      pins.map(async (pin) => (this.local.has(pin.cid.toString()) ? await this.pin(pin.cid, pin) : undefined)),
    )
  }

  async unpinMany(cids: readonly CID[]): Promise<boolean> {
    if (!this.hasBatches) return false
    await new Promise(setImmediate)
    for (const cid of cids) await this.unpin(cid)
    return true
  }

  async restorePins(): Promise<void> {}
  async reconciled(): Promise<void> {}

  #copy(cid: CID | undefined): CompleteCopy {
    return { bytes: this.bytes.get(String(cid)) ?? 1, checkedMs: Date.now() }
  }
}
