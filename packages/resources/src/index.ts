/**
 * Shares the thread and the memory of a process.
 *
 * @module `@pinset/resources`
 */
export { allocate, freeAfterUse, joinSmall, LARGE_BYTES, release, share } from './buffers.ts'
export { FairQueue, type RateLimit } from './fair-queue.ts'
export { FrameReader } from './frame-reader.ts'
export { tuneIpfsNodeHeap, tunePeerHeap } from './heap.ts'
export { isSliceOver, pause, takeTurn } from './pacer.ts'
export { waitBriefly } from './wait-briefly.ts'
export { SYSTEM_CLOCK, Worker, type WorkerInit } from './worker.ts'
