/**
 * Uses the thread, the memory and the files of a machine.
 *
 * @module `@pinset/resources`
 */
export { allocate, freeAfterUse, joinSmall, LARGE_BYTES, release, share } from './buffers.ts'
export { FairQueue, type RateLimit } from './fair-queue.ts'
export { renamePath, syncDirectory, syncFile, writeFileAtomic } from './files/durable-files.ts'
export { isBusy, isLockedBy, isUnlocked, openLockFile } from './files/lock-file.ts'
export { restrictToOwner } from './files/permissions.ts'
export { FrameReader } from './frame-reader.ts'
export { tuneIpfsNodeHeap, tunePeerHeap } from './heap.ts'
export { isSliceOver, pause, takeTurn } from './pacer.ts'
export { waitBriefly } from './wait-briefly.ts'
export { SYSTEM_CLOCK, Worker, type WorkerInit } from './worker.ts'
