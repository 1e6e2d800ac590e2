/**
 * Removes an old version when its successor is verified.
 *
 * Until then, a *hold* keeps the old pin: a request, as in the Pinning Service API, that belongs to the cluster itself.
 * Holds are in the pinset, so every leader finds them.
 */
import {
  type Committed,
  type Consensus,
  DEFAULT_PIN_OPTIONS,
  type IndexedRequest,
  InvalidRequestError,
  type LeaderTask,
  type Logger,
  type Pin,
  RefusedError,
  type UnpinOptions,
  type UnpinOutcome,
} from '@pinset/interface'
import { HOLD_OWNER, metadataOf, parseCid, removeRequest, UNWANTED } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'

import { cidKey } from '../cid-key.ts'
import { Pause } from '../pause.ts'
import { MAX_CIDS_PER_REQUEST } from '../rpc/methods.ts'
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
  { actor, ifModifiedIndex, serviceRequest, signal }: UnpinOptions,
): Promise<Committed<UnpinOutcome>> {
  if (cidKey(cid) === cidKey(successor)) throw new InvalidRequestError('a pin cannot be its own successor')
  const id = holdId(successor)
  const hold = metadataOf({ id, owner: HOLD_OWNER, name: successor.toString(), meta: {} })
  const metadata = serviceRequest === undefined ? { ...hold, ...UNWANTED } : hold
  for (;;) {
    const { records, revision } = await consensus.find([cid, successor], { consistency: 'linearizable', signal })
    const [old, next] = records
    if (old === undefined) return { outcome: { kind: 'not-pinned' }, revision }
    if (next === undefined)
      throw new RefusedError(
        `${cid.toString()} stays, because its successor is not pinned; pin ${successor.toString()} first`,
      )
    if (next.pin.mode === 'direct' && old.pin.mode === 'recursive')
      throw new RefusedError(
        `${cid.toString()} stays, because the cluster keeps only the first block of its successor; pin ${successor.toString()} recursively first`,
      )
    const options = { actor, signal, serviceRequest: id, ifModifiedIndex: ifModifiedIndex ?? old.modifiedIndex }
    const held = await consensus.logPin({ ...DEFAULT_PIN_OPTIONS, cid, mode: old.pin.mode, metadata }, options)
    const { outcome } = held
    if (outcome.kind === 'conflict' && ifModifiedIndex === undefined) continue
    if (outcome.kind !== 'pinned') return { ...held, outcome }
    if (serviceRequest !== undefined) return await consensus.logUnpin(cid, { actor, signal, serviceRequest })
    return { ...held, outcome: { kind: 'unpinned', pin: old.pin } }
  }
}

/** All holds for one successor have the same id, so the index of the requests finds them. */
function holdId(successor: CID): string {
  return hash('sha256', successor.bytes).slice(0, 32)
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
    const unsubscribe = consensus.events.on('pin:apply', ({ pinned }) => void (pinned.some(mayHaveHold) && wake()))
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

function mayHaveHold({ metadata }: Pin): boolean {
  for (const key in metadata) if (metadata[key]?.includes(HOLD_OWNER) === true) return true
  return false
}

/** When this leader first saw a hold for each successor, by CID, in Unix milliseconds. */
type Seen = ReadonlyMap<string, number>

/** One round. @returns the successors that are not verified yet. */
async function releaseVerified(components: OldVersionsComponents, before: Seen, signal: AbortSignal): Promise<Seen> {
  const seen = new Map<string, number>()
  const { consensus, logger } = components
  for (let page = await holds(consensus, { signal }); page.length > 0;) {
    const cids = [...new Set(page.map(({ name }) => name))].flatMap(tryParseCid)
    const pins = (await consensus.find(cids, { signal })).records.flatMap((record) => record?.pin ?? [])
    for (const { cid } of pins) seen.set(cidKey(cid), before.get(cidKey(cid)) ?? Date.now())
    const verdicts = await verifyCopies(components, pins, { sinceMs: ({ cid }) => seen.get(cidKey(cid)) ?? 0, signal })
    for (const { cid } of pins.filter((_, at) => verdicts[at]?.kind === 'verified')) {
      seen.delete(cidKey(cid))
      const ended = await endHolds(consensus, cid, { verified: cid, visited: new Set(), signal })
      if (ended > 0)
        logger.info('A new version is verified, so its old versions are removed', { cid: cid.toString(), pins: ended })
    }
    page = await holds(consensus, { before: page.at(-1)?.id ?? '', signal })
  }
  return seen
}

/** An imported list may contain anything. */
function tryParseCid(text: string): CID[] {
  try {
    return [parseCid(text)]
  } catch {
    return []
  }
}

/** Ends the holds that wait for `successor`. A version that disappears takes its own old versions with it. @returns their number. */
async function endHolds(
  consensus: OldVersionsComponents['consensus'],
  successor: CID,
  walk: { readonly verified: CID; readonly visited: Set<string>; readonly signal: AbortSignal },
): Promise<number> {
  const { verified, visited, signal } = walk
  const id = holdId(successor)
  if (visited.has(id)) return 0
  visited.add(id)
  let ended = 0
  for (const { cid } of await holds(consensus, { id, signal })) {
    const { records } = await consensus.find([cid, verified], { signal })
    const [old, next] = records
    if (old === undefined || next === undefined) continue
    if (removeRequest(old.pin, id, Date.now()) === null) {
      if (cid.equals(verified)) continue
      ended += await endHolds(consensus, cid, walk)
    }
    const { outcome } = await consensus.logUnpin(cid, {
      serviceRequest: id,
      ifModifiedIndex: old.modifiedIndex,
      signal,
    })
    if (outcome.kind === 'unpinned') ended += 1
  }
  return ended
}

/** All holds with this id, or one hold for each of the next ids. */
async function holds(
  consensus: Pick<Consensus, 'state'>,
  range: { readonly id?: string; readonly before?: string; readonly signal: AbortSignal },
): Promise<readonly IndexedRequest[]> {
  await using view = await consensus.state({ signal: range.signal })
  const found: IndexedRequest[] = []
  for await (const hold of view.requests({ ...range, owner: HOLD_OWNER })) {
    if (range.id !== undefined) found.push(hold)
    else if (hold.id !== found.at(-1)?.id && found.push(hold) === MAX_CIDS_PER_REQUEST) break
  }
  return found
}
