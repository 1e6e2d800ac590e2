import type { Libp2p } from '@libp2p/interface'
import { silentLogger } from '@pinset/interface'
import { createNode } from '@pinset/libp2p'
import { expect, it, onTestFinished } from 'vitest'

import { must } from '../../ipfs-connector/test/samples.ts'
import { Peering } from '../src/routing/peering.ts'
import { until } from './test-nodes.ts'

async function start(): Promise<Libp2p> {
  const node = await createNode({ listen: ['/ip4/127.0.0.1/tcp/0'] })
  await node.start()
  onTestFinished(() => node.stop())
  return node
}

it('foreign nodes cannot take all connections: the oldest one goes, never that of a known node', async () => {
  const [hub, known, ...foreign] = await Promise.all(Array.from({ length: 5 }, start))
  const node = must(hub)
  const peering = new Peering({ libp2p: node, logger: silentLogger }, { maxConnections: 3 })
  onTestFinished(() => peering.stop())
  peering.add(must(known).peerId, must(known).getMultiaddrs())
  await until(() => node.getConnections().length === 1)
  for (const each of foreign) await each.dial(node.getMultiaddrs())
  await until(() => node.getConnections(must(foreign.at(-1)).peerId).length === 1)
  const wanted = [known, ...foreign.slice(1)].map((each) => String(each?.peerId))
  expect(node.getPeers().map(String).toSorted()).toEqual(wanted.toSorted())
})

it('a node behind a tunnel is reached only through it, even if somebody names another address', async () => {
  const member = await createNode({ listen: ['/ip4/127.0.0.1/tcp/0', '/ip4/127.0.0.1/tcp/0'] })
  await member.start()
  onTestFinished(() => member.stop())
  const [tunnel, other] = member.getMultiaddrs().map((address) => [address])
  const node = await start()
  const peering = new Peering({ libp2p: node, logger: silentLogger })
  onTestFinished(() => peering.stop())
  const usesTunnel = (): boolean => String(node.getConnections().map(({ remoteAddr }) => remoteAddr)) === String(tunnel)

  await node.dial(must(other))
  peering.add(member.peerId, must(tunnel))
  await until(usesTunnel)
  await node.dial(must(other), { force: true }).catch(() => {})
  await until(usesTunnel)
  expect(node.getConnections()).toHaveLength(1)
})
