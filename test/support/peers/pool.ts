/** Clusters with small disks, and content that does not fit on one of them. */
import type { Pin } from '@pinset/interface'
import { shardsOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { hash, randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'

import { packedBlocks } from '../pack-files.ts'
import type { Files } from './content.ts'
import type { InProcessPeer, Settings } from './in-process-peer.ts'
import { type InProcessCluster, startCluster } from './start.ts'

/** @param megabytes - the storage limit of each peer. */
export function startPool(megabytes: readonly number[], settings: Settings = {}): Promise<InProcessCluster> {
  return startCluster(
    megabytes.map((limit) => ({ 'ipfs.storageMax': `${limit}MB` })),
    { settings },
  )
}

/** By default, the files are named `file-0`, `file-1` and so on. */
export function randomFiles(count: number, bytes: number, prefix = 'file'): Record<string, Buffer> {
  return Object.fromEntries(Array.from({ length: count }, (_, n) => [`${prefix}-${n}`, randomBytes(bytes)]))
}

/** Without the top. Empty if the pin has no shards. */
export async function findShards({ cluster }: InProcessPeer, root: string): Promise<readonly Pin[]> {
  const [record] = (await cluster.find([CID.parse(root)], { consistency: 'linearizable' })).records
  const { records } = await cluster.find(shardsOf(record?.pin)?.slice(1) ?? [])
  return records.flatMap((shard) => shard?.pin ?? [])
}

/** The bytes of the blocks in the packs of these peers. */
export function bytesOnDisk(...peers: readonly InProcessPeer[]): number {
  const blocks = peers.flatMap(({ directory }) => packedBlocks(join(directory, 'ipfs')))
  return blocks.reduce((sum, { bytes }) => sum + bytes.length, 0)
}

/** The paths of the files that this peer reads with other bytes. */
export async function findWrongFiles(peer: InProcessPeer, root: string, files: Files): Promise<readonly string[]> {
  const wrong: string[] = []
  for (const [path, content] of Object.entries(files)) {
    const read = await buffer(peer.admin.cat(`${root}/${path}`))
    if (hash('sha256', read) !== hash('sha256', content)) wrong.push(path)
  }
  return wrong
}

/** The paths of the files that are in the packs of this peer. Each file must be one raw block. */
export function filesOnDisk({ directory }: Pick<InProcessPeer, 'directory'>, files: Files): readonly string[] {
  const stored = new Set(packedBlocks(join(directory, 'ipfs')).map(({ bytes }) => hash('sha256', bytes)))
  return Object.entries(files).flatMap(([path, content]) => (stored.has(hash('sha256', content)) ? path : []))
}
