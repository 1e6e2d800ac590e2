/**
 * What a peer keeps on disk.
 *
 * @module `@pinset/storage`
 */
export { readClusterFile } from './cluster-file.ts'
export { createStorage, restoreStorage } from './create-storage.ts'
export { DatabaseMissingError, StorageFailedError, StorageFormatError } from './errors.ts'
export { isOutOfSpace } from './fail-stop.ts'
export type {
  BatchOperation,
  KeyValue,
  KeyValueEnvironment,
  KeyValueReader,
  KeyValueStore,
  OpenOptions,
} from './key-value.ts'
export { LevelEnvironment } from './level/level-environment.ts'
export { type DirectoryLock, lockDirectory } from './lock.ts'
export { CREATING_DIRECTORY, DAMAGE_MARKER, DIFFERENCE_MARKER } from './names.ts'
export { hasStorage, openStorage } from './open-storage.ts'
export { StateFile, type StateFileComponents } from './state-file.ts'
export type { Storage } from './types.ts'
