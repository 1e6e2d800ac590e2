/** Opens real nodes on loopback, without their API. They are closed when the test ends. */
import * as dagCbor from '@ipld/dag-cbor'
import { type Block, cidOf } from '@pinset/dag'
import { type Logger, silentLogger } from '@pinset/interface'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'

import { must } from '../../ipfs-connector/test/samples.ts'
import { type IpfsNode, openNode } from '../src/node.ts'
import type { PinToAdd } from '../src/pins/pins.ts'
import type { NodeSettings } from '../src/settings.ts'

export async function openTestNode(
  settings: Partial<NodeSettings> = {},
  logger: Logger = silentLogger,
): Promise<IpfsNode> {
  const directory = await mkdtemp(join(tmpdir(), 'pinset-node-'))
  const node = await openNode({ logger }, { directory, listen: ['/ip4/127.0.0.1/tcp/0'], isPrivate: true, ...settings })
  onTestFinished(async () => {
    await node.close()
    await rm(directory, { recursive: true })
  })
  return node
}

export const nodeId = ({ libp2p }: IpfsNode): string => libp2p.peerId.toString()
export const nodeAddress = ({ libp2p }: IpfsNode): string => must(libp2p.getMultiaddrs()[0]).toString()

/** Makes all nodes members, and connects each pair unless `isApart` says otherwise. */
export async function joinNodes(
  nodes: readonly IpfsNode[],
  isApart = (_a: number, _b: number) => false,
): Promise<void> {
  for (const node of nodes) node.access.setMembers(nodes.filter((other) => other !== node).map(nodeId))
  for (const [a, node] of nodes.entries())
    for (const [b, other] of nodes.entries())
      if (a < b && !isApart(a, b)) await node.origins.connect(nodeAddress(other))
  for (const [a, node] of nodes.entries()) {
    const count = nodes.filter((_, b) => a !== b && !isApart(a, b)).length
    while (node.libp2p.getPeers().length < count) await new Promise(setImmediate)
  }
}

export function rawBlock(content: Uint8Array | string): Block {
  const bytes = Buffer.from(content)
  return { cid: cidOf(bytes, 'raw', 'sha2-256', 1), bytes }
}

export function parentBlock(children: readonly Pick<Block, 'cid'>[]): Block {
  const bytes = dagCbor.encode(children.map(({ cid }) => cid))
  return { cid: cidOf(bytes, 'dag-cbor', 'sha2-256', 1), bytes }
}

export async function putBlocks({ store }: IpfsNode, blocks: readonly Block[]): Promise<void> {
  const transfer = store.begin()
  for (const { cid, bytes } of blocks) await transfer.put(cid, bytes)
  await transfer.flush().finally(() => transfer.end())
}

export function toPin({ cid }: Pick<Block, 'cid'>): PinToAdd {
  return { cid, isRecursive: true, name: '' }
}
