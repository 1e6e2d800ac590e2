/**
 * Keeps the order of unsynced writes after a power cut.
 *
 * LevelDB begins a new write-ahead log when its buffer is full. A power cut can take the end of the older log and leave
 * the newer one. LevelDB would replay both, and writes in the middle would be missing without an error. So everything
 * after the first missing write is dropped. No synced write is among it: `sync` waits until the older logs are in
 * tables.
 */
import { readFile, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'

import { readManifest } from './manifest.ts'
import { readLogRecords, sequenceOf } from './write-ahead-log.ts'

/** Deletes the logs of a closed database that do not follow the log before them. */
export async function dropWritesAfterGap(directory: string): Promise<void> {
  const numberOf = (name: string): number => Number.parseInt(name, 10)
  const logs = (await readdir(directory)).filter((name) => name.endsWith('.log'))
  if (logs.length < 2) return

  const { firstLog } = await readManifest(directory)
  const live = logs.filter((name) => numberOf(name) >= firstLog).toSorted((a, b) => numberOf(a) - numberOf(b))

  // Operations have consecutive numbers, so each log must begin where the log before it ends.
  let next: number | null = null
  for (const [at, name] of live.entries()) {
    const batches = [...readLogRecords(await readFile(join(directory, name)))].map(sequenceOf)
    const begin = batches[0]?.begin
    if (at > 0 && begin !== undefined && begin !== next) {
      // The newest first, so that the gap stays if this is interrupted.
      for (const dropped of live.slice(at).toReversed()) await rm(join(directory, dropped))
      return
    }
    next = batches.at(-1)?.end ?? null
  }
}
