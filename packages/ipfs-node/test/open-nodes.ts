/** Opens real nodes on loopback, without their API. They are closed when the test ends. */
import * as dagCbor from '@ipld/dag-cbor'
import { multiaddr } from '@multiformats/multiaddr'
import { type Block, cidOf } from '@pinset/dag'
import { type Logger, silentLogger } from '@pinset/interface'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'

import { must } from '../../ipfs-connector/test/samples.ts'
import { type IpfsNode, openNode } from '../src/node.ts'
import type { Pins, PinToAdd } from '../src/pins/pins.ts'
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

export interface JoinOptions {
  readonly isApart?: (a: number, b: number) => boolean
  /**
   * Where `from` dials `to`.
   *
   * @default the port of `to`
   */
  readonly findAddress?: (from: IpfsNode, to: IpfsNode) => Promise<string>
}

/** Makes all nodes members, and connects each pair once. */
export async function joinNodes(nodes: readonly IpfsNode[], options: JoinOptions = {}): Promise<void> {
  const { isApart = () => false, findAddress = async (_from, to) => nodeAddress(to) } = options
  for (const node of nodes) node.access.setMembers(nodes.filter((other) => other !== node).map(nodeId))
  for (const [a, one] of nodes.entries()) {
    for (const [b, other] of nodes.entries()) {
      if (a >= b || isApart(a, b)) continue
      const [there, back] = [await findAddress(one, other), await findAddress(other, one)]
      await one.origins.connect(there)
      await expect.poll(() => other.libp2p.getConnections(one.libp2p.peerId), { timeout: 20_000 }).toHaveLength(1)
      one.peering.add(other.libp2p.peerId, [multiaddr(there)])
      other.peering.add(one.libp2p.peerId, [multiaddr(back)])
    }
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
  await transfer.flush().finally(() => transfer[Symbol.dispose]())
}

export function toPin({ cid }: Pick<Block, 'cid'>): PinToAdd {
  return { cid, isRecursive: true, clusterId: '' }
}

/**
 * Fetches and pins.
 *
 * @throws the first cause of a failure.
 */
export async function addPin(pins: Pins, pin: Omit<PinToAdd, 'clusterId'>, signal: AbortSignal): Promise<void> {
  const [result] = await pins.addMany([{ ...pin, clusterId: '' }], { signal })
  if (result instanceof Error) throw result.cause instanceof Error ? result.cause : result
}
