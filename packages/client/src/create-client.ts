/**
 * Implements the client. Each method calls one endpoint, whose declaration says which of the given options are sent.
 */
import {
  chosenUnixfsOptions,
  type DomainResult,
  type DomainStatus,
  type Options,
  REST,
  type RouteDefinition,
  toCid,
} from '@pinset/endpoints'
import {
  type ClusterEvent,
  CorruptError,
  InvalidRequestError,
  type ListedRequest,
  MAX_CIDS_ASKED,
  NotFoundError,
  type Pin,
  type RequestResult,
  UNNAMED,
} from '@pinset/interface'
import { isLoopback, splitList, take } from '@pinset/model'

import type { ClusterCalls, ContentCalls, PinCalls, PinsetClient } from './client.ts'
import { ApiUnreachableError } from './errors.ts'
import { Http, type HttpInit, type Input, readInteger, type Result } from './http.ts'
import { type FindOptions, findPin, type FoundPin, UnknownNameError } from './names.ts'
import { createOperation } from './operation.ts'
import type {
  CidInput,
  ClientAddOptions,
  ClientInit,
  ClientPinOptions,
  ContentOptions,
  PinInput,
  StatusOptions,
  ResponseHeaders,
} from './options.ts'
import type { RequestCalls } from './request-calls.ts'
import { carUpload, encodeList, multipartUpload, streamUpload } from './uploads.ts'
import type { UserCalls } from './user-calls.ts'

type PinRoute<Query extends Options> = RouteDefinition<string, Query, null, Pin>

const DEFAULT_TIMEOUT_MS = 120_000

/**
 * Creates a client of one peer. This sends no request, and there is nothing to close.
 *
 * @example
 *   const client = createClient({ url: 'http://127.0.0.1:9094' })
 *   console.log(await client.countPins())
 *
 * @throws {InvalidRequestError} when the URL is invalid.
 */
export function createClient(init: ClientInit): PinsetClient {
  const { url, authorization } = parseAddress(init)
  const fetch = init.fetch ?? globalThis.fetch.bind(globalThis)
  const http = new Http({ url, authorization, fetch, timeoutMs: init.timeoutMs ?? DEFAULT_TIMEOUT_MS })
  return {
    url,
    ...clusterCalls(http),
    ...userCalls(http),
    ...pinCalls(http),
    ...requestCalls(http),
    ...contentCalls(http),
  }
}

/** Takes the credentials out of the URL, because `fetch` refuses them there, and error messages contain the URL. */
function parseAddress({ url: given, token }: ClientInit): Pick<HttpInit, 'authorization' | 'url'> {
  const [, scheme = '', name = '', password = '', rest = given] =
    /^(https?:\/\/)([^/:]*):([^/]*)@(.*)$/u.exec(given) ?? []
  const url = `${scheme}${rest}`.replace(/\/+$/u, '')
  if (!/^https?:\/\/[^/@]+(?:\/|$)/u.test(url) || !URL.canParse(url)) {
    const shown = JSON.stringify(given.replace(/^(\w+:\/\/)?.*@/su, '$1…@'))
    throw new InvalidRequestError(`${shown} is not the URL of an API; write it like http://127.0.0.1:9094`)
  }

  const secret = token ?? decodeCredential(password)
  if (secret === '') return { url, authorization: null }

  const hasName = token === undefined && name !== ''
  return { url, authorization: hasName ? basic(decodeCredential(name), secret) : `Bearer ${secret}` }
}

function decodeCredential(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    throw new InvalidRequestError('the name or the password in the URL of the API is malformed; write % as %25')
  }
}

/** Other servers, such as IPFS Cluster, need the name too. */
function basic(name: string, password: string): string {
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${name}:${password}`)))}`
}

function clusterCalls(http: Http): ClusterCalls {
  return {
    id: (options) => http.value(REST.id, options),
    version: async (options) => (await http.value(REST.version, options)).version,
    peers: (options) => http.lines(REST.peers, options),
    memberLogs: (options) => http.lines(REST.memberLogs, options),
    addPeer: (address, options) => http.value(REST.addPeer, options, { address, peer_id: '' }),
    rmPeer: (peer, options) => createOperation(http.lines(REST.rmPeer, { ...options, peer, progress: true })),
    changeMember: (peer, settings, options) => http.write(REST.changeMember, { ...options, peer }, settings),
    rebalance: (options) => http.value(REST.rebalance, options),
    verify: (options) => http.value(REST.verify, options),
    repair: async (options) => (await http.value(REST.repair, options)).repaired,
    copies: (options) => http.value(REST.copies, options),
    departures: (options) => http.value(REST.departures, options),
    cluster: (options) => http.value(REST.cluster, options),
    setDefaultVisibility: (visibility, options) => http.write(REST.setDefaultVisibility, { ...options, visibility }),
    visibility: async (what, options) => http.value(REST.visibility, await withCid(http, what, options)),
    async setVisibility(what, visibility, options) {
      const { cid, request } = await findWhole(http, what, { ...options, isChange: true })
      if (request === undefined) return await http.value(REST.setVisibility, { ...options, cid, visibility })

      await http.call(REST.changeRequest, { ...options, id: request.id, visibility })
      return await http.value(REST.getPin, { ...options, cid })
    },
    setReplication: (factors, options) => http.write(REST.setReplication, { ...options, ...factors }),
    transferLeadership: async (to, options) =>
      (await http.value(REST.transferLeadership, { ...options, to: to ?? undefined })).leader,
    identify: (address, options) => http.value(REST.identify, { ...options, address }),
    invitations: (options) => http.lines(REST.invitations, options),
    invite: (invitation, options) => http.value(REST.invite, options, invitation),
    rmInvitation: (name, options) => http.value(REST.rmInvitation, { ...options, name }),
    backup: (options) => http.bytes(REST.backup, options),
    resume: (options) => http.write(REST.resume, options),
    newSecret: (options) => http.write(REST.newSecret, options),
    async *events(options) {
      // The changes of one revision are passed on together, so a broken connection cannot split a revision.
      const buffered: ClusterEvent[] = []
      for await (const event of http.lines(REST.events, options)) {
        buffered.push(event)
        if (!('more' in event && event.more)) yield* buffered.splice(0)
      }
      throw new ApiUnreachableError(`the API at ${http.url} has ended the stream of events; connect again`, false)
    },
    health: (options) => http.value(REST.health, options),
    async ready(options) {
      await http.value(REST.ready, options)
    },
  }
}

function userCalls(http: Http): UserCalls {
  return {
    me: (options) => http.value(REST.me, options),
    token: async (options) => (await http.value(REST.token, options)).token,
    users: (options) => http.lines(REST.users, options),
    addUser: ({ expireAtMs = null, ...user }, options) => http.value(REST.addUser, options, { ...user, expireAtMs }),
    setQuota: (name, quota, options) => http.value(REST.setQuota, { ...options, name }, quota),
    rmUser: (name, options) => http.value(REST.rmUser, { ...options, name }),
    usage: (by, options) => http.lines(REST.usage, { ...options, by }),
  }
}

function pinCalls(http: Http): PinCalls {
  return {
    async pin(what, pinOptions, options) {
      const found = isAddress(what) ? undefined : await find(http, what, { ...options, owner: pinOptions?.owner })
      const content = found?.path ? `/ipfs/${found.cid.toString()}/${found.path}` : (found?.cid ?? what)
      const [endpoint, address] = chooseEndpoint(content, REST.pin, REST.pinIpfsPath, REST.pinIpnsPath)

      const { value, revision, headers } = await http.call(endpoint, {
        ...pinInput(pinOptions),
        ...options,
        ...address,
      })
      return {
        pin: value,
        modifiedIndex: readInteger(headers, 'x-pinset-modified-index'),
        requestId: headers.get('x-pinset-request') ?? '',
        version: readInteger(headers, 'x-pinset-version'),
        revision,
      }
    },
    pinMany(list, pinOptions, options) {
      const input = { ...pinInput(pinOptions), ...options, owner: options?.owner }
      return createOperation(
        http.lines(REST.pinMany, input, () => streamUpload('application/octet-stream', encodeList(list))),
      )
    },
    exportRequests: (options) => http.lines(REST.exportRequests, options),
    async unpin(what, options) {
      const found = isAddress(what) ? undefined : await findWhole(http, what, { ...options, isChange: true })
      if (found !== undefined && found.versions.length > 1 && !found.hasNumber) {
        throw new InvalidRequestError(`${what.toString()} has several versions; write NAME@VERSION, or use prune()`)
      }

      const requestId = found?.request?.id ?? options?.requestId
      const [endpoint, address] = chooseEndpoint(found?.cid ?? what, REST.unpin, REST.unpinIpfsPath, REST.unpinIpnsPath)
      const { value: pin, revision } = await http.call(endpoint, { ...options, ...address, requestId })
      return { pin, revision }
    },
    pins({ onRevision, ...options } = {}) {
      const onHeaders = (headers: ResponseHeaders): void => onRevision?.(readInteger(headers, 'x-pinset-revision'))
      return http.lines(REST.pins, { ...options, onHeaders })
    },
    countPins: async (options) => (await http.value(REST.countPins, options)).count,
    async get(what, options) {
      const { value: pin, revision, headers } = await http.call(REST.getPin, await withCid(http, what, options))
      return { pin, modifiedIndex: readInteger(headers, 'x-pinset-modified-index'), revision }
    },
    status: async (what, options) => http.value(REST.status, await withCid(http, what, options)),
    async *statusAll(options) {
      yield* http.lines(REST.statusAll, await statusInput(http, options))
    },
    jsonLines: {
      pins: (options) => http.jsonLines(REST.pins, options),
      exportRequests: (options) => http.jsonLines(REST.exportRequests, options),
      async *statusAll(options) {
        yield* http.jsonLines(REST.statusAll, await statusInput(http, options))
      },
    },
    recover: async (what, options) => http.value(REST.recover, await withCid(http, what, options)),
    retry: async (pins, options) =>
      (await http.value(REST.retry, options, { cids: await findCids(http, pins, options) })).cids,
    recoverAll: (options) => createOperation(http.lines(REST.recoverAll, options)),
  }
}

function requestCalls(http: Http): RequestCalls {
  return {
    requests({ limit, ...filters } = {}) {
      if (filters.name !== UNNAMED) return http.lines(REST.requests, { ...filters, limit })

      // For the API, an empty option is a missing one. So it sends the requests with a name too.
      const unnamed = async function* (): AsyncGenerator<ListedRequest> {
        for await (const request of http.lines(REST.requests, filters)) {
          if (request.name === UNNAMED) yield request
        }
      }
      return take(unnamed(), limit)
    },
    async *names({ after, ...filters } = {}) {
      if (filters.cids?.length === 0) return

      const afterName = after && (after.name === UNNAMED ? after.cid.toString() : `${after.owner}/${after.name}`)
      yield* http.lines(REST.names, { ...filters, afterName })
    },
    changeRequest: (id, change, options) =>
      http.call(REST.changeRequest, { ...change, ...options, id }).then(asRequest),
    rmRequest: (id, options) => http.call(REST.rmRequest, { ...options, id }).then(asRequest),
    prune: (name, options) => createOperation(http.lines(REST.prune, { ...options, name })),
    rename: (name, to, options) => http.write(REST.rename, { ...options, name, to }),
    rollback: (name, options) => http.call(REST.rollback, { ...options, name }).then(asRequest),
    removed: (filters) => http.lines(REST.removed, filters),
    undelete: ({ id, owner }, options) => http.call(REST.undelete, { ...options, id, owner }).then(asRequest),
    publications: (options) => http.lines(REST.publications, options),
    async addPublication(given, options) {
      const { value: publication, revision } = await http.call(REST.addPublication, { ...options }, given)
      return { publication, revision }
    },
    exportKey: async (name, options) => (await http.call(REST.exportKey, { ...options, name })).value.privateKey,
    rmPublication: (name, options) => http.write(REST.rmPublication, { ...options, name }),
    denyRules: (options) => http.lines(REST.denyRules, options),
    changeDenyRules: (change, options) => http.write(REST.changeDenyRules, { ...options }, change),
    follows: (options) => http.lines(REST.follows, options),
    addFollow: (follow, options) => http.write(REST.addFollow, { ...options }, follow),
    rmFollow: (name, options) => http.write(REST.rmFollow, { ...options, name }),
    domains: (filters) => http.lines(REST.domains, filters),
    publish: (name, options) => http.call(REST.publish, { ...options, name }).then(asDomain),
    unpublish: (domain, options) => http.call(REST.unpublish, { ...options, domain }).then(asDomain),
  }
}

const asRequest = ({ value, revision }: Result<ListedRequest>): RequestResult => ({ request: value, revision })
const asDomain = ({ value, revision }: Result<DomainStatus>): DomainResult => ({ domain: value, revision })

function contentCalls(http: Http): ContentCalls {
  return {
    add: (entries, options) => createOperation(http.lines(REST.add, addInput(options), () => multipartUpload(entries))),
    addCar: (car, options) => createOperation(http.lines(REST.add, addInput(options), () => carUpload(car))),
    async has(cids, options) {
      const results: boolean[] = []
      for (const batch of splitList(cids, MAX_CIDS_ASKED)) {
        // Version 1 is faster to write and to parse.
        const body = { cids: batch.map((cid) => toCid(cid).toV1()) }
        const { has } = await readSingle(http.lines(REST.has, options, body))
        if (has.length !== body.cids.length) throw new CorruptError('the response of the API lacks some CIDs')
        results.push(...has)
      }
      return results
    },
    async *cat(what, options) {
      yield* http.bytes(REST.file, await contentInput(http, what, options))
    },
    blocks: (cids, options) => http.bytes(REST.blocks, { ...options, cids }),
    async *list(what, options) {
      yield* http.lines(REST.list, await contentInput(http, what, options))
    },
    async *archive(what, { format = 'tar', onSize, ...options } = {}) {
      const onHeaders = (headers: ResponseHeaders): void => {
        const size = readInteger(headers, 'x-pinset-dag-size')
        if (size > 0) onSize?.(size)
      }
      yield* http.bytes(REST.file, { ...(await contentInput(http, what, options)), format, onHeaders })
    },
    link: (what, options) => createSignedUrl(http, what, options),
    // Read as a stream, because streams have no time limit.
    collectGarbage: (options) => readSingle(http.lines(REST.collectGarbage, options)),
    verifyContent: async (pins, options) =>
      readSingle(http.lines(REST.verifyContent, { ...options, cids: await findCids(http, pins, options) })),
  }
}

async function createSignedUrl(
  http: Http,
  what: PinInput | ListedRequest,
  { path: below = '', ...options }: Parameters<ContentCalls['link']>[1] = {},
): Promise<string> {
  const isRequest = typeof what === 'object' && 'id' in what
  const found = isRequest ? { cid: what.cid, path: '', request: what } : await find(http, what, options)
  const { cid } = found
  const request = found.request ?? (await Array.fromAsync(http.lines(REST.requests, { ...options, cid, limit: 1 })))[0]
  if (request === undefined) throw new NotFoundError(`${cid.toString()} is not pinned; give a pin and a path in it`)

  const path = [found.path, below].filter(Boolean).join('/')
  const signed = await http.value(REST.link, { ...options, id: request.id, path })

  // The API serves signed URLs too, so it can replace a gateway that this client cannot reach.
  const isClosed = signed.gateway === '' || (isLocal(signed.gateway) && !isLocal(http.url))
  return `${isClosed ? http.url : signed.gateway}${signed.path}`
}

/** For a new request, null means that the option is not chosen. So these options are not sent. */
function pinInput(options: ClientPinOptions = {}): Input<string, typeof REST.pin.query> {
  return {
    ...options,
    expireAtMs: options.expireAtMs ?? undefined,
    pinUpdate: options.pinUpdate ?? undefined,
  }
}

function addInput(options: ClientAddOptions = {}): Input<string, typeof REST.add.query> {
  const { pin, format, allowEmpty, expectedBytes, sizing = 'estimated', noPin, uploadId, signal } = options
  return {
    ...pinInput(pin),
    ...chosenUnixfsOptions(options),
    format,
    allowEmpty,
    expectedBytes,
    counted: sizing === 'estimated' ? undefined : sizing === 'counted',
    noPin,
    uploadId,
    signal,
  }
}

function find(http: Http, what: PinInput, options?: FindOptions): Promise<FoundPin> {
  return findPin(
    { requests: (filters) => http.lines(REST.requests, filters), me: (read) => http.value(REST.me, read) },
    what,
    options,
  )
}

/** Like `find`, but refuses a path below the pin. */
async function findWhole(http: Http, what: PinInput, options?: FindOptions): Promise<FoundPin> {
  const found = await find(http, what, options)
  if (found.path !== '') throw new UnknownNameError({ kind: 'name', name: what.toString() })
  return found
}

async function findCids(http: Http, pins: readonly PinInput[], options?: FindOptions): Promise<FoundPin['cid'][]> {
  // One after the other, because a peer sends only a few lists at the same time.
  return await Array.fromAsync(pins, async (what) => (await findWhole(http, what, options)).cid)
}

async function withCid(http: Http, what: PinInput, options?: FindOptions): Promise<{ readonly cid: CidInput }> {
  return { ...options, cid: (await findWhole(http, what, options)).cid }
}

async function statusInput(
  http: Http,
  options: StatusOptions = {},
): Promise<Input<string, typeof REST.statusAll.query>> {
  const cids = options.cids && (await findCids(http, options.cids, options))
  return { ...options, cids, allPeers: options.filter && true }
}

async function contentInput(http: Http, what: PinInput, options: ContentOptions = {}): Promise<Input<'/*', {}>> {
  const { cid, path } = await find(http, what, options)
  return { '*': `${cid.toString()}/${path}/${options.path ?? ''}`, signal: options.signal }
}

/** True for a CID, and for a path that the peer resolves. Other texts may be names. */
const isAddress = (what: PinInput): boolean => typeof what !== 'string' || /^\/ip[fn]s\//u.test(what)
const isLocal = (url: string): boolean => isLoopback(new URL(url).hostname)

async function readSingle<Value>(values: AsyncIterable<Value>): Promise<Value> {
  // Read to the end, so that the connection can be used again.
  const [first] = await Array.fromAsync(values)
  if (first !== undefined) return first
  throw new CorruptError('the response of the API is empty')
}

/** The endpoint for this kind of address, and the value for its path. */
function chooseEndpoint<Query extends Options>(
  what: CidInput,
  ...[ofCid, ofIpfs, ofIpns]: readonly [PinRoute<Query>, PinRoute<Query>, PinRoute<Query>]
): [PinRoute<Query>, object] {
  if (typeof what !== 'string' || !isAddress(what)) return [ofCid, { cid: what }]
  return [what.startsWith('/ipfs/') ? ofIpfs : ofIpns, { '*': what.slice('/ipfs/'.length) }]
}
