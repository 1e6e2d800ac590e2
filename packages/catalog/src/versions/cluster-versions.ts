/** The methods of `Cluster` for names, versions and single requests. */
import {
  type AbortOptions,
  type ClusterVersions,
  type Committed,
  InvalidRequestError,
  type ListedRequest,
  NotFoundError,
  type PinsetView,
  RefusedError,
  type RequestChange,
  type RequestWriteOptions,
  UNNAMED,
  type UnpinOptions,
  type UnpinOutcome,
} from '@pinset/interface'
import {
  cidKey,
  cidOfRequestId,
  listRequests,
  newestRequest,
  ownedBy,
  requestIdOf,
  requestWithId,
  toListedRequest,
} from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { Wanted } from './read-name.ts'
import { rename } from './rename.ts'
import { checkSuccessor, findRequest, noRequest, setSuccessor, type VersionComponents } from './request-store.ts'
import { noVersion, prune } from './retention.ts'
import { writeVersion } from './write-version.ts'

export function clusterVersions(components: VersionComponents): ClusterVersions {
  const { consensus } = components
  return {
    addVersion: (given, options = {}) => writeVersion(components, async () => ({ kind: 'version', given }), options),
    rename: (target, options) => rename(components, target, options),
    async rollback(target, options = {}) {
      checkName(target.name)
      return await writeVersion(components, (view) => findRollback(view, target, options), options)
    },
    async *prune(target, options) {
      checkName(target.name)
      if (!(target.keep >= 1)) throw new InvalidRequestError('at least one version must stay; give keep=1 or more')
      yield* prune(components, target, options)
    },

    async changeRequest(id, change, options = {}) {
      const findWanted = (view: PinsetView): Promise<Wanted> => findChange(view, id, change, options)
      const { outcome, revision } = await writeVersion(components, findWanted, options)
      if (outcome.kind === 'refused') {
        throw new RefusedError(`${cidOfRequestId(id)?.toString()} was not changed: ${outcome.reason}`)
      }
      if (outcome.kind !== 'pinned') throw noRequest(id)
      return { request: await asVersion(components, { ...outcome, record: outcome }, options), revision }
    },

    async rmRequest(id, { successor, ...options } = {}) {
      const found = await findRequest(components, id, options)
      if (found === undefined) throw noRequest(id)
      const request = await asVersion(components, found, options)

      if (successor !== undefined) {
        if (successor === id) throw new InvalidRequestError('a request cannot be its own successor')
        const next = await findRequest(components, successor, options)
        if (next === undefined) throw new RefusedError(`${id} stays, because ${noRequest(successor).message}`)
        checkSuccessor(found.request, next.request)

        const marked = await setSuccessor(consensus, id, successor, options)
        if (marked === undefined) throw noRequest(id)
        return { request: { ...request, successor }, revision: marked.revision }
      }

      const { actor, signal } = options
      const { outcome, revision } = await consensus.logUnpin(request.cid, { requestId: id, actor, signal })
      if (outcome.kind === 'refused') throw new RefusedError(`${id} was not removed: ${outcome.reason}`)
      if (outcome.kind !== 'unpinned') throw noRequest(id)
      return { request, revision }
    },
  }
}

async function findRollback(
  view: PinsetView,
  { owner, name, version, ifNewest }: Parameters<ClusterVersions['rollback']>[0],
  { signal }: AbortOptions,
): Promise<Wanted> {
  let newest: ListedRequest | undefined
  for await (const old of listRequests(view, { owner, name, signal })) {
    newest ??= old
    const { cid, mode, isPartial } = old
    const isMeant = version === undefined ? !isPartial && !cid.equals(newest.cid) : old.version === version
    if (isMeant) return { kind: 'rollback', given: { cid, owner, name, mode, isPartial, ifNewest } }
  }

  if (newest === undefined) throw noVersion(name)
  const missing = version === undefined ? 'older complete version with other content' : `version ${version}`
  throw new NotFoundError(`${JSON.stringify(name)} has no ${missing}; \`pinset versions\` lists its versions`)
}

async function findChange(
  view: PinsetView,
  id: string,
  change: RequestChange,
  { onlyOwner }: RequestWriteOptions,
): Promise<Wanted> {
  const cid = cidOfRequestId(id)
  const found = cid === null ? undefined : requestWithId((await view.find([cid]))[0], id, onlyOwner)
  if (found === undefined) throw noRequest(id)

  const { owner, name, createdMs } = found.request
  return { kind: 'change', given: { ...change, cid: found.request.cid, owner, name, createdMs } }
}

/** See `UnpinOptions.successor`. */
export async function unpinAfter(
  consensus: VersionComponents['consensus'],
  cid: CID,
  successor: CID,
  { actor, idempotencyKey, ifModifiedIndex, owner, requestId, signal }: UnpinOptions,
): Promise<Committed<UnpinOutcome>> {
  if (cidKey(cid) === cidKey(successor)) throw new InvalidRequestError('a pin cannot be its own successor')
  if (idempotencyKey !== undefined) {
    throw new InvalidRequestError('a removal with a successor takes no idempotency key; leave out the key')
  }

  const found = await consensus.find([cid, successor], { consistency: 'linearizable', signal })
  const [old, next] = found.records.map((record) => (owner === undefined ? record : ownedBy(record, owner)))
  let { revision } = found
  const requests = old?.requests.filter((request) => requestId === undefined || requestIdOf(request) === requestId)
  if (old === undefined || !requests?.length) return { outcome: { kind: 'not-pinned' }, revision }

  const { modifiedIndex } = old
  if ((ifModifiedIndex ?? modifiedIndex) !== modifiedIndex) {
    return { outcome: { kind: 'conflict', modifiedIndex }, revision }
  }

  const pairs = requests.map((request) => {
    const chosen =
      newestRequest(next, (each) => each.owner === request.owner && each.name === request.name) ??
      newestRequest(next, (each) => each.owner === request.owner) ??
      newestRequest(next, () => true)
    if (chosen === undefined) {
      throw new RefusedError(
        `${cid.toString()} stays, because its successor is not pinned; pin ${successor.toString()} first`,
      )
    }
    checkSuccessor(request, chosen)
    return [requestIdOf(request), requestIdOf(chosen)] as const
  })

  for (const pair of pairs) revision = (await setSuccessor(consensus, ...pair, { actor, signal }))?.revision ?? revision
  return { outcome: { kind: 'unpinned', pin: old.pin }, revision }
}

function checkName(name: string): void {
  if (name === UNNAMED) throw new InvalidRequestError('only a name has versions; give the option name')
}

/** The request with its number, and with the settings of its name. */
async function asVersion(
  { consensus }: VersionComponents,
  found: Parameters<typeof toListedRequest>[0],
  { signal }: AbortOptions,
): Promise<ListedRequest> {
  const request = toListedRequest(found, 0)
  const { owner, name } = request
  if (name === UNNAMED) return request

  await using view = await consensus.state({ signal })
  for await (const { id, version, keep, source } of listRequests(view, { owner, name, signal })) {
    if (id === request.id) return { ...request, version, keep, source }
  }
  return request
}
