/** Handlers for pin requests, names and versions. */
import {
  chosenPinOptions,
  cidFromText,
  pickVersionOptions,
  type PIN_OPTIONS,
  type QueryOf,
  type REQUESTS,
  type VERSION_OPTIONS,
} from '@pinset/endpoints'
import { InvalidRequestError, UNNAMED, type VersionRequest } from '@pinset/interface'
import { listNames, listRequests, type NameFilter, namesOf, take, toListedRequest } from '@pinset/model'

import { checkOwner } from '../access/owner-view.ts'
import { type Call, done, type Handlers, json, lines } from '../endpoint.ts'
import { pinnedOrThrow } from '../outcomes.ts'
import { listView } from './views.ts'

type Caller = Pick<Call, 'owner' | 'onlyOwner'>

export const REQUEST_HANDLERS: Handlers<typeof REQUESTS> = {
  requests(call) {
    const { name, cid, limit } = call.query
    const owner = selectedOwner(call, call.query.owner)
    return listView(call, (view) => take(listRequests(view, { owner, name, cid, signal: call.signal }), limit))
  },

  names(call) {
    const { search, cids, afterName, limit } = call.query
    if (cids !== undefined && (search ?? afterName) !== undefined) {
      throw new InvalidRequestError('the option cids selects the names; leave out search and after-name')
    }

    const after = afterName === undefined ? undefined : positionOf(afterName)
    return listView(call, async function* (view) {
      if (cids === undefined) {
        yield* take(listNames(view, { search, after, signal: call.signal }), limit)
      } else {
        const records = await view.find(cids)
        yield* records.flatMap((record) => (record ? namesOf(record) : [])).slice(0, limit)
      }
    })
  },

  async changeRequest({ cluster, params, query, actor, signal }) {
    const change = { ...chosenPinOptions(query, Date.now()), keep: query.keep, source: query.source }
    const changed = await cluster.changeRequest(params.id, change, { actor, signal })
    return json(changed.request, changed)
  },

  async rmRequest({ cluster, params, query: { successor }, actor, signal }) {
    const removed = await cluster.rmRequest(params.id, { successor, actor, signal })
    return json(removed.request, removed)
  },

  removed: ({ cluster, query, signal }) => lines(cluster.removed({ ...query, signal })),

  async undelete(call) {
    const { cluster, params, query, actor, signal } = call
    const target = { ...query, id: params.id, owner: query.owner ?? call.owner }
    const restored = await cluster.undelete(target, { actor, signal })
    return json(restored.request, restored)
  },

  prune(call) {
    const { name = UNNAMED, keep = 1, dryRun } = call.query
    const target = { owner: call.query.owner ?? call.owner, name, keep, dryRun }
    return lines(call.cluster.prune(target, { actor: call.actor, signal: call.signal }))
  },

  async rename(call) {
    const { name = UNNAMED, to = UNNAMED } = call.query
    const target = { owner: call.query.owner ?? call.owner, name, to }
    return done(await call.cluster.rename(target, { actor: call.actor, signal: call.signal }))
  },

  async rollback(call) {
    const { name = UNNAMED, version, ifNewest } = call.query
    const target = { owner: call.query.owner ?? call.owner, name, version, ifNewest }
    const committed = await call.cluster.rollback(target, { actor: call.actor, signal: call.signal })
    const added = pinnedOrThrow(committed.outcome, JSON.stringify(name))
    const value = toListedRequest({ ...added, record: added }, added.version)
    return json(value, committed)
  },
}

/**
 * Reads `OWNER/NAME` or a CID. No owner has a slash in its name.
 *
 * @throws {InvalidRequestError} when a text without a slash is not a CID.
 */
function positionOf(text: string): NameFilter['after'] {
  const at = text.indexOf('/')
  return at === -1 ? { cid: cidFromText(text) } : { owner: text.slice(0, at), name: text.slice(at + 1) }
}

/**
 * Returns the owner whose requests a call selects, or undefined for all owners.
 *
 * @param asked - the option `owner`.
 * @throws {ForbiddenError} when the caller sees only one owner, and has asked for another owner.
 */
export function selectedOwner({ onlyOwner }: Caller, asked: string | undefined): string | undefined {
  return onlyOwner === undefined ? asked : checkOwner({ owner: onlyOwner }, asked)
}

/** The options of a request that the query names, and its owner. */
export function chosenOptions(
  call: Caller & { readonly query: QueryOf<typeof PIN_OPTIONS & typeof VERSION_OPTIONS> },
): Omit<VersionRequest, 'cid'> {
  const { query } = call
  // The cluster checks the owner too, but only after an upload is stored.
  const owner = selectedOwner(call, query.owner) ?? call.owner
  return { ...chosenPinOptions(query, Date.now()), ...pickVersionOptions(query), owner }
}
