/**
 * Lists and counts requests. It reads an index, and only the pins of the response.
 *
 * A client asks for the next page with the time of the last request, in milliseconds. So a page never ends inside one
 * millisecond.
 */
import type { PINNING_SERVICE, QueryOf, RequestStatus } from '@pinset/endpoints'
import type { Cluster, IndexedRequest, PinsetView } from '@pinset/interface'
import { findRequests, inBatches, requestIdOf } from '@pinset/model'
import { LRUCache } from 'lru-cache'
import { hash } from 'node:crypto'

import { knownStatus, pinsOf, statusOf, type Unfinished, unfinishedPins } from './request-status.ts'

type Query = QueryOf<(typeof PINNING_SERVICE)['requests']['query']>

interface Asked {
  readonly owner: string
  readonly query: Query
  readonly signal: AbortSignal
}

interface RequestList {
  /** The number of all requests that fit. */
  readonly count: number
  readonly page: readonly IndexedRequest[]
}

const DEFAULT_LIMIT = 10
const DEFAULT_STATUS: readonly RequestStatus[] = ['pinned']
/** A page is longer than its limit if all its requests have the same time, but not longer than this. */
const MAX_PAGE_SIZE = 10_000
/** Members report the status of this many pins at a time. */
const READ_TOGETHER = 128
const MAX_COUNTS = 1000

/**
 * The client of Kubo reads all requests in pages of 10, and every page has the number of all requests that are left.
 * This class remembers what is left after a page, so that it does not count all of them again for the next page.
 */
export class RequestLister {
  /** By everything on which the number depends, except the status of pins. */
  readonly #counts = new LRUCache<string, number>({ max: MAX_COUNTS })
  readonly #whole: Cluster

  /**
   * @param whole - with the pins of all owners. Its counters say at once whether any pin is unfinished, while those of
   *   an owner read each pin.
   */
  constructor(whole: Cluster) {
    this.#whole = whole
  }

  async list(cluster: Cluster, view: PinsetView, asked: Asked): Promise<RequestList> {
    const { owner, query, signal } = asked
    const { before, after, limit = DEFAULT_LIMIT, cid, name, match, meta, status = DEFAULT_STATUS } = query
    const unfinished = await unfinishedPins(this.#whole, signal)
    // With a silent peer, the status also depends on the allocations, which no index has.
    const statuses = unfinished?.silent.size === 0 ? unfinished.statuses : null
    if (statuses?.size === 0 && !status.includes('pinned')) return { count: 0, page: [] }
    const basis = JSON.stringify([view.revision, owner, after, name, match, meta, status, cid?.map(String)])
    const keyOf = (beforeMs: number | undefined): string => hash('sha256', `${basis}${beforeMs}`)
    const known = this.#counts.get(keyOf(before))
    const indexed = byIndex(view, asked, statuses)
    const isEnough = statuses !== null && meta === undefined
    const requests = isEnough ? indexed : byPin(cluster, view, indexed, asked, unfinished)
    const page: IndexedRequest[] = []
    let next: IndexedRequest | undefined
    let count = 0
    for await (const request of requests) {
      count += 1
      if (page.length < (request.createdMs === page[0]?.createdMs ? MAX_PAGE_SIZE : limit)) page.push(request)
      else next ??= request
      if (next !== undefined && known !== undefined) {
        count = Math.max(count, known)
        break
      }
    }
    const split = page.findIndex(({ createdMs }) => createdMs === next?.createdMs)
    if (split > 0) page.length = split
    if (next !== undefined && split !== 0) this.#counts.set(keyOf(page.at(-1)?.createdMs), count - page.length)
    return { count, page }
  }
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
  asked: Asked,
  unfinished: ReadonlyMap<string, RequestStatus> | null,
): AsyncGenerator<IndexedRequest> {
  const { owner, query, signal } = asked
  const { before = Infinity, after = -Infinity, status = DEFAULT_STATUS } = query
  const hasName = nameFilter(query)
  /** The ids of the requests that wait for a successor. Their times spare most requests the hash of their id. */
  const replaced = new Set<string | number>()
  for await (const request of view.requests({ by: 'successor' }, { signal })) {
    if (request.owner === owner) replaced.add(request.createdMs).add(requestIdOf(request))
  }
  for await (const request of await candidates(view, asked)) {
    const { createdMs } = request
    if (createdMs >= before || createdMs <= after || !hasName(request.name)) continue
    if (replaced.has(createdMs) && replaced.has(requestIdOf(request))) continue
    const present = unfinished?.size ? unfinished.get(request.cid.toString()) : undefined
    if (unfinished === null || status.includes(present ?? 'pinned')) yield request
  }
}

/** Reads the smallest index that has all wanted requests, the newest first. */
async function candidates(
  view: PinsetView,
  { owner, query: { cid, name, match = 'exact', before, after }, signal }: Asked,
): Promise<AsyncIterable<IndexedRequest> | readonly IndexedRequest[]> {
  if (cid !== undefined) {
    const records = await view.find([...new Map(cid.map((each) => [each.toString(), each])).values()])
    const requests = records.flatMap((record) => record?.requests ?? [])
    return requests.filter((request) => request.owner === owner).toSorted((a, b) => b.createdMs - a.createdMs)
  }
  if (name !== undefined && match === 'exact' && before === undefined) {
    return view.requests({ by: 'name', owner, name }, { signal })
  }
  const beforeMs = before === undefined ? undefined : Math.ceil(before)
  const afterMs = after === undefined ? undefined : Math.floor(after)
  return view.requests({ by: 'owner', owner, beforeMs, afterMs }, { signal })
}

/** The requests with the wanted meta data and status, which only the pins and the peers know. */
async function* byPin(
  cluster: Cluster,
  view: PinsetView,
  requests: AsyncIterable<IndexedRequest>,
  { query: { meta = {}, status = DEFAULT_STATUS }, signal }: Asked,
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
  for await (const some of inBatches(requests, READ_TOGETHER)) yield* await fitting(some)
}
