/**
 * Removes a request when its successor is verified. The successor is a part of the request, so every leader finds the
 * work.
 *
 * A removal takes effect only if the successor still exists. So two requests never replace each other. The state
 * machine also refuses it if the name keeps more versions by now: see `PinRequest.causedByKeep`.
 */
import type { Consensus, IndexedRequest, LeaderTask, Logger, PinRequestId, StoredRequest } from '@pinset/interface'
import { type FoundRequest, isRemovalOutdated, requestIdOf, take } from '@pinset/model'
import { Worker } from '@pinset/resources'

import { splitList } from '../rpc/methods.ts'
import { findRequest, setSuccessor } from '../versions/request-store.ts'
import { verifyCopies, type VerifyCopiesComponents } from './verify-copies.ts'

/** The pause between two rounds doubles, and is short again when a request gets a successor. */
const MIN_PAUSE_MS = 100
const MAX_PAUSE_MS = 10_000
/** Further requests wait until some of these are removed. */
const MAX_REQUESTS_PER_ROUND = 100_000

export interface OldVersionsComponents extends VerifyCopiesComponents {
  readonly consensus: Pick<Consensus, 'events' | 'find' | 'logPin' | 'logUnpin' | 'peers' | 'state'>
  readonly logger: Logger
}

/** Returns the leader task that removes the requests whose successors are verified. */
export function releaseOldVersions(components: OldVersionsComponents): LeaderTask {
  const { consensus, logger } = components
  return async ({ signal: leading }) => {
    let seen: Seen = new Map()
    let rounds = 0
    const subscribe = (): (() => void)[] => [
      consensus.events.on('pin:apply', ({ changes }) => {
        if (!changes.some((each) => each.kind === 'pin' && each.requests?.some(({ successor }) => successor))) return
        rounds = 0
        worker.wake()
      }),
    ]

    const worker = new Worker({ task: 'remove old versions', logger, subscribe }, async () => {
      // With any other signal than that of the leadership, a write would be forwarded to the next leader.
      seen = await releaseVerified(components, seen, leading)

      const pauseMs = Math.min(MIN_PAUSE_MS * 2 ** rounds, MAX_PAUSE_MS)
      rounds += 1
      return pauseMs
    })
    await worker.runUntil(leading)
  }
}

/** When this leader first saw each successor, in Unix milliseconds. */
type Seen = ReadonlyMap<PinRequestId, number>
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

  const seen = new Map([...waiting.keys()].map((id) => [id, before.get(id) ?? Date.now()]))
  for (const ids of splitList([...waiting.keys()])) {
    const successors: (FoundRequest & { readonly id: PinRequestId })[] = []
    for (const id of ids) {
      const found = await findRequest({ consensus }, id, { signal }, 'local')
      if (found === undefined) await keepAll(components, id, waiting, signal)
      else successors.push({ ...found, id })
    }

    const pins = successors.map(({ record }) => ({ ...record.pin }))
    const since = new Map(pins.map((pin, at) => [pin, seen.get(successors[at]?.id ?? '') ?? Date.now()]))
    const verdicts = await verifyCopies(components, pins, { sinceMs: (pin) => since.get(pin) ?? Date.now(), signal })

    for (const successor of successors.filter((_, at) => verdicts[at]?.kind === 'verified')) {
      const removed = await removeReplaced(consensus, successor, waiting, signal)
      if (removed === 0) continue

      seen.delete(successor.id)
      const cid = successor.request.cid.toString()
      logger.info('A new version is verified, so its old versions are removed', { cid, requests: removed })
    }
  }
  return seen
}

async function waitingRequests(consensus: Pick<Consensus, 'state'>, signal: AbortSignal): Promise<Waiting> {
  await using view = await consensus.state({ signal })
  const requests = await Array.fromAsync(take(view.requests({ by: 'successor' }, { signal }), MAX_REQUESTS_PER_ROUND))
  return Map.groupBy(requests, ({ successor = '' }) => successor)
}

/** Cancels the removals that a lower `keep` has caused. */
async function keepOutdated(components: OldVersionsComponents, waiting: Waiting, signal: AbortSignal): Promise<void> {
  for (const part of splitList([...waiting.values()].flat())) {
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
  verified: FoundRequest & { readonly id: PinRequestId },
  waiting: Waiting,
  signal: AbortSignal,
): Promise<number> {
  if (verified.request.isPartial) return 0

  // The loop also visits the ids that it adds.
  const ids = new Set([verified.id])
  const replaced: FoundRequest[] = []
  for (const successor of ids) {
    for (const id of waiting.get(successor)?.map(requestIdOf) ?? []) {
      const old = ids.has(id) ? undefined : await findRequest({ consensus }, id, { signal }, 'local')
      if (old?.request.successor !== successor) continue
      if (verified.request.mode === 'direct' && old.request.mode === 'recursive') continue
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
