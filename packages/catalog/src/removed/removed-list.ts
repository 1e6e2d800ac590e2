/** Reads the removed requests of the last 7 days, and forgets the older ones. */
import { type ExtensionHost, type SizedRequest, sizedRequestCodec } from '@pinset/consensus/internal'
import { dagKey } from '@pinset/dag'
import {
  type AbortOptions,
  ADMIN_OWNER,
  type Consensus,
  type LeaderTask,
  type Logger,
  type PinRecord,
  type RemovedFilter,
  type RemovedRequest,
} from '@pinset/interface'
import { inBatches, keepsLess, requestIdOf } from '@pinset/model'
import type { RangeOptions, RangeRow, Table } from '@pinset/replica'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { setImmediate } from 'node:timers/promises'

import { type Batch, BATCHES, batchKey, keyToBatchNumber, QUEUES, REMOVED_EXTENSION } from './removed-table.ts'

type Host = Consensus & ExtensionHost

interface Removal {
  readonly request: SizedRequest
  readonly batchNumber: number
  readonly removedMs: number
}

const KEPT_MS = 7 * 86_400_000
const FORGET_EVERY_MS = 600_000
const ROWS_PER_PAGE = 64
const CIDS_PER_READ = 256

/** See `ClusterRemoved.removed`. */
export async function* listRemoved(consensus: Host, filter: RemovedFilter = {}): AsyncGenerator<RemovedRequest> {
  const { signal } = filter
  for await (const page of inBatches(lastRemovals(readRemoved(consensus, filter)), CIDS_PER_READ)) {
    const cids = page.map(({ request }) => request.cid)
    const { records } = await consensus.find(cids, { signal })
    yield* page.filter(({ request }, at) => !isBack(request, records[at])).map(toRemovedRequest)
  }
}

/** A request may have come back and left again. The removals come by owner, the last one first. */
async function* lastRemovals(removals: AsyncIterable<Removal>): AsyncGenerator<Removal> {
  let seen = { owner: ADMIN_OWNER, ids: new Set<string>() }
  for await (const removal of removals) {
    const { owner } = removal.request
    if (owner !== seen.owner) seen = { owner, ids: new Set() }

    const id = requestIdOf(removal.request)
    if (!seen.ids.has(id)) yield removal
    seen.ids.add(id)
  }
}

/** An older version with the same content does not count: without a rollback, the name means other content. */
function isBack(removed: SizedRequest, record: PinRecord | undefined): boolean {
  const named = record?.requests.filter(({ owner, name }) => owner === removed.owner && name === removed.name) ?? []
  const notOlder = named.filter(({ createdMs }) => createdMs >= removed.createdMs)
  return notOlder.some((each) => each.createdMs === removed.createdMs || !keepsLess(each, removed))
}

/** Returns the request as it was before its removal. Undefined if the id is unknown, or the removal is too old. */
export async function findRemoved(
  consensus: Host,
  { id, owner }: Pick<RemovedRequest, 'id' | 'owner'>,
  { signal }: AbortOptions,
): Promise<SizedRequest | undefined> {
  const [, number, requestId] = /^(\d{1,15})-(.+)$/u.exec(id) ?? []
  if (number === undefined) return undefined

  const equals = batchKey(owner, Number(number))
  const { rows } = await consensus.range(BATCHES, { equals, consistency: 'linearizable', signal })
  return rows.flatMap(({ value }) => decodeIfRecent(consensus, value)).find((each) => requestIdOf(each) === requestId)
}

/** The size that each CID had when it was removed in the last 7 days. Reads all removals, so use it rarely. */
export async function findRemovedSizes(
  consensus: Host,
  cids: readonly CID[],
  { signal }: AbortOptions,
): Promise<readonly (number | undefined)[]> {
  if (cids.length === 0) return []

  const sizes = new Map<string, number | undefined>(cids.map((cid) => [dagKey(cid), undefined]))
  for await (const { request } of readRemoved(consensus, { signal })) {
    const key = dagKey(request.cid)
    if (sizes.has(key) && request.mode === 'recursive') sizes.set(key, sizes.get(key) ?? request.bytes)
  }
  return cids.map((cid) => sizes.get(dagKey(cid)))
}

/** A leader task: deletes the old batches. */
export function forgetOldRemovals({ consensus, logger }: { consensus: Host; logger: Logger }): LeaderTask {
  return async ({ signal }) => {
    const init = { task: 'forget old removed pins', logger, firstAfterMs: FORGET_EVERY_MS, retryMs: FORGET_EVERY_MS }
    const worker = new Worker(init, async () => {
      await forgetRemovals(consensus, Math.floor(keptSinceMs(consensus)), signal)
      return FORGET_EVERY_MS
    })
    await worker.runUntil(signal)
  }
}

/** Deletes the batches that were removed before this time. Writes nothing if there are none. */
export async function forgetRemovals(consensus: Host, beforeMs: number, signal?: AbortSignal): Promise<void> {
  const hasOldBatch = async (owner: string): Promise<boolean> => {
    const { rows } = await consensus.range(BATCHES, { prefix: batchKey(owner), limit: 1, signal })
    return rows.some(({ value }) => value.removedMs < beforeMs)
  }

  for await (const { key: owner } of readRows(consensus, QUEUES, { signal })) {
    while (await hasOldBatch(owner)) await consensus.logChange(REMOVED_EXTENSION, { owner, beforeMs }, { signal })
  }
}

/** All removals of the last 7 days, also those that have come back. */
export async function* readRemoved(consensus: Host, filter: RemovedFilter): AsyncGenerator<Removal> {
  const { owner, name, cid, minRevision, consistency, signal } = filter
  const range = { ...(owner !== undefined && { prefix: batchKey(owner) }), minRevision, consistency, signal }
  const isSelected = (request: SizedRequest): boolean =>
    request.name === (name ?? request.name) && request.cid.equals(cid ?? request.cid)

  for await (const { key, value: batch } of readRows(consensus, BATCHES, { ...range, reverse: true })) {
    for (const request of decodeIfRecent(consensus, batch).filter(isSelected).toReversed()) {
      yield { request, batchNumber: keyToBatchNumber(key), removedMs: batch.removedMs }
    }
    // Raft runs in the same thread.
    await setImmediate(undefined, { signal })
  }
}

async function* readRows<Value>(
  consensus: Host,
  table: Table<Value>,
  range: RangeOptions,
): AsyncGenerator<RangeRow<Value>> {
  let page = await consensus.range(table, { ...range, limit: ROWS_PER_PAGE })
  yield* page.rows

  while (page.cursor !== undefined) {
    page = await consensus.range(table, { ...range, consistency: 'local', limit: ROWS_PER_PAGE, cursor: page.cursor })
    yield* page.rows
  }
}

function decodeIfRecent(consensus: Host, { removedMs, requests }: Batch): SizedRequest[] {
  return removedMs < keptSinceMs(consensus) ? [] : requests.map((bytes) => sizedRequestCodec.decode(bytes))
}

function keptSinceMs(consensus: Host): number {
  return consensus.time().passedMs - KEPT_MS
}

function toRemovedRequest({ request, batchNumber, removedMs }: Removal): RemovedRequest {
  const { owner, name, version, cid, createdMs, isPartial, bytes = null } = request
  const id = `${batchNumber}-${requestIdOf(request)}`
  return { id, owner, name, version, cid, createdMs, removedMs, isPartial, bytes }
}
