import * as dagPb from '@ipld/dag-pb'
import { multiaddr } from '@multiformats/multiaddr'
import { cidOf } from '@pinset/dag'
import { createNode } from '@pinset/libp2p'
import * as lengthPrefixed from 'it-length-prefixed'
import { afterEach, describe, expect, it, onTestFinished } from 'vitest'

import { bytesOf, carOf } from '../../ipfs-connector/test/samples.ts'
import { stallingProxy } from '../../libp2p/test/tcp-proxy.ts'
import { bitswapMessage } from '../src/bitswap/messages.ts'
import { PROTOCOL } from '../src/bitswap/remote-peer.ts'
import { type TestNode, TestNodes, until } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

describe('a copy whose connection has gone silent', () => {
  it.each(['giver', 'taker'])('continues at once when the %s learns a new address of the other node', async (who) => {
    const [giver, taker] = [await nodes.start(), await nodes.start()]
    const content = bytesOf(8_000_000, 1)
    const cid = await giver.add(content)
    const proxy = await stallingProxy(await giver.address(), 1_000_000)
    taker.peerWith(proxy.address)
    giver.peerWith((await taker.address()).replace(/\/tcp\/\d+/u, '/tcp/1'))
    const pinned = taker.pin(cid, { signal: AbortSignal.timeout(10_000) })
    await proxy.stalled

    const [one, other] = who === 'giver' ? [giver, taker] : [taker, giver]
    one.peerWith(await other.address())
    await pinned
    expect((await taker.cat(cid)).equals(content)).toBe(true)
  })
})

describe('requests in flight', () => {
  /**
   * Connects a node that never responds.
   *
   * @returns the CIDs that it was asked for.
   */
  async function listenTo(node: TestNode): Promise<Set<string>> {
    const requested = new Set<string>()
    const listener = await createNode({ listen: [] })
    onTestFinished(() => listener.stop())
    await listener.handle(PROTOCOL, async (stream) => {
      for await (const frame of lengthPrefixed.decode(stream)) {
        for (const { cid } of bitswapMessage.decode(frame.subarray()).wantList?.entries ?? []) {
          requested.add(cid.toString())
        }
      }
    })
    await listener.start()
    await listener.dialProtocol(multiaddr(await node.address()), PROTOCOL)
    return requested
  }

  /** Starts to pin a block whose 2000 links have this size and are missing. */
  async function pinLinks(node: TestNode, name: string, bytes: number): Promise<void> {
    const links = Array.from({ length: 2000 }, (_, at) => ({
      Hash: cidOf(Buffer.from(`${name} ${at}`), 'raw', 'sha2-256', 1),
      Tsize: bytes,
    }))
    const block = dagPb.encode({ Links: links })
    const cid = cidOf(block, 'dag-pb', 'sha2-256', 1)
    await node.importCar(carOf([], [{ cid, bytes: block }]))
    node.pin(cid).catch(() => {})
  }

  it.each([
    { what: 'one pin with large blocks', pins: 1, bytes: 1 << 20, min: 32, max: 32 },
    { what: 'one pin with small blocks', pins: 1, bytes: 4000, min: 256, max: 256 },
    { what: 'ten pins with small blocks', pins: 10, bytes: 4000, min: 320, max: 1023 },
  ])('are between $min and $max for $what', async ({ pins, bytes, min, max }) => {
    const node = await nodes.start()
    const requested = await listenTo(node)
    for (let pin = 0; pin < pins; pin += 1) await pinLinks(node, String(pin), bytes)
    await expect.poll(() => requested.size, { timeout: 10_000 }).toBeGreaterThanOrEqual(min)
    // Requests leave in order, so none is still on its way when a later one has arrived.
    const last = cidOf(Buffer.from('last'), 'raw', 'sha2-256', 1).toString()
    node.pin(last).catch(() => {})
    await until(() => requested.delete(last))
    expect(requested.size).toBeLessThanOrEqual(max)
  })
})
