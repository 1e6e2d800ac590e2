/**
 * Lists and counts requests. The count comes from the counter of the owner, less the requests that do not fit. So a
 * list without a search reads only its page, and the unfinished pins if their status matters.
 *
 * A client asks for the next page with the time of the last request. So all times here are the unique times of the
 * requests.
 */
import type { PINNING_SERVICE, QueryOf, RequestStatus } from '@pinset/endpoints'
import type { Cluster, IndexedRequest, PeerInfo, PinsetView } from '@pinset/interface'
import { cidText, findRequests, inBatches, parseCid, requestIdOf, take, uniqueTimeOf } from '@pinset/model'
import { LRUCache } from 'lru-cache'
import { hash } from 'node:crypto'

import { listsUnfinished, SITUATION_MS, situationKey } from '../situation.ts'
import {
  countUnfinished,
  FEW_COPIES,
  isOutOfReach,
  knownStatus,
  pinsOf,
  statusOf,
  type Unfinished,
  unfinishedPins,
} from './request-status.ts'

type Query = QueryOf<(typeof PINNING_SERVICE)['requests']['query']>

interface ListOptions {
  readonly owner: string
  readonly query: Query
  readonly signal: AbortSignal
}

interface RequestList {
  /** The number of all requests that fit. */
  readonly count: number
  readonly page: readonly IndexedRequest[]
}

/** What the indexes do not know about the requests of the owner. */
interface Exceptions {
  /** The ids of the requests that wait for a successor, by their time. So most requests need no hash of their id. */
  readonly replaced: ReadonlyMap<number, ReadonlySet<string>>
  /** See `Unfinished`. Null: the status depends on more. */
  readonly statuses: Unfinished['statuses'] | null
}

const ALL_STATUSES: readonly RequestStatus[] = ['queued', 'pinning', 'pinned', 'failed']
const ALL_FINISHED: Unfinished = { statuses: new Map(), silent: new Set() }
const DEFAULT_LIMIT = 10
const DEFAULT_STATUS: readonly RequestStatus[] = ['pinned']
/** A search for a name with more versions reads the index of the owner. */
const MAX_SORTED_VERSIONS = 5000
const MAX_CACHED_REQUESTS = 10_000
/** Members report the status of this many pins at a time. */
const PINS_PER_STATUS_READ = 128
const MAX_COUNTS = 1000

/**
 * The client of Kubo reads all requests in pages of 10, and every page has the number of all requests that are left.
 * This class remembers what is left after a page, so that it does not count all of them again for the next page.
 */
export class RequestLister {
  /** By everything on which the number depends, except the status of pins. */
  readonly #counts = new LRUCache<string, number>({ max: MAX_COUNTS })
  /** Lists of pinned requests that had to read many unfinished pins, by their query and `situationKey`. */
  readonly #lists = new LRUCache<string, RequestList>({
    ttl: SITUATION_MS,
    maxSize: MAX_CACHED_REQUESTS,
    sizeCalculation: ({ page }) => page.length + 1,
  })
  readonly #whole: Cluster

  /**
   * @param whole - with the pins of all owners. Its counters say at once whether any pin is unfinished, while those of
   *   an owner read each pin.
   */
  constructor(whole: Cluster) {
    this.#whole = whole
  }

  /** Returns one page of the requests that fit the query, the newest first, and the number of all that fit. */
  async list(cluster: Cluster, view: PinsetView, options: ListOptions): Promise<RequestList> {
    const { owner, query, signal } = options
    const { status = DEFAULT_STATUS } = query
    if (ALL_STATUSES.every((each) => status.includes(each))) return await this.#read(cluster, view, options, undefined)

    const peers = await Array.fromAsync(this.#whole.peers({ signal }))
    // The other statuses change without a change of the situation.
    const isStable = status.every((each) => each === 'pinned') && peers.every(isSilentOrListing)
    if (!isStable || countUnfinished(peers) <= FEW_COPIES) return await this.#read(cluster, view, options, peers)

    const question = [situationKey(view.revision, peers), owner, { ...query, cid: query.cid?.map(String) }]
    const key = hash('sha256', JSON.stringify(question))
    const known = this.#lists.get(key)
    if (known !== undefined) return known

    const list = await this.#read(cluster, view, options, peers)
    this.#lists.set(key, list)
    return list
  }

  /** @param peers - undefined: the query accepts every status, so all pins may count as finished. */
  async #read(
    cluster: Cluster,
    view: PinsetView,
    options: ListOptions,
    peers: readonly PeerInfo[] | undefined,
  ): Promise<RequestList> {
    const { owner, query, signal } = options
    const { before, after, limit = DEFAULT_LIMIT, cid, name, match, meta, status = DEFAULT_STATUS } = query
    const basis = JSON.stringify([view.revision, owner, after, name, match, meta, status, cid?.map(String)])
    const keyOf = (beforeMs: number | undefined): string => hash('sha256', `${basis}${beforeMs}`)
    const known = this.#counts.get(keyOf(before))

    const { pins: total } = await view.usage(owner)
    const isSearch = (cid ?? name ?? meta) !== undefined
    const countsAll = !isSearch && after === undefined && known === undefined
    const unfinished =
      peers === undefined
        ? ALL_FINISHED
        : await unfinishedPins(this.#whole, peers, { otherwisePins: countsAll ? total : 0, signal })
    const statuses =
      unfinished === null || (await this.#needsAllocations(view, options, unfinished)) ? null : unfinished.statuses
    const exceptions = { statuses, replaced: await findReplaced(view, options) }

    const indexed = byIndex(view, options, exceptions)
    const isEnough = statuses !== null && meta === undefined
    const requests = isEnough ? indexed : byPin(cluster, view, indexed, options, unfinished)
    const hasCounter = isEnough && !isSearch && status.includes('pinned')
    const countdown = hasCounter ? countDown(view, options, exceptions, total) : undefined

    const { count, page } = await readPage(requests, { limit, known, countdown })
    const last = page.at(-1)
    if (last !== undefined && count > page.length) this.#counts.set(keyOf(uniqueTimeOf(last)), count - page.length)
    return { count, page }
  }

  /** The status of a pin that only silent peers hold depends on its allocations, which no index has. */
  async #needsAllocations(view: PinsetView, { owner, query }: ListOptions, unfinished: Unfinished): Promise<boolean> {
    if (unfinished.silent.size === 0) return false
    // Such a search has few pins, which are quicker to read than the counts.
    if ((query.cid ?? query.name) !== undefined) return true

    const groups = await view.allocations(owner)
    return groups.some((group) => isOutOfReach(unfinished, group.allocations))
  }
}

interface PageOptions {
  readonly limit: number
  /** The number of all requests, if an earlier page has counted them. */
  readonly known: number | undefined
  readonly countdown: AsyncGenerator<undefined, number> | undefined
}

/** Returns the first page, and the number of all requests. Reads no more than that needs. */
async function readPage(
  requests: AsyncIterable<IndexedRequest>,
  { limit, known, countdown }: PageOptions,
): Promise<RequestList> {
  const page: IndexedRequest[] = []
  let count = 0

  try {
    for await (const request of requests) {
      count += 1
      if (count <= limit) {
        page.push(request)
        continue
      }

      // Count up and down in turns, because either way may be shorter.
      const total = known ?? (await countdown?.next())?.value
      if (total !== undefined) return { count: Math.max(count, total), page }
    }
    return { count, page }
  } finally {
    await countdown?.return(0)
  }
}

function isSilentOrListing(peer: PeerInfo): boolean {
  return peer.pins === null || listsUnfinished(peer)
}

/**
 * Subtracts the requests that are replaced, or have another status or time. Pauses after each request of another time.
 *
 * @param total - the number of all requests of the owner.
 */
async function* countDown(
  view: PinsetView,
  options: ListOptions,
  exceptions: Exceptions,
  total: number,
): AsyncGenerator<undefined, number> {
  const { owner, query, signal } = options
  const { before, after, status = DEFAULT_STATUS } = query
  let count = total

  const otherTimes = [
    ...(before === undefined ? [] : [{ afterMs: Math.ceil(before) - 1 }]),
    ...(after === undefined ? [] : [{ beforeMs: Math.floor(after) + 1 }]),
  ]
  for (const range of otherTimes) {
    for await (const request of view.requests({ by: 'owner', owner, ...range }, { signal })) {
      if (isListed(request, query, exceptions)) count -= 1
      yield
    }
  }

  for (const ids of exceptions.replaced.values()) count -= ids.size
  const unwanted = ALL_STATUSES.filter((each) => !status.includes(each))
  for await (const _ of unfinishedRequests(view, options, exceptions, unwanted)) count -= 1
  return count
}

async function findReplaced(view: PinsetView, { owner, signal }: ListOptions): Promise<Exceptions['replaced']> {
  const replaced = new Map<number, Set<string>>()
  for await (const request of view.requests({ by: 'successor' }, { signal })) {
    if (request.owner !== owner) continue

    const ids = replaced.get(request.createdMs) ?? new Set<string>()
    ids.add(requestIdOf(request))
    replaced.set(request.createdMs, ids)
  }
  return replaced
}

/** The requests of the owner for the unfinished pins with these statuses, without the replaced requests. */
async function* unfinishedRequests(
  view: PinsetView,
  { owner, signal }: ListOptions,
  { statuses }: Exceptions,
  wanted: readonly RequestStatus[],
): AsyncGenerator<IndexedRequest> {
  const cids = [...(statuses ?? [])].flatMap(([cid, status]) => (wanted.includes(status) ? cid : []))
  for await (const some of inBatches(cids, PINS_PER_STATUS_READ)) {
    signal.throwIfAborted()
    const records = await view.find(some.map((cid) => parseCid(cid)))
    for (const request of records.flatMap((record) => record?.requests ?? [])) {
      const { cid, name, createdMs, uniqueOffsetMs, successor } = request
      if (request.owner === owner && successor === undefined) yield { cid, name, owner, createdMs, uniqueOffsetMs }
    }
  }
}

/** False if the request is replaced, or is known to have another status. */
function isListed(
  request: IndexedRequest,
  { status = DEFAULT_STATUS }: Query,
  { replaced, statuses }: Exceptions,
): boolean {
  if (replaced.get(request.createdMs)?.has(requestIdOf(request))) return false

  const present = statuses?.size ? statuses.get(cidText(request.cid)) : undefined
  return statuses === null || status.includes(present ?? 'pinned')
}

function nameFilter({ name, match = 'exact' }: Query): (name: string) => boolean {
  if (name === undefined) return () => true
  const fold = (text: string): string => (match.startsWith('i') ? text.toLowerCase() : text)
  const wanted = fold(name)
  return match.endsWith('partial') ? (other) => fold(other).includes(wanted) : (other) => fold(other) === wanted
}

/**
 * The requests with the wanted time, name and CID, and also with the wanted status if the unfinished pins are known.
 */
async function* byIndex(
  view: PinsetView,
  options: ListOptions,
  exceptions: Exceptions,
): AsyncGenerator<IndexedRequest> {
  const { query } = options
  const { before = Infinity, after = -Infinity } = query
  const hasName = nameFilter(query)
  for await (const request of await candidates(view, options, exceptions)) {
    const timeMs = uniqueTimeOf(request)
    if (timeMs >= before || timeMs <= after || !hasName(request.name)) continue
    if (isListed(request, query, exceptions)) yield request
  }
}

/** Reads the smallest index that has all wanted requests, the newest first. */
async function candidates(
  view: PinsetView,
  options: ListOptions,
  exceptions: Exceptions,
): Promise<AsyncIterable<IndexedRequest> | readonly IndexedRequest[]> {
  const { owner, query, signal } = options
  const { cid, name, match = 'exact', before, after, status = DEFAULT_STATUS } = query
  if (cid !== undefined) {
    const records = await view.find([...new Map(cid.map((each) => [each.toString(), each])).values()])
    const requests = records.flatMap((record) => record?.requests ?? [])
    return requests.filter((request) => request.owner === owner).sort(newestFirst)
  }
  if (exceptions.statuses !== null && !status.includes('pinned')) {
    const requests = await Array.fromAsync(unfinishedRequests(view, options, exceptions, status))
    return requests.sort(newestFirst)
  }

  const beforeMs = before === undefined ? undefined : Math.ceil(before)
  if (name !== undefined && match === 'exact') {
    // The index of names has only the creation times, which are never later than the unique times.
    const named = view.requests({ by: 'name', owner, name, beforeMs }, { signal })
    const versions = await Array.fromAsync(take(named, MAX_SORTED_VERSIONS + 1))
    if (versions.length <= MAX_SORTED_VERSIONS) {
      return (await findRequests(view, versions)).map(({ request }) => request).sort(newestFirst)
    }
  }

  const afterMs = after === undefined ? undefined : Math.floor(after)
  return view.requests({ by: 'owner', owner, beforeMs, afterMs }, { signal })
}

function newestFirst(a: IndexedRequest, b: IndexedRequest): number {
  return uniqueTimeOf(b) - uniqueTimeOf(a)
}

/** The requests with the wanted meta data and status, which only the pins and the peers know. */
async function* byPin(
  cluster: Cluster,
  view: PinsetView,
  requests: AsyncIterable<IndexedRequest>,
  { query: { meta = {}, status = DEFAULT_STATUS }, signal }: ListOptions,
  unfinished: Unfinished | null,
): AsyncGenerator<IndexedRequest> {
  const wanted = Object.entries(meta)
  const fitting = async (some: readonly IndexedRequest[]): Promise<readonly IndexedRequest[]> => {
    const found = (await findRequests(view, some)).filter(({ request }) =>
      wanted.every(([name, value]) => request.metadata[name] === value),
    )
    if (unfinished !== null) {
      return found.flatMap(({ request, record }) =>
        status.includes(knownStatus(unfinished, record.pin)) ? request : [],
      )
    }

    const requested = found.map(({ request }) => request)
    const pins = await pinsOf(cluster, requested, signal)
    return requested.filter(({ cid }) => {
      const info = pins.get(cid.toString())
      return info !== undefined && status.includes(statusOf(info))
    })
  }

  for await (const some of inBatches(requests, PINS_PER_STATUS_READ)) yield* await fitting(some)
}
