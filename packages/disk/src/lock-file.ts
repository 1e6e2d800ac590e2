/** The empty SQLite file that a running peer keeps locked. */
import { join } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'

export function openLockFile(directory: string, { readOnly = false } = {}): DatabaseSync {
  // Node.js 22 would print that its SQLite is experimental.
  const emitWarning: unknown = Reflect.get(process, 'emitWarning')
  process.emitWarning = () => {}
  const sqlite = process.getBuiltinModule('node:sqlite')
  Reflect.set(process, 'emitWarning', emitWarning)
  return new sqlite.DatabaseSync(join(directory, 'lock.sqlite'), { readOnly })
}

/** True if it is certain that no process has locked the directory. Also works on a read-only disk. */
export function isUnlocked(directory: string): boolean {
  try {
    using database = openLockFile(directory, { readOnly: true })
    database.exec('PRAGMA user_version')
    return true
  } catch {
    return false
  }
}
