/**
 * Removes the pins of a followed list. A pin is removed only if a successful poll does not find it in the list, or if a
 * volunteer needs its space. Nothing is removed after the source went back.
 */
import { type IndexedRequest, RefusedError } from '@pinset/interface'
import { cidKey, cidText, type FoundRequest, inBatches, requestIdOf } from '@pinset/model'

import type { Amount } from '../public-list/share.ts'
import { BlockCounter, type SharedGroup } from '../public-list/shared-blocks.ts'
import { FOLLOW_LIMITS, UNLISTED } from './follow-table.ts'
import { forgetRows, type Poll, readRows, type RowScope } from './poll.ts'

/**
 * Notes when each request has left the list, and removes it `keepRemovedMs` later. Call this only after a poll has read
 * the whole list.
 *
 * @param unlisted - all requests of the follow that the list lacks.
 * @param isNeeded - whether a request has to stay although its time is over.
 */
export async function removeUnlisted(
  poll: Poll,
  unlisted: readonly IndexedRequest[],
  isNeeded: (request: IndexedRequest) => Promise<boolean> = async () => false,
): Promise<void> {
  const { name, revision, keepRemovedMs } = poll.follow
  // A source that lists all pins of the follow has lost none of them.
  if (unlisted.length === 0) await poll.see({ mayHaveLostContent: false })
  const leaving = poll.seen.mayHaveLostContent || keepRemovedMs === 0 ? [] : unlisted

  const { passedMs, latestMs } = poll.peer.consensus.time()
  const dates = await readRows(poll, UNLISTED)
  const obsolete = new Set(dates.keys())
  const due: IndexedRequest[] = []
  const undated: string[] = []

  for (const request of leaving) {
    const id = requestIdOf(request)
    const sinceMs = dates.get(id)?.sinceMs
    if (sinceMs === undefined) undated.push(id)
    else if (sinceMs + keepRemovedMs <= passedMs && !(await isNeeded(request))) due.push(request)
    else obsolete.delete(id)
  }

  await unpin(poll, due)
  await forgetRows(poll, obsolete)

  // The time of the cluster is not known yet. A later poll notes the dates.
  if (!Number.isFinite(latestMs)) return

  const sinceMs = Math.ceil(Math.max(latestMs, Date.now()))
  for await (const ids of inBatches(undated, FOLLOW_LIMITS.maxIdsPerCommand)) {
    await poll.write({ kind: 'unlist', name, revision, ids, sinceMs })
  }
}

/**
 * Returns the requests that a volunteer must remove to stay within its quota. Pins without a copy are chosen first.
 *
 * @param surplus - the pins outside of the share. Later entries are kept before earlier entries.
 * @param room - the part of the quota that is left for these pins.
 */
export function chooseEvictions(
  poll: Poll,
  surplus: readonly FoundRequest[],
  room: Amount,
  shared: readonly SharedGroup[],
): IndexedRequest[] {
  if (poll.seen.mayHaveLostContent) return []
  if (poll.unmeasured !== undefined) return []

  const { copied = [], lacking = [] } = Object.groupBy(surplus.toReversed(), ({ record }) =>
    record.pin.bytes === undefined ? 'lacking' : 'copied',
  )

  const free = { ...room }
  const counter = countAllExcept(surplus, shared)
  const evicted: IndexedRequest[] = []
  for (const { request, record } of [...copied, ...lacking]) {
    const bytes = counter.addedBytes(cidText(request.cid), record.pin.bytes ?? 0)
    if (free.pins > 0 && bytes <= free.bytes) {
      counter.count(cidText(request.cid))
      free.pins -= 1
      free.bytes -= bytes
    } else {
      evicted.push(request)
    }
  }

  return evicted
}

/** The bytes that the removal of all these pins would free. */
export function sumSurplusBytes(surplus: readonly FoundRequest[], shared: readonly SharedGroup[]): number {
  const counter = countAllExcept(surplus, shared)
  let sum = 0
  for (const { request, record } of surplus) {
    sum += counter.addedBytes(cidText(request.cid), record.pin.bytes ?? 0)
    counter.count(cidText(request.cid))
  }
  return sum
}

function countAllExcept(surplus: readonly FoundRequest[], shared: readonly SharedGroup[]): BlockCounter {
  const cids = new Set(surplus.map(({ request }) => cidText(request.cid)))
  return new BlockCounter(shared, (cid) => !cids.has(cid))
}

/**
 * Removes the requests in batches.
 *
 * @returns the revision of the last removal, or undefined if there was no request.
 * @throws {RefusedError} when the pinset refuses a batch. The earlier batches stay removed.
 */
export async function unpin(
  { peer, signal }: RowScope,
  requests: Iterable<IndexedRequest> | AsyncIterable<IndexedRequest>,
): Promise<number | undefined> {
  let revision: number | undefined
  for await (const batch of inBatches(requests, FOLLOW_LIMITS.maxIdsPerCommand)) {
    // An operation may name a CID only once.
    const hasRepeats = new Set(batch.map(({ cid }) => cidKey(cid))).size < batch.length
    for (const part of hasRepeats ? batch.map((request) => [request]) : [batch]) {
      const written = await peer.consensus.logUnpins(part.map(requestIdOf), { signal })
      if (written.outcome.kind === 'refused') throw new RefusedError(written.outcome.reason)
      revision = written.revision
    }
  }

  return revision
}
