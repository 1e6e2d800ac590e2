/** Handlers for pin requests, names and versions. */
import {
  chosenPinOptions,
  cidFromText,
  type QueryOf,
  type REQUESTS,
  type PIN_OPTIONS,
  type VERSION_OPTIONS,
} from '@pinset/endpoints'
import { InvalidRequestError, type ListedName, type ListedRequest, type VersionRequest } from '@pinset/interface'
import { listNames, listRequests, type NameFilter, namesOf, toListedRequest } from '@pinset/model'

import { type Call, type Handlers, revisionHeader } from '../endpoint.ts'
import { ForbiddenError } from '../failure.ts'
import { pinnedOrThrow } from '../outcomes.ts'

type Caller = Pick<Call, 'owner' | 'onlyOwner'>

export const REQUEST_HANDLERS: Handlers<typeof REQUESTS> = {
  async requests(call, { cluster }) {
    const { query, signal } = call
    const { name, cid, limit = Infinity, 'min-revision': minRevision, consistency } = query
    const owner = selectedOwner(call, query.owner)
    const view = await cluster.state({ minRevision, consistency, signal })
    const requests = async function* (): AsyncGenerator<ListedRequest> {
      await using open = view
      let count = 0
      for await (const request of listRequests(open, { owner, name, cid, signal })) {
        yield request
        count += 1
        if (count >= limit) return
      }
    }
    return { kind: 'lines', headers: revisionHeader(view), items: requests() }
  },

  async names({ query, signal }, { cluster }) {
    const { search, cids, 'after-name': afterName, limit = Infinity, 'min-revision': minRevision, consistency } = query
    if (cids !== undefined && (search ?? afterName) !== undefined)
      throw new InvalidRequestError('the option cids selects the names; leave out search and after-name')
    const after = afterName === undefined ? undefined : positionOf(afterName)
    const view = await cluster.state({ minRevision, consistency, signal })
    const names = async function* (): AsyncGenerator<ListedName> {
      await using open = view
      const all =
        cids === undefined
          ? listNames(open, { search, after, signal })
          : (await open.find(cids)).flatMap((record) => (record === undefined ? [] : namesOf(record)))
      let count = 0
      for await (const name of all) {
        yield name
        count += 1
        if (count >= limit) return
      }
    }
    return { kind: 'lines', headers: revisionHeader(view), items: names() }
  },

  async changeRequest({ params, query, actor, onlyOwner, signal }, { cluster }) {
    const change = { ...chosenPinOptions(query, Date.now()), keep: query.keep, source: query.source }
    const changed = await cluster.changeRequest(params.id, change, { actor, onlyOwner, signal })
    return { kind: 'json', headers: revisionHeader(changed), value: changed.request }
  },

  async rmRequest({ params, query: { successor }, actor, onlyOwner, signal }, { cluster }) {
    const removed = await cluster.rmRequest(params.id, { successor, actor, onlyOwner, signal })
    return { kind: 'json', headers: revisionHeader(removed), value: removed.request }
  },

  prune(call, { cluster }) {
    const { name = '', keep = 1, 'dry-run': dryRun } = call.query
    const target = { owner: ownerOf(call, call.query.owner), name, keep, dryRun }
    return { kind: 'lines', items: cluster.prune(target, { actor: call.actor, signal: call.signal }) }
  },

  async rollback(call, { cluster }) {
    const { name = '', version, 'if-newest': ifNewest } = call.query
    const target = { owner: ownerOf(call, call.query.owner), name, version, ifNewest }
    const committed = await cluster.rollback(target, { actor: call.actor, signal: call.signal })
    const added = pinnedOrThrow(committed.outcome, JSON.stringify(name))
    const value = toListedRequest({ request: added.request, record: added }, added.version)
    return { kind: 'json', headers: revisionHeader(committed), value }
  },
}

/** Reads `OWNER/NAME` or a CID. No owner has a slash in its name. @throws {InvalidRequestError} */
function positionOf(text: string): NameFilter['after'] {
  const at = text.indexOf('/')
  return at === -1 ? { cid: cidFromText(text) } : { owner: text.slice(0, at), name: text.slice(at + 1) }
}

/** The owner whose requests a write makes. @param asked - the option `owner`. @throws {ForbiddenError} */
function ownerOf(call: Caller, asked: string | undefined): string {
  return selectedOwner(call, asked) ?? call.owner
}

/** The owner whose requests a list or a removal selects. Undefined: all owners. @throws {ForbiddenError} */
export function selectedOwner({ onlyOwner }: Caller, asked: string | undefined): string | undefined {
  if (onlyOwner !== undefined && (asked ?? onlyOwner) !== onlyOwner)
    throw new ForbiddenError('you may use only your own pins; leave out the owner, or ask an administrator')
  return asked ?? onlyOwner
}

/** The options of a request that the query names, and its owner. */
export function chosenOptions(
  call: Caller & { readonly query: QueryOf<typeof PIN_OPTIONS & typeof VERSION_OPTIONS> },
): Omit<VersionRequest, 'cid'> {
  const { owner, keep, source, 'new-source': isNewSource, partial: isPartial, 'if-newest': ifNewest } = call.query
  const options = chosenPinOptions(call.query, Date.now())
  return { ...options, owner: ownerOf(call, owner), keep, source, isNewSource, isPartial, ifNewest }
}
