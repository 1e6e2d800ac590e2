/** Handlers that pin, unpin and list the pinset. */
import { chosenPinOptions, cidFromText, exportedRequests, type PINS } from '@pinset/endpoints'
import {
  DEFAULT_PIN_OPTIONS,
  type ExportedRequest,
  InvalidRequestError,
  IpfsError,
  NotFoundError,
  type Pin,
  type ReadOptions,
  type WriteOptions,
} from '@pinset/interface'
import { ownedBy, requestIdOf, visibilityOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { type ApiResponse, type Call, type EndpointContext, type Handlers, revisionHeader } from '../endpoint.ts'
import { ForbiddenError } from '../failure.ts'
import { notPinned, pinnedOrThrow, unpinnedOrThrow } from '../outcomes.ts'
import { bodyChunks } from '../upload/body-chunks.ts'
import { pinList } from '../upload/pin-list.ts'
import { selectedPins, selectsAll } from './pin-selection.ts'
import { chosenOptions, selectedOwner } from './requests.ts'

type PinCall = Call<string, (typeof PINS)['pin']['query']>
type UnpinCall = Call<string, (typeof PINS)['unpin']['query']>

export const PIN_HANDLERS: Handlers<typeof PINS> = {
  pin: (call, context) => pin(call.params.cid, call, context),
  pinIpfsPath: async (call, context) => pin(await cidAt('ipfs', call, context), call, context),
  pinIpnsPath: async (call, context) => pin(await cidAt('ipns', call, context), call, context),
  pinIpldPath: async (call, context) => pin(await cidAt('ipld', call, context), call, context),
  unpin: (call, context) => unpin(call.params.cid, call, context),
  unpinIpfsPath: async (call, context) => unpin(await cidAt('ipfs', call, context), call, context),
  unpinIpnsPath: async (call, context) => unpin(await cidAt('ipns', call, context), call, context),
  unpinIpldPath: async (call, context) => unpin(await cidAt('ipld', call, context), call, context),

  async setVisibility(call, { cluster }) {
    const { visibility } = call.query
    if (visibility === undefined)
      throw new InvalidRequestError('give the option visibility=public or visibility=private')
    const { actor, onlyOwner, signal } = call
    // Content is private only if all its requests are, so look again after the changes.
    for (;;) {
      const [found] = (await cluster.find([call.params.cid], { consistency: 'linearizable', signal })).records
      const record = onlyOwner === undefined ? found : ownedBy(found, onlyOwner)
      if (record === undefined) throw await notPinned(cluster, call.params.cid, call)
      const others = record.requests.filter((request) => visibilityOf(request) !== visibility)
      if (others.length === 0) return { kind: 'json', value: record.pin }
      for (const request of others)
        await cluster.changeRequest(requestIdOf(request), { visibility }, { actor, onlyOwner, signal })
    }
  },

  async visibility(call, { cluster }) {
    const [record] = (await cluster.find([call.params.cid], readOptions(call))).records
    if (record === undefined) throw await notPinned(cluster, call.params.cid, call)
    return { kind: 'json', value: await cluster.visibility(call.params.cid, readOptions(call)) }
  },

  pinMany({ query, raw, actor, scope, owner, onlyOwner, signal }, { cluster, limits }) {
    const { adopt, replace, 'dry-run': dryRun, 'unchanged-since': unchangedSince } = query
    if (adopt === true && scope !== 'admin')
      throw new ForbiddenError('only an administrator may take over the pins of the IPFS nodes; leave out --adopt')
    const options = chosenPinOptions(query, Date.now())
    cluster.checkPinOptions({ ...DEFAULT_PIN_OPTIONS, ...options })
    const { uploadIdleMs: idleMs, maxUploadBytes: maxBytes } = limits
    return {
      kind: 'lines',
      items: pinList(
        cluster,
        options,
        {
          owners: { fallback: owner, forced: query.owner },
          body: (reading) => bodyChunks(raw, { signal: AbortSignal.any([signal, reading]), idleMs, maxBytes }),
        },
        { actor, signal, unchangedSince, replace, dryRun, adopt, onlyOwner },
      ),
      heartbeat: true,
    }
  },

  async exportRequests(call, { cluster }) {
    const { onlyOwner: owner, signal } = call
    const view = await cluster.state(readOptions(call))
    const requests = async function* (): AsyncGenerator<ExportedRequest> {
      await using open = view
      for await (const record of open.pins({ signal, ...(owner !== undefined && { select: { by: 'owner', owner } }) }))
        for (const request of exportedRequests(record)) if (request.owner === (owner ?? request.owner)) yield request
    }
    return { kind: 'lines', headers: revisionHeader(view), items: requests() }
  },

  async pins(call, { cluster }) {
    const { filter = ['all'], limit = Infinity, ...filters } = call.query
    const isWanted = filter.includes('all') || filter.includes('pin')
    const view = await cluster.state(readOptions(call))
    const pins = async function* (): AsyncGenerator<Pin> {
      await using open = view
      if (isWanted) yield* selectedPins(open, filters, { limit, signal: call.signal })
    }
    return { kind: 'lines', headers: revisionHeader(view), items: pins() }
  },

  async countPins(call, { cluster }) {
    await using view = await cluster.state(readOptions(call))
    let count = 0
    if (selectsAll(call.query) && call.onlyOwner === undefined) ({ count } = view)
    else for await (const _ of selectedPins(view, call.query, { signal: call.signal })) count += 1
    return { kind: 'json', headers: revisionHeader(view), value: { count } }
  },

  async getPin(call, { cluster }) {
    const found = await cluster.find([call.params.cid], readOptions(call))
    const [record] = found.records
    if (record === undefined) throw await notPinned(cluster, call.params.cid, call)
    return {
      kind: 'json',
      headers: { ...revisionHeader(found), 'x-pinset-modified-index': String(record.modifiedIndex) },
      value: record.pin,
    }
  },
}

export function readOptions({ query, signal }: Call<string, (typeof PINS)['getPin']['query']>): ReadOptions {
  return { signal, minRevision: query['min-revision'], consistency: query.consistency }
}

const UUID_V7 = /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/iu

function writeOptions({ query, headers, actor, signal }: PinCall | UnpinCall): WriteOptions {
  const idempotencyKey = headers['idempotency-key']
  if (idempotencyKey !== undefined && (typeof idempotencyKey !== 'string' || !UUID_V7.test(idempotencyKey))) {
    throw new InvalidRequestError('header Idempotency-Key is invalid; it takes a UUID of version 7')
  }
  return { actor, signal, ifModifiedIndex: query['if-modified-index'], idempotencyKey: idempotencyKey?.toLowerCase() }
}

async function pin(cid: CID, call: PinCall, { cluster }: EndpointContext): Promise<ApiResponse<Pin>> {
  const { ifNewest, ...given } = chosenOptions(call)
  const options = writeOptions(call)
  const isVersion = call.query['new-version'] === true || ifNewest !== undefined || given.pinUpdate !== undefined
  const committed = isVersion
    ? await cluster.addVersion({ ...given, cid, ifNewest }, { ...options, onlyAdds: call.scope === 'add' })
    : await cluster.pin({ ...DEFAULT_PIN_OPTIONS, ...given, cid }, options)
  const outcome = pinnedOrThrow(committed.outcome, cid)
  const headers = {
    ...revisionHeader(committed),
    'x-pinset-modified-index': String(outcome.modifiedIndex),
    'x-pinset-request': requestIdOf(outcome.request),
    ...('version' in outcome && { 'x-pinset-version': String(outcome.version) }),
  }
  return { kind: 'json', headers, value: outcome.pin }
}

async function unpin(cid: CID, call: UnpinCall, { cluster }: EndpointContext): Promise<ApiResponse<Pin>> {
  const { owner, successor } = call.query
  const committed = await cluster.unpin(cid, { ...writeOptions(call), owner: selectedOwner(call, owner), successor })
  if (committed.outcome.kind === 'not-pinned') throw await notPinned(cluster, cid, call)
  return { kind: 'json', headers: revisionHeader(committed), value: unpinnedOrThrow(committed.outcome, cid).pin }
}

function cidAt(namespace: 'ipfs' | 'ipns' | 'ipld', call: Call<'/*'>, context: EndpointContext): Promise<CID> {
  return cidAtPath(`/${namespace}/${call.params['*']}`, call.signal, context)
}

/** Finds the CID before anything is written to the log, because an IPNS name may change. The IPFS node must be quick enough. */
export async function cidAtPath(
  given: string,
  signal: AbortSignal,
  { cluster, limits }: EndpointContext,
): Promise<CID> {
  const [namespace = '', root = '', ...names] = given.split('/').filter((name) => name !== '')
  if (namespace !== 'ipns') {
    const cid = cidFromText(root)
    if (names.length === 0) return cid
  }
  const path = ['', namespace, root, ...names].join('/')
  const limit = AbortSignal.timeout(limits.findContentMs)
  try {
    return await cluster.content.resolve(path, { signal: AbortSignal.any([signal, limit]) })
  } catch (error) {
    if (error instanceof NotFoundError) {
      const listed = names.length === 0 ? '' : `; \`pinset ls ${root}\` shows what is there`
      throw new NotFoundError(`nothing was changed: ${error.message}${listed}`, { cause: error })
    }
    if (!limit.aborted || signal.aborted) throw error
    const message = `nothing was changed: no IPFS node that this peer can reach found ${path} within ${limits.findContentMs / 1000} s; check the path, and whether a node that has it is running`
    throw new IpfsError(message, { cause: error })
  }
}
