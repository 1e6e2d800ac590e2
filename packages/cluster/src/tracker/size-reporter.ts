/**
 * Writes the sizes of complete copies into the pinset.
 *
 * Every peer with a copy queues its pin. The peers wait for different times, and skip pins that have a size by then. So
 * usually one peer writes, and any other can take its place.
 */
import { code as RAW } from 'multiformats/codecs/raw'

import type { RowChange } from './copy-row.ts'
import type { Job, JobContext } from './jobs.ts'

/** The step for the queues `size` and `large-size`. A row leaves its queue only when it needs nothing more. */
export async function reportSizes(
  { jobs, reporter }: JobContext,
  batch: readonly Job[],
  signal: AbortSignal,
): Promise<readonly RowChange[]> {
  const open = batch.filter(({ row, record }) => reporter.isNeeded(record) && row.mode === record.pin.mode)
  const copies = open.map(({ row, record }) => ({ record, bytes: row.cid.code === RAW ? row.bytes : undefined }))
  const areDone = await reporter.report(copies, signal)

  const waiting = new Set(open.filter((_, at) => areDone[at] !== true))
  return batch.map((job) => (waiting.has(job) ? jobs.retry(job.row) : jobs.finished()))
}
