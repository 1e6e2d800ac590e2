/**
 * Copies the missing blocks of a DAG from other members.
 *
 * Each round asks the source for a manifest of the blocks below the missing ones, and then for those that are not
 * stored. So 4,096 blocks need few round trips, however deep they are, and a new version costs only its changes.
 * Raw roots have no links, so they need no manifest.
 *
 * The source refers blocks that it has sent before to their receiver. So receivers fetch different parts and swap them.
 * If a receiver fails or is slow, the source sends these blocks again.
 */
import type { Connection, Libp2p } from '@libp2p/interface'
import { findEmptyBlock, isBlockOf, multihashKey, RAW } from '@pinset/dag'
import { type Endpoint, textToPeerId } from '@pinset/libp2p'
import { backoffMs, sumBy } from '@pinset/model'
import { release as releaseBuffer } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { raceSignal } from 'race-signal'

import type { Transfer } from '../blockstore/block-store.ts'
import { ChannelError, DagClient } from './dag-client.ts'
import { DagServer, type DagServerComponents, logChannelEnd } from './dag-server.ts'
import { BLOCKS, type Listed, MANIFEST, MAX_CIDS, PROTOCOL, SMALL_BLOCK_BYTES } from './messages.ts'
import type { Release } from './request-window.ts'

/** The length of the first manifest. The next ones are longer if most of their blocks are new. */
const MIN_CIDS = 256
const GROWTH_FACTOR = 16
/** A response has at most this many bytes of blocks and a quarter of the window, or one block. */
const BATCH_BYTES = 1 << 20
const MAX_CHANNELS = 8
/** Channels to one member for one DAG. Each new connection of the member ends a channel. */
const MAX_ATTEMPTS = 3
/** Referred blocks wait this long for the window of the other receiver. Then the source may send them too. */
const REFERRAL_TIMEOUT_MS = 2000
/** Pauses between requests for a block that the other receiver is still fetching, and their limit in total. */
const POLL_BACKOFF = { firstMs: 4, maxMs: 250, factor: 1.5 }
const MAX_PENDING_MS = 120_000
/** Referrals to a member are ignored for this time after its channel has failed. */
const FAILED_MS = 30_000
const ENDED = new Error('the transfer has ended')

export interface DagTransferComponents extends Omit<DagServerComponents, 'isPending'> {
  readonly libp2p: Libp2p
  /** Where this node dials a member. In a peer, this is the entrance of a tunnel. */
  readonly findEndpoint: (member: string) => Endpoint | undefined
}

export interface PullOptions {
  readonly transfer: Transfer
  readonly signal: AbortSignal
  /** Called with the size of each new block. */
  readonly onBlock: (bytes: number) => void
  /** Fetch only the roots themselves. */
  readonly isDirect?: boolean
  /** Ask only the given sources, and give up if one has more than these bytes to send. */
  readonly speculativeBytes?: number | undefined
}

/** `budget` has what is left of `speculativeBytes`. */
type RoundOptions = PullOptions & { readonly budget: { bytes: number } }

type RequestOptions = PullOptions & { readonly acceptsReferrals: boolean; readonly maxBytes?: number }

type Outcome = 'ended' | 'interrupted'

/** The blocks of a request that have not come. */
interface Rest {
  readonly referred: Map<string, Listed[]>
  readonly pending: Listed[]
  readonly failed: Listed[]
  /** They have exceeded `maxBytes`, or are not small. */
  readonly unsent: Listed[]
}

export class DagTransfer {
  readonly #components: DagTransferComponents
  readonly #clients = new Map<string, DagClient>()
  /** The requests to sources, by multihash, until their blocks are in the index. */
  readonly #pending = new Map<string, Promise<unknown>>()

  constructor(components: DagTransferComponents) {
    this.#components = components
  }

  async start(): Promise<void> {
    const { isMember, libp2p, listener, logger, store } = this.#components
    const server = new DagServer({ store, listener, logger, isMember, isPending: (key) => this.#pending.has(key) })
    await libp2p.handle(PROTOCOL, (stream, { remotePeer }) => server.serve(stream, remotePeer.toString()), {
      maxInboundStreams: MAX_CHANNELS,
      maxOutboundStreams: MAX_CHANNELS,
    })
    // After a change of address, the older connections are dead.
    libp2p.addEventListener('connection:open', ({ detail }) => this.#drop(detail.remotePeer.toString()))
    libp2p.addEventListener('connection:close', ({ detail }) => {
      const name = detail.remotePeer.toString()
      if (this.#clients.get(name)?.connection === detail) this.#drop(name)
    })
  }

  /** Closes all channels, by their streams. */
  stop(reason: Error): void {
    for (const { streams } of this.#components.libp2p.getConnections()) {
      for (const stream of streams.filter(({ protocol }) => protocol === PROTOCOL)) stream.abort(reason)
    }
  }

  /** Whether the node is a connected member whose channel has not failed lately. A Kubo has no channel. */
  canPullFrom(peer: string): boolean {
    return this.#client(peer, FAILED_MS) !== undefined
  }

  /**
   * Fetches the missing blocks of DAGs that connected members have. After an abort, the blocks that are on their way
   * are still stored, so that the next attempt does not fetch them again.
   *
   * @param sources - nodes that have the roots. They are asked first. If there are only non-members, nobody is asked.
   * @returns `interrupted` if blocks have come, and a member was disconnected during its transfer.
   */
  async pull(roots: readonly CID[], sources: ReadonlySet<string>, options: PullOptions): Promise<Outcome> {
    const { libp2p, isMember } = this.#components
    if (sources.size > 0 && ![...sources].some(isMember)) return 'ended'

    const others = options.speculativeBytes === undefined ? libp2p.getPeers().map(String) : []
    const members = new Set([...sources, ...others].filter(isMember))
    let hasWorked = false
    let isInterrupted = false
    const onBlock = (bytes: number): void => {
      hasWorked = true
      options.onBlock(bytes)
    }

    for (const member of members) {
      for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
        const outcome = await this.#pullFrom(member, roots, { ...options, onBlock })
        if (outcome === 'complete') return 'ended'
        if (outcome === 'ended') break
        isInterrupted ||= this.#newestConnection(member) === undefined
      }
    }
    return hasWorked && isInterrupted ? 'interrupted' : 'ended'
  }

  /** `interrupted`: the connection has changed. */
  async #pullFrom(member: string, roots: readonly CID[], options: PullOptions): Promise<Outcome | 'complete'> {
    const source = this.#client(member, 0)
    if (source === undefined) return 'ended'

    const ended = new AbortController()
    const signal = AbortSignal.any([options.signal, ended.signal])
    setMaxListeners(0, signal)
    const rounds = { ...options, budget: { bytes: options.speculativeBytes ?? Infinity }, signal }
    try {
      const areRaw = roots.length <= MAX_CIDS && roots.every(({ code }) => code === RAW)
      if (areRaw) return await raceSignal(this.#pullRaw(roots, source, rounds), signal)

      for (let fetched = roots.length; ;) {
        const limit = Math.min(MAX_CIDS, Math.max(MIN_CIDS, fetched * GROWTH_FACTOR))
        const absent = this.#absent(roots, limit / 2, options)
        if (absent.length === 0) return 'complete'
        const round = this.#round(absent, options.isDirect === true ? 0 : limit, source, rounds)
        fetched = await raceSignal(round, signal)
        if (fetched === 0) return 'ended'
      }
    } catch (err) {
      options.signal.throwIfAborted()
      if (!(err instanceof ChannelError)) throw err
      logChannelEnd(this.#components.logger, member, err.cause)
      await options.transfer.flush()
      return this.#newestConnection(member) === source.connection ? 'ended' : 'interrupted'
    } finally {
      ended.abort(ENDED)
    }
  }

  /** Up to `limit` blocks of these DAGs that the store lacks. */
  #absent(roots: readonly CID[], limit: number, { isDirect }: PullOptions): CID[] {
    const { store } = this.#components
    const absent: CID[] = []
    for (const root of roots) {
      if (absent.length >= limit) break
      const isOneBlock = isDirect === true || root.code === RAW
      const cids = isOneBlock ? [root] : store.index.missing(root, limit - absent.length)
      absent.push(...cids.filter((cid) => store.size(cid) === undefined))
    }
    return absent
  }

  /** Fetches one manifest and its new blocks. Returns their number, or 0 if no absent block has come. */
  async #round(absent: readonly CID[], limit: number, source: DagClient, options: RoundOptions): Promise<number> {
    const { store } = this.#components
    const request = { wantsBlocks: false, cids: absent, limit, acceptsReferrals: false, maxBytes: 0 }
    const listed = await source.request(request, ({ message }) => MANIFEST.decode(message))

    // `#fetch` looks each block up again.
    const asked = new Set(absent.map(({ multihash }) => multihashKey(multihash)))
    const wanted = listed.filter(({ cid }) => asked.has(multihashKey(cid.multihash)) || store.size(cid) === undefined)
    // If everything is new, a long manifest saves the pause between two rounds.
    if (limit === MIN_CIDS && wanted.length >= limit) return await this.#round(absent, MAX_CIDS, source, options)

    await this.#fetchListed(wanted, source, options)
    return absent.some((cid) => store.size(cid) !== undefined) ? wanted.length : 0
  }

  /** The first response has the small blocks, and the sizes of the others. */
  async #pullRaw(roots: readonly CID[], source: DagClient, options: RoundOptions): Promise<'complete' | 'ended'> {
    const { budget, signal } = options
    const absent = this.#absent(roots, roots.length, options)
    if (absent.length === 0) return 'complete'

    const maxBytes = Math.floor(
      Math.min(absent.length * SMALL_BLOCK_BYTES, BATCH_BYTES, source.window.bytes, budget.bytes),
    )
    if (maxBytes <= 0) return 'ended'

    const onBlock = (bytes: number): void => {
      budget.bytes -= bytes
      source.window.answered(bytes)
      options.onBlock(bytes)
    }
    const unsized = absent.map((cid) => ({ cid, size: 0 }))
    const release = await source.window.acquire(maxBytes, signal)
    const request = { ...options, acceptsReferrals: false, maxBytes, onBlock }
    const { unsent, failed } = await this.#request(unsized, source, request).finally(release)

    await this.#fetchListed(unsent, source, options)
    return failed.length === 0 && this.#notStored(unsent).length === 0 ? 'complete' : 'ended'
  }

  /** Fetches these blocks, or none if they exceed the budget. Afterwards, all blocks of the transfer are stored. */
  async #fetchListed(listed: readonly Listed[], source: DagClient, options: RoundOptions): Promise<void> {
    options.budget.bytes -= bytesOf(listed)
    const wanted = options.budget.bytes < 0 ? [] : listed

    const fetches: Promise<void>[] = []
    const failure = Promise.withResolvers<void>()
    const start = async (): Promise<void> => {
      for (const queue = [...wanted]; queue.length > 0;) {
        const batch = takeBatch(queue, Math.min(BATCH_BYTES, source.window.bytes / 4))
        const release = await source.window.acquire(bytesOf(batch), options.signal)
        fetches.push(this.#fetch(batch, source, release, options).catch(failure.reject))
      }
      await Promise.all(fetches)
    }
    await Promise.race([failure.promise, start()])

    await options.transfer.flush()
  }

  /** Fetches a batch from the source, or from the members to which it refers. */
  async #fetch(batch: readonly Listed[], source: DagClient, release: Release, options: PullOptions): Promise<void> {
    const own: Listed[] = []
    const shared: Listed[] = []
    const others = new Set<Promise<unknown>>()
    for (const block of this.#notStored(batch)) {
      const other = this.#pending.get(multihashKey(block.cid.multihash))
      if (other === undefined) {
        own.push(block)
      } else {
        shared.push(block)
        others.add(other)
      }
    }

    const response = this.#request(own, source, { ...options, acceptsReferrals: true }).finally(release)
    const keys = own.map(({ cid }) => multihashKey(cid.multihash))
    const stored = response
      .then(() => options.transfer.flush())
      .catch(() => {})
      .then(() => keys.forEach((key) => this.#pending.delete(key)))
    for (const key of keys) this.#pending.set(key, stored)

    const { referred } = await response
    await Promise.all([...referred].map(([member, blocks]) => this.#pullReferred(member, blocks, source, options)))

    // Another pin, or an earlier attempt, has requested these blocks.
    await Promise.all(others)
    const rest = this.#notStored(shared)
    if (rest.length > 0) {
      await this.#fetch(rest, source, await source.window.acquire(bytesOf(rest), options.signal), options)
    }
  }

  /** Fetches referred blocks. The source sends those that the member does not send in time. */
  async #pullReferred(
    member: string,
    blocks: readonly Listed[],
    source: DagClient,
    options: PullOptions,
  ): Promise<void> {
    const { signal } = options
    const request = { ...options, acceptsReferrals: false }
    const holder = this.#client(member, FAILED_MS)
    const untilMs = performance.now() + MAX_PENDING_MS
    const failed: Listed[] = []
    let pending = blocks

    for (let polls = 0; performance.now() < untilMs; polls += 1) {
      if (holder === undefined) break
      const [client, release] = await acquireEither(holder, source, bytesOf(pending), signal)
      try {
        const rest = await this.#request(pending, client, request).finally(release)
        if (client === holder) failed.push(...rest.failed)
        pending = rest.pending
      } catch (err) {
        if (client === holder && err instanceof ChannelError) break
        throw err
      }
      if (pending.length === 0) break
      await sleep(backoffMs(polls, POLL_BACKOFF), undefined, { signal })
    }

    failed.push(...pending)
    if (failed.length === 0) return
    const release = await source.window.acquire(bytesOf(failed), signal)
    await this.#request(failed, source, request).finally(release)
  }

  /** Sends one request, and stores the blocks that match their hashes. */
  async #request(
    wanted: readonly Listed[],
    client: DagClient,
    { acceptsReferrals, maxBytes = 0, transfer, onBlock }: RequestOptions,
  ): Promise<Rest> {
    const rest: Rest = { referred: new Map(), pending: [], failed: [], unsent: [] }
    if (wanted.length === 0) return rest

    const request = { wantsBlocks: true, cids: wanted.map(({ cid }) => cid), limit: 0, acceptsReferrals, maxBytes }
    const { body, sizes, referrals, pending, unsentSizes } = await client.request(request, (frame) => ({
      ...BLOCKS.decode(frame.message),
      body: frame.body,
    }))

    const lists = new Map(pending.map((position) => [position, rest.pending]))
    for (const { member, positions } of acceptsReferrals ? referrals : []) {
      const list: Listed[] = []
      rest.referred.set(member, list)
      for (const position of positions) lists.set(position, list)
    }

    let end = 0
    for (const [position, block] of wanted.entries()) {
      const start = end
      end += sizes[position] ?? 0
      const bytes = body.subarray(start, end)
      const list = lists.get(position)
      if (list !== rest.pending) client.window.answered(block.size)
      if (list !== undefined) {
        list.push(block)
      } else if (unsentSizes[position]) {
        rest.unsent.push({ cid: block.cid, size: unsentSizes[position] })
      } else if (maxBytes > 0 && start === end && findEmptyBlock(block.cid) === undefined) {
        // A guessed source often lacks all blocks, which is worth no hash.
        rest.failed.push(block)
      } else if (isBlockOf(block.cid, bytes)) {
        await transfer.put(block.cid, bytes)
        onBlock(bytes.byteLength)
      } else {
        // Bitswap asks for a wrong block again. Then the sender checks its hash, and learns of the damage.
        rest.failed.push(block)
      }
    }

    const reuseBody = (): void => releaseBuffer(body)
    transfer.flush().then(reuseBody, reuseBody)
    return rest
  }

  #notStored(blocks: readonly Listed[]): Listed[] {
    return blocks.filter(({ cid }) => this.#components.store.size(cid) === undefined)
  }

  /** Undefined if the node is no connected member, or if its channel has failed in the last `failedMs`. */
  #client(member: string, failedMs: number): DagClient | undefined {
    if (!this.#components.isMember(member)) return undefined
    const known = this.#clients.get(member)
    if (known !== undefined && !known.isClosed) return known

    // Otherwise each pin would wait for the time limit, although Bitswap may work.
    const pauseMs = known?.isUnreachable === true ? FAILED_MS : failedMs
    if (performance.now() - (known?.failedAtMs ?? -Infinity) < pauseMs) return undefined

    const connection = this.#newestConnection(member)
    const endpoint = this.#components.findEndpoint(member)
    if (connection === undefined || endpoint === undefined) return undefined
    const client = new DagClient(connection, endpoint)
    this.#clients.set(member, client)
    return client
  }

  #newestConnection(member: string): Connection | undefined {
    return this.#components.libp2p.getConnections(textToPeerId(member)).findLast(({ status }) => status === 'open')
  }

  #drop(member: string): void {
    this.#clients.get(member)?.close(new Error('the connection has changed'))
    this.#clients.delete(member)
  }
}

/** Waits for the window of `first`. After `REFERRAL_TIMEOUT_MS`, takes the window that is free first. */
async function acquireEither(
  first: DagClient,
  second: DagClient,
  bytes: number,
  signal: AbortSignal,
): Promise<readonly [DagClient, Release]> {
  const decided = new AbortController()
  const either = AbortSignal.any([signal, decided.signal])
  const { promise, resolve, reject } = Promise.withResolvers<readonly [DagClient, Release]>()
  const take = (client: DagClient, release: Release): void => {
    if (decided.signal.aborted) release()
    else resolve([client, release])
    decided.abort(ENDED)
  }

  const acquire = (client: DagClient): void =>
    void client.window.acquire(bytes, either).then((release) => take(client, release), reject)
  acquire(first)
  const timer = setTimeout(acquire, REFERRAL_TIMEOUT_MS, second)
  try {
    return await promise
  } finally {
    clearTimeout(timer)
    decided.abort(ENDED)
  }
}

/** Removes the first blocks from the queue: at least one, and at most `maxBytes`. */
function takeBatch(queue: Listed[], maxBytes: number): Listed[] {
  let bytes = 0
  let fitting = 0
  for (const { size } of queue) {
    bytes += size
    if (bytes > maxBytes) break
    fitting += 1
  }
  return queue.splice(0, Math.max(1, fitting))
}

function bytesOf(blocks: readonly Listed[]): number {
  return sumBy(blocks, ({ size }) => size)
}
