/** The methods of `Cluster` for names, versions and single requests. */
import {
  type ClusterVersions,
  type Committed,
  InvalidRequestError,
  type ListedRequest,
  type PinRequest,
  RefusedError,
  type RequestWriteOptions,
  type StoredRequest,
  type UnpinOptions,
  type UnpinOutcome,
} from '@pinset/interface'
import {
  cidKey,
  type FoundRequest,
  listRequests,
  newestRequest,
  ownedBy,
  requestIdOf,
  toListedRequest,
  withOptions,
} from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { applyRetention, rollback, writeVersion } from './add-version.ts'
import { findRequest, noRequest, rewriteRequest, setSuccessor, type VersionComponents } from './request-store.ts'
import { cancelRemovals, prune } from './retention.ts'

export function clusterVersions(components: VersionComponents): ClusterVersions {
  const { consensus } = components
  return {
    addVersion: (given, options = {}) => writeVersion(components, options, async () => ({ given })),
    async rollback(target, options) {
      checkName(target.name)
      return await rollback(components, target, options)
    },
    async *prune(target, options) {
      checkName(target.name)
      if (!(target.keep >= 1)) throw new InvalidRequestError('at least one version must stay; give keep=1 or more')
      yield* prune(components, target, options)
    },

    async changeRequest(id, given, options = {}) {
      if (given.keep !== undefined) {
        const found = await findRequest(components, id, options)
        if (found !== undefined && (await asVersion(components, found, options)).isNewest) {
          await cancelRemovals(components, found.request, given.keep, options)
        }
      }
      const change = (present: StoredRequest): PinRequest => withOptions(present, given)
      const changed = await rewriteRequest(components, id, change, options)
      if (changed === undefined) throw noRequest(id)
      const { request, isNewest } = await asVersion(components, changed, options)
      if (given.keep !== undefined && isNewest) await applyRetention(components, changed.request, options)
      return { request, revision: changed.revision }
    },

    async rmRequest(id, { successor, ...options } = {}) {
      const found = await findRequest(components, id, options)
      if (found === undefined) throw noRequest(id)
      const { request } = await asVersion(components, found, options)
      if (successor !== undefined) {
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

/** See `UnpinOptions.successor`. */
export async function unpinAfter(
  consensus: VersionComponents['consensus'],
  cid: CID,
  successor: CID,
  { actor, ifModifiedIndex, owner, requestId, signal }: UnpinOptions,
): Promise<Committed<UnpinOutcome>> {
  if (cidKey(cid) === cidKey(successor)) throw new InvalidRequestError('a pin cannot be its own successor')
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

function checkSuccessor(old: StoredRequest, next: StoredRequest): void {
  if (requestIdOf(old) === requestIdOf(next)) throw new InvalidRequestError('a request cannot be its own successor')
  const stays = `${old.cid.toString()} stays, because`
  if (next.mode === 'direct' && old.mode === 'recursive') {
    throw new RefusedError(
      `${stays} the cluster keeps only the first block of its successor; pin ${next.cid.toString()} recursively first`,
    )
  }
  if (next.isPartial) {
    throw new RefusedError(`${stays} its successor lacks some files; add the folder again when all files are readable`)
  }
}

function checkName(name: string): void {
  if (name === '') throw new InvalidRequestError('only a name has versions; give the option name')
}

/** The request with its number. */
async function asVersion(
  { consensus }: VersionComponents,
  found: FoundRequest,
  { signal }: RequestWriteOptions,
): Promise<{ readonly request: ListedRequest; readonly isNewest: boolean }> {
  const request = toListedRequest(found, 0)
  const { id, owner, name } = request
  if (name !== '') {
    await using view = await consensus.state({ signal })
    let isNewest = true
    for await (const { id: other, version } of listRequests(view, { owner, name, signal })) {
      if (other === id) return { request: { ...request, version }, isNewest }
      isNewest = false
    }
  }
  return { request, isNewest: false }
}
