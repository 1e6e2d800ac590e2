/** Removes an old request when its successor is verified. The successor is in the pinset, so every leader finds it. */
import {
  type Committed,
  type Consensus,
  type IndexedRequest,
  InvalidRequestError,
  type LeaderTask,
  type Logger,
  RefusedError,
  type UnpinOptions,
  type UnpinOutcome,
} from '@pinset/interface'
import { cidOfRequestId, requestIdOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { cidKey } from '../cid-key.ts'
import { Pause } from '../pause.ts'
import { verifyCopies, type VerifyCopiesComponents } from './verify-copies.ts'

/** The pause between two rounds doubles, and is short again after a new hold. */
const MIN_PAUSE_MS = 100
const MAX_PAUSE_MS = 10_000

export interface OldVersionsComponents extends VerifyCopiesComponents {
  readonly consensus: Pick<Consensus, 'events' | 'find' | 'logPin' | 'logUnpin' | 'peers' | 'state'>
  readonly logger: Logger
}

/** See `UnpinOptions.successor`. */
export async function unpinAfter(
  consensus: OldVersionsComponents['consensus'],
  cid: CID,
  successor: CID,
  { actor, owner, requestId, signal }: UnpinOptions,
): Promise<Committed<UnpinOutcome>> {
  if (cidKey(cid) === cidKey(successor)) throw new InvalidRequestError('a pin cannot be its own successor')
  const found = await consensus.find([cid, successor], { consistency: 'linearizable', signal })
  const [old, next] = found.records
  let { revision } = found
  if (old === undefined) return { outcome: { kind: 'not-pinned' }, revision }
  for (const request of old.requests) {
    if ((owner ?? request.owner) !== request.owner || (requestId && requestId !== requestIdOf(request))) continue
    const after = next?.requests.findLast((each) => each.owner === request.owner && each.mode === request.mode)
    if (after === undefined)
      throw new RefusedError(
        `${cid.toString()} stays, because its successor is not pinned; pin ${successor.toString()} first`,
      )
    const marked = { ...request, pinUpdate: null, expireAtMs: null, successor: requestIdOf(after) }
    ;({ revision } = await consensus.logPin(marked, { actor, signal }))
  }
  return { outcome: { kind: 'unpinned', pin: old.pin }, revision }
}

/** Ends the holds whose successors are verified. One hold ends at a time, so two versions never replace each other. */
export function releaseOldVersions(components: OldVersionsComponents): LeaderTask {
  const { consensus } = components
  return async ({ signal }) => {
    const pause = new Pause()
    let seen: Seen = new Map()
    let pauseMs = MIN_PAUSE_MS
    const wake = (): void => {
      pauseMs = MIN_PAUSE_MS
      pause.end()
    }
    const unsubscribe = consensus.events.on('pin:apply', ({ changes }) => {
      if (changes.some((each) => each.kind === 'pin' && each.requests?.some(({ successor }) => successor))) wake()
    })
    signal.addEventListener('abort', wake)
    try {
      while (!signal.aborted) {
        pause.reset()
        seen = await releaseVerified(components, seen, signal)
        await pause.wait(pauseMs)
        pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)
      }
    } finally {
      unsubscribe()
      signal.removeEventListener('abort', wake)
    }
  }
}

/** When this leader first saw a hold for each successor, by CID, in Unix milliseconds. */
type Seen = ReadonlyMap<string, number>

/** One round. @returns the successors that are not verified yet. */
async function releaseVerified(components: OldVersionsComponents, before: Seen, signal: AbortSignal): Promise<Seen> {
  const seen = new Map<string, number>()
  const { consensus } = components
  const waiting: IndexedRequest[] = []
  {
    await using view = await consensus.state({ signal })
    for await (const request of view.requests({ by: 'successor' }, { signal })) waiting.push(request)
  }
  for (const [successor, requests] of Map.groupBy(waiting, (request) => request.successor as string)) {
    const [next] = (await consensus.find([cidOfRequestId(successor) as CID], { signal })).records
    if (next === undefined) continue
    const sinceMs = before.get(successor) ?? Date.now()
    seen.set(successor, sinceMs)
    const [verdict] = await verifyCopies(components, [next.pin], { sinceMs: () => sinceMs, signal })
    if (verdict?.kind !== 'verified') continue
    for (const old of requests)
      await consensus.logUnpin(old.cid, { requestId: requestIdOf(old), ifRequestExists: successor, signal })
  }
  return seen
}
