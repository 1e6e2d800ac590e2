/**
 * The content that everybody may read: public pins, and the blocks in them.
 *
 * The pinset of this peer has the last word. The IPFS node only names the pins above a block, because it learns of changes later. A refusal reads no
 * block, and asks no other peer or node.
 */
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
  type Pin,
  type Startable,
} from '@pinset/interface'
import { bothVersionsOf, visibilityOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import { type Background, inBackground } from '../background.ts'
import { cidKey } from '../cid-key.ts'

export interface PublicContentComponents {
  readonly consensus: Pick<Consensus, 'events' | 'find' | 'ready' | 'status'>
  readonly access: Pick<IpfsAccess, 'publicPins'>
  readonly content: Pick<IpfsContent, 'open'>
}

const MAX_CACHED_CIDS = 10_000
/** Strangers can ask for any number of unknown CIDs. The IPFS node must still respond to its peer. */
const MAX_NODE_LOOKUPS = 4
/**
 * The empty block. Clients read it to test a gateway (https://specs.ipfs.tech/http-gateways/trustless-gateway/#dedicated-probe-paths).
 * Other identity CIDs need a pin, because a stranger can put any page into them, and links to any block.
 */
const PROBE = cidKey(CID.parse('bafkqaaa'))

export class PublicContent implements Startable {
  readonly #components: PublicContentComponents
  readonly #ends: (() => void)[] = []
  readonly #limit = pLimit(MAX_NODE_LOOKUPS)
  #catchingUp: Background | undefined
  #hasCaughtUp = false
  #isAbsent = false
  /** How much of each CID is public. Each change that may take a right away replaces the map, so a lookup that runs meanwhile fills the old one. */
  #cache = new Map<string, Pin['mode']>()

  constructor(components: PublicContentComponents) {
    this.#components = components
  }

  async start(): Promise<void> {
    const { consensus } = this.#components
    const invalidate = (): void => void (this.#cache = new Map())
    const onStatus = ({ relation, isLeftBehind }: ClusterStatus): void => {
      this.#isAbsent = relation === 'removed' || isLeftBehind
      if (this.#isAbsent) invalidate()
    }
    this.#ends.push(
      consensus.events.on('pin:apply', ({ changes }) => {
        if (changes.some((each) => each.kind !== 'pin' || !each.isNew)) invalidate()
      }),
      consensus.events.on('snapshot:install', invalidate),
      consensus.events.on('status:change', onStatus),
    )
    onStatus(consensus.status())
    this.#catchingUp = inBackground(async (signal) => {
      await consensus.ready({ signal })
      this.#hasCaughtUp = true
    })
  }

  async stop(): Promise<void> {
    for (const end of this.#ends.splice(0)) end()
    await this.#catchingUp?.stop()
  }

  /**
   * Like `IpfsContent.open`. The reader fails as soon as `root` is no longer public.
   *
   * @throws {NotFoundError} the same error for private, removed and unknown CIDs.
   * @throws {NoLeaderError} for every CID, until this peer has caught up after its start, and after its removal. A pin may have become private.
   * @param options.isSite - also before this peer has caught up. `Domains.resolve` has waited for that as long as it could.
   */
  async open(root: CID, options: OpenOptions & { readonly isSite?: boolean } = {}): Promise<DagReader> {
    let cache = this.#cache
    let mode = await this.#modeOf(root, options)
    const reader = await this.#components.content.open(root, options)
    return {
      getBlock: async (cid) => {
        if (cache !== this.#cache) {
          const current = this.#cache
          mode = await this.#modeOf(root, options)
          cache = current
        }
        if (mode === 'direct' && !cid.toV1().equals(root.toV1())) throw notPublic()
        return await reader.getBlock(cid)
      },
      [Symbol.dispose]: () => reader[Symbol.dispose](),
    }
  }

  async #modeOf(cid: CID, { signal, isSite }: AbortOptions & { readonly isSite?: boolean }): Promise<Pin['mode']> {
    if (!(this.#hasCaughtUp || isSite === true) || this.#isAbsent)
      throw new NoLeaderError('this peer is not up to date; use another peer')
    const cache = this.#cache
    const key = cidKey(cid)
    const cached = key === PROBE ? 'direct' : cache.get(key)
    if (cached !== undefined) return cached

    const own = await this.#publicMode(bothVersionsOf(cid), { signal })
    const above =
      own === 'recursive' ? [] : await this.#limit(() => this.#components.access.publicPins(cid, { signal }))
    const mode = (await this.#publicMode(above, { signal })) === 'recursive' ? 'recursive' : own
    if (mode === undefined) throw notPublic()
    if (cache.size >= MAX_CACHED_CIDS) cache.clear()
    // A new pin above a direct pin makes more public, and keeps the cache.
    if (mode === 'recursive') cache.set(key, mode)
    return mode
  }

  /** The widest mode of the public pins among these CIDs. */
  async #publicMode(cids: readonly CID[], options: AbortOptions): Promise<Pin['mode'] | undefined> {
    if (cids.length === 0) return undefined
    const { records } = await this.#components.consensus.find(cids, options)
    const modes = records.flatMap((record) => (record && visibilityOf(record.pin) === 'public' ? record.pin.mode : []))
    return modes.includes('recursive') ? 'recursive' : modes[0]
  }
}

function notPublic(): NotFoundError {
  return new NotFoundError('no public pin contains this CID')
}
