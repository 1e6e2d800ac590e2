/**
 * Handlers of the Pinning Service API. Its requests are the pin requests of the caller's owner, without those that wait
 * for a successor.
 */
import { cidFromText, type PINNING_SERVICE, type RequestResult, type WantedPin } from '@pinset/endpoints'
import {
  DEFAULT_PIN_OPTIONS,
  type GlobalPinInfo,
  NotFoundError,
  PIN_LIMITS,
  type PinOptions,
  type ReadOptions,
  type StoredRequest,
} from '@pinset/interface'
import { attempt, cidOfRequestId, findRequests, requestIdOf, uniqueTimeOf } from '@pinset/model'
import { publicOrigins } from '@pinset/sources'

import { type Call, type Handlers, json } from '../endpoint.ts'
import { pinnedOrThrow, unpinnedOrThrow } from '../outcomes.ts'
import type { RequestLister } from './list-requests.ts'
import { delegatesOf, detailsOf, pinsOf, statusOf } from './request-status.ts'

type Asking = Pick<Call, 'cluster' | 'actor' | 'owner' | 'onlyOwner' | 'signal'>

export const pinningServiceHandlers = (lister: RequestLister): Handlers<typeof PINNING_SERVICE> => ({
  async requests({ cluster, owner, query, signal }) {
    await using view = await cluster.state({ signal })
    const { count, page } = await lister.list(cluster, view, { owner, query, signal })

    const requests = (await findRequests(view, page)).map(({ request }) => request)
    const pins = await pinsOf(cluster, requests, signal)
    const results = requests.flatMap((request) => {
      const info = pins.get(request.cid.toString())
      return info === undefined ? [] : resultOf(request, info)
    })
    return json({ count, results })
  },

  async addRequest(call) {
    return { kind: 'json', status: 202, value: await add(call.body, null, call) }
  },

  async request(call) {
    const [request] = await find(call.params.id, call)
    return json(resultOf(request, await call.cluster.status(request.cid, { signal: call.signal })))
  },

  async replaceRequest(call) {
    const [old] = await find(call.params.id, call)
    return { kind: 'json', status: 202, value: await add(call.body, old, call) }
  },

  async removeRequest(call) {
    const { cluster, actor, signal, params } = call
    for (const request of await find(params.id, call)) {
      const { outcome } = await cluster.unpin(request.cid, { requestId: requestIdOf(request), actor, signal })
      if (outcome.kind === 'not-pinned') throw noRequest(params.id)
      unpinnedOrThrow(outcome, request.cid)
    }
    return { kind: 'empty', status: 202 }
  },
})

/** The request with this id. As in IPFS Cluster, the id may be a CID: then all requests for it, the newest first. */
async function find(id: string, { cluster, owner, signal }: Asking): Promise<[StoredRequest, ...StoredRequest[]]> {
  const ofId = cidOfRequestId(id)
  const cid = ofId ?? attempt(() => cidFromText(id))
  const isMeant = (request: StoredRequest): boolean =>
    request.owner === owner && request.successor === undefined && (ofId === null || requestIdOf(request) === id)

  // Behind a load balancer, another peer may have added the request just now.
  for (const consistency of ['local', 'linearizable'] satisfies ReadOptions['consistency'][]) {
    const [record] = cid === undefined ? [] : (await cluster.find([cid], { consistency, signal })).records
    const [newest, ...older] = record?.requests.filter(isMeant).toSorted((a, b) => b.createdMs - a.createdMs) ?? []
    if (newest !== undefined) return [newest, ...older]
  }
  throw noRequest(id)
}

function noRequest(id: string): NotFoundError {
  return new NotFoundError(`there is no request ${id.slice(0, 160)}; it was deleted, or belongs to another user`)
}

/** @param replaced - the new request gets the options of this request, except the expiry. */
async function add(
  { cid, name, origins, meta }: WantedPin,
  replaced: StoredRequest | null,
  { cluster, actor, owner, onlyOwner, signal }: Asking,
): Promise<RequestResult> {
  const old = replaced === null ? DEFAULT_PIN_OPTIONS : optionsToInherit(replaced)
  const oldOrigins = onlyOwner === undefined ? old.origins : publicOrigins(old.origins)
  const wanted = {
    ...old,
    cid,
    owner,
    name: name || old.name,
    // A node with many network interfaces sends more addresses than a pin can have.
    origins: origins.length > 0 ? origins.slice(0, PIN_LIMITS.maxOrigins) : oldOrigins,
    metadata: Object.keys(meta).length > 0 ? meta : old.metadata,
  }

  const { outcome } = await cluster.pin(wanted, { actor, signal, isNew: true, replaces: replaced ? [replaced] : [] })
  return resultOf(pinnedOrThrow(outcome, cid).request, await cluster.status(cid, { signal }))
}

/** The cluster takes the copies and the visibility from the name, or else from `pinUpdate`. */
function optionsToInherit({ cid, name, mode, metadata, origins }: StoredRequest): PinOptions {
  return { ...DEFAULT_PIN_OPTIONS, name, mode, metadata, origins, pinUpdate: cid }
}

function resultOf(request: StoredRequest, info: GlobalPinInfo): RequestResult {
  const { cid, name, origins, metadata: meta } = request
  return {
    requestid: requestIdOf(request),
    status: statusOf(info),
    created: new Date(uniqueTimeOf(request)).toISOString(),
    pin: { cid, name, origins, meta },
    delegates: delegatesOf(info),
    info: { status_details: detailsOf(info), ...(info.bytes !== undefined && { dag_size: String(info.bytes) }) },
  }
}
