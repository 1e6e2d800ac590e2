/** Checks the write-ahead logs of a closed database, and cuts off the writes that a power cut has torn. */
import { CorruptError, type Logger } from '@pinset/interface'
import { readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

import type { OpenOptions } from '../key-value.ts'
import { readManifest } from './manifest.ts'
import { readSyncRecord } from './sync-record.ts'
import { findTruncationOffset, readLogRecords, sequenceOf } from './write-ahead-log.ts'

const COPY_SUFFIX = '.uncut'

/**
 * @returns the number of the last operation that is left.
 * @throws {CorruptError} when a file has other damage, or a synced write is lost. Nothing was changed.
 */
export async function truncateTornWrites(directory: string, { batches }: OpenOptions, logger: Logger): Promise<number> {
  const names = (await readdir(directory))
    .filter((name) => name.endsWith('.log'))
    .sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10))
  const cuts: { readonly path: string; readonly offset: number }[] = []
  let { lastSequence } = await readManifest(directory)

  for (const name of names) {
    const path = join(directory, name)
    const file = await readFile(path)
    const isAllSynced = batches === 'synced' && name !== names.at(-1)
    const offset = findTruncationOffset(file, isAllSynced ? undefined : batches, path)
    if (offset !== null) cuts.push({ path, offset })
    for (const batch of readLogRecords(file)) lastSequence = Math.max(lastSequence, sequenceOf(batch).end - 1)
  }

  const synced = await readSyncRecord(directory)
  if (synced !== undefined && synced > lastSequence) {
    throw new CorruptError(
      `${directory} has lost its last writes: ${synced} operations were on disk, and only ${lastSequence} can be read`,
    )
  }

  if (cuts.length > 0) await keepCopies(directory, names)
  for (const cut of cuts) {
    logger.warn('An incomplete write is dropped. This is normal after a power cut', cut)
    await truncate(cut.path, cut.offset)
  }
  return lastSequence
}

/** If the damage is no torn write, the records after it may be the last copy. Only the newest copies are kept. */
async function keepCopies(directory: string, logs: readonly string[]): Promise<void> {
  for (const name of await readdir(directory)) {
    if (name.endsWith(COPY_SUFFIX)) await rm(join(directory, name))
  }
  for (const name of logs) {
    await writeFile(join(directory, name + COPY_SUFFIX), await readFile(join(directory, name)), { flush: true })
  }
}
