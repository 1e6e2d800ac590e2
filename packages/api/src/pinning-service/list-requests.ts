/** Lists and counts requests. It reads an index, and only the pins of the response. */
import type { PINNING_SERVICE, QueryOf, RequestStatus } from '@pinset/endpoints'
import { type Cluster, type IndexedRequest } from '@pinset/interface'
import { requestIdOf } from '@pinset/model'
import { hash } from 'node:crypto'

import { pinsOf, statusOf, unfinishedPins } from './request-status.ts'

type Query = QueryOf<(typeof PINNING_SERVICE)['requests']['query']>

interface RequestList {
  /** The number of all requests that fit. */
  readonly count: number
  readonly page: readonly IndexedRequest[]
}

const DEFAULT_LIMIT = 10
/** Members report the status of this many pins at a time. */
const READ_TOGETHER = 128
const MAX_COUNTS = 1000

/**
 * The client of Kubo reads all requests in pages of 10, and every page has the number of all requests that are left. This class remembers what is left
 * after a page, so that it does not count all of them again for the next page.
 */
export class RequestLister {
  /** By everything on which the number depends, except the status of pins. */
  readonly #counts = new Map<string, number>()

  async list(cluster: Cluster, owner: string, query: Query, signal: AbortSignal): Promise<RequestList> {
    const { before, after, limit = DEFAULT_LIMIT, cid, name, match, meta, status = ['pinned'] } = query
    await using view = await cluster.state({ signal })
    const unfinished = await unfinishedPins(cluster, signal)
    if (unfinished?.size === 0 && !status.includes('pinned')) return { count: 0, page: [] }
    const range = {
      by: 'owner' as const,
      owner,
      ...(before === undefined ? {} : { beforeMs: Number((before + 999_999n) / 1_000_000n) }),
      ...(after === undefined ? {} : { afterMs: Number(after / 1_000_000n) }),
    }
    const basis = JSON.stringify([view.revision, name, match, meta, status, cid?.map(String)])
    const keyOf = (rest: typeof range): string => hash('sha256', `${basis}${JSON.stringify(rest)}`)
    const known = this.#counts.get(keyOf(range))
    const indexed = byIndex(view.requests(range, { signal }), { name, match, cid, status }, unfinished)
    const isEnough = unfinished !== null && meta === undefined
    const requests = isEnough ? indexed : byPin(cluster, indexed, { meta, status }, signal)
    const page: IndexedRequest[] = []
    let count = 0
    for await (const request of requests) {
      count += 1
      if (page.length < limit) page.push(request)
      else if (known !== undefined) {
        count = Math.max(count, known)
        break
      }
    }
    const last = page.at(-1)
    if (last !== undefined && count > page.length)
      this.#remember(keyOf({ ...range, beforeMs: last.createdMs }), count - page.length)
    return { count, page }
  }

  #remember(key: string, count: number): void {
    this.#counts.set(key, count)
    const [oldest = ''] = this.#counts.keys()
    if (this.#counts.size > MAX_COUNTS) this.#counts.delete(oldest)
  }
}

function nameFilter({ name, match = 'exact' }: Query): (name: string) => boolean {
  if (name === undefined) return () => true
  const fold = (text: string): string => (match.startsWith('i') ? text.toLowerCase() : text)
  const wanted = fold(name)
  return match.endsWith('partial') ? (other) => fold(other).includes(wanted) : (other) => fold(other) === wanted
}

/** The requests with the wanted name and CID, and also with the wanted status if the unfinished pins are known. */
async function* byIndex(
  requests: AsyncIterable<IndexedRequest>,
  query: Query & { readonly status: readonly RequestStatus[] },
  unfinished: ReadonlyMap<string, RequestStatus> | null,
): AsyncGenerator<IndexedRequest> {
  const hasName = nameFilter(query)
  const cids = query.cid && new Set(query.cid.map(String))
  const readsCid = cids !== undefined || (unfinished?.size ?? 0) > 0
  for await (const request of requests) {
    const cid = readsCid ? request.cid.toString() : ''
    if (cids?.has(cid) === false || !hasName(request.name)) continue
    if (unfinished === null || query.status.includes(unfinished.get(cid) ?? 'pinned')) yield request
  }
}

/** The requests with the wanted meta data and status, which only the pins and the peers know. */
async function* byPin(
  cluster: Cluster,
  requests: AsyncIterable<IndexedRequest>,
  { meta = {}, status }: Pick<Query, 'meta'> & { readonly status: readonly RequestStatus[] },
  signal: AbortSignal,
): AsyncGenerator<IndexedRequest> {
  const wanted = Object.entries(meta)
  const fitting = async (some: readonly IndexedRequest[]): Promise<readonly IndexedRequest[]> => {
    const pins = [...(await pinsOf(cluster, some, signal)).values()]
    const { records } = await cluster.find(pins.filter((pin) => status.includes(statusOf(pin))).map(({ cid }) => cid))
    const found = records.flatMap((record) => record?.requests ?? [])
    const ids = new Set(
      found.filter(({ metadata }) => wanted.every(([name, value]) => metadata[name] === value)).map(requestIdOf),
    )
    return some.filter((request) => ids.has(requestIdOf(request)))
  }
  let some: IndexedRequest[] = []
  for await (const request of requests) {
    some.push(request)
    if (some.length < READ_TOGETHER) continue
    yield* await fitting(some)
    some = []
  }
  yield* await fitting(some)
}
