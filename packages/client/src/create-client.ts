/** Implements the client. Each method calls one endpoint. */
import {
  type AddedRoot,
  type RouteDefinition,
  type Options,
  pinOptionsToQuery,
  REST,
  signedPath,
  versionOptionsToQuery,
} from '@pinset/endpoints'
import { type ClusterEvent, CorruptError, InvalidRequestError, MAX_CIDS_ASKED, type Pin } from '@pinset/interface'

import type { ClusterCalls, ContentCalls, PinCalls, PinsetClient } from './client.ts'
import { ApiUnreachableError } from './errors.ts'
import { Http, type HttpInit } from './http.ts'
import { carBody, multipartBody, type UploadBody } from './multipart.ts'
import { createOperation, type Operation } from './operation.ts'
import type { CidInput, ClientAddOptions, ClientInit, ResponseHeaders } from './options.ts'
import { encodedList } from './pin-list.ts'
import { writeRequest, contentPath, filterQuery, readQuery, addQuery, committed, integerOf, toCid } from './queries.ts'
import type { WriteRequest } from './queries.ts'
import { requestCalls } from './request-calls.ts'
import { streamOf } from './streamed-body.ts'
import { usageCalls } from './usage-calls.ts'
import { userCalls } from './user-calls.ts'

const DEFAULT_TIMEOUT_MS = 120_000

/**
 * Creates a client of one peer. This sends no request, and there is nothing to close.
 *
 * @throws {InvalidRequestError} when the URL is invalid.
 * @example
 * ```ts
 * const client = createClient({ url: 'http://127.0.0.1:9094' })
 * console.log(await client.countPins())
 * ```
 */
export function createClient(init: ClientInit): PinsetClient {
  const { url, token, authorization } = addressOf(init)
  if (!/^https?:\/\/[^/]+/u.test(url) || !URL.canParse(url)) {
    throw new InvalidRequestError(
      `${JSON.stringify(init.url)} is not the URL of an API; write it like http://127.0.0.1:9094`,
    )
  }
  const fetch = init.fetch ?? globalThis.fetch.bind(globalThis)
  const http = new Http({ url, authorization, fetch, timeoutMs: init.timeoutMs ?? DEFAULT_TIMEOUT_MS })
  return {
    url,
    ...clusterCalls(http),
    ...userCalls(http),
    ...pinCalls(http),
    ...requestCalls(http),
    ...usageCalls(http),
    ...contentCalls(http, token),
  }
}

/** Takes the credentials out of the URL, because `fetch` refuses them there, and error messages contain the URL. */
function addressOf({ url, token }: ClientInit): Pick<HttpInit, 'authorization' | 'url'> & { readonly token: string } {
  const [, scheme = '', name = '', password = '', rest = ''] = /^(https?:\/\/)([^/@:]*):([^/@]*)@(.*)$/u.exec(url) ?? []
  const given = token ?? decodeURIComponent(password)
  return {
    token: given,
    url: (scheme === '' ? url : `${scheme}${rest}`).replace(/\/+$/u, ''),
    authorization:
      given === ''
        ? null
        : token === undefined && name !== ''
          ? basic(decodeURIComponent(name), given)
          : `Bearer ${given}`,
  }
}

/** Other servers, such as IPFS Cluster, need the name too. */
function basic(name: string, password: string): string {
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${name}:${password}`)))}`
}

function clusterCalls(http: Http): ClusterCalls {
  return {
    id: async ({ signal } = {}) => (await http.call(REST.id, { signal })).value,
    version: async ({ signal } = {}) => (await http.call(REST.version, { signal })).value.version,
    peers: ({ signal } = {}) => http.lines(REST.peers, { signal }),
    addPeer: async (address, { signal } = {}) =>
      (await http.call(REST.addPeer, { body: { address, peer_id: '' }, signal })).value,
    rmPeer: (peer, { force = false, signal } = {}) =>
      createOperation(() => http.lines(REST.rmPeer, { params: { peer }, query: { progress: true, force }, signal })),
    changeMember: async (peer, body, { signal } = {}) =>
      committed((await http.call(REST.changeMember, { params: { peer }, body, signal })).headers),
    rebalance: async ({ dryRun = false, signal } = {}) =>
      (await http.call(REST.rebalance, { query: { 'dry-run': dryRun }, signal })).value,
    verify: async ({ signal } = {}) => (await http.call(REST.verify, { signal })).value,
    copies: async ({ signal } = {}) => (await http.call(REST.copies, { signal })).value,
    cluster: async ({ signal } = {}) => (await http.call(REST.cluster, { signal })).value,
    setDefaultVisibility: async (visibility, { signal } = {}) =>
      committed((await http.call(REST.setDefaultVisibility, { query: { visibility }, signal })).headers),
    async visibility(cid, options = {}) {
      const request = { params: { cid: toCid(cid) }, query: readQuery(options), signal: options.signal }
      return (await http.call(REST.visibility, request)).value
    },
    setVisibility: async (cid, visibility, { signal } = {}) =>
      (await http.call(REST.setVisibility, { params: { cid: toCid(cid) }, query: { visibility }, signal })).value,
    setReplication: async ({ min, max }, { signal } = {}) =>
      committed((await http.call(REST.setReplication, { query: { min, max }, signal })).headers),
    transferLeadership: async (to, { signal } = {}) =>
      (await http.call(REST.transferLeadership, { query: to === null ? {} : { to }, signal })).value.leader,
    identify: async (address, { signal } = {}) =>
      (await http.call(REST.identify, { query: { address }, signal })).value,
    invitations: ({ signal } = {}) => http.lines(REST.invitations, { signal }),
    invite: async (invitation, { signal } = {}) => (await http.call(REST.invite, { body: invitation, signal })).value,
    rmInvitation: async (name, { signal } = {}) =>
      void (await http.call(REST.rmInvitation, { params: { name }, signal })),
    newSecret: async ({ signal } = {}) => committed((await http.call(REST.newSecret, { signal })).headers),
    async *events({ after, signal } = {}) {
      const held: ClusterEvent[] = []
      for await (const event of http.lines(REST.events, { query: { after }, signal })) {
        held.push(event)
        if (!('more' in event && event.more)) yield* held.splice(0)
      }
      throw new ApiUnreachableError(`the API at ${http.url} has ended the stream of events; follow again`, false)
    },
    health: async ({ signal } = {}) => void (await http.call(REST.health, { signal })),
    ready: async ({ signal } = {}) => void (await http.call(REST.ready, { signal })),
  }
}

function pinCalls(http: Http): PinCalls {
  return {
    async pin(what, pinOptions = {}, options = {}) {
      const request = writeRequest(options, {
        ...pinOptionsToQuery(pinOptions),
        ...versionOptionsToQuery(pinOptions),
        'new-version': pinOptions.newVersion,
      })
      const endpoints = { cid: REST.pin, ipfs: REST.pinIpfsPath, ipns: REST.pinIpnsPath }
      const { value: pin, headers } = await write(http, endpoints, what, request)
      return {
        pin,
        modifiedIndex: integerOf(headers, 'x-pinset-modified-index'),
        requestId: headers.get('x-pinset-request') ?? '',
        version: integerOf(headers, 'x-pinset-version'),
        ...committed(headers),
      }
    },
    pinMany: (list, pinOptions = {}, { unchangedSince, replace, dryRun, adopt, owner, signal } = {}) =>
      createOperation(async function* () {
        const { stream, failure } = streamOf(encodedList(list))
        try {
          const own = { 'unchanged-since': unchangedSince, replace, 'dry-run': dryRun, adopt, owner }
          const query = { ...pinOptionsToQuery(pinOptions), ...own }
          yield* http.lines(REST.pinMany, { query, body: stream, signal })
        } catch (error) {
          throw failure() ?? error
        }
      }),
    async *exportRequests(options = {}) {
      yield* http.lines(REST.exportRequests, { query: readQuery(options), signal: options.signal })
    },
    async unpin(what, options = {}) {
      const endpoints = { cid: REST.unpin, ipfs: REST.unpinIpfsPath, ipns: REST.unpinIpnsPath }
      const { value: pin, headers } = await write(
        http,
        endpoints,
        what,
        writeRequest(options, { owner: options.owner, successor: options.successor }),
      )
      return { pin, ...committed(headers) }
    },
    async *pins({ limit, onRevision, ...options } = {}) {
      const request = { query: { ...filterQuery(options), limit }, signal: options.signal }
      yield* http.lines(REST.pins, request, (headers) => onRevision?.(committed(headers).revision))
    },
    countPins: async (options = {}) =>
      (await http.call(REST.countPins, { query: filterQuery(options), signal: options.signal })).value.count,
    async get(cid, options = {}) {
      const request = { params: { cid: toCid(cid) }, query: readQuery(options), signal: options.signal }
      const { value: pin, headers } = await http.call(REST.getPin, request)
      return { pin, modifiedIndex: integerOf(headers, 'x-pinset-modified-index'), ...committed(headers) }
    },
    async status(cid, { local = false, peerTimeoutMs, ...options } = {}) {
      const query = { ...readQuery(options), local, 'peer-timeout': peerTimeoutMs }
      const request = { params: { cid: toCid(cid) }, query, signal: options.signal }
      return (await http.call(REST.status, request)).value
    },
    async *statusAll({ local = false, filter, cids, limit, ...options } = {}) {
      const query = {
        ...filterQuery(options),
        local,
        filter,
        'all-peers': filter && true,
        cids: cids?.map(toCid),
        limit,
      }
      yield* http.lines(REST.statusAll, { query, signal: options.signal })
    },
    recover: async (cid, { local = false, signal } = {}) =>
      (await http.call(REST.recover, { params: { cid: toCid(cid) }, query: { local }, signal })).value,
    recoverAll: ({ local = false, signal } = {}) =>
      createOperation(() => http.lines(REST.recoverAll, { query: { local }, signal })),
  }
}

/** @param token - for links. Empty: none. */
function contentCalls(http: Http, token: string): ContentCalls {
  const upload = (bodyOf: () => UploadBody, options: ClientAddOptions): Operation<AddedRoot> =>
    createOperation(async function* () {
      const { contentType, body, failure } = bodyOf()
      const headers = { 'content-type': contentType }
      try {
        yield* http.lines(REST.add, { query: addQuery(options), headers, body, signal: options.signal })
      } catch (error) {
        throw failure() ?? error
      }
    })
  return {
    add: (entries, options = {}) => upload(() => multipartBody(entries), options),
    addCar: (car, options = {}) => upload(() => carBody(car), options),
    async has(cids, { blocks, signal } = {}) {
      const results: boolean[] = []
      for (let at = 0; at < cids.length; at += MAX_CIDS_ASKED) {
        // Version 1 is faster to write and to parse.
        const body = { cids: cids.slice(at, at + MAX_CIDS_ASKED).map((cid) => toCid(cid).toV1()) }
        const { has } = await only(http.lines(REST.has, { query: { blocks }, body, signal }))
        if (has.length !== body.cids.length) throw new CorruptError('the response of the API lacks some CIDs')
        results.push(...has)
      }
      return results
    },
    async *cat(cid, { path, signal } = {}) {
      yield* http.bytes(REST.file, { params: contentPath(cid, path), signal })
    },
    async *blocks(cids, { pin, waitMs, signal } = {}) {
      const query = { cids: cids.map(toCid), pin, 'wait-ms': waitMs }
      yield* http.bytes(REST.blocks, { query, signal })
    },
    async *list(cid, { path, signal } = {}) {
      yield* http.lines(REST.list, { params: contentPath(cid, path), signal })
    },
    async *archive(cid, { path, format = 'tar', onSize, signal } = {}) {
      const request = { params: contentPath(cid, path), query: { format }, signal }
      yield* http.bytes(REST.file, request, (headers) => {
        const size = integerOf(headers, 'x-pinset-dag-size')
        if (size > 0) onSize?.(size)
      })
    },
    link(cid, { expireAtMs, path = '' }) {
      if (token !== '') return `${http.url}${signedPath(token, toCid(cid), expireAtMs, path)}`
      const names = path.split('/').filter((name) => name !== '')
      return `${http.url}/ipfs/${[toCid(cid).toString(), ...names.map(encodeURIComponent)].join('/')}`
    },
    // Read as a stream, because streams have no time limit.
    collectGarbage: async ({ local = false, signal } = {}) =>
      await only(http.lines(REST.collectGarbage, { query: { local }, signal })),
    verifyContent: async (cids, { signal } = {}) =>
      await only(http.lines(REST.verifyContent, { query: cids.length === 0 ? {} : { cids: cids.map(toCid) }, signal })),
  }
}

async function only<Value>(values: AsyncIterable<Value>): Promise<Value> {
  // Read to the end, so that the connection can be used again.
  const all: Value[] = []
  for await (const value of values) all.push(value)
  if (all[0] !== undefined) return all[0]
  throw new CorruptError('the response of the API is empty')
}

/** Uses the endpoint for this kind of address. */
function write<Query extends Options>(
  http: Http,
  endpoints: {
    readonly cid: RouteDefinition<'/pins/:cid', Query, null, Pin>
    readonly ipfs: RouteDefinition<'/pins/ipfs/*', Query, null, Pin>
    readonly ipns: RouteDefinition<'/pins/ipns/*', Query, null, Pin>
  },
  what: CidInput,
  request: WriteRequest<Query>,
): Promise<{ readonly value: Pin; readonly headers: ResponseHeaders }> {
  if (typeof what !== 'string' || !/^\/ip[fn]s\//u.test(what))
    return http.call(endpoints.cid, { ...request, params: { cid: toCid(what) } })
  const params = { '*': what.slice('/ipfs/'.length) }
  return what.startsWith('/ipfs/')
    ? http.call(endpoints.ipfs, { ...request, params })
    : http.call(endpoints.ipns, { ...request, params })
}
