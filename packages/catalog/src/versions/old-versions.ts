/**
 * Removes a request when its successor is verified. The successor is a part of the request, so every leader finds the
 * work.
 *
 * A removal takes effect only if the successor still exists. So two requests never replace each other. The state
 * machine also refuses it if the name keeps more versions by now: see `PinRequest.causedByKeep`.
 */
import type {
  Consensus,
  IndexedRequest,
  LeaderTask,
  Logger,
  PinChange,
  PinRequestId,
  StoredRequest,
} from '@pinset/interface'
import {
  beginRelease,
  type Dependency,
  MAX_CIDS_PER_REQUEST,
  type Release,
  verifyCopies,
  type VerifyCopiesComponents,
} from '@pinset/members'
import {
  awaitsProvenance,
  backoffMs,
  type FoundRequest,
  isRemovalOutdated,
  requestIdOf,
  splitList,
  take,
  visibilityOf,
} from '@pinset/model'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { findRequest, setSuccessor } from './request-store.ts'

/** The pause between two rounds doubles, and is short again when a request gets a successor. */
const BACKOFF = { firstMs: 100, maxMs: 10_000 }
/** Further requests wait until some of these are removed. */
const MAX_REQUESTS_PER_ROUND = 100_000
/** A successor of more old versions is read whole, instead of being compared with each. */
const MAX_COMPARED_VERSIONS = 32

export interface OldVersionsComponents extends VerifyCopiesComponents {
  readonly consensus: Pick<Consensus, 'followChanges' | 'find' | 'logSuccessor' | 'logUnpin' | 'peers' | 'state'>
  readonly logger: Logger
}

/** Returns the leader task that removes the requests whose successors are verified. */
export function releaseOldVersions(components: OldVersionsComponents): LeaderTask {
  const { consensus, logger } = components
  return async ({ signal: leading }) => {
    let seen: Seen = new Map()
    let rounds = 0
    const wake = (): void => {
      rounds = 0
      worker.wake()
    }
    const onChanges = (changes: readonly PinChange[]): void => {
      if (changes.some(({ record }) => record?.requests.some(({ successor }) => successor))) wake()
    }
    const subscribe = (): (() => void)[] => [consensus.followChanges({ onChanges, onReset: wake })]

    const worker = new Worker({ task: 'remove old versions', logger, subscribe }, async () => {
      // With any other signal than that of the leadership, a write would be forwarded to the next leader.
      seen = await releaseVerified(components, seen, leading)

      const pauseMs = backoffMs(rounds, BACKOFF)
      rounds += 1
      return pauseMs
    })
    await worker.runUntil(leading)
  }
}

/** The release of each successor. It begins when this leader first sees the successor. */
type Seen = ReadonlyMap<PinRequestId, Release>
type Successor = FoundRequest & { readonly id: PinRequestId; readonly release: Release }
/** The requests that wait, by their successor. */
type Waiting = ReadonlyMap<PinRequestId, readonly IndexedRequest[]>

/**
 * One round.
 *
 * @returns the successors that are not verified yet.
 */
async function releaseVerified(components: OldVersionsComponents, before: Seen, signal: AbortSignal): Promise<Seen> {
  const { consensus, logger } = components
  const waiting = await waitingRequests(consensus, signal)
  await keepOutdated(components, waiting, signal)

  const newRelease = beginRelease()
  const seen = new Map([...waiting.keys()].map((id) => [id, before.get(id) ?? newRelease]))
  for (const page of splitList([...seen], MAX_CIDS_PER_REQUEST)) {
    const successors: Successor[] = []
    for (const [id, release] of page) {
      const found = await findRequest({ consensus }, id, { signal }, 'local')
      if (found === undefined) await keepAll(components, id, waiting, signal)
      else successors.push({ ...found, id, release })
    }

    for (const successor of await selectVerified(components, successors, waiting, signal)) {
      const removed = await removeReplaced(consensus, successor, waiting, signal)
      if (removed === 0) continue

      seen.delete(successor.id)
      const cid = successor.request.cid.toString()
      logger.info('A new version is verified, so its old versions are removed', { cid, requests: removed })
    }
  }
  return seen
}

/** The successors that are verified for each of their old versions. */
async function selectVerified(
  components: OldVersionsComponents,
  successors: readonly Successor[],
  waiting: Waiting,
  signal: AbortSignal,
): Promise<readonly Successor[]> {
  const dependencies: (Dependency & { readonly id: PinRequestId })[] = []
  for (const { id, record, release } of successors) {
    const dependency = { id, pin: record.pin, release }
    const { records } = await components.consensus.find(listOldVersions(id, waiting), { signal })
    if (records.length === 0) dependencies.push(dependency)
    for (const old of records) dependencies.push({ ...dependency, oldVersion: old?.pin })
  }

  const verdicts = await verifyCopies(components, dependencies, { signal })
  const unverified = new Set(dependencies.flatMap(({ id }, at) => (verdicts[at]?.kind === 'verified' ? [] : id)))
  return successors.filter(({ id }) => !unverified.has(id))
}

/** The CIDs of the requests whose chain of successors leads to `newest`. Empty if they are too many to compare. */
function listOldVersions(newest: PinRequestId, waiting: Waiting): readonly CID[] {
  const cids: CID[] = []
  // The loop also visits the ids that it adds.
  const ids = new Set([newest])
  for (const successor of ids) {
    for (const request of waiting.get(successor) ?? []) {
      if (cids.length === MAX_COMPARED_VERSIONS) return []
      cids.push(request.cid)
      ids.add(requestIdOf(request))
    }
  }
  return cids
}

async function waitingRequests(consensus: Pick<Consensus, 'state'>, signal: AbortSignal): Promise<Waiting> {
  await using view = await consensus.state({ signal })
  const requests = await Array.fromAsync(take(view.requests({ by: 'successor' }, { signal }), MAX_REQUESTS_PER_ROUND))
  return Map.groupBy(requests, ({ successor = '' }) => successor)
}

/** Cancels the removals that a lower `keep` has caused. */
async function keepOutdated(components: OldVersionsComponents, waiting: Waiting, signal: AbortSignal): Promise<void> {
  for (const part of splitList([...waiting.values()].flat(), MAX_CIDS_PER_REQUEST)) {
    await using view = await components.consensus.state({ signal })
    const records = await view.find(part.map(({ cid }) => cid))
    const settings = await view.settings(part)
    await view.close()

    for (const [at, request] of part.entries()) {
      const isOutdated = (stored: StoredRequest): boolean =>
        isRemovalOutdated(stored, settings[at]) && requestIdOf(stored) === requestIdOf(request)
      if (records[at]?.requests.some(isOutdated)) await cancelRemoval(components, request, isOutdated, signal)
    }
  }
}

/** The successor is gone, so the requests that waited for it are ordinary requests again. */
async function keepAll(
  components: OldVersionsComponents,
  gone: PinRequestId,
  waiting: Waiting,
  signal: AbortSignal,
): Promise<void> {
  for (const request of waiting.get(gone) ?? []) {
    await cancelRemoval(components, request, ({ successor }) => successor === gone, signal)
  }
}

/** After a failure, the next round tries again. */
async function cancelRemoval(
  { consensus, logger }: OldVersionsComponents,
  request: IndexedRequest,
  onlyIf: (stored: StoredRequest) => boolean,
  signal: AbortSignal,
): Promise<void> {
  await setSuccessor(consensus, requestIdOf(request), undefined, { signal, onlyIf }).catch((error: unknown) => {
    signal.throwIfAborted()
    logger.debug('A request that stays still names a successor', { cid: request.cid.toString(), error })
  })
}

/**
 * Removes the requests whose chain of successors leads to `verified`. It removes the oldest first, so a new leader
 * still finds the rest of the chain.
 *
 * @returns the number of removed requests.
 */
async function removeReplaced(
  consensus: OldVersionsComponents['consensus'],
  verified: Successor,
  waiting: Waiting,
  signal: AbortSignal,
): Promise<number> {
  if (verified.request.isPartial) return 0
  const keepsSite = await isUnservedVersion(consensus, verified.request, signal)

  // The loop also visits the ids that it adds.
  const ids = new Set([verified.id])
  const replaced: FoundRequest[] = []
  for (const successor of ids) {
    for (const id of waiting.get(successor)?.map(requestIdOf) ?? []) {
      const old = ids.has(id) ? undefined : await findRequest({ consensus }, id, { signal }, 'local')
      if (old?.request.successor !== successor) continue
      if (verified.request.mode === 'direct' && old.request.mode === 'recursive') continue
      if (keepsSite && visibilityOf(old.request) === 'public') continue
      ids.add(id)
      replaced.push(old)
    }
  }

  let removed = 0
  for (const { request } of replaced.toReversed()) {
    // Each removal changes the record of its CID, which may have more of these requests.
    const requestId = requestIdOf(request)
    const old = await findRequest({ consensus }, requestId, { signal }, 'local')
    if (old === undefined || old.request.successor !== request.successor) continue

    const conditions = { ifRequestExists: verified.id, ifModifiedIndex: old.record.modifiedIndex }
    const { outcome } = await consensus.logUnpin(request.cid, { requestId, ...conditions, signal })
    if (outcome.kind !== 'unpinned') break
    removed += 1
  }
  return removed
}

/** Whether a public name cannot serve this version, because its content is not known to be foreign. */
async function isUnservedVersion(
  consensus: Pick<Consensus, 'state'>,
  request: StoredRequest,
  signal: AbortSignal,
): Promise<boolean> {
  if (!awaitsProvenance(request)) return false

  await using view = await consensus.state({ signal })
  const [settings] = await view.settings([request])
  return settings?.visibility === 'public'
}
