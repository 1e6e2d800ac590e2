/** A network in memory, for tests. */
export { MemoryTransports } from './memory-transports.ts'
export { createPlainSigner } from './plain-signer.ts'
