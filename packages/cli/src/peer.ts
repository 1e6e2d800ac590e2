/**
 * What other programs get when they import `pinset`: a peer, a client for its HTTP API, and their types and errors.
 *
 * @module pinset
 */
export * from '@pinset/client'
export { DEFAULT_PIN_OPTIONS, silentLogger } from '@pinset/interface'
export { parseCid } from '@pinset/model'
export type { AddedEntry, Cluster, LeaderTask, Logger, PinRequest } from '@pinset/interface'
export * from '@pinset/peer'
