/** The adapter for the built-in node. The node has an index and takes batches, so most methods are one call. */
import { carHeader } from '@pinset/dag'
import {
  type AbortOptions,
  type AppliedBatch,
  type BlockImport,
  type CollectGarbageOptions,
  type Consensus,
  type ImportedBlocks,
  type IpfsAccess,
  type IpfsConnector,
  type NameRecord,
  type NodePolicy,
  NotImplementedError,
  type OwnCollections,
  type ResolveOptions,
} from '@pinset/interface'
import { NameResolver, type NameResolverInit } from '@pinset/sources'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import type { ConnectorInit } from '../connector-init.ts'
import { type BlockSource, NodeContent, type SourceOptions } from '../content/node-content.ts'
import { addContent } from '../content/uploads.ts'
import { noCluster, stopped } from '../errors.ts'
import { CallClient, type CallClientInit, type CallOptions } from './call-client.ts'
import type { CallName, CallRequest, CallResult, NodePin, ReadMode } from './calls.ts'
import { readPacks, settlePackReads } from './pack-reads.ts'

export interface BuiltInConnectorInit extends ConnectorInit, CallClientInit, NameResolverInit {
  readonly hasDht?: boolean
  /** Lets the node notice that the peer has started with an older pinset. */
  readonly pinset?: Pick<Consensus, 'position' | 'unapplied'>
}

export const BUILT_IN_POLICY: NodePolicy = {
  reconcileIntervalMs: Infinity,
  maxBackoffFactor: 72,
  isStorageCheap: true,
  hidesPrivatePins: true,
  tracesDamage: true,
  collectsByItself: false,
  collectsDuringFetches: true,
  reportsOversizedFetches: true,
}

/** The longest delay of a timer. */
const MAX_TIMER_MS = 2 ** 31 - 1

export class BuiltInConnector extends NodeContent implements IpfsConnector {
  readonly #client: CallClient
  readonly #names: NameResolver
  readonly #clusterId: () => string | null
  readonly #pinset: BuiltInConnectorInit['pinset']
  #hasSentStartIndex = false
  /** The call `release` that is about to be sent. */
  #nextRelease: { readonly leases: string[]; readonly done: Promise<void> } | undefined

  constructor(init: BuiltInConnectorInit) {
    super(init)
    this.#clusterId = init.clusterId
    this.#pinset = init.pinset
    this.#client = new CallClient(init)
    const find = async (name: string, signal: AbortSignal): Promise<Uint8Array[]> =>
      (await this.#call('findRecords', { name }, { signal })).map((text) => Buffer.from(text, 'base64'))
    const put = ({ name, bytes }: NameRecord, signal: AbortSignal): Promise<void> =>
      this.#call('putRecord', { name, record: Buffer.from(bytes).toString('base64') }, { signal })
    this.#names = new NameResolver(init, init.hasDht === true ? { label: 'the DHT', find, put } : undefined)
  }

  async stop(): Promise<void> {
    this.#names.stop(stopped())
    this.#client.close()
    await settlePackReads()
  }

  // ---- the node ----

  readonly id: IpfsConnector['id'] = (options) => this.#call('id', {}, options)
  readonly resolveName: IpfsConnector['resolveName'] = (path, options) => this.#names.resolve(path, options)
  readonly publishRecord: IpfsConnector['publishRecord'] = (record, options) => this.#names.publish(record, options)
  readonly neighbours: IpfsConnector['neighbours'] = (options) => this.#call('neighbours', {}, options)

  readonly state: IpfsConnector['state'] = async (options) => {
    const lastIndexAtStart = this.#hasSentStartIndex ? undefined : (await this.#pinset?.unapplied())?.lastIndex
    const state = await this.#call('state', { lastIndexAtStart, measuresSpace: options?.measuresSpace }, options)
    this.#hasSentStartIndex = true
    return state
  }

  /**
   * Another built-in node is reached only through its tunnel, so that the rate limit and the removal of a member apply.
   * A Kubo may be unable to use tunnels, so its own addresses are a fallback.
   */
  readonly setSiblings: IpfsConnector['setSiblings'] = async (nodes, options) => {
    const siblings = nodes.map(
      ({ id, tunnel, directAddresses = [] }) => [id, [`${tunnel}/p2p/${id}`, ...directAddresses]] as const,
    )
    await this.#call('setSiblings', { siblings, kubos: options?.kubos ?? [] }, options)
  }

  readonly collectGarbage: IpfsConnector['collectGarbage'] = (options) =>
    this.#call('collectGarbage', {}, options).finally(() => this.forgetBlocks())

  readonly access: IpfsAccess = {
    beginRoots: (options) => this.#call('beginRoots', {}, options),
    resume: (options) => this.#call('resume', {}, options),
    setDenyRows: (rows, options) => this.#call('setDenyRows', { rows }, options),
    publicPins: (cid, options) => this.#call('publicPins', { cid }, options),
    takeSearchRequests: (options) => this.#call('takeSearchRequests', {}, options),
    permitSearch: (cids, options) => this.#call('permitSearch', { cids }, options),
    findUnproven: (pins, options) =>
      this.#call('findUnproven', { pins: pins.map(({ cid, mode }) => ({ cid, mode })) }, options),
    markForeign: (cids, options) => this.#call('markForeign', { cids }, options),
    fetchUnproven: ({ cid, mode, origins }, options) => this.#call('fetchUnproven', { cid, mode, origins }, options),
  }

  // ---- pins ----

  readonly policy = BUILT_IN_POLICY

  readonly findPins: IpfsConnector['findPins'] = (cids, options) =>
    this.#call('findPins', { clusterId: this.#clusterIdOrEmpty, cids }, options)

  readonly copies: IpfsConnector['copies'] = (pins, options) =>
    this.#call('copies', { clusterId: this.#clusterIdOrEmpty, pins: pins.map(toNodePin) }, options)

  readonly apply: IpfsConnector['apply'] = async ({ access, pins = [], unpins = [], fetches = [] }, options = {}) => {
    const { holderNodes = [], speculativeBytes, onProgress, onSearch, signal } = options
    if (this.#clusterIdOrEmpty === '' && pins.length + fetches.length > 0) throw noCluster()

    const applied = Promise.withResolvers<AppliedBatch['pinned']>()
    let reportedBlocks = 0
    let reportedSearch = ''
    const report: CallOptions['onProgress'] = ({ pinned, searched = '', blocks = 0, bytes = 0, ...total }) => {
      if (pinned !== undefined) return applied.resolve(pinned)

      if (searched !== reportedSearch) onSearch?.(searched)
      reportedSearch = searched
      if (blocks !== reportedBlocks) onProgress?.({ blocks, bytes, ...total })
      reportedBlocks = blocks
    }

    const changes = { access, pins: pins.map(toNodePin), unpins, fetches: fetches.map(toFetchedPin) }
    const { stallMs } = this.limits
    const request = {
      ...changes,
      clusterId: this.#clusterIdOrEmpty,
      revision: this.#revision,
      holderNodes,
      speculativeBytes,
      stallMs,
    }
    const fetched = this.#call('apply', request, { signal }, report)
    fetched.catch(applied.reject)
    return { pinned: await applied.promise, unpinned: unpins.map(() => 'unpinned'), fetched }
  }

  async *ownPins(options?: AbortOptions): AsyncGenerator<readonly CID[]> {
    for (let after = 0; ;) {
      const page = await this.#call('ownPins', { clusterId: this.#clusterIdOrEmpty, after }, options)
      if (page.cids.length === 0) return

      after = page.position
      yield page.cids
    }
  }

  /** Nobody else can make pins on this node. */
  readonly adopt: IpfsConnector['adopt'] = async (pins) => pins.map(() => false)

  readonly stat: IpfsConnector['stat'] = (cids, options) => this.#call('stat', { cids, needs: options?.needs }, options)

  readonly askOrigins: IpfsConnector['askOrigins'] = (pins, options) =>
    this.#call('askOrigins', { pins: pins.map(({ cid, origins }) => ({ cid, origins })) }, options)

  readonly sizes: IpfsConnector['sizes'] = (pins, options) =>
    this.#call('sizes', { pins: pins.map(toNodePin) }, options)

  readonly storedBytes: IpfsConnector['storedBytes'] = (pins, options) =>
    this.#call('storedBytes', { pins: pins.map(toNodePin) }, options)

  readonly overlap: IpfsConnector['overlap'] = (cids, options) => this.#call('overlap', { cids }, options)

  readonly verify: IpfsConnector['verify'] = ({ cid, mode }, { onProgress, signal, ...options }) =>
    this.#call('verify', { ...options, clusterId: this.#clusterIdOrEmpty, cid, mode }, { signal }, ({ bytes = 0 }) =>
      onProgress?.({ bytes }),
    )

  readonly recheck: NonNullable<IpfsConnector['recheck']> = (cids, { sinceMs, maxBytesPerSecond, signal }) =>
    this.#call('recheck', { cids, sinceMs, maxBytesPerSecond }, { signal })

  readonly reconciled: IpfsConnector['reconciled'] = (instance, options) =>
    this.#call('reconciled', { instance }, options)

  readonly ownCollections: OwnCollections = {
    next: ({ signal }) => this.#client.call('nextCollection', {}, { idleTimeoutMs: MAX_TIMER_MS, signal }),
    run: (options) => this.#call('runCollection', {}, options),
    refuse: (options) => this.#call('refuseCollection', {}, options),
  }

  // ---- content ----

  readonly add: IpfsConnector['add'] = (entries, options) =>
    addContent((upload) => this.#import(upload), entries, options)

  protected readonly readChecked: BlockSource = (cids, options) => this.#readBlocks(cids, 'checked', options)
  protected override readonly readUnchecked: BlockSource = (cids, options) => this.#readDirectly(cids, options)
  readonly has: IpfsConnector['has'] = (cids, options) =>
    options?.checkedWithinMs === undefined
      ? this.#call('has', { cids, blocks: options?.blocks === true }, options)
      : this.#call('checkBlocks', { cids, sinceMs: Date.now() - options.checkedWithinMs }, options)

  async resolve(path: string, options?: ResolveOptions): Promise<CID> {
    if (/^\/?ipns[:/]/u.test(path)) return await this.resolve((await this.resolveName(path, options)).path, options)

    const [namespace, ...names] = path
      .replace(/^(ipfs|ipns):\/\//u, '/$1/')
      .replace(/^(?!\/)/u, '/ipfs/')
      .split('/')
      .filter((name) => name !== '')
    if (namespace !== 'ipfs' && namespace !== 'ipld') {
      throw new NotImplementedError(
        'the built-in IPFS node has no MFS; give a path that begins with /ipfs/, or let the peer use a Kubo (the setting ipfs.api)',
      )
    }

    return await this.walk(names, options)
  }

  async *#readDirectly(cids: readonly CID[], options: SourceOptions): AsyncGenerator<Uint8Array> {
    const ranges = yield* this.#readBlocks(cids, 'direct', options)
    if (ranges === undefined) return

    const blocks = ranges.map((range, at) => ({ ...range, cid: cids[at] as CID }))
    yield* readPacks(blocks, (group) => this.#readBlocks(group, 'unchecked', options), options)
  }

  #readBlocks(
    cids: readonly CID[],
    mode: ReadMode,
    { waitMs, offline, onlyMembers = false, idleTimeoutMs, signal }: SourceOptions,
  ): ReturnType<CallClient['readBlocks']> {
    return this.#client.readBlocks({ cids, waitMs, offline, onlyMembers, mode }, { idleTimeoutMs, signal })
  }

  /**
   * An abandoned lease ends after a fixed time, also before `reconciled`. This is safe, because the node deletes
   * nothing until then.
   */
  async #import(upload: BlockImport): Promise<ImportedBlocks> {
    const { sections, roots, expectedBytes, isForeign, mayReclaim, signal } = upload
    const { stallMs, abandonedMs } = this.limits
    const request = { lease: randomUUID(), expectedBytes, isForeign, mayReclaim }

    async function* car(): AsyncGenerator<Uint8Array> {
      yield carHeader([])
      yield* sections
    }
    const stats = await this.#client.importBlocks(request, { car: car(), roots }, { idleTimeoutMs: stallMs, signal })

    const end = (): Promise<void> => this.#release(request.lease)
    const abandon = (): void => void setTimeout(() => void end().catch(() => {}), abandonedMs).unref()
    const lease = { roots: roots(), release: () => end().catch(abandon), abandon }
    return { ...stats, lease: lease.roots.length === 0 ? undefined : lease }
  }

  /** The tracker ends many leases at once. They share one call. */
  #release(lease: string): Promise<void> {
    if (this.#nextRelease === undefined) {
      const leases: string[] = []
      const done = Promise.resolve().then(() => {
        this.#nextRelease = undefined
        return this.#call('release', { leases })
      })
      this.#nextRelease = { leases, done }
    }

    this.#nextRelease.leases.push(lease)
    return this.#nextRelease.done
  }

  get #revision(): number | undefined {
    return this.#pinset?.position().revision
  }

  /** The id of the cluster. Without a cluster, it is the empty text, which matches no pin. */
  get #clusterIdOrEmpty(): string {
    return this.#clusterId() ?? ''
  }

  #call<Name extends CallName>(
    name: Name,
    request: CallRequest<Name>,
    { wanted, signal }: CollectGarbageOptions = {},
    onProgress?: CallOptions['onProgress'],
  ): Promise<CallResult<Name>> {
    return this.#client.call(name, request, {
      idleTimeoutMs: this.limits.responseTimeoutMs,
      wanted,
      signal,
      onProgress,
    })
  }
}

/** The caller may pass a pin of the pinset, which has many more fields. */
function toNodePin({ cid, mode, mayWeaken, needsReport, keepsIncomplete }: NodePin): NodePin {
  return { cid, mode, mayWeaken, needsReport, keepsIncomplete }
}

function toFetchedPin({ cid, mode, mayWeaken, needsReport, origins, size, shardOf, visibility }: NodePin): NodePin {
  return { cid, mode, mayWeaken, needsReport, origins, size, shardOf, visibility }
}
