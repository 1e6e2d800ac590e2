/**
 * An IPFS node in memory, for what a real node cannot do on demand: tests decide when each fetch makes progress, fails
 * or ends. It passes the conformance suite for pins.
 */
import {
  type AddedEntry,
  type AppliedBatch,
  type ApplyOptions,
  type CompleteCopy,
  type DagStat,
  type Fetched,
  type PinToFetch,
  type FetchOptions,
  type IpfsConnector,
  type IpfsCopy,
  IpfsError,
  type IpfsGarbage,
  type IpfsIdentity,
  type IpfsPin,
  type IpfsSibling,
  type IpfsState,
  type IpfsStoreHealth,
  type NodeBatch,
  type OwnCollections,
  type Pin,
  type PinMode,
  type PinToMake,
  type WantedPin,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { raceSignal } from 'race-signal'

import { BUILT_IN_POLICY } from '../../../ipfs-connector/src/built-in/built-in-connector.ts'

interface Fetch {
  readonly finish: () => void
  readonly fail: (error: Error) => void
  readonly options: FetchOptions & PinToFetch
}

export class FakeIpfs implements IpfsConnector {
  readonly pinned = new Map<string, { readonly cid: CID; readonly mode: PinMode }>()
  /** The pins of other users of the node, by CID. */
  readonly foreign = new Map<string, PinMode>()
  readonly fetching = new Map<string, Fetch>()
  /** Fetches and unpins in order: `pin <cid>`, `unpin <cid>`. */
  readonly calls: string[] = []
  /** If false, a fetch waits for `fetching.get(cid).finish()`. */
  immediate = true
  /** CIDs whose content is stored. */
  readonly local = new Set<string>()
  /** CIDs that another node sends at once. */
  readonly available = new Set<string>()
  /** While set, every call throws this error. */
  broken: Error | undefined
  /** The next attempt to fetch one of these CIDs fails. */
  readonly failing = new Set<string>()
  /** The pins of these CIDs cannot be removed. */
  readonly denied = new Set<string>()
  /** The size of content, by CID. Other content has one byte. */
  readonly bytes = new Map<string, number>()
  /** `ownPins` waits for this. */
  mayList: Promise<void> | undefined
  siblings: readonly IpfsSibling[] = []
  nodeId = 'ipfs'
  isAlone = false
  policy = BUILT_IN_POLICY
  /** Undefined: each start of the tracker compares all pins. */
  pinChanges: IpfsStoreHealth['pinChanges']
  /** The highest number of pins that were fetched at the same time. */
  mostFetching = 0
  /** Never collects by itself. Undefined: as a Kubo. */
  ownCollections: OwnCollections | undefined = {
    refuse: async () => {},
    next: ({ signal }) => raceSignal(new Promise(() => {}), signal),
    async run() {},
  }

  async apply({ pins = [], unpins = [], fetches = [] }: NodeBatch, options: ApplyOptions = {}): Promise<AppliedBatch> {
    const pinned = pins.length === 0 ? [] : await this.pinStored(pins)
    const unpinned = unpins.length === 0 ? [] : await this.unpin(unpins)

    if (fetches.length > 0 && options.speculativeBytes === undefined) {
      return { pinned, unpinned, fetched: this.fetch(fetches, options) }
    }
    const guessed = fetches.map((pin) =>
      this.#isStored(pin) || this.available.has(pin.cid.toString()) ? this.#pin(pin) : undefined,
    )
    return { pinned, unpinned, fetched: Promise.resolve(guessed) }
  }

  async fetch(pins: readonly PinToFetch[], options: FetchOptions = {}): Promise<readonly Fetched[]> {
    this.#check()
    options.signal?.throwIfAborted()
    const results = await Promise.all(
      pins.map((pin) => this.#fetch(pin, options).catch((err: unknown) => err as IpfsError)),
    )
    options.signal?.throwIfAborted()
    return results
  }

  async pinStored(pins: readonly PinToMake[]): Promise<readonly (CompleteCopy | undefined)[]> {
    await new Promise(setImmediate)
    this.#check()
    return pins.map((pin) => (this.#isStored(pin) ? this.#pin(pin) : undefined))
  }

  async unpin(cids: readonly CID[]): Promise<AppliedBatch['unpinned']> {
    await new Promise(setImmediate)
    this.#check()
    return cids.map(String).map((key) => {
      this.calls.push(`unpin ${key}`)
      if (this.denied.has(key)) return new IpfsError(`${key} is on a denylist`)
      this.pinned.delete(key)
      return this.foreign.has(key) ? 'kept' : 'unpinned'
    })
  }

  async adopt(pins: readonly Omit<WantedPin, 'name'>[]): Promise<readonly boolean[]> {
    return pins.map(({ cid, mode }) => {
      const isAdoptable = this.foreign.get(cid.toString()) === mode && this.foreign.delete(cid.toString())
      if (isAdoptable) this.pinned.set(cid.toString(), { cid, mode })
      return isAdoptable
    })
  }

  async findPins(cids: readonly CID[]): Promise<readonly (IpfsPin | undefined)[]> {
    this.#check()
    return cids.map((cid) => {
      const pin = this.pinned.get(cid.toString())
      const mode = pin?.mode ?? this.foreign.get(cid.toString())
      return mode && { mode, isOwn: pin !== undefined, isAdoptable: this.foreign.has(cid.toString()) }
    })
  }

  async *ownPins(): AsyncIterable<readonly CID[]> {
    await this.mayList
    this.#check()
    yield [...this.pinned.values()].map(({ cid }) => cid)
  }

  async copies(pins: readonly WantedPin[]): Promise<readonly IpfsCopy[]> {
    this.#check()
    return pins.map(({ cid, mode }) => {
      const pin = this.pinned.get(cid.toString())
      const isPinned = pin !== undefined && (pin.mode === 'recursive' || mode === 'direct')
      return isPinned ? { state: 'complete', ...this.#copy(cid) } : { state: 'missing' }
    })
  }

  async stat(cids: readonly CID[]): Promise<readonly DagStat[]> {
    this.#check()
    return cids.map((cid) =>
      this.#isStored({ cid, mode: 'direct' })
        ? { has: 'root', estimatedBytes: this.#copy(cid).bytes }
        : { has: 'nothing' },
    )
  }

  async askOrigins(pins: readonly Pick<Pin, 'cid'>[]): Promise<readonly boolean[]> {
    return pins.map(({ cid }) => this.available.has(cid.toString()))
  }

  async sizes(pins: readonly Pick<WantedPin, 'cid'>[]): Promise<readonly (number | undefined)[]> {
    this.#check()
    return pins.map(({ cid }) => (this.pinned.has(cid.toString()) ? this.#copy(cid).bytes : undefined))
  }

  async verify(pin: WantedPin): ReturnType<IpfsConnector['verify']> {
    const [copy = { state: 'missing' } as const] = await this.copies([pin])
    return { blocks: 1, repaired: 0, lost: [], copy }
  }

  async id(): Promise<IpfsIdentity> {
    this.#check()
    return { id: this.nodeId, addresses: ['/ip4/127.0.0.1/tcp/4001/p2p/ipfs'] }
  }

  async state(): Promise<IpfsState> {
    const store = { instance: 'fake', damagedPins: [], damagedBlocks: 0, pinChanges: this.pinChanges }
    return {
      identity: await this.id(),
      store,
      storage: { usedBytes: this.local.size, freeBytes: 1e12 },
      isAlone: this.isAlone,
    }
  }

  async setSiblings(siblings: readonly IpfsSibling[]): Promise<void> {
    this.siblings = siblings
  }

  async neighbours(): Promise<readonly string[]> {
    return ['neighbour']
  }

  async storedBytes(pins: readonly unknown[]): Promise<readonly number[]> {
    return pins.map(() => 0)
  }

  async overlap(): Promise<readonly never[]> {
    return []
  }

  async collectGarbage(): Promise<IpfsGarbage> {
    return { blocks: 0, cids: [], freedBytes: 0 }
  }

  async stop(): Promise<void> {}
  async reconciled(): Promise<void> {}

  async *add(): AsyncIterable<AddedEntry> {}
  async *blocks(): AsyncIterable<Uint8Array> {}

  async open(): Promise<never> {
    throw new Error('not part of this fake')
  }

  async has(): Promise<never> {
    throw new Error('not part of this fake')
  }

  async publishRecord(): Promise<never> {
    throw new Error('not part of this fake')
  }

  async resolveName(): Promise<never> {
    throw new Error('not part of this fake')
  }

  async resolve(): Promise<never> {
    throw new Error('not part of this fake')
  }

  async #fetch(pin: PinToFetch, options: FetchOptions): Promise<CompleteCopy> {
    const key = pin.cid.toString()
    this.calls.push(`pin ${key}`)
    if (this.failing.delete(key)) throw new IpfsError('it did not work this time')
    if (this.immediate || this.#isStored(pin) || this.available.has(key)) return this.#pin(pin)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.fetching.set(key, { finish: resolve, fail: reject, options: { ...options, ...pin } })
    this.mostFetching = Math.max(this.mostFetching, this.fetching.size)
    options.signal?.addEventListener('abort', () => reject(options.signal?.reason as Error))
    await promise.finally(() => this.fetching.delete(key))
    return this.#pin(pin)
  }

  #isStored({ cid, mode }: Omit<WantedPin, 'name'>): boolean {
    const present = this.pinned.get(cid.toString())?.mode
    return this.local.has(cid.toString()) || present === 'recursive' || present === mode
  }

  #pin({ cid, mode, mayWeaken = false }: PinToMake): CompleteCopy {
    const { mode: present = mode } = this.pinned.get(cid.toString()) ?? {}
    const staysRecursive = present === 'recursive' && !mayWeaken
    this.pinned.set(cid.toString(), { cid, mode: staysRecursive ? present : mode })
    return this.#copy(cid)
  }

  #copy(cid: CID): CompleteCopy {
    return { bytes: this.bytes.get(cid.toString()) ?? 1, checkedMs: Date.now() }
  }

  #check(): void {
    if (this.broken !== undefined) throw this.broken
  }
}
