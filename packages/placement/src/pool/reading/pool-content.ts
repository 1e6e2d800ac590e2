/**
 * Reads sharded content, and content that the IPFS node of this peer is late with. Blocks from other members go past
 * this node, so it stores none of them.
 */
import { createBlockReader, DagMembers, type GetBlock, writeBlockStream } from '@pinset/dag'
import {
  type AbortOptions,
  type BlocksOptions,
  type Consensus,
  type DagReader,
  type DagStat,
  type HasOptions,
  InvalidRequestError,
  type IpfsContent,
  IpfsError,
  type NodePolicy,
  NotFoundError,
  NotStoredError,
  type OpenOptions,
  type PeerId,
  type ResolveOptions,
  type Rpc,
} from '@pinset/interface'
import { askStat, hasContent, type IpfsWatch, MAX_CIDS_PER_REQUEST, type MemberReports } from '@pinset/members'
import { attempt, bothVersionsOf, isAllocatedTo, isShard, parseCid, splitList, visibilityOf } from '@pinset/model'
import { waitBriefly } from '@pinset/resources'
import { publicOrigins } from '@pinset/sources'
import type { BulkRpc } from '@pinset/tunnel'
import { resolvePath } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'
import { setMaxListeners } from 'node:events'
import { setImmediate } from 'node:timers/promises'

import { CHECK_BLOCKS, READ } from '../calls.ts'
import { type FailoverInit, LATE_MS, readWithFailover, streamUntilLate } from './read-failover.ts'

export interface PoolContentComponents {
  readonly consensus: Pick<Consensus, 'find' | 'hasShards' | 'status'>
  readonly ipfs: Pick<IpfsContent, 'blocks' | 'has' | 'open'> & {
    readonly policy: Pick<NodePolicy, 'hidesPrivatePins'>
  }
  readonly reports: Pick<MemberReports, 'get'>
  readonly watch: Pick<IpfsWatch, 'error' | 'writeError'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly bulk: Pick<BulkRpc, 'download'>
}

/** Another member. Both functions join the calls of one turn of the event loop. */
interface Source {
  /** Rejects unless the member has the block. */
  readonly find: (cid: CID) => Promise<void>
  readonly getBlock: GetBlock
}

const ABSENT = new Error('this member does not have the block')
const CLOSED = new Error('the reader is closed')
/** A disposed reader lets its last responses end, so that their connections can be used again. */
const CLOSE_MS = 100
/** Each single read has a shorter time limit. */
const MAX_WAIT_MS = 600_000
/** An upload does not wait longer for a slow member. It sends the block instead. */
const UPLOAD_WAIT_MS = 5_000
/** A second holder is asked when a member has sent no block for this time. The network may only be slow. */
const MEMBER_LATE_MS = 5_000

/** Reads content like the IPFS node of this peer, but also finds the blocks of shards on other members. */
export class PoolContent implements Omit<IpfsContent, 'resolve'> {
  readonly #components: PoolContentComponents
  readonly #members = new DagMembers()

  constructor(components: PoolContentComponents) {
    this.#components = components
  }

  async open(root: CID, options: OpenOptions = {}): Promise<DagReader> {
    const { ipfs } = this.#components
    if (options.offline === true) return await ipfs.open(root, options)

    const mayBeSpread = options.onlyMembers === true || (await this.#bypassesNode(root, options))
    if (!mayBeSpread) return this.#addFailover(await ipfs.open(root, options), this.#waitsForDisk, options.signal)

    // The node sees none of these links. It would take a piece whose holders are off for foreign content.
    const onlyMembers = options.onlyMembers === true || (await this.#isPrivate(root, options))
    if (onlyMembers && (await this.#mayPublishByReading(root, options))) return await this.openStored(root, options)

    const [stored, online] = await Promise.all([
      this.openStored(root, options),
      ipfs.open(root, { ...options, onlyMembers }),
    ])
    return {
      getBlock: (cid) => stored.getBlock(cid).catch(() => online.getBlock(cid)),
      [Symbol.dispose]() {
        stored[Symbol.dispose]()
        online[Symbol.dispose]()
      },
    }
  }

  /** Reads only what running members store. For any other block, the reader throws a `NotStoredError` at once. */
  async openStored(root: CID, { signal: outer }: AbortOptions = {}): Promise<DagReader> {
    const own = await this.#components.ipfs.open(root, { offline: true, signal: outer })
    const { others, ...reader } = this.#addFailover(own, async () => true, outer)
    return { ...reader, getBlock: (cid) => reader.getBlock(cid).catch(() => others(cid)) }
  }

  async *blocks(cids: readonly CID[], options: BlocksOptions = {}): AsyncGenerator<Uint8Array> {
    const { ipfs, watch } = this.#components
    const { pin = cids[0], offline = false, signal } = options
    if (pin === undefined || offline) return yield* ipfs.blocks(cids, options)

    const mayBeElsewhere = watch.error !== null || (await this.#bypassesNode(pin, options))
    const open = (late: AbortSignal): AsyncIterable<Uint8Array> =>
      ipfs.blocks(cids, { ...options, signal: signal ? AbortSignal.any([signal, late]) : late })
    const rest = mayBeElsewhere ? cids : yield* streamUntilLate(cids, open, this.#waitsForDisk)
    if (rest.length > 0) yield* this.#streamFromAnywhere(pin, rest, options)
  }

  async has(cids: readonly CID[], options: HasOptions = {}): Promise<readonly boolean[]> {
    const { consensus, ipfs } = this.#components
    const { members = false, peer, pinnedCopies, signal } = options
    if (pinnedCopies !== undefined) return await this.#hasPinnedCopies(cids, pinnedCopies, { signal })
    if (peer !== undefined && !consensus.status().members.some(({ peerId }) => peerId === peer)) {
      throw new InvalidRequestError(`${peer} is not a member; \`pinset peers ls\` lists the members`)
    }

    const here = peer === undefined ? await ipfs.has(cids, options) : []
    if (peer === undefined && !members) return here

    const lacking = new Set(cids.filter((_, at) => here[at] !== true))
    const asked = [...lacking]
    const ask = async (peerId: PeerId): Promise<void> => {
      for await (const found of this.#findOnMember(peerId, asked, options)) {
        for (const cid of found) lacking.delete(cid)
      }
    }

    if (peer !== undefined) await ask(peer)
    else await Promise.allSettled(this.listOthers().map(ask))
    signal?.throwIfAborted()
    return cids.map((cid) => !lacking.has(cid))
  }

  /** Resolves a path that the node must not read. Undefined: the node can resolve it. */
  async resolvePastNode(path: string, options: ResolveOptions = {}): Promise<CID | undefined> {
    const [first = '', ...names] = path
      .replace(/^\/?(?:ipfs|ipld):?\/+/u, '')
      .split('/')
      .filter(Boolean)
    const root = attempt(() => parseCid(first))
    if (root === undefined || !(await this.#mayPublishByReading(root, options))) return undefined

    const [isStored] = await this.has([root], { blocks: true, members: true, signal: options.signal })
    if (isStored !== true && !(await this.#isPrivate(root, options))) return undefined

    const { origins = [], allowsPrivate = false, signal } = options
    using reader = await this.open(root, { origins: allowsPrivate ? origins : publicOrigins(origins), signal })
    const missing = (name: string): Error =>
      new NotFoundError(`there is nothing at this path: no file or folder is named "${name}"`)
    return await resolvePath(reader.getBlock, root, names, missing)
  }

  /** The members to ask for blocks. A busy member may not count as reachable, and one that is gone fails at once. */
  listOthers(): readonly PeerId[] {
    const { members, peerId: self } = this.#components.consensus.status()
    return members.flatMap(({ peerId }) => (peerId === self ? [] : peerId))
  }

  /** The other members that can take a part of an upload now. */
  listReachable(): readonly PeerId[] {
    const { members, peerId: self } = this.#components.consensus.status()
    return members.flatMap(({ peerId, reachable }) => (reachable && peerId !== self ? peerId : []))
  }

  async *#streamFromAnywhere(pin: CID, cids: readonly CID[], options: BlocksOptions): AsyncGenerator<Uint8Array> {
    const { within, waitMs, signal } = options
    using reader = await this.open(pin, { waitMs, signal })
    // A node that is down may have the block, so the caller needs its error.
    const isMissing = (err: unknown): boolean => err instanceof IpfsError && this.#components.watch.error === null
    const read = (cid: CID): Promise<Uint8Array | undefined> =>
      reader.getBlock(cid).catch((err: unknown) => (isMissing(err) ? undefined : Promise.reject(err as Error)))

    const allowed = within === undefined ? read : await this.#members.reader(within, cids, read)
    yield* writeBlockStream(cids, allowed, { waitMs: MAX_WAIT_MS, signal })
  }

  /** The result disposes of `own`. Most readers never ask the others, so they prepare nothing for this. */
  #addFailover(
    own: DagReader,
    waitsForDisk: FailoverInit['waitsForDisk'],
    outer: AbortSignal | undefined,
  ): DagReader & Pick<FailoverInit, 'others'> {
    const closed = new AbortController()
    let fromOthers: GetBlock | undefined
    let isDisposed = false

    const others: GetBlock = (cid) => {
      if (isDisposed) return Promise.reject(CLOSED)
      fromOthers ??= this.#readFromOthers(outer ? AbortSignal.any([outer, closed.signal]) : closed.signal)
      return fromOthers(cid)
    }
    const isNodeDown = (): boolean => this.#components.watch.error !== null

    return {
      others,
      getBlock: readWithFailover({ own: own.getBlock, others, waitsForDisk, isNodeDown }),
      [Symbol.dispose]() {
        isDisposed = true
        own[Symbol.dispose]()
        if (fromOthers !== undefined) setTimeout(() => closed.abort(CLOSED), CLOSE_MS).unref()
      },
    }
  }

  /** True unless the node says in time that it lacks this block. */
  readonly #waitsForDisk = async (cid: CID): Promise<boolean> => {
    const asking = this.#components.ipfs.has([cid], { blocks: true }).catch(() => [])
    return !(await waitBriefly(asking, LATE_MS)) || (await asking).every(Boolean)
  }

  /** See `HasOptions.pinnedCopies`. */
  async #hasPinnedCopies(cids: readonly CID[], copies: number, { signal }: AbortOptions): Promise<readonly boolean[]> {
    const { consensus, reports, rpc } = this.#components
    const responses = await Promise.all(
      consensus.status().members.map(({ peerId }) => askStat(rpc, peerId, cids, { needs: 'pin', signal })),
    )

    // A Kubo deletes nothing for an upload, so a count that is too low does no harm among Kubos.
    const hasOnlyKubos = responses.every(({ peerId }) => reports.get(peerId).node?.servesEverybody)
    const silent = responses.filter(({ error }) => error !== undefined)
    const minHolders = hasOnlyKubos ? 1 : Math.max(1, copies - silent.length)
    return cids.map(
      (_, at) => responses.filter(({ results }) => hasContent(results[at], 'direct')).length >= minHolders,
    )
  }

  /** Yields the CIDs that a member has, and then throws if it has not responded for all. */
  async *#findOnMember(peerId: PeerId, cids: readonly CID[], options: HasOptions): AsyncGenerator<readonly CID[]> {
    const { rpc } = this.#components
    const { blocks = false, checkedWithinMs, peer, pin, signal } = options
    if (cids.length === 0) return

    if (checkedWithinMs === undefined) {
      const { results, error } = await askStat(rpc, peerId, cids, { needs: blocks ? 'root' : 'completeness', signal })
      yield cids.filter((_, at) => hasContent(results[at], blocks ? 'direct' : 'recursive'))
      if (error !== undefined) throw error
      return
    }

    const check = peer === undefined ? { ...CHECK_BLOCKS, timeoutMs: UPLOAD_WAIT_MS } : CHECK_BLOCKS
    for (const page of splitList(cids, MAX_CIDS_PER_REQUEST)) {
      const request = { cids: page, checkedWithinMs: Math.max(0, checkedWithinMs), pin }
      const areSound = await rpc.call(peerId, check, request, { signal })
      yield page.filter((_, at) => areSound[at])
    }
  }

  /** Whether missing blocks come from the members directly, so that the node does not store them. */
  async #bypassesNode(root: CID, { signal }: AbortOptions): Promise<boolean> {
    const { consensus, watch } = this.#components
    if (watch.writeError !== undefined || (await this.#mayPublishByReading(root, { signal }))) return true
    if (!consensus.hasShards()) return false

    // A CID without a pin may be inside of a sharded pin. Other clusters ask for single shards.
    const { records } = await consensus.find(bothVersionsOf(root), { signal })
    return records.every((record) => record === undefined || record.pin.placement.kind === 'shards' || isShard(record))
  }

  /** A Kubo gives each block that it reads to everybody. So it must not read what others keep private. */
  async #mayPublishByReading(root: CID, { signal }: AbortOptions): Promise<boolean> {
    const { consensus, ipfs, reports } = this.#components
    if (ipfs.policy.hidesPrivatePins) return false
    if (this.listOthers().every((peerId) => reports.get(peerId).node?.servesEverybody === true)) return false

    // A CID without a pin may be inside of a private pin.
    const { records } = await consensus.find(bothVersionsOf(root), { signal })
    const pins = records.flatMap((record) => (record?.pin.mode === 'recursive' ? record.pin : []))
    return !pins.some((pin) => visibilityOf(pin) === 'public' || isAllocatedTo(pin, consensus.status().peerId))
  }

  async #isPrivate(root: CID, { signal }: AbortOptions): Promise<boolean> {
    const { records } = await this.#components.consensus.find(bothVersionsOf(root), { signal })
    return records.some((record) => record?.pin.visibility === 'private')
  }

  #readFromOthers(signal: AbortSignal): GetBlock {
    setMaxListeners(0, signal)
    const sources = this.listOthers().map((peerId) => this.#createSource(peerId, signal))

    const withFailover = (source: Source): Source => {
      const rest = sources.filter((each) => each !== source)
      const init = {
        own: source.getBlock,
        others: readFromAny(rest, signal),
        waitsForDisk: async () => true,
        isNodeDown: () => false,
      }
      return { ...source, getBlock: readWithFailover(init, MEMBER_LATE_MS) }
    }
    return readFromAny(sources.map(withFailover), signal)
  }

  #createSource(peerId: PeerId, signal: AbortSignal): Source {
    const { bulk, rpc } = this.#components
    let batch: { readonly cids: CID[]; readonly found: Promise<readonly DagStat[]> } | undefined
    const askSoon = async (cids: readonly CID[]): Promise<readonly DagStat[]> => {
      await setImmediate()
      batch = undefined
      return (await askStat(rpc, peerId, cids, { signal })).results
    }

    return {
      async find(cid) {
        if (batch === undefined || batch.cids.length === MAX_CIDS_PER_REQUEST) {
          const cids: CID[] = []
          batch = { cids, found: askSoon(cids) }
        }

        const at = batch.cids.push(cid) - 1
        if (!hasContent((await batch.found)[at], 'direct')) throw ABSENT
      },
      getBlock: createBlockReader({
        request: (cids) => bulk.download(peerId, READ, { cids, unchecked: false }, { signal }),
        requestUnchecked: (cids) => bulk.download(peerId, READ, { cids, unchecked: true }, { signal }),
        unreadable: () => ABSENT,
        broken: () => ABSENT,
      }),
    }
  }
}

/** Neighbouring blocks are usually on the same member, so the last source gets each read first. */
function readFromAny(sources: readonly Source[], signal: AbortSignal): GetBlock {
  let last: Source | undefined

  return async (cid) => {
    const untried = new Set(sources)
    const findNext = (): Promise<Source | undefined> =>
      Promise.any(Array.from(untried, (each) => each.find(cid).then(() => each))).catch(() => undefined)

    for (let source = last ?? (await findNext()); source !== undefined; source = await findNext()) {
      untried.delete(source)
      const block = await source.getBlock(cid).catch(() => undefined)
      last = block && source
      if (block !== undefined) return block
    }

    signal.throwIfAborted()
    throw new NotStoredError(`no running peer stores block ${cid.toString()}`)
  }
}
