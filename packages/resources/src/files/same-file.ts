/** Notices that an open file was deleted or replaced. The system still accepts writes to such a file. */
import { statSync } from 'node:fs'
import { stat } from 'node:fs/promises'

const MISSING = new Set(['ENOENT', 'ENOTDIR'])

/**
 * Returns a check of whether the path still leads to the file that it has now. The file must stay open, so that no
 * other file gets its inode number. The check rejects if the disk fails.
 */
export function createSameFileCheck(path: string): () => Promise<boolean> {
  const first = statSync(path)

  return async () => {
    try {
      const { dev, ino } = await stat(path)
      return dev === first.dev && ino === first.ino
    } catch (err) {
      if (MISSING.has((err as NodeJS.ErrnoException).code ?? '')) return false
      throw err
    }
  }
}
