/** Controls an IPFS node with Kubo's RPC API: Kubo, or the built-in node. `kubo-pins.ts` handles its pins, and `uploads/` adds content. */
import {
  type AbortOptions,
  type AddedEntry,
  type AddEntry,
  type BlocksOptions,
  type HasOptions,
  type IpfsAccess,
  type IpfsAddOptions,
  type IpfsResponse,
  type IpfsCall,
  type IpfsConnector,
  IpfsError,
  type IpfsGarbage,
  type IpfsIdentity,
  type IpfsPin,
  type IpfsPinOptions,
  type IpfsPinState,
  type IpfsRpc,
  type IpfsStat,
  type IpfsStorage,
  type IpfsUnpinOptions,
  type CompleteCopy,
  type IpfsCopies,
  type Logger,
  MAX_GARBAGE_LISTED,
  MAX_NEIGHBOURS_LISTED,
  type MultiaddrText,
  NotFoundError,
} from '@pinset/interface'
import { CID } from 'multiformats/cid'

import { builtInAccess } from './built-in-access.ts'
import { BuiltInCopies } from './built-in-copies.ts'
import { KuboContent } from './kubo-content.ts'
import { KuboCopies } from './kubo-copies.ts'
import { hidesPinNames, KuboPins, NOT_FOUND, tooOldText } from './kubo-pins.ts'
import { RpcClient } from './rpc-client.ts'
import type { RpcCall } from './rpc-client.ts'
import { limitText, StorageLimit } from './storage-limit.ts'
import { hasInIndex, hasInKubo } from './stored-blocks.ts'
import { KuboUploads } from './uploads/kubo-uploads.ts'

export interface KuboConnectorInit {
  /** `http://HOST:PORT`, or the path of a Unix socket. */
  readonly api: string
  /** `bearer:TOKEN`, `TOKEN` or `basic:NAME:PASSWORD`, as in Kubo's `API.Authorizations`. */
  readonly authSecret?: string | undefined
  /** Why the process of the node cannot start, if this is known. */
  readonly startError?: () => string | undefined
  /** The id of the cluster. Null while this peer does not belong to a cluster. */
  readonly clusterId: () => string | null
  readonly logger: Logger
  /** Called when Kubo has sent a damaged block of this pin. The built-in node notices damage itself. */
  readonly onDamage?: (pin: CID) => void
  /** The setting `ipfs.storageMax`. The built-in node has to get it, too. @default no limit */
  readonly maxBytes?: number | undefined
  /** Idle timeout for calls that the node can answer without other nodes. @default 60000 */
  readonly responseTimeoutMs?: number
  /** Idle timeout while the node fetches blocks from other nodes. @default 120000 */
  readonly stallMs?: number
}

const ANSWER_MS = 60_000
const STALL_MS = 120_000
const CONNECT_MS = 15_000
/** Kubo sends nothing while it looks for the blocks to keep. */
const GARBAGE_MS = 24 * 3_600_000
/** Addresses that the nodes of other peers cannot use, or that only browsers need. */
const BROWSER_TRANSPORT = /\/(?:webtransport|webrtc-direct|wss?|tls)(?:\/|$)/

export class KuboConnector implements IpfsConnector, IpfsRpc {
  readonly access: IpfsAccess
  readonly #rpc: RpcClient
  readonly #logger: Logger
  readonly #pins: KuboPins
  readonly #uploads: KuboUploads
  readonly #content: KuboContent
  readonly #kuboCopies: KuboCopies
  readonly #builtInCopies: BuiltInCopies
  readonly #responseTimeoutMs: number
  readonly #stallMs: number
  readonly #maxBytes: number
  readonly #limit = new StorageLimit(() => this.storage())
  #siblings = new Set<string>()
  /** The program that answers, with its version. */
  #agent = ''
  /** The id of the node. Empty if the node did not respond to the last request for it. */
  #nodeId = ''

  /** @throws {InvalidRequestError} when `api` is not an address. */
  constructor({
    api,
    authSecret,
    startError,
    logger,
    clusterId,
    onDamage,
    maxBytes = Infinity,
    responseTimeoutMs = ANSWER_MS,
    stallMs = STALL_MS,
  }: KuboConnectorInit) {
    this.#logger = logger
    this.#maxBytes = maxBytes
    this.#rpc = new RpcClient(api, authSecret, startError)
    this.access = builtInAccess(this.#rpc, (options = {}) => this.#isBuiltIn(options), ANSWER_MS)
    this.#pins = new KuboPins(this.#rpc, { clusterId, isBuiltIn: () => this.#hasBatches, responseTimeoutMs, stallMs })
    const parts = { rpc: this.#rpc, pins: this.#pins, node: this, logger }
    this.#kuboCopies = new KuboCopies(parts, responseTimeoutMs)
    this.#builtInCopies = new BuiltInCopies(parts, responseTimeoutMs)
    this.#uploads = new KuboUploads(
      { rpc: this.#rpc, pins: this.#pins, isBuiltIn: (options) => this.#isBuiltIn(options) },
      { responseTimeoutMs, stallMs },
    )
    this.#content = new KuboContent(this.#rpc, {
      isBuiltIn: (options) => this.#isBuiltIn(options),
      onDamage: (block, pin) => {
        this.#kuboCopies.damagedOnRead(block, pin)
        if (pin !== undefined) onDamage?.(pin)
      },
      responseTimeoutMs,
      stallMs,
    })
    this.#responseTimeoutMs = responseTimeoutMs
    this.#stallMs = stallMs
  }

  async stop(): Promise<void> {
    this.#rpc.close()
  }

  async id(options: AbortOptions = {}): Promise<IpfsIdentity> {
    const { ID, Addresses, AgentVersion } = await this.#respond<{
      readonly ID: string
      readonly Addresses: readonly string[] | null
      readonly AgentVersion: string
    }>('id', {}, options).catch((err: unknown) => {
      // A caller that gives up for a reason of its own says nothing about the node.
      if (options.signal?.aborted !== true || (options.signal.reason as Error).name === 'TimeoutError')
        this.#nodeId = ''
      throw err
    })
    if (ID !== this.#nodeId) this.#kuboCopies.reset()
    this.#nodeId = ID
    if (AgentVersion !== this.#agent) this.#greet(AgentVersion)
    const addresses = (Addresses ?? []).filter((address) => !BROWSER_TRANSPORT.test(address))
    return { id: ID, addresses, ...(!this.#hasBatches && { isKubo: true }) }
  }

  async #isBuiltIn(options: AbortOptions): Promise<boolean> {
    if (this.#agent === '') await this.id(options)
    return this.#hasBatches
  }

  #greet(agent: string): void {
    this.#agent = agent
    this.#logger.info('The IPFS node answers', { api: this.#rpc.api, agent })
    if (this.#isKubo)
      this.#logger.warn(
        'Kubo gives private content to every node that asks, and tells others its CIDs; see the page about Kubo in the guide',
      )
    if (hidesPinNames(agent)) this.#logger.error(tooOldText(agent))
  }

  /** Known after the first `id`. Until then, the connector uses only the commands of Kubo. */
  get #hasBatches(): boolean {
    return this.#agent.startsWith('pinset-ipfs-node/')
  }

  get #copies(): IpfsCopies & Pick<IpfsConnector, 'pin'> {
    return this.#hasBatches ? this.#builtInCopies : this.#kuboCopies
  }

  // ---- pins ----

  async pin(cid: CID, options: IpfsPinOptions): Promise<CompleteCopy> {
    return await this.#withinLimit(cid, options, (signal) => this.#copies.pin(cid, { ...options, signal }))
  }

  async makeDirect(cid: CID, options: AbortOptions & { readonly name: string }): Promise<void> {
    const [state] = await this.statuses([cid], options)
    if (state?.kind !== 'pinned' || state.mode === 'direct' || !state.isOwn) return
    // Kubo cannot do this in one call.
    const change = async (): Promise<void> => {
      await this.unpin(cid, options)
      await this.#copies.pin(cid, { ...options, mode: 'direct' })
    }
    const [isStored] = await this.has([cid], { ...options, blocks: true })
    await (isStored === true ? this.#uploads.protectBlock(cid, change, options) : change())
  }

  /** The built-in node keeps its limit by itself. */
  async #withinLimit<Result>(
    cid: CID,
    options: IpfsPinOptions,
    run: (signal: AbortSignal | undefined) => Promise<Result>,
  ): Promise<Result> {
    if (!this.#isKubo) return await run(options.signal)
    const { mode, name = '', signal } = options
    const query = {
      arg: cid.toString(),
      recursive: mode === 'recursive',
      name: this.#pins.ownName(name),
      offline: true,
    }
    return await this.#limit.pin(
      {
        run,
        isPinned: async () => (await this.statuses([cid], options))[0]?.kind === 'pinned',
        pinStored: () => this.#rpc.value('pin/add', { query, ...this.#patience(options) }),
        undo: async () => void (await this.unpin(cid, options)),
        declaredBytes: async (running) => (await this.stat(cid, { signal: running })).dagBytes,
      },
      { signal },
    )
  }

  get #isKubo(): boolean {
    return this.#agent.startsWith('kubo/')
  }

  async unpin(cid: CID, options?: IpfsUnpinOptions): Promise<'unpinned' | 'kept'> {
    this.#kuboCopies.forget(cid)
    return await this.#pins.unpin(cid, options)
  }

  readonly namedPins: IpfsConnector['namedPins'] = async (cids, options = {}) => {
    if (this.#agent === '') await this.id(options)
    if (hidesPinNames(this.#agent)) throw new IpfsError(tooOldText(this.#agent))
    return await this.#pins.lookUp(cids, options)
  }

  readonly pinPresent: IpfsCopies['pinPresent'] = (pins, options) => this.#copies.pinPresent(pins, options)
  readonly unpinMany: IpfsCopies['unpinMany'] = (cids, options) => this.#copies.unpinMany(cids, options)
  readonly storeHealth: IpfsCopies['storeHealth'] = (options) => this.#copies.storeHealth(options)
  readonly copies: IpfsCopies['copies'] = (pins, options) => this.#copies.copies(pins, options)
  readonly sizes: IpfsCopies['sizes'] = (pins, options) => this.#copies.sizes(pins, options)
  readonly verify: IpfsCopies['verify'] = (pin, options) => this.#copies.verify(pin, options)
  readonly restorePins: IpfsCopies['restorePins'] = (pins, options) => this.#copies.restorePins(pins, options)
  readonly reconciled: IpfsCopies['reconciled'] = (instance, options) => this.#copies.reconciled(instance, options)

  async statuses(cids: readonly CID[], options?: AbortOptions): Promise<readonly IpfsPinState[]> {
    return await this.#pins.statuses(cids, options)
  }

  async *pins(options?: AbortOptions): AsyncGenerator<IpfsPin> {
    for await (const pin of this.#pins.pins(options)) if (!(pin.isUpload && this.#uploads.isInUse(pin.cid))) yield pin
  }

  // ---- content ----

  add(entries: AsyncIterable<AddEntry>, options?: IpfsAddOptions): AsyncGenerator<AddedEntry> {
    return this.#uploads.add(this.#isKubo ? this.#limit.upload(entries) : entries, options)
  }

  async has(cids: readonly CID[], options: HasOptions = {}): Promise<readonly boolean[]> {
    const has = (await this.#isBuiltIn(options)) ? hasInIndex : hasInKubo
    return await has(this.#rpc, cids, { ...options, idleTimeoutMs: this.#responseTimeoutMs })
  }

  readonly open: IpfsConnector['open'] = async (root, options) => this.#content.open(root, options)

  /** Empties the block cache. Call this when content is removed from the pinset, or fewer people may read it. */
  forgetBlocks(): void {
    this.#content.cache.clear()
  }

  async stat(cid: CID, options?: AbortOptions): Promise<IpfsStat> {
    return await this.#content.stat(cid, options)
  }

  blocks(cids: readonly CID[], options?: BlocksOptions): AsyncGenerator<Uint8Array> {
    return this.#content.blocks(cids, options)
  }

  async resolve(path: string, options: AbortOptions = {}): Promise<CID> {
    const { Path } = await this.#rpc.value<{ readonly Path: string }>('resolve', {
      query: { arg: path },
      ...this.#patience(options),
    })
    const [, , cid = '', ...rest] = Path.split('/')
    if (rest.length > 0) throw new NotFoundError(`${path} is a value inside of a block, which has no CID of its own`)
    return CID.parse(cid)
  }

  /** The time limit for calls that may have to fetch blocks. */
  #patience({ signal }: AbortOptions): Pick<RpcCall, 'idleTimeoutMs' | 'idleHint' | 'signal'> {
    return { idleTimeoutMs: this.#stallMs, idleHint: NOT_FOUND, signal }
  }

  // ---- clients of Kubo ----

  async call(request: IpfsCall): Promise<IpfsResponse> {
    const response = await this.#rpc.forward(request)
    if (request.command.startsWith('block/rm')) this.forgetBlocks()
    return response
  }

  // ---- the node ----

  async storage(options: AbortOptions = {}): Promise<IpfsStorage> {
    const { RepoSize: usedBytes = 0, StorageMax = Infinity } = await this.#respond<{
      readonly RepoSize?: number
      readonly StorageMax?: number
    }>('repo/stat', { 'size-only': true }, options)
    const maxBytes = Math.min(StorageMax, this.#maxBytes, Number.MAX_SAFE_INTEGER)
    const setting = maxBytes === this.#maxBytes ? 'the setting ipfs.storageMax' : "Kubo's setting Datastore.StorageMax"
    const isLimited = maxBytes === this.#maxBytes || this.#isKubo
    return {
      usedBytes,
      freeBytes: Math.max(0, maxBytes - usedBytes),
      ...(isLimited && { limit: limitText(maxBytes, setting) }),
    }
  }

  async collectGarbage(options: AbortOptions = {}): Promise<IpfsGarbage> {
    const usedBytes = async (): Promise<number> => (await this.storage(options)).usedBytes
    const before = await usedBytes()
    const cids: CID[] = []
    let blocks = 0
    const lines = this.#rpc.values<{ readonly Key?: { readonly '/': string }; readonly Error?: string }>('repo/gc', {
      query: { 'stream-errors': true },
      idleTimeoutMs: GARBAGE_MS,
      signal: options.signal,
    })
    let failure: string | undefined
    try {
      for await (const { Key, Error: error } of lines) {
        failure ??= error
        if (Key === undefined) continue
        blocks += 1
        if (cids.length < MAX_GARBAGE_LISTED) cids.push(CID.parse(Key['/']))
      }
    } catch (err) {
      // Kubo's last error only says that there were errors.
      if (failure === undefined) throw err
    } finally {
      this.forgetBlocks()
    }
    if (failure !== undefined) throw new IpfsError(`The IPFS node says: ${failure}`)
    // Uploads during the collection make this number too small.
    return { blocks, cids, freedBytes: Math.max(0, before - (await usedBytes())) }
  }

  async neighbours(options: AbortOptions = {}): Promise<readonly string[]> {
    const { Peers } = await this.#respond<{ Peers: readonly { Peer: string }[] | null }>('swarm/peers', {}, options)
    return [...new Set((Peers ?? []).map(({ Peer }) => Peer))].slice(0, MAX_NEIGHBOURS_LISTED)
  }

  async connect(address: MultiaddrText, options: AbortOptions = {}): Promise<void> {
    await this.#connect([address], options)
  }

  async #connect(arg: readonly MultiaddrText[], { signal }: AbortOptions): Promise<void> {
    await this.#rpc.value('swarm/connect', { query: { arg }, idleTimeoutMs: CONNECT_MS, signal })
  }

  /** Compares with the list of the node, because the node forgets it when it restarts. While nothing changes, this costs two calls. */
  async setSiblings(addresses: readonly MultiaddrText[], options: AbortOptions = {}): Promise<void> {
    const siblings = Map.groupBy(addresses, (address) => address.split('/').at(-1) ?? '')
    const left = [...this.#siblings].filter((id) => !siblings.has(id))
    const [{ Peers }, neighbours] = await Promise.all([
      this.#respond<{ Peers: readonly { ID: string; Addrs: string[] }[] | null }>('swarm/peering/ls', {}, options),
      this.neighbours(options),
    ])
    const listed = new Map(
      Peers?.map(({ ID, Addrs }) => [
        ID,
        Addrs.map((at) => `${at}/p2p/${ID}`)
          .toSorted()
          .join(),
      ]),
    )
    const changed = [...siblings].filter(([id, arg]) => listed.get(id) !== arg.toSorted().join())
    this.#siblings = new Set([...left, ...siblings.keys()])
    const results = await Promise.allSettled([
      ...changed.map(([, arg]) => this.#respond('swarm/peering/add', { arg }, options)),
      ...left.map((arg) => this.#respond('swarm/peering/rm', { arg }, options).then(() => this.#siblings.delete(arg))),
    ])
    // Connect now. The node itself would wait 5 seconds, and up to 10 minutes if the other node was away.
    for (const [id, arg] of siblings) if (!neighbours.includes(id)) this.#connect(arg, options).catch(() => {})
    const failed = results.find((result) => result.status === 'rejected')
    if (failed !== undefined) throw failed.reason
  }

  async #respond<Value>(
    command: string,
    query: Readonly<Record<string, string | boolean | readonly string[]>>,
    { signal }: AbortOptions,
  ): Promise<Value> {
    return await this.#rpc.value<Value>(command, { query, idleTimeoutMs: this.#responseTimeoutMs, signal })
  }
}
