/**
 * Reads the content and the state of a peer that does not run. Writes nothing to its directory, which may be read-only.
 */
import { createPinsetMachine } from '@pinset/consensus'
import type { AbortOptions, ExportedRequest } from '@pinset/interface'
import { openReadOnlyStore } from '@pinset/ipfs-node'
import { readWholeLog } from '@pinset/replica/internal'
import { createReadStream } from 'node:fs'
import { mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'

import { atEnd } from '../at-end.ts'
import { readBackupPins, writeBackupFile } from '../backups/backup-file.ts'
import { backupsIn } from '../backups/backups.ts'
import { EXTENSIONS } from '../extensions.ts'
import { dataDirectory } from '../repo/data-directory.ts'
import { openStoppedPeer } from './stopped-peer.ts'

/** The parts of a data directory that `salvageBackup` reads. */
const PINSET_FILES = ['consensus', 'cluster.json', 'cluster.abandoned.json']

type SalvageOptions = AbortOptions & { readonly directory: string }

/** The blocks in a folder of packs, such as `ipfs/blocks`. The caller disposes of the result. */
export function salvageBlocks({ directory, signal }: SalvageOptions): ReturnType<typeof openReadOnlyStore> {
  return openReadOnlyStore(directory, signal)
}

/**
 * The pin requests in the database of a data directory, or else in its newest readable backup. Null if there is
 * neither.
 *
 * @returns also the name of the backup, if the pins come from one.
 */
export async function salvagePins({ directory, signal }: SalvageOptions): Promise<{
  readonly pins: readonly ExportedRequest[]
  readonly backup?: string
} | null> {
  const { backups } = dataDirectory(directory)
  const newestFirst = (await backupsIn(backups)).map(({ name }) => join(backups, name)).toReversed()
  for (const backup of [undefined, ...newestFirst]) {
    try {
      const file = backup === undefined ? salvageBackup({ directory, signal }) : createReadStream(backup)
      const pins = (await Array.fromAsync(readBackupPins(file))).flat()
      if (pins.length > 0) return backup === undefined ? { pins } : { pins, backup: basename(backup) }
    } catch {
      signal?.throwIfAborted()
    }
  }
  return null
}

/** A backup file with the state after the last entry of the log. The last entries may not be committed. */
export async function* salvageBackup({ directory, signal }: SalvageOptions): AsyncGenerator<Uint8Array> {
  // LevelDB writes even if it is only read, so open a copy.
  const copy = await mkdtemp(join(tmpdir(), 'pinset-'))
  await using _ = atEnd(() => rm(copy, { recursive: true, force: true }))
  for (const name of PINSET_FILES) await copyWritable(join(directory, name), join(copy, name))
  await using stopped = await openStoppedPeer(copy)
  const { state } = stopped.storage
  const { unwritten } = await readWholeLog(stopped.storage, createPinsetMachine({ extensions: EXTENSIONS }))
  if (unwritten.meta.appliedIndex > state.meta.appliedIndex) await state.write(unwritten, { sync: false })
  await using snapshot = await state.snapshot()
  yield* writeBackupFile(snapshot, signal)
}

/** Unlike `cp`, this does not copy the permissions. */
async function copyWritable(from: string, to: string): Promise<void> {
  const found = await stat(from).catch(() => undefined)
  if (found?.isFile() === true) await writeFile(to, createReadStream(from))
  if (found?.isDirectory() !== true) return
  await mkdir(to)
  for (const name of await readdir(from)) await copyWritable(join(from, name), join(to, name))
}
