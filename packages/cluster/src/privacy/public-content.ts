/**
 * The content that everybody may read: public pins, and the blocks in them.
 *
 * The pinset of this peer decides. The IPFS node learns of changes later, so it only names the pins that contain a block. A refusal does not
 * read the block, and asks no other peer or node.
 */
import { RAW } from '@pinset/dag'
import {
  type AbortOptions,
  type ClusterStatus,
  type Consensus,
  type DagReader,
  type IpfsAccess,
  type IpfsContent,
  NoLeaderError,
  NotFoundError,
  type OpenOptions,
  OverloadedError,
  type Pin,
  type Startable,
} from '@pinset/interface'
import { bothVersionsOf, cidKey, visibilityOf } from '@pinset/model'
import { LRUCache } from 'lru-cache'
import { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import { PublicBlocks, type WalkLimits } from './public-blocks.ts'
import type { PublicRoots } from './public-roots.ts'

export interface PublicContentComponents {
  readonly consensus: Pick<Consensus, 'denylist' | 'events' | 'find' | 'ready' | 'state' | 'status'>
  /** Undefined: the node has no index of links, so this peer walks the public pins. */
  readonly access: Pick<IpfsAccess, 'publicPins'> | undefined
  /** Undefined without `access`. */
  readonly roots?: Pick<PublicRoots, 'flush'> | undefined
  readonly content: Pick<IpfsContent, 'open'>
  /** Remembers a removal across restarts, although the log of this peer may lack it. */
  readonly removal?: { readonly isRemoved: boolean }
}

/** The public pin that allows a read. */
type Grant = Pick<Pin, 'cid' | 'mode'>

interface Search {
  readonly grant?: Grant | undefined
  /** A walk runs, and may still find a grant. This is the same for all CIDs. */
  readonly isSearching?: boolean
}

/** With `max`, each new cache would reserve all its memory. */
const CACHE_LIMIT = { maxSize: 10_000, sizeCalculation: () => 1 }
/** Strangers can ask for any number of unknown CIDs. The IPFS node must still respond to its peer. */
const MAX_NODE_LOOKUPS = 4
/**
 * The empty block. Clients read it to test a gateway (https://specs.ipfs.tech/http-gateways/trustless-gateway/#dedicated-probe-paths).
 * Other identity CIDs need a pin, because a stranger can put any page into them, and links to any block.
 */
const PROBE: Grant = { cid: CID.parse('bafkqaaa'), mode: 'direct' }

export class PublicContent implements Startable {
  readonly #components: PublicContentComponents
  readonly #blocks: PublicBlocks
  readonly #ends: (() => void)[] = []
  readonly #limit = pLimit(MAX_NODE_LOOKUPS)
  readonly #stopped = new AbortController()
  #hasCaughtUp = false
  #isAbsent = false
  /** The grant for each CID. Each change that may take a right away replaces the cache, so a lookup that runs meanwhile fills the old one. */
  #cache = new LRUCache<string, Grant>(CACHE_LIMIT)

  constructor(components: PublicContentComponents, limits?: Partial<WalkLimits>) {
    this.#components = components
    this.#blocks = new PublicBlocks(components, limits)
  }

  async start(): Promise<void> {
    const { consensus } = this.#components
    const invalidate = (): void => {
      this.#cache = new LRUCache(CACHE_LIMIT)
      this.#blocks.outdate()
    }
    const onStatus = ({ relation, isLeftBehind }: ClusterStatus): void => {
      this.#isAbsent = relation === 'removed' || isLeftBehind
      if (this.#isAbsent) invalidate()
    }
    this.#ends.push(
      consensus.events.on('pin:apply', ({ changes }) => {
        if (changes.some((each) => each.kind !== 'pin' || !each.isNew)) invalidate()
        else if (changes.some((each) => each.kind === 'pin' && visibilityOf(each.pin) === 'public'))
          this.#blocks.outdate()
      }),
      consensus.events.on('snapshot:install', invalidate),
      consensus.events.on('denylist:change', () => {
        this.#blocks.forget()
        invalidate()
      }),
      consensus.events.on('status:change', onStatus),
    )
    onStatus(consensus.status())
    // This fails only when the peer stops or has halted.
    consensus.ready({ signal: this.#stopped.signal }).then(
      () => (this.#hasCaughtUp = true),
      () => {},
    )
  }

  async stop(): Promise<void> {
    for (const end of this.#ends.splice(0)) end()
    this.#stopped.abort(new Error('the peer is stopping'))
    await this.#blocks.stop()
  }

  /**
   * Like `IpfsContent.open`. The reader fails as soon as `root` is no longer public.
   *
   * @throws {NotFoundError} the same error for private, removed and unknown CIDs.
   * @throws {NoLeaderError} for every CID, until this peer has caught up after its start, and after its removal. A pin may have become private.
   * @throws {OverloadedError} instead of each `NotFoundError`, while this peer searches the public pins of a Kubo.
   * @param options.isSite - also open `root` before this peer has caught up, because `Domains.resolve` has already waited for that.
   */
  async open(root: CID, options: OpenOptions & { readonly isSite?: boolean } = {}): Promise<DagReader> {
    let cache = this.#cache
    let grant = await this.#grantOf(root, options)
    const hasIndex = this.#components.access !== undefined
    const reader = await this.#components.content.open(root, options)
    return {
      getBlock: async (cid) => {
        if (cache !== this.#cache) {
          const current = this.#cache
          grant = await this.#grantOf(root, options, grant)
          cache = current
        }
        if (grant.mode === 'direct' && !cid.toV1().equals(root.toV1())) throw notPublic()
        const { cid: pin, mode } = grant
        const block = await reader.getBlock(cid)
        if (!hasIndex && mode === 'recursive') this.#blocks.add(pin, cid, block)
        return block
      },
      [Symbol.dispose]: () => reader[Symbol.dispose](),
    }
  }

  /** A recursive public pin that contains this CID, as far as the IPFS node of this peer shows it. @throws {Error} when this is not certain. */
  async parentOf(cid: CID, options: AbortOptions): Promise<CID | undefined> {
    const { roots } = this.#components
    const isNodeCurrent = this.#hasCaughtUp && (roots === undefined || (await roots.flush()))
    const { grant } = await this.#pinAbove(cid, undefined, options)
    const isCertain = isNodeCurrent && (roots !== undefined || this.#blocks.isComplete)
    if (grant === undefined && !isCertain) throw new Error('this peer has not read all its public pins')
    return grant?.cid
  }

  /** @param before - the grant of a running read. Its links may have left the cache of `PublicBlocks`. */
  async #grantOf(
    cid: CID,
    { signal, isSite }: AbortOptions & { readonly isSite?: boolean },
    before?: Grant,
  ): Promise<Grant> {
    if (!(this.#hasCaughtUp || isSite === true) || this.#isAbsent || this.#components.removal?.isRemoved === true)
      throw new NoLeaderError('this peer is not up to date; use another peer')
    const cache = this.#cache
    const key = cidKey(cid)
    const cached = cid.equals(PROBE.cid) ? PROBE : cache.get(key)
    if (cached !== undefined) return cached
    if (this.#components.consensus.denylist().denies(cid)) throw notPublic()

    const own = await this.#widest(bothVersionsOf(cid), { signal })
    const { grant = own, isSearching } = own?.mode === 'recursive' ? {} : await this.#pinAbove(cid, before, { signal })
    // Under this codec, the bytes of a public raw block may be links to private blocks.
    if (grant === undefined && cid.code !== RAW)
      return { ...(await this.#grantOf(CID.createV1(RAW, cid.multihash), { signal, isSite: true })), mode: 'direct' }
    if (grant === undefined) throw isSearching ? stillSearching() : notPublic()
    // A direct pin is not cached, because a new recursive pin can widen it, and new pins do not clear the cache.
    if (grant.mode === 'recursive') cache.set(key, grant)
    return grant
  }

  /** A recursive public pin that contains this CID. */
  async #pinAbove(cid: CID, before: Grant | undefined, options: AbortOptions): Promise<Search> {
    const { access } = this.#components
    const among = async (pins: readonly CID[]): Promise<Grant | undefined> => {
      const grant = await this.#widest(pins, options)
      return grant?.mode === 'recursive' ? grant : undefined
    }
    if (access !== undefined) return { grant: await among(await this.#limit(() => access.publicPins(cid, options))) }
    const known = await among([...this.#blocks.pinsAbove(cid), ...(before?.mode === 'recursive' ? [before.cid] : [])])
    if (known !== undefined) return { grant: known }
    await this.#blocks.refresh()
    return { isSearching: this.#blocks.isWalking, grant: await among(this.#blocks.pinsAbove(cid)) }
  }

  /** The public pin with the widest mode among these CIDs. */
  async #widest(cids: readonly CID[], options: AbortOptions): Promise<Grant | undefined> {
    if (cids.length === 0) return undefined
    const { consensus } = this.#components
    const allowed = cids.filter((cid) => !consensus.denylist().denies(cid))
    const { records } = await consensus.find(allowed, options)
    const pins = records.flatMap((record) => (record && visibilityOf(record.pin) === 'public' ? record.pin : []))
    const pin = pins.find(({ mode }) => mode === 'recursive') ?? pins[0]
    return pin && { cid: pin.cid, mode: pin.mode }
  }
}

function stillSearching(): OverloadedError {
  return new OverloadedError('this peer is searching its public pins; repeat the request later')
}

function notPublic(): NotFoundError {
  return new NotFoundError('no public pin contains this CID')
}
