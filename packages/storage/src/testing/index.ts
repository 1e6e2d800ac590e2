/** A disk in memory, with faults, for tests and the simulator. */
export { MemoryDisk, diskError, readError } from './memory-disk.ts'
export type { DiskEvent, DiskRead } from './memory-disk.ts'
