/**
 * The content that everybody may read: public pins, and the blocks in them.
 *
 * The pinset of this peer decides. The IPFS node and other members only name the pins that contain a block. A refusal
 * does not read the block, and asks nobody outside of the cluster.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import { IDENTITY, MAX_INLINE_BYTES, RAW } from '@pinset/dag'
import {
  type AbortOptions,
  type ClusterStatus,
  type Consensus,
  type DagReader,
  type IpfsAccess,
  type IpfsContent,
  NoLeaderError,
  NO_REVISION,
  NotFoundError,
  type OpenOptions,
  OverloadedError,
  type Pin,
  type PinChange,
  type ReadOptions,
  type Startable,
} from '@pinset/interface'
import { catchUp, type IpfsWatch } from '@pinset/members'
import { bothVersionsOf, cidKey, parseCid } from '@pinset/model'
import { waitBriefly } from '@pinset/resources'
import { LRUCache } from 'lru-cache'
import { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import { readDenylist, watchDenylist } from '../deny/deny-table.ts'
import { MemberSearch, type MemberSearchComponents, type Search } from './member-search.ts'
import type { NodeAccess } from './node-access.ts'
import { changesInternalPin, PublicBlocks } from './public-blocks.ts'
import { PublicModes } from './public-modes.ts'

export interface PublicContentComponents extends MemberSearchComponents {
  readonly consensus: Pick<
    Consensus & ExtensionHost,
    | 'all'
    | 'events'
    | 'followChanges'
    | 'find'
    | 'isDiverged'
    | 'ready'
    | 'state'
    | 'status'
    | 'waitForRevision'
    | 'waitForSync'
  >
  /** Undefined: the node has no index of links, so it cannot name the pin above a block. */
  readonly access: Pick<IpfsAccess, 'publicPins'> | undefined
  /** Undefined without `access`. */
  readonly roots?: Pick<NodeAccess, 'flush' | 'hasDenyRules' | 'settle'> | undefined
  readonly content: Pick<IpfsContent, 'open'>
  readonly watch?: Pick<IpfsWatch, 'check' | 'error'> & Partial<Pick<IpfsWatch, 'instance'>>
  /** Remembers a removal across restarts, although the log of this peer may lack it. */
  readonly removal?: { readonly isRemoved: boolean }
}

/** The public pin that allows a read. */
type Grant = Pick<Pin, 'cid' | 'mode'>

type PublicOpenOptions = OpenOptions & { readonly isWebsite?: boolean }

/** With `max`, each new cache would reserve all its memory. */
const CACHE_LIMIT = { maxSize: 10_000, sizeCalculation: () => 1 }
/** Strangers can ask for any number of unknown CIDs. The IPFS node must still respond to its peer. */
const MAX_NODE_LOOKUPS = 4
/** How long a search waits for the revision of the peer that asks. */
const BEHIND_MS = 1_000
/** A node that is back responds within this time. */
const RECHECK_MS = 50
/**
 * The empty block. Clients read it to test a gateway
 * (https://specs.ipfs.tech/http-gateways/trustless-gateway/#dedicated-probe-paths). Without a pin, other identity CIDs
 * are only served as one block, because a stranger can put any page into them, and links to any block.
 */
const PROBE = parseCid('bafkqaaa')

/** Reads content for visitors without a token, and refuses every block that no public pin contains. */
export class PublicContent implements Startable {
  readonly #components: PublicContentComponents
  readonly #blocks: PublicBlocks
  readonly #modes: PublicModes
  readonly #members: MemberSearch
  readonly #ends: (() => void)[] = []
  readonly #limit = pLimit(MAX_NODE_LOOKUPS)
  readonly #stopped = new AbortController()
  #hasCaughtUp = false
  #isAbsent = false
  #denyChanges = 0
  /**
   * The grant for each CID. Each change that may take a right away replaces the cache, so a lookup that runs meanwhile
   * fills the old one.
   */
  #cache = new LRUCache<string, Grant>(CACHE_LIMIT)

  constructor(components: PublicContentComponents) {
    this.#components = components
    this.#modes = new PublicModes(components, this.#stopped.signal)
    this.#blocks = new PublicBlocks(components, this.#stopped.signal)
    this.#members = new MemberSearch(components)
  }

  async start(): Promise<void> {
    const { consensus } = this.#components
    const invalidate = (): void => {
      this.#cache = new LRUCache(CACHE_LIMIT)
    }
    const onReset = (): void => {
      invalidate()
      this.#blocks.outdate()
    }
    const onChanges = (changes: readonly PinChange[]): void => {
      // A new pin and the report of a copy take no right away.
      if (changes.some(({ before, isReport }) => before !== undefined && isReport !== true)) invalidate()
      if (changes.some(changesInternalPin)) this.#blocks.outdate()
    }
    const onStatus = ({ relation, isLeftBehind }: ClusterStatus): void => {
      this.#isAbsent = relation === 'removed' || isLeftBehind
      if (this.#isAbsent || consensus.isDiverged()) invalidate()
    }

    this.#ends.push(
      consensus.followChanges({ onChanges, onReset }),
      watchDenylist(consensus, () => {
        this.#denyChanges += 1
        this.#blocks.forget()
        this.#modes.forget()
        invalidate()
      }),
      consensus.events.on('status:change', onStatus),
    )
    onStatus(consensus.status())

    // This fails only when the peer stops or has halted.
    consensus.ready({ signal: this.#stopped.signal }).then(
      () => {
        this.#hasCaughtUp = true
      },
      () => {},
    )
  }

  async stop(): Promise<void> {
    for (const end of this.#ends.splice(0)) end()
    this.#stopped.abort(new Error('the peer is stopping'))
    await this.#blocks.walk
  }

  /**
   * Like `IpfsContent.open`. The reader fails as soon as `root` is no longer public.
   *
   * @param options.isWebsite - also open `root` before this peer has caught up, because `Website.resolve` has already
   *   waited for that.
   * @throws {NotFoundError} when no public pin contains `root`. Private, removed and unknown CIDs get the same error.
   * @throws {NoLeaderError} when this peer has not caught up since its start, or was removed: any pin may have become
   *   private. This error also replaces `NotFoundError` while this peer is cut off or behind.
   * @throws {OverloadedError} when the IPFS node of this peer is down. This error also replaces `NotFoundError` while
   *   a member is busy, or reads its internal pins from a Kubo.
   */
  async open(root: CID, options: PublicOpenOptions = {}): Promise<DagReader> {
    if (this.#isNodeDown) await this.#recheckNode()

    let cache = this.#cache
    const denyChanges = this.#denyChanges
    let grant = await this.#grantOf(root, options)
    // A client that fetches block by block asks for the linked blocks next.
    const keepsLinks = this.#components.access === undefined || options.isOneBlock === true
    const reader = await this.#components.content.open(root, options)

    return {
      getBlock: async (cid) => {
        if (cache !== this.#cache) {
          const current = this.#cache
          // A new rule may deny a block between the pin and `root`.
          grant = await this.#grantOf(root, options, denyChanges === this.#denyChanges ? grant : undefined)
          cache = current
        }
        if (grant.mode === 'direct' && !cid.toV1().equals(root.toV1())) throw notPublic()

        const { cid: pin, mode } = grant
        const block = await reader.getBlock(cid)
        if (keepsLinks && mode === 'recursive' && denyChanges === this.#denyChanges) this.#blocks.add(pin, cid, block)
        return block
      },
      [Symbol.dispose]: () => reader[Symbol.dispose](),
    }
  }

  /**
   * A recursive public pin that contains this CID, as far as the IPFS node of this peer shows it.
   *
   * @throws {Error} when no pin was found, but the node has no index of links, or may lack a public pin.
   */
  async parentOf(cid: CID, options: AbortOptions): Promise<CID | undefined> {
    const { roots } = this.#components
    const isNodeCurrent = this.#hasCaughtUp && roots !== undefined && (await roots.flush())
    const { pin } = await this.#searchHere(cid, options)

    if (pin === undefined && !isNodeCurrent) throw new Error('this peer does not know all blocks of its public pins')
    return pin
  }

  /** Responds to the `MemberSearch` of another peer. */
  async search(cids: readonly CID[], { minRevision, signal }: ReadOptions): Promise<readonly Search[]> {
    if (this.#isNodeDown) await this.#recheckNode()
    await waitBriefly(this.#components.consensus.waitForRevision(minRevision ?? NO_REVISION, { signal }), BEHIND_MS)
    return await Promise.all(cids.map((cid) => this.#searchHere(cid, { signal })))
  }

  /** A node with hanging reads still says what is public, and other members send the blocks. */
  get #isNodeDown(): boolean {
    return typeof this.#components.watch?.error === 'string' && this.#components.watch.instance === undefined
  }

  /** @throws {OverloadedError} when the IPFS node is still down, so that nobody waits for it. */
  async #recheckNode(): Promise<void> {
    const { watch } = this.#components
    if (watch !== undefined) await waitBriefly(watch.check(), RECHECK_MS)
    if (this.#isNodeDown) throw new OverloadedError('the IPFS node of this peer does not answer; use another peer')
  }

  /** @param before - the grant of a running read. Its links may have left the cache of `PublicBlocks`. */
  async #grantOf(cid: CID, options: PublicOpenOptions, before?: Grant): Promise<Grant> {
    const { signal, isWebsite, isOneBlock = false } = options
    if (!(this.#hasCaughtUp || isWebsite === true) || this.#isAbsent || this.#components.removal?.isRemoved === true) {
      throw notUpToDate()
    }
    // The state of the others may have a deny rule or a private pin that this state lacks.
    if (this.#components.consensus.isDiverged()) throw notUpToDate()

    if (cid.equals(PROBE) || (isOneBlock && isInlined(cid))) return { cid, mode: 'direct' }
    const earlier = before?.mode === 'recursive' ? [before.cid] : []
    const known = await this.#findGrant(cid, (each) => this.#findKnownPin(each, { signal }, earlier), { signal })
    // A direct pin is enough if the caller follows no links.
    if (known !== undefined && (known.mode === 'recursive' || isOneBlock || cid.code === RAW)) return known

    const isUpToDate = await catchUp(this.#components.consensus, { signal })
    const searches: Search[] = []
    const grant = await this.#findGrant(cid, (each) => this.#searchEverywhere(each, searches, { signal }), { signal })
    if (grant !== undefined) return grant
    if (!isUpToDate) throw notUpToDate()
    throw searches.some(({ isBusy }) => isBusy) ? stillSearching() : notPublic()
  }

  async #findGrant(
    cid: CID,
    findPinAbove: (cid: CID) => Promise<CID | undefined>,
    options: AbortOptions,
  ): Promise<Grant | undefined> {
    const cache = this.#cache
    const cached = cache.get(cidKey(cid))
    if (cached !== undefined) return cached
    if (readDenylist(this.#components.consensus).denies(cid)) throw notPublic()

    const own = await this.#widest(bothVersionsOf(cid), options)
    const above = own?.mode === 'recursive' ? undefined : await findPinAbove(cid)
    const grant: Grant | undefined = above === undefined ? own : { cid: above, mode: 'recursive' }
    // A direct pin is not cached, because a new recursive pin can widen it, and new pins do not clear the cache.
    if (grant?.mode === 'recursive') cache.set(cidKey(cid), grant)
    if (grant !== undefined || cid.code === RAW) return grant

    // Under this codec, the bytes of a public raw block may be links to private blocks.
    const asRaw = await this.#findGrant(CID.createV1(RAW, cid.multihash), findPinAbove, options)
    return asRaw && { ...asRaw, mode: 'direct' }
  }

  /**
   * The first pin that any member finds, so a slow member delays only refusals.
   *
   * @param searches - gets the results.
   */
  async #searchEverywhere(cid: CID, searches: Search[], options: AbortOptions): Promise<CID | undefined> {
    const found = Promise.withResolvers<CID>()
    const all = [this.#searchHere(cid, options), ...this.#members.ask(cid)].map(async (searching) => {
      const search = await searching
      searches.push(search)
      const pin = search.pin && (await this.#findRecursive([search.pin], options))
      if (pin !== undefined) found.resolve(pin)
    })
    return await Promise.race([found.promise, Promise.all(all).then(() => undefined)])
  }

  /** Also finds a pin that is so new that the IPFS node, or the last walk, lacks it. */
  async #searchHere(cid: CID, options: AbortOptions): Promise<Search> {
    const { access, roots } = this.#components
    const pin = await this.#findKnownPin(cid, options)
    if (pin !== undefined) return { pin }

    await (access === undefined ? this.#blocks.walkInternalPins() : roots?.settle())
    return { isBusy: this.#blocks.walk !== undefined, pin: await this.#findKnownPin(cid, options) }
  }

  /**
   * A recursive public pin that contains this CID.
   *
   * @param earlier - pins that are known to contain it.
   */
  async #findKnownPin(cid: CID, options: AbortOptions, earlier: readonly CID[] = []): Promise<CID | undefined> {
    const { access } = this.#components
    const remembered = await this.#findRecursive([...this.#blocks.pinsAbove(cid), ...earlier], options)
    if (remembered !== undefined || access === undefined) return remembered

    // With older rules, the node may name a pin above a denied block, and the cache would keep it.
    if ((await this.#components.roots?.hasDenyRules()) === false) throw stillSearching()
    return await this.#findRecursive(await this.#limit(() => access.publicPins(cid, options)), options)
  }

  async #findRecursive(pins: readonly CID[], options: AbortOptions): Promise<CID | undefined> {
    const grant = await this.#widest(pins, options)
    return grant?.mode === 'recursive' ? grant.cid : undefined
  }

  /** The public pin with the widest mode among these CIDs. */
  async #widest(cids: readonly CID[], options: AbortOptions): Promise<Grant | undefined> {
    if (cids.length === 0) return undefined

    const { records } = await this.#components.consensus.find(cids, options)
    const grants: Grant[] = []
    for (const record of records.filter((each) => each !== undefined)) {
      const mode = await this.#modes.find(record, options)
      if (mode !== undefined) grants.push({ cid: record.pin.cid, mode })
    }
    return grants.find(({ mode }) => mode === 'recursive') ?? grants[0]
  }
}

function isInlined({ multihash }: CID): boolean {
  return multihash.code === IDENTITY && multihash.size <= MAX_INLINE_BYTES
}

function stillSearching(): OverloadedError {
  return new OverloadedError('this peer is searching its public pins; repeat the request later')
}

function notUpToDate(): NoLeaderError {
  return new NoLeaderError('this peer is not up to date; use another peer')
}

function notPublic(): NotFoundError {
  return new NotFoundError('no public pin contains this CID')
}
