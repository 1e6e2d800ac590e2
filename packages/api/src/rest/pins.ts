/** Handlers that pin, unpin and list the pinset. */
import { chosenPinOptions, cidFromText, exportedRequests, type PINS } from '@pinset/endpoints'
import {
  DEFAULT_PIN_OPTIONS,
  InvalidRequestError,
  IpfsError,
  NotFoundError,
  type Pin,
  PIN_LIMITS,
  type PinRequest,
  type PinWriteOptions,
  UNNUMBERED,
  type WriteOptions,
} from '@pinset/interface'
import { awaitsProvenance, findSettings, requestIdOf, visibilityOf } from '@pinset/model'
import { parseGateway } from '@pinset/sources'
import type { CID } from 'multiformats/cid'

import { countOwnPins } from '../access/owner-view.ts'
import { type ApiResponse, type Call, type Handlers, json, Page } from '../endpoint.ts'
import { ForbiddenError } from '../failure.ts'
import { findPin, notPinned, pinnedOrThrow, unpinnedOrThrow } from '../outcomes.ts'
import { pinList } from '../upload/pin-list.ts'
import { selectedPins, selectsAll } from './pin-selection.ts'
import { chosenOptions } from './requests.ts'
import { listView, readOptions } from './views.ts'

type PinCall = Call<string, (typeof PINS)['pin']['query']>
type UnpinCall = Call<string, (typeof PINS)['unpin']['query']>

export const PIN_HANDLERS: Handlers<typeof PINS> = {
  pin: (call) => pin(call.params.cid, call),
  pinIpfsPath: async (call) => pin(await cidAt('ipfs', call, call.query), call),
  pinIpnsPath: async (call) => pin(await cidAt('ipns', call, call.query), call),
  pinIpldPath: async (call) => pin(await cidAt('ipld', call, call.query), call),
  unpin: (call) => unpin(call.params.cid, call),
  unpinIpfsPath: async (call) => unpin(await cidAt('ipfs', call), call),
  unpinIpnsPath: async (call) => unpin(await cidAt('ipns', call), call),
  unpinIpldPath: async (call) => unpin(await cidAt('ipld', call), call),

  async setVisibility({ cluster, params: { cid }, query: { visibility }, actor, signal }) {
    if (visibility === undefined) {
      throw new InvalidRequestError('give the option visibility=public or visibility=private')
    }

    // Content is private only if all its requests are, so look again after the changes.
    for (;;) {
      const record = await findPin(cluster, cid, { consistency: 'linearizable', signal })
      const others = record.requests.filter(
        (request) => awaitsProvenance(request) || visibilityOf(request) !== visibility,
      )
      if (others.length === 0) return json(record.pin)
      for (const request of others) await cluster.changeRequest(requestIdOf(request), { visibility }, { actor, signal })
    }
  },

  async visibility(call) {
    await findPin(call.cluster, call.params.cid, readOptions(call))
    return json(await call.cluster.visibility(call.params.cid, readOptions(call)))
  },

  pinMany(call) {
    if (call.query.adopt === true && call.scope !== 'admin') {
      throw new ForbiddenError('only an administrator may take over the pins of the IPFS nodes; leave out --adopt')
    }

    if (call.query.pinUpdate !== undefined) {
      throw new InvalidRequestError('pin-update is for one new version, not for a list; use POST /pins/CID')
    }

    const options = chosenPinOptions(call.query, Date.now())
    call.cluster.checkPinOptions({ ...DEFAULT_PIN_OPTIONS, ...options })
    const items = pinList(call, options, ({ path, origins, visibility }) =>
      cidAtPath(path, call, visibility === 'private' ? [] : origins),
    )
    return { kind: 'lines', items, heartbeat: true }
  },

  exportRequests: (call) =>
    listView(call, async function* (view) {
      for await (const records of view.pages({ signal: call.signal })) {
        const settings = await findSettings(
          view,
          records.flatMap(({ requests }) => requests),
        )
        yield new Page(records.flatMap((record) => exportedRequests(record, settings)))
      }
    }),

  pins(call) {
    const { filter = ['all'], limit } = call.query
    const isWanted = filter.includes('all') || filter.includes('pin')
    return listView(call, async function* (view) {
      if (isWanted) {
        for await (const pins of selectedPins(view, call.query, call, limit)) yield new Page(pins)
      }
    })
  },

  async countPins(call) {
    await using view = await call.cluster.state(readOptions(call))
    let count = 0
    if (selectsAll(call.query)) {
      count = call.onlyOwner === undefined ? view.count : await countOwnPins(view, call.onlyOwner)
    } else {
      for await (const pins of selectedPins(view, call.query, call)) count += pins.length
    }
    return json({ count }, view)
  },

  async getPin(call) {
    const found = await findPin(call.cluster, call.params.cid, readOptions(call))
    return json(found.pin, found, { 'x-pinset-modified-index': String(found.modifiedIndex) })
  },
}

function writeOptions({ query, idempotencyKey, actor, signal }: PinCall | UnpinCall): WriteOptions {
  return { actor, signal, ifModifiedIndex: query.ifModifiedIndex, idempotencyKey }
}

/** The request to which the key belongs. A repetition comes later, so `expire-in` counts from a fixed time here. */
function toOriginal(request: PinRequest, { query, idempotencyKey }: PinCall): PinWriteOptions['original'] {
  if (idempotencyKey === undefined) return undefined
  return { ...request, ...chosenPinOptions(query, 0), ifModifiedIndex: query.ifModifiedIndex }
}

async function pin(cid: CID, call: PinCall): Promise<ApiResponse<Pin>> {
  const { cluster } = call
  const given = chosenOptions(call)
  const request = { ...DEFAULT_PIN_OPTIONS, ...given, cid }
  const options = writeOptions(call)

  const isVersion = given.ifNewest !== undefined || given.pinUpdate !== undefined
  const committed = isVersion
    ? await cluster.addVersion({ ...given, cid }, options)
    : await cluster.pin(request, { ...options, original: toOriginal(request, call) })

  const outcome = pinnedOrThrow(committed.outcome, cid)
  return json(outcome.pin, committed, {
    'x-pinset-modified-index': String(outcome.modifiedIndex),
    'x-pinset-request': requestIdOf(outcome.request),
    ...(outcome.request.version !== UNNUMBERED && { 'x-pinset-version': String(outcome.request.version) }),
  })
}

async function unpin(cid: CID, call: UnpinCall): Promise<ApiResponse<Pin>> {
  const { cluster } = call
  const { owner, successor, requestId } = call.query
  const committed = await cluster.unpin(cid, { ...writeOptions(call), owner, successor, requestId })
  if (committed.outcome.kind === 'not-pinned') throw await notPinned(cluster, cid, call)
  return json(unpinnedOrThrow(committed.outcome, cid).pin, committed)
}

function cidAt(namespace: 'ipfs' | 'ipns' | 'ipld', call: Call<'/*'>, query?: PinCall['query']): Promise<CID> {
  const isPrivate = query?.visibility === 'private' && namespace !== 'ipns'
  return cidAtPath(`/${namespace}/${call.params['*']}`, call, isPrivate ? [] : query?.origins)
}

/**
 * Returns the CID at a path. Only this CID is written to the log, because an IPNS name may change.
 *
 * @param origins - the gateways among them are asked first.
 * @throws {InvalidRequestError} when the root of the path is malformed.
 * @throws {NotFoundError} when the path does not exist.
 * @throws {IpfsError} when the path was not resolved within `findContentMs`.
 */
export async function cidAtPath(
  given: string,
  { cluster, settings, signal }: Pick<Call, 'cluster' | 'settings' | 'signal'>,
  origins: readonly string[] = [],
): Promise<CID> {
  const [namespace = '', root = '', ...names] = given.split('/').filter((name) => name !== '')
  if (namespace !== 'ipns') {
    const cid = cidFromText(root)
    if (names.length === 0) return cid
  }

  const path = ['', namespace, root, ...names].join('/')
  const limit = AbortSignal.timeout(settings.findContentMs)
  try {
    // For a user who sees only one owner, `ownContent` turns `allowsPrivate` off.
    const gateways = {
      origins: origins.slice(0, PIN_LIMITS.maxOrigins).flatMap((each) => parseGateway(each)?.url ?? []),
      allowsPrivate: true,
    }
    return await cluster.content.resolve(path, { ...gateways, signal: AbortSignal.any([signal, limit]) })
  } catch (error) {
    if (error instanceof NotFoundError) {
      const listed = namespace === 'ipns' ? '' : `; \`pinset ls ${root}\` shows what is there`
      throw new NotFoundError(`nothing was changed: ${error.message}${listed}`, { cause: error })
    }

    if (!limit.aborted || signal.aborted) throw error
    const message = `nothing was changed: no IPFS node that this peer can reach found ${path} within ${settings.findContentMs / 1000} s; check the path, and whether a node that has it is running`
    throw new IpfsError(message, { cause: error })
  }
}
