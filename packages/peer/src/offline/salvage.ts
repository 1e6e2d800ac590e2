/**
 * Reads the content and the state of a peer that does not run. Writes nothing to its directory, which may be read-only.
 */
import { createPinsetMachine, OPERATION_VERSION } from '@pinset/consensus/internal'
import type { AbortOptions, ExportedRequest } from '@pinset/interface'
import { openReadOnlyStore } from '@pinset/ipfs-node'
import {
  applyStoredLog,
  hasFailed,
  initDirectoryVersion,
  StateMachineError,
  writeBackupFile,
} from '@pinset/replica/internal'
import { DAMAGE_MARKER, DIFFERENCE_MARKER, type Storage } from '@pinset/storage'
import { createReadStream, existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'

import { atEnd } from '../at-end.ts'
import { readBackupPins } from '../backups/backup-pins.ts'
import { backupsIn } from '../backups/backups.ts'
import { EXTENSIONS } from '../extensions.ts'
import { dataDirectory } from '../repo/data-directory.ts'
import { openStoppedPeer } from './stopped-peer.ts'

/**
 * The parts of a data directory that `salvageBackup` reads. With the marker of damage, the storage would give up a
 * state whose rows may still be complete.
 */
const PINSET_FILES = ['consensus', 'cluster.json', 'cluster.abandoned.json', DIFFERENCE_MARKER]

interface SalvageOptions extends AbortOptions {
  readonly directory: string
  /** Gets a sentence for each reason to doubt the state. */
  readonly warn?: ((warning: string) => void) | undefined
}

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
export async function salvagePins({ directory, signal, warn }: SalvageOptions): Promise<{
  readonly pins: readonly ExportedRequest[]
  readonly backup?: string
} | null> {
  const { backups } = dataDirectory(directory)
  const newestFirst = (await backupsIn(backups)).map(({ name }) => join(backups, name)).toReversed()

  for (const backup of [undefined, ...newestFirst]) {
    try {
      const file = backup === undefined ? salvageBackup({ directory, signal, warn }) : createReadStream(backup)
      const pins = (await Array.fromAsync(readBackupPins(file))).flat()
      if (pins.length > 0) return backup === undefined ? { pins } : { pins, backup: basename(backup) }
    } catch {
      signal?.throwIfAborted()
    }
  }
  return null
}

/**
 * Yields a backup file with the state after the last entry of the log. The last entries may not be committed.
 *
 * @throws {RefusedError} when the state belongs to no cluster.
 * @throws {CorruptError} when the stored rows are damaged.
 */
export async function* salvageBackup({ directory, signal, warn }: SalvageOptions): AsyncGenerator<Uint8Array> {
  // LevelDB writes even if it is only read, so open a copy.
  const copy = await mkdtemp(join(tmpdir(), 'pinset-'))
  await using _ = atEnd(() => rm(copy, { recursive: true, force: true }))
  await initDirectoryVersion(copy, OPERATION_VERSION)
  for (const name of PINSET_FILES) await copyWritable(join(directory, name), join(copy, name))

  await using stopped = await openStoppedPeer(copy)
  const { storage } = stopped
  for (const doubt of listDoubts(directory, storage)) warn?.(`Warning: ${doubt}. If you can, use another peer.`)

  try {
    await applyStoredLog(storage, createPinsetMachine({ extensions: EXTENSIONS }), storage.log.boot.lastIndex)
  } catch (error) {
    if (!(error instanceof StateMachineError)) throw error
    warn?.(
      `Warning: the changes after revision ${storage.state.meta.appliedIndex} are missing, because ${error.message}.`,
    )
  }

  await using snapshot = await storage.state.snapshot()
  yield* writeBackupFile(snapshot, storage.identity.clusterId, signal)
}

function* listDoubts(directory: string, storage: Storage): Generator<string> {
  if (storage.wasDiverged) yield 'the state of this peer differed from that of other voters, so it may be wrong'
  if (hasFailed(storage)) yield 'the log of this peer is damaged, so its last changes may be missing'
  if (existsSync(join(directory, DAMAGE_MARKER))) yield 'this peer has found damage in its state'
}

/** Unlike `cp`, this does not copy the permissions. */
async function copyWritable(from: string, to: string): Promise<void> {
  const found = await stat(from).catch(() => undefined)
  if (found?.isFile() === true) await writeFile(to, createReadStream(from))
  if (found?.isDirectory() !== true) return

  await mkdir(to)
  for (const name of await readdir(from)) await copyWritable(join(from, name), join(to, name))
}
