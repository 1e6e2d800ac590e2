/** A power cut of a loop disk only shortens a file. On other disks, some of the later sectors arrive. */
import { appendFileSync, globSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'

import type { SpawnedPeer } from '../../support/processes/spawned-cluster.ts'

const SECTOR_BYTES = 512

interface CachedFile {
  readonly path: string
  readonly bytes: Buffer
}

/** Call this before the cut, when the peer writes no more. */
export function readWriteAheadLogs({ directory }: SpawnedPeer): CachedFile[] {
  return globSync('consensus/*/*.log', { cwd: directory }).map((name) => {
    const path = join(directory, name)
    return { path, bytes: readFileSync(path) }
  })
}

/** Call this after the cut. Appends the lost end of the file, without its first sector and every third one after it. */
export function addSomeLostSectors({ path, bytes }: CachedFile): void {
  const kept = statSync(path, { throwIfNoEntry: false })?.size
  if (kept === undefined) return

  for (let at = kept - (kept % SECTOR_BYTES); at < bytes.length; at += 3 * SECTOR_BYTES) {
    bytes.subarray(at, at + SECTOR_BYTES).fill(0)
  }
  appendFileSync(path, bytes.subarray(kept), { flush: true })
}
