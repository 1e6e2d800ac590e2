/**
 * File operations that need different calls on Linux, macOS and Windows.
 *
 * @module `@pinset/disk`
 */
export { renamePath, syncDirectory, syncFile, writeFileAtomic } from './durable-files.ts'
export { isBusy, isLockedBy, isUnlocked, openLockFile } from './lock-file.ts'
export { restrictToOwner } from './permissions.ts'
