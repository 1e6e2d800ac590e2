import type { ReadOnlyStore } from './blockstore/read-only-store.ts'

export { IpfsNodeProcess } from './ipfs-node-process.ts'
export type { NodeSettings } from './settings.ts'

/** Reads the packs of a node that does not run. Loads SQLite only now, because a running peer does not need it. */
export async function openReadOnlyStore(directory: string, signal?: AbortSignal): Promise<ReadOnlyStore> {
  return new (await import('./blockstore/read-only-store.ts')).ReadOnlyStore(directory, signal)
}
