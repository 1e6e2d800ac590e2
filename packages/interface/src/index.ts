/**
 * Types, errors and interfaces that all packages share. Nothing here does I/O.
 *
 * @module @pinset/interface
 */
export * from './add-source.ts'
export type * from './ports/admission.ts'
export type * from './ports/cluster.ts'
export type * from './ports/consensus.ts'
export * from './errors.ts'
export type * from './events.ts'
export * from './invitation.ts'
export * from './ports/ipfs-connector.ts'
export * from './ports/ipfs-access.ts'
export * from './ports/ipfs-copies.ts'
export * from './ports/logger.ts'
export type * from './options.ts'
export type * from './ports/peer-database.ts'
export * from './peer.ts'
export * from './pin.ts'
export * from './visibility.ts'
export type * from './ports/rpc.ts'
export * from './service-requests.ts'
export * from './ports/state-store.ts'
export * from './status.ts'
export * from './suffrage.ts'
export * from './user.ts'
export * from './chunker.ts'
export * from './path-bytes.ts'
