/** Handlers of the Pinning Service API. `@pinset/interface` says how the cluster stores the requests. */
import type { PINNING_SERVICE, RequestResult, WantedPin } from '@pinset/endpoints'
import {
  type Cluster,
  DEFAULT_PIN_OPTIONS,
  type GlobalPinInfo,
  type IndexedRequest,
  NotFoundError,
  PIN_LIMITS,
  type StoredRequest,
} from '@pinset/interface'
import { cidOfRequestId, requestIdOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { Call, Handlers } from '../endpoint.ts'
import { pinnedOrThrow, unpinnedOrThrow } from '../rest/pins.ts'
import type { RequestLister } from './list-requests.ts'
import { delegatesOf, detailsOf, pinsOf, statusOf } from './request-status.ts'

/** The user who asks, and the end of the request. Users see only their own requests. Without a login, the name of the user is empty. */
type Asking = Pick<Call, 'actor' | 'signal'>

export const pinningServiceHandlers = (lister: RequestLister): Handlers<typeof PINNING_SERVICE> => ({
  async requests(call, { cluster }) {
    const { count, page } = await lister.list(cluster, call.actor, call.query, call.signal)
    return { kind: 'json', value: { count, results: await resultsOf(cluster, page, call.signal) } }
  },

  async addRequest(call, { cluster }) {
    return { kind: 'json', status: 202, value: await add(cluster, call.body, null, call) }
  },

  async request(call, { cluster }) {
    const [result] = await resultsOf(cluster, [await find(cluster, call.params.id, call)], call.signal)
    if (result === undefined) throw noRequest(call.params.id)
    return { kind: 'json', value: result }
  },

  async replaceRequest(call, { cluster }) {
    const old = await find(cluster, call.params.id, call)
    const value = await add(cluster, call.body, old.cid, call)
    await removeFrom(cluster, old, call, old.cid.equals(call.body.cid) ? undefined : call.body.cid)
    return { kind: 'json', status: 202, value }
  },

  async removeRequest(call, { cluster }) {
    await removeFrom(cluster, await find(cluster, call.params.id, call), call)
    return { kind: 'empty', status: 202 }
  },
})

async function find(cluster: Cluster, id: string, { actor: owner, signal }: Asking): Promise<IndexedRequest> {
  const cid = cidOfRequestId(id)
  const [record] = cid === null ? [] : (await cluster.find([cid], { signal })).records
  const request = record?.requests.find((each) => each.owner === owner && requestIdOf(each) === id)
  if (request !== undefined) return request
  throw noRequest(id)
}

function noRequest(id: string): NotFoundError {
  return new NotFoundError(`there is no request ${id.slice(0, 80)}; it was deleted, or belongs to another user`)
}

/** @param replaced - the CID whose options the new pin gets, and whose allocated peers have the common blocks. */
async function add(
  cluster: Cluster,
  { cid, name, origins: given, meta }: WantedPin,
  replaced: CID | null,
  { actor, signal }: Asking,
): Promise<RequestResult> {
  // A node with many network interfaces sends more addresses than a pin can have.
  const origins = given.slice(0, PIN_LIMITS.maxOrigins)
  const pin = { ...DEFAULT_PIN_OPTIONS, cid, name, origins, metadata: meta, owner: actor, pinUpdate: replaced }
  const { outcome } = await cluster.pin(pin, { actor, signal, isNew: true })
  const { request } = pinnedOrThrow(outcome, cid)
  return resultOf(request, await cluster.status(cid, { signal }))
}

async function removeFrom(
  cluster: Cluster,
  request: IndexedRequest,
  { actor, signal }: Asking,
  successor?: CID,
): Promise<void> {
  const [{ cid }, id] = [request, requestIdOf(request)]
  const { outcome } = await cluster.unpin(cid, { actor, signal, requestId: id, successor })
  if (outcome.kind === 'not-pinned') throw noRequest(id)
  unpinnedOrThrow(outcome, cid)
}

async function resultsOf(
  cluster: Cluster,
  page: readonly IndexedRequest[],
  signal: AbortSignal,
): Promise<readonly RequestResult[]> {
  const pins = await pinsOf(cluster, page, signal)
  const { records } = await cluster.find(
    page.map(({ cid }) => cid),
    { signal },
  )
  return page.flatMap((listed, at) => {
    const info = pins.get(listed.cid.toString())
    // Somebody may have deleted the request after it was listed.
    const request = info && records[at]?.requests.find((each) => requestIdOf(each) === requestIdOf(listed))
    return request === undefined ? [] : resultOf(request, info as GlobalPinInfo)
  })
}

function resultOf(request: StoredRequest, info: GlobalPinInfo): RequestResult {
  const { name, metadata: meta } = request
  return {
    requestid: requestIdOf(request),
    status: statusOf(info),
    created: new Date(request.createdMs).toISOString(),
    pin: { cid: info.cid, name, origins: info.origins, meta },
    delegates: delegatesOf(info),
    info: { status_details: detailsOf(info) },
  }
}
