/**
 * Writes the sizes of complete copies into the pinset.
 *
 * Every peer with a copy queues its pin. The peers wait for different times, and skip pins that have a size by then. So
 * usually one peer writes, and any other can take its place.
 */
import { PIN_MANY_LIMITS } from '@pinset/interface'
import { cidKey } from '@pinset/model'
import { code as RAW } from 'multiformats/codecs/raw'

import type { RowChange } from './copy-row.ts'
import type { Job, JobContext } from './jobs.ts'
import { measurePins } from './quota-guard.ts'

/** Bytes of a size in the log, besides those of the CID. */
const UPDATE_BYTES = 16

/** The step for the queues `size` and `large-size`. A row leaves its queue only when it needs nothing more. */
export async function reportSizes(
  { consensus, ipfs, jobs }: JobContext,
  batch: readonly Job[],
  signal: AbortSignal,
): Promise<readonly RowChange[]> {
  const open = batch.filter(({ row, pin }) => pin.bytes === undefined && row.mode === pin.mode)
  const fitting = fitIntoEntry(open)
  const measured = await measurePins(
    ipfs,
    fitting.flatMap(({ pin }) => (pin.cid.code === RAW ? [] : pin)),
    signal,
  )
  const updates = fitting.flatMap(({ row, pin }) => {
    const bytes = pin.cid.code === RAW ? row.bytes : measured.get(pin)
    return bytes === undefined ? [] : { cid: pin.cid, bytes }
  })
  const waiting = new Set(open.map(({ pin }) => cidKey(pin.cid)))
  if (updates.length > 0) {
    // A change after the read of these pins has a higher revision than all of them.
    const revision = Math.max(...batch.map(({ record }) => record.modifiedIndex))
    const { outcome } = await consensus.logUpdates(updates, { ifUnchangedSince: revision, signal })
    const refused = outcome.kind === 'refused' ? updates : outcome.refused
    for (const { cid } of updates) waiting.delete(cidKey(cid))
    for (const { cid } of refused) waiting.add(cidKey(cid))
  }
  return batch.map(({ row }) => (waiting.has(cidKey(row.cid)) ? jobs.retry(row) : jobs.finished()))
}

/** The first jobs whose sizes fit into one log entry. */
function fitIntoEntry(jobs: readonly Job[]): readonly Job[] {
  let entryBytes = 0
  for (const [at, { pin }] of jobs.entries()) {
    entryBytes += pin.cid.bytes.length + UPDATE_BYTES
    if (entryBytes > PIN_MANY_LIMITS.maxBytes) return jobs.slice(0, at)
  }
  return jobs
}
