/** Writes backup files into a folder that may share its disk with the log. */
import { type AbortOptions, CorruptError, type Logger, NoSpaceError, type StateSnapshot } from '@pinset/interface'
import { renamePath, syncDirectory } from '@pinset/resources'
import { mkdir, rm, statfs, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'

import { writeBackupFile } from '../snapshot/backup-file.ts'

/** The peer needs this space for its log. */
const RESERVED_BYTES = 256 << 20
const CHECK_SPACE_EVERY_BYTES = 4 << 20

/**
 * Writes a file that only its owner can read. After a failure or a crash, the file is complete or as it was before.
 *
 * @param temporary - another path in the same folder. Use the same one each time, so that crashes leave only one file.
 * @throws {NoSpaceError} when the disk is nearly full.
 */
export async function saveBackup(path: string, temporary: string, file: AsyncIterable<Uint8Array>): Promise<void> {
  const folder = dirname(path)
  await mkdir(folder, { recursive: true, mode: 0o700 })

  try {
    await writeFile(temporary, whileSpaceLasts(folder, file), { mode: 0o600, flush: true })
    await renamePath(temporary, path)
    await syncDirectory(folder)
  } finally {
    await rm(temporary, { force: true })
  }
}

/** Saves a state that the majority has outvoted, before its repair. */
export async function saveOutvoted(
  {
    folder,
    clusterId,
    logger,
  }: { readonly folder: string; readonly clusterId: string | null; readonly logger: Logger },
  snapshot: StateSnapshot,
  { signal }: AbortOptions,
): Promise<void> {
  const file = join(folder, `outvoted-${snapshot.meta.appliedIndex}.backup`)

  try {
    await saveBackup(file, join(folder, 'outvoted.new'), writeBackupFile(snapshot, clusterId, signal))
    logger.warn('This peer has saved its different state. Check whether the cluster lacks any of its data', { file })
  } catch (error) {
    // Any other failure ends the repair. But a damaged state can never be saved.
    if (!(error instanceof CorruptError)) throw error
    logger.warn('This peer does not save its different state, because the state is damaged', { err: error })
  }
}

/** The size of a backup is not known in advance. */
async function* whileSpaceLasts(folder: string, file: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let allowedBytes = 0

  for await (const bytes of file) {
    if (allowedBytes <= 0) {
      await checkSpace(folder)
      allowedBytes = CHECK_SPACE_EVERY_BYTES
    }
    allowedBytes -= bytes.length
    yield bytes
  }
}

async function checkSpace(folder: string): Promise<void> {
  const { bavail, bsize } = await statfs(folder)
  if (bavail * bsize < RESERVED_BYTES + CHECK_SPACE_EVERY_BYTES) {
    throw new NoSpaceError('the disk is nearly full; free some space, or keep fewer backups')
  }
}
