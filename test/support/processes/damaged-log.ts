import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import type { SpawnedPeer } from './spawned-cluster.ts'

/** Changes one byte in the middle of the newest file of the Raft log. */
export function flipByte({ directory }: SpawnedPeer): void {
  const log = join(directory, 'consensus', 'log')
  const files = readdirSync(log)
    .filter((name) => /\.(log|ldb)$/.test(name))
    .map((name) => join(log, name))
  const file = files.toSorted((one, other) => readFileSync(one).length - readFileSync(other).length).at(-1)
  if (file === undefined) throw new Error('the log has no files')
  const bytes = readFileSync(file)
  const middle = Math.floor(bytes.length / 2)
  bytes[middle] = (bytes[middle] ?? 0) ^ 0x10
  writeFileSync(file, bytes)
}
