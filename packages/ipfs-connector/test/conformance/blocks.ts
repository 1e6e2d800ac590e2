/** Small DAGs of random blocks. They are made without Pinset's code. */
import type { Block } from '@pinset/dag'
import type { CompleteCopy, PinToFetch, FetchOptions, IpfsConnector, PinMode, WantedPin } from '@pinset/interface'
import { fetchPins } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { createHash, randomBytes } from 'node:crypto'

import { carOf, collect, file, must, streamOf } from '../samples.ts'

export function blockOf(codec: number, bytes: Uint8Array): Block {
  return { cid: CID.createV1(codec, createDigest(0x12, createHash('sha256').update(bytes).digest())), bytes }
}

export const leaf = (bytes = 100): Block => blockOf(0x55, randomBytes(bytes))
export const parent = (...children: readonly Pick<Block, 'cid'>[]): Block =>
  blockOf(0x0129, Buffer.from(JSON.stringify(children.map(({ cid }) => ({ '/': cid.toString() })))))

export const pinOf = ({ cid }: Pick<Block, 'cid'>, mode: PinMode = 'recursive'): WantedPin => ({ cid, mode, name: '' })

/**
 * Fetches and pins one CID.
 *
 * @throws the error of the pin.
 */
export async function fetchPin(
  ipfs: IpfsConnector,
  cid: CID,
  options: Partial<PinToFetch> & FetchOptions = {},
): Promise<CompleteCopy> {
  const [result] = await fetchPins(ipfs, [{ ...pinOf({ cid }), ...options }], options)
  if (result instanceof Error) throw result
  return must(result)
}

/** Stores blocks without a pin. */
export async function store(ipfs: IpfsConnector, ...blocks: readonly Block[]): Promise<void> {
  await collect(ipfs.add(streamOf([file('a.car', carOf([], blocks))]), { format: 'car' }))
}

/** Stores the blocks, and pins the first one. */
export async function storeAndPin(ipfs: IpfsConnector, root: Block, ...below: readonly Block[]): Promise<WantedPin> {
  await store(ipfs, root, ...below)
  await fetchPin(ipfs, root.cid)
  return pinOf(root)
}

/** For each block: whether the node can read exactly its bytes, without other nodes. */
export async function readable(ipfs: IpfsConnector, ...blocks: readonly Block[]): Promise<boolean[]> {
  return await Promise.all(
    blocks.map(async ({ cid, bytes }) => {
      using reader = await ipfs.open(cid, { offline: true })
      return await reader.getBlock(cid).then(
        (read) => Buffer.compare(read, bytes) === 0,
        () => false,
      )
    }),
  )
}
