/**
 * The adapter for a Kubo, which may also have other users. Kubo has no batches, so most methods make one call of its
 * RPC API for each item.
 */
import { checkDagSpace, type DagSpaceComponents } from '@pinset/dag'
import {
  type AbortOptions,
  type BlockImport,
  type CollectGarbageOptions,
  type CompleteCopy,
  type Fetched,
  type PinToFetch,
  type FetchOptions,
  type ImportedBlocks,
  type IpfsAddOptions,
  type IpfsCall,
  type IpfsConnector,
  IpfsError,
  type IpfsGarbage,
  type IpfsIdentity,
  type IpfsResponse,
  type IpfsRpc,
  type IpfsState,
  type IpfsStorage,
  type Logger,
  MAX_GARBAGE_LISTED,
  messageOf,
  type NameRecord,
  type NodePolicy,
  NoSpaceError,
  NotArrivedError,
  NotFoundError,
  type PinMode,
  type PinProgress,
  type ResolveOptions,
  StoppedError,
} from '@pinset/interface'
import { encodeUpload, parseCid } from '@pinset/model'
import { NameResolver } from '@pinset/sources'
import type { CID } from 'multiformats/cid'
import { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import pLimit from 'p-limit'

import type { ConnectorInit } from '../connector-init.ts'
import { type BlockSource, NodeContent } from '../content/node-content.ts'
import { addContent } from '../content/uploads.ts'
import { limitText, NoResponseError, NOT_FOUND, stopped } from '../errors.ts'
import { AdoptedPins } from './adopted-pins.ts'
import { KuboBlockChecks } from './kubo-block-checks.ts'
import { KuboBlocks, PARALLEL_CALLS } from './kubo-blocks.ts'
import { KuboCopies, type KuboCopiesComponents } from './kubo-copies.ts'
import { KuboDisk } from './kubo-disk.ts'
import { HAS_NO_RECORD } from './kubo-error-texts.ts'
import { importFromGateways, readAnywhere } from './kubo-gateways.ts'
import { KuboLeases } from './kubo-leases.ts'
import { findOverlap } from './kubo-overlap.ts'
import { covers, hidesPinNames, KuboPins, tooOldText } from './kubo-pins.ts'
import { KuboSwarm } from './kubo-swarm.ts'
import { importToKubo } from './kubo-uploads.ts'
import { protectWanted } from './kubo-wanted.ts'
import { KuboError, RpcClient } from './rpc-client.ts'
import { StorageLimit } from './storage-limit.ts'
import type { ListDirectory } from './stored-list.ts'
import { VerifiedCopies } from './verified-copies.ts'

export interface KuboConnectorInit extends ConnectorInit {
  /** `http://HOST:PORT`, or the path of a Unix socket. */
  readonly api: string
  /** `bearer:TOKEN`, `TOKEN` or `basic:NAME:PASSWORD`, as in Kubo's `API.Authorizations`. */
  readonly authSecret?: string | undefined
  /** Keeps the lists of adopted pins and of verified copies. Without it, `adopt` fails. */
  readonly directory?: ListDirectory
  readonly logger: Logger
  /** Called when Kubo has sent a damaged block of this pin. */
  readonly onDamage?: (pin: CID) => void
}

interface ProvideSettings {
  readonly Value?: { readonly Enabled?: boolean | null; readonly Strategy?: string | null } | null
}

/** A health check waits this long for the size of the repository. A later result goes into the next check. */
const MEASURE_MS = 2_000
const PARALLEL_FETCHES = 32
/** Addresses that the nodes of other peers cannot use, or that only browsers need. */
const BROWSER_TRANSPORT = /\/(?:webtransport|webrtc-direct|wss?|tls)(?:\/|$)/

export const KUBO_POLICY: NodePolicy = {
  reconcileIntervalMs: 3_600_000,
  maxBackoffFactor: 1,
  isStorageCheap: false,
  hidesPrivatePins: false,
  tracesDamage: false,
  collectsByItself: true,
  collectsDuringFetches: false,
  reportsOversizedFetches: false,
}

export class KuboConnector extends NodeContent implements IpfsConnector, IpfsRpc {
  readonly #parts: KuboCopiesComponents
  readonly #rpc: RpcClient
  readonly #names: NameResolver
  readonly #adopted: AdoptedPins
  readonly #copies: KuboCopies
  readonly #checks: KuboBlockChecks
  readonly #disk: KuboDisk
  readonly #swarm: KuboSwarm
  readonly #onDamage: KuboConnectorInit['onDamage']
  readonly #limit = new StorageLimit(() => this.#storage())
  #measuring: Promise<IpfsStorage | undefined> | undefined
  /** The program that responds, with its version. Undefined before its first response. */
  #agent: string | undefined
  /** Undefined if the node did not respond to the last request for its id. */
  #nodeId: string | undefined
  #isStrategyChecked = false

  /** @throws {InvalidRequestError} when `api` is not an address. */
  constructor(init: KuboConnectorInit) {
    super(init)
    const { api, authSecret, directory, logger, clusterId } = init
    const { responseTimeoutMs, stallMs, abandonedMs } = this.limits
    const rpc = new RpcClient(api, authSecret, responseTimeoutMs)
    this.#rpc = rpc

    const store = { label: 'Kubo', find: this.#findRecords.bind(this), put: this.#putRecord.bind(this) }
    this.#names = new NameResolver({ dns: init.dns, nodeKind: 'kubo' }, store)
    const scope = async (options: AbortOptions): Promise<string> =>
      `${clusterId()}/${this.#nodeId ?? (await this.id(options)).id}`
    this.#adopted = new AdoptedPins(directory, scope)

    const blocks = new KuboBlocks(rpc)
    const pins = new KuboPins(rpc, { adopted: this.#adopted, blocks, clusterId, stallMs })
    const leases = new KuboLeases({ pins, logger }, abandonedMs)
    const verified = new VerifiedCopies(directory, logger)
    this.#parts = { rpc, blocks, pins, leases, verified, logger, stallMs }
    this.#copies = new KuboCopies(this.#parts)
    this.#checks = new KuboBlockChecks(blocks, this.#copies)
    this.#disk = new KuboDisk(rpc)
    this.#swarm = new KuboSwarm(rpc, this.gateways)
    this.#onDamage = init.onDamage
  }

  async stop(): Promise<void> {
    this.#names.stop(stopped())
    this.#rpc.close()
    this.#parts.leases.stop()
    await this.#parts.verified.close()
    await this.#adopted.close()
  }

  // ---- the node ----

  async id({ signal }: AbortOptions = {}): Promise<IpfsIdentity> {
    const { ID, Addresses, AgentVersion } = await this.#rpc
      .value<{ ID: string; Addresses: string[] | null; AgentVersion: string }>('id', { signal })
      .catch((err: unknown) => {
        // A caller that gives up for a reason of its own says nothing about the node.
        const isCancelled = signal?.aborted === true && (signal.reason as Error).name !== 'TimeoutError'
        if (!isCancelled) this.#nodeId = undefined
        throw err
      })

    if (ID !== this.#nodeId) {
      this.#copies.reset()
      this.#isStrategyChecked = false
    }
    this.#nodeId = ID
    this.#parts.verified.nodeId = ID
    if (AgentVersion !== this.#agent) this.#greet(AgentVersion)

    const addresses = (Addresses ?? []).filter((address) => !BROWSER_TRANSPORT.test(address))
    return { id: ID, addresses, directAddresses: addresses, servesEverybody: true }
  }

  async state(options: AbortOptions = {}): Promise<IpfsState> {
    const identity = await this.id(options)
    if (!this.#isStrategyChecked) await this.#checkStrategy(options)
    const store = await this.#copies.storeHealth(options)
    const faults = await this.#disk.check()

    this.#measuring ??= this.#storage().catch(() => undefined)
    const measuring = this.#measuring
    const storage = await Promise.race([measuring, sleep(MEASURE_MS, 'late' as const, { ref: false })])
    if (storage === 'late') return { identity, store, storage: undefined, ...faults }

    if (this.#measuring === measuring) this.#measuring = undefined
    return { identity, store, storage, ...faults }
  }

  readonly resolveName: IpfsConnector['resolveName'] = (path, options) => this.#names.resolve(path, options)
  readonly publishRecord: IpfsConnector['publishRecord'] = (record, options) => this.#names.publish(record, options)
  readonly neighbours: IpfsConnector['neighbours'] = (options) => this.#swarm.neighbours(options)
  readonly setSiblings: IpfsConnector['setSiblings'] = (nodes, options) => this.#swarm.setSiblings(nodes, options)

  async collectGarbage(options: CollectGarbageOptions = {}): Promise<IpfsGarbage> {
    return await protectWanted(this.#parts, () => this.#deleteUnpinned(options), options)
  }

  async #deleteUnpinned(options: AbortOptions): Promise<IpfsGarbage> {
    const usedBytes = async (): Promise<number> => (await this.#storage(options)).usedBytes
    const before = await usedBytes()

    const cids: CID[] = []
    let blocks = 0
    const call = { query: { 'stream-errors': true }, worksSilently: true, signal: options.signal }
    const lines = this.#rpc.values<{ Key?: { '/': string }; Error?: string }>('repo/gc', call)
    let failure: string | undefined
    try {
      for await (const { Key, Error: error } of lines) {
        failure ??= error
        if (Key === undefined) continue
        blocks += 1
        if (cids.length < MAX_GARBAGE_LISTED) cids.push(parseCid(Key['/']))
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

  async call(request: IpfsCall): Promise<IpfsResponse> {
    const response = await this.#rpc.forward(request)
    if (request.command.startsWith('block/rm')) this.forgetBlocks()
    return response
  }

  // ---- pins ----

  readonly policy = KUBO_POLICY
  readonly copies: IpfsConnector['copies'] = (pins, options) => this.#copies.copies(pins, options)
  readonly verify: IpfsConnector['verify'] = (pin, options) => this.#copies.verify(pin, options)
  readonly askOrigins: IpfsConnector['askOrigins'] = (pins, options) => this.#swarm.askOrigins(pins, options)
  readonly reconciled: IpfsConnector['reconciled'] = async () => this.#parts.leases.allowRemovals()

  readonly ownPins: IpfsConnector['ownPins'] = (options = {}) =>
    this.#parts.pins.ownPins((wrapper) => this.#parts.leases.found(wrapper), options)

  readonly findPins: IpfsConnector['findPins'] = (cids, options = {}) =>
    this.#checkPinNames(options).then(() => this.#parts.pins.find(cids, options))

  readonly adopt: IpfsConnector['adopt'] = (pins, options = {}) =>
    this.#checkPinNames(options).then(() => this.#parts.pins.adopt(pins, options))

  readonly stat: IpfsConnector['stat'] = (cids, options = {}) => this.#copies.stat(cids, options)
  readonly sizes: IpfsConnector['sizes'] = (pins, options = {}) => this.#copies.sizes(pins, options)
  readonly overlap: IpfsConnector['overlap'] = (roots, options) => findOverlap(this.#parts.blocks, roots, options)

  readonly storedBytes: IpfsConnector['storedBytes'] = (pins, options) =>
    pLimit(PARALLEL_CALLS).map(pins, async (pin) => {
      let total = 0
      for await (const { bytes } of this.#parts.blocks.stored(pin, options?.signal)) total += bytes.byteLength
      return total
    })

  readonly apply: IpfsConnector['apply'] = async ({ pins = [], unpins = [], fetches = [] }, options = {}) => {
    const pinned = pins.length === 0 ? [] : await this.#copies.pinStored(pins, options)
    const unpinned = unpins.length === 0 ? [] : await this.#copies.unpin(unpins, options)

    if (options.speculativeBytes === undefined) return { pinned, unpinned, fetched: this.#fetch(fetches, options) }
    return { pinned, unpinned, fetched: Promise.resolve(await this.#copies.pinStored(fetches, options)) }
  }

  /** Kubo asks all its neighbours, so `holderNodes` only spares the gateways. */
  async #fetch(pins: readonly PinToFetch[], options: FetchOptions): Promise<readonly Fetched[]> {
    const failed = new AbortController()
    const signal = AbortSignal.any([failed.signal, ...(options.signal ? [options.signal] : [])])
    const report = this.#sumProgress(pins, { ...options, signal })

    const fetched = await pLimit(PARALLEL_FETCHES).map(pins, async (pin, at) => {
      try {
        const onProgress = (progress: PinProgress): void => report(at, progress)
        return await this.#fetchOne(pin, { ...options, onProgress }, signal)
      } catch (err) {
        if (err instanceof NoResponseError || err instanceof StoppedError) failed.abort(err)
        signal.throwIfAborted()
        const isTyped = err instanceof NoSpaceError || err instanceof NotArrivedError || err instanceof IpfsError
        return isTyped ? err : new IpfsError(messageOf(err), { cause: err })
      }
    })

    await this.#parts.verified.flush()
    return fetched
  }

  // ---- content ----

  readonly add: IpfsConnector['add'] = (entries, options) =>
    addContent(
      (upload) => this.#import({ ...upload, sections: this.#limit.upload(upload.sections) }, options),
      entries,
      options,
    )

  readonly has: IpfsConnector['has'] = (cids, options = {}) =>
    options.checkedWithinMs === undefined ? this.#parts.blocks.has(cids, options) : this.#checks.check(cids, options)

  async resolve(path: string, options: ResolveOptions = {}): Promise<CID> {
    if (/^\/?ipns[:/]/u.test(path)) return await this.resolve((await this.resolveName(path, options)).path, options)

    const { origins = [], signal } = options
    if (origins.length > 0 && path.startsWith('/ipfs/')) {
      return await this.walk(path.split('/').filter(Boolean).slice(1), options)
    }

    const call = { query: { arg: path }, idleTimeoutMs: this.limits.stallMs, idleHint: NOT_FOUND, signal }
    const { Path } = await this.#rpc.value<{ readonly Path: string }>('resolve', call)
    const [, , cid = '', ...rest] = Path.split('/')
    if (rest.length > 0) throw new NotFoundError(`${path} is a value inside of a block, which has no CID of its own`)
    return parseCid(cid)
  }

  protected readonly readChecked: BlockSource = (cids, options) => {
    const onDamaged = (block: CID): void => {
      this.#copies.damagedOnRead(block, options.pin)
      if (options.pin !== undefined) this.#onDamage?.(options.pin)
      options.onDamaged?.(block)
    }
    return this.#parts.blocks.stream(cids, { ...options, onDamaged })
  }

  async #import(upload: BlockImport, { onPartLease }: IpfsAddOptions = {}): Promise<ImportedBlocks> {
    if (upload.expectedBytes !== undefined) await this.#limit.admitUpload(upload.expectedBytes)
    const sections = this.#checks.beforeImport(upload.sections, upload.signal)
    return await importToKubo(this.#parts, { ...upload, sections }, onPartLease)
  }

  async #findRefusal(pin: PinToFetch, signal: AbortSignal): Promise<NoSpaceError | undefined> {
    const node: DagSpaceComponents = {
      measureUnlessFits: (bytes) => this.#limit.measureUnlessFits(bytes),
      has: (cids) => this.has(cids, { signal }),
      read: (cid) => readAnywhere(this.#parts, this.gateways, { ...pin, cid }, signal),
    }
    return pin.size && (await checkDagSpace(node, pin.cid, pin.size)).refusal
  }

  async #fetchOne(pin: PinToFetch, options: FetchOptions, signal: AbortSignal): Promise<CompleteCopy> {
    const { holderNodes = [], onProgress, onSearch } = options
    const { cid, mode, name, origins = [] } = pin
    const { pins } = this.#parts
    signal.throwIfAborted()

    const originErrors: string[] = []
    const onFailure = (reason: string): void => {
      originErrors.push(reason)
      onSearch?.(originErrors.join('; '))
    }
    this.#swarm.dialOrigins(origins, onFailure)

    const pinStored = async (as: PinMode): Promise<unknown> =>
      (await this.#copies.pinStored([{ cid, mode: as, name, mayWeaken: as !== mode }], { isThorough: true, signal }))[0]
    let before: PinMode | undefined

    return await this.#limit.pin({
      run: async (running) => {
        const fetching = { onProgress, originErrors, signal: running }
        // Each member has the first block of a shard, so this says nothing about its other blocks.
        const isAtMember = holderNodes.length > 0 && pin.shardOf === undefined
        const failures = isAtMember ? [] : await importFromGateways(this.#parts, this.gateways, pin, fetching)
        for (const failure of failures) onFailure(failure)
        return await this.#copies.fetch(pin, fetching)
      },
      isPinned: async () => {
        const [found] = await pins.findAnchors([{ cid }], { signal })
        before = found
        return covers(found, mode)
      },
      pinStored: () => pinStored(mode),
      undo: async () => {
        if (before !== undefined) {
          await pinStored(before)
          return
        }

        const [result] = await this.#copies.unpin([cid], { signal })
        if (result instanceof Error) throw result
      },
      expectedBytes: pin.size?.knownBytes ?? pin.size?.estimatedBytes,
      hasFirstBlock: async (running) => (await this.has([cid], { blocks: true, signal: running })).every(Boolean),
      findRefusal: (running) => this.#findRefusal(pin, running),
      signal,
    })
  }

  /** Returns a function that takes the progress of one pin, and reports the sum. */
  #sumProgress(pins: readonly PinToFetch[], options: FetchOptions): (at: number, progress: PinProgress) => void {
    const { onProgress, signal } = options
    const latest = new Map<number, PinProgress>()
    const sum = { blocks: 0, bytes: 0 }
    let single = pins.length === 1 && onProgress !== undefined ? pins[0] : undefined
    let totalBytes: number | undefined

    return (at, progress) => {
      // Ask for the size when the second block arrives. Pins that are complete at once do not need it.
      if (single !== undefined && sum.blocks > 0 && progress.blocks > 1) {
        void this.#declaredBytes(single.cid, signal).then((bytes) => {
          totalBytes = bytes
        })
        single = undefined
      }

      sum.blocks += progress.blocks - (latest.get(at)?.blocks ?? 0)
      sum.bytes += progress.bytes - (latest.get(at)?.bytes ?? 0)
      latest.set(at, progress)
      onProgress?.({ ...sum, ...(totalBytes !== undefined && { totalBytes }) })
    }
  }

  /** Undefined if the size is not known. Never rejects. */
  async #declaredBytes(cid: CID, signal: AbortSignal | undefined): Promise<number | undefined> {
    const [stat] = await this.stat([cid], { signal }).catch(() => [])
    return stat?.estimatedBytes
  }

  async #storage({ signal }: AbortOptions = {}): Promise<IpfsStorage> {
    const call = { query: { 'size-only': true }, signal }
    const stat = await this.#rpc.value<{ RepoSize?: number; StorageMax?: number }>('repo/stat', call)
    const { RepoSize: usedBytes = 0, StorageMax = Infinity } = stat
    const maxBytes = Math.min(StorageMax, this.limits.maxBytes, Number.MAX_SAFE_INTEGER)
    const setting = maxBytes === this.limits.maxBytes ? undefined : "Kubo's setting Datastore.StorageMax"
    return { usedBytes, freeBytes: Math.max(0, maxBytes - usedBytes), limit: limitText(maxBytes, setting) }
  }

  /** Unlike `name/resolve`, this call has no cache. */
  async #findRecords(name: string, signal: AbortSignal): Promise<Uint8Array[]> {
    return await this.#rpc.value<{ Extra: string }>('routing/get', { query: { arg: `/ipns/${name}` }, signal }).then(
      ({ Extra }) => [Buffer.from(Extra, 'base64')],
      (err: Error) => (err instanceof KuboError && HAS_NO_RECORD.test(err.message) ? [] : Promise.reject(err)),
    )
  }

  /** Unlike `name/put`, old versions of Kubo have this call too. */
  async #putRecord({ name, bytes }: NameRecord, signal: AbortSignal): Promise<void> {
    const boundary = crypto.randomUUID()
    const files = Readable.from([{ path: 'record', content: [bytes] }])
    const body = { contentType: `multipart/form-data; boundary=${boundary}`, bytes: encodeUpload(files, boundary) }
    await this.#rpc.value('routing/put', { query: { arg: `/ipns/${name}` }, body, signal })
  }

  /** Refuses a Kubo that would announce the anchors, but not their content. A Kubo that hides its settings passes. */
  async #checkStrategy({ signal }: AbortOptions): Promise<void> {
    const settings = await this.#rpc
      .value<ProvideSettings>('config', { query: { arg: 'Provide' }, signal })
      .catch((err: unknown) => {
        if (!(err instanceof IpfsError) || err instanceof NoResponseError) throw err
      })

    const strategies = settings?.Value?.Strategy?.split('+') ?? []
    if (settings?.Value?.Enabled !== false && strategies.includes('roots') && !strategies.includes('pinned')) {
      throw new IpfsError(
        'With the strategy "roots", Kubo would not announce the pins of the cluster, because they are indirect. Run `ipfs config Provide.Strategy pinned`, and restart Kubo.',
      )
    }
    this.#isStrategyChecked = true
  }

  /** To an old Kubo, all pins seem to have no name. */
  async #checkPinNames(options: AbortOptions): Promise<void> {
    if (this.#agent === undefined) await this.id(options)
    if (this.#agent !== undefined && hidesPinNames(this.#agent)) throw new IpfsError(tooOldText(this.#agent))
  }

  #greet(agent: string): void {
    const { logger } = this.#parts
    this.#agent = agent
    logger.info('The IPFS node answers', { api: this.#rpc.api, agent })
    logger.warn(
      'Kubo gives private content to every node that asks, and tells others its CIDs; see the page about Kubo in the guide',
    )
    if (hidesPinNames(agent)) logger.error(tooOldText(agent))
  }
}
