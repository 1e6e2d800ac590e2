/** Builds content without a peer. */
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import { sha256 } from 'multiformats/hashes/sha2'
import { Readable } from 'node:stream'

import { type Block, carHeader, carSection } from '../../../packages/dag/src/index.ts'
import { buildTree } from '../../../packages/unixfs/src/index.ts'

/** The content of each file of a folder, by its path. */
export type Files = Readonly<Record<string, string | Uint8Array>>

/** The CID of a raw block with this text. */
export async function cidOf(text: string): Promise<CID> {
  return CID.createV1(raw.code, await sha256.digest(new TextEncoder().encode(text)))
}

export async function cidText(text: string): Promise<string> {
  return (await cidOf(text)).toString()
}

/** The folder has the same CID as after `InProcessPeer.add`. Its own block is the last one. */
export async function folderToCar(files: Files): Promise<{ cid: string; car: Uint8Array; blocks: Block[] }> {
  const entries = Object.entries(files).map(([path, content]) => ({
    path,
    content: Readable.from([Buffer.from(content)]),
  }))
  const blocks: Block[] = []
  const built = buildTree(Readable.from(entries), { wrapWithDirectory: true, cidVersion: 1 }, (block) => {
    blocks.push(block)
  })

  const cid = String((await Array.fromAsync(built)).at(-1)?.cid)
  return { cid, car: blocksToCar([cid], blocks), blocks }
}

export function blocksToCar(roots: readonly (CID | string)[], blocks: readonly Block[]): Uint8Array {
  const header = carHeader(roots.map((root) => CID.parse(root.toString())))
  return Buffer.concat([header, ...blocks.flatMap(carSection)])
}
