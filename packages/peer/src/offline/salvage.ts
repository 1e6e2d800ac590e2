/** Reads the content and the pins of a peer that does not run. Writes nothing to its directory, which may be read-only. */
import { EXPORTED_REQUEST } from '@pinset/endpoints'
import type { AbortOptions, ExportedRequest } from '@pinset/interface'
import { openReadOnlyStore } from '@pinset/ipfs-node'
import { readLines } from '@pinset/model'
import { createReadStream } from 'node:fs'
import { mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'

import { atEnd } from '../at-end.ts'
import { backupsIn } from '../backups/backups.ts'
import { storedPins } from '../backups/stored-pins.ts'
import { dataDirectory } from '../repo/data-directory.ts'

const MAX_LINE_CHARACTERS = 16 << 20
/** The parts of a data directory that `storedPins` reads. */
const PINSET_FILES = ['consensus', 'cluster.json', 'cluster.abandoned.json']

type SalvageOptions = AbortOptions & { readonly directory: string }

/** The blocks in a folder of packs, such as `ipfs/blocks`. The caller disposes of the result. */
export function salvageBlocks({ directory, signal }: SalvageOptions): ReturnType<typeof openReadOnlyStore> {
  return openReadOnlyStore(directory, signal)
}

/**
 * The pin requests in the database of a data directory, or else in its newest readable backup. Null if there is neither.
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
      const pins = await Array.fromAsync(backup === undefined ? pinsInCopy(directory, signal) : pinsInBackup(backup))
      if (pins.length > 0) return backup === undefined ? { pins } : { pins, backup: basename(backup) }
    } catch {
      signal?.throwIfAborted()
    }
  }
  return null
}

/** LevelDB writes even if it is only read, so this opens a copy. */
async function* pinsInCopy(directory: string, signal: AbortSignal | undefined): AsyncGenerator<ExportedRequest> {
  const copy = await mkdtemp(join(tmpdir(), 'pinset-'))
  await using _ = atEnd(() => rm(copy, { recursive: true, force: true }))
  for (const name of PINSET_FILES) await copyWritable(join(directory, name), join(copy, name))
  yield* storedPins({ directory: copy, signal })
}

/** Unlike `cp`, this does not copy the permissions. */
async function copyWritable(from: string, to: string): Promise<void> {
  const found = await stat(from).catch(() => undefined)
  if (found?.isFile() === true) await writeFile(to, createReadStream(from))
  if (found?.isDirectory() !== true) return
  await mkdir(to)
  for (const name of await readdir(from)) await copyWritable(join(from, name), join(to, name))
}

async function* pinsInBackup(path: string): AsyncGenerator<ExportedRequest> {
  const bytes = pipeline(createReadStream(path), createGunzip(), () => {})
  const lines = readLines(bytes, { maxCharacters: MAX_LINE_CHARACTERS, toError: (problem) => new Error(problem) })
  for await (const { text } of lines) yield EXPORTED_REQUEST.read(JSON.parse(text))
}
