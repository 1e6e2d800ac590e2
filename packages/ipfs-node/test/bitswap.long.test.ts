import { blockLinks } from '@pinset/dag'
import { CID } from 'multiformats/cid'
import { once } from 'node:events'
import { connect } from 'node:net'
import { afterEach, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { bytesOf, must } from '../../ipfs-connector/test/samples.ts'
import { KuboNode, TestNodes, until } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

describe('two nodes', () => {
  it('pins content that the other node has', async () => {
    const [giver, taker] = [await nodes.start(), await nodes.start()]
    const content = bytesOf(5_000_000, 1)
    const cid = await giver.add(content)
    await taker.connect(giver)

    await taker.pin(cid)
    await must(giver.running).close()
    expect((await taker.cat(cid)).equals(content)).toBe(true)
  })

  it('finishes a pin when the content is added or its node is connected later', async () => {
    const [giver, taker] = [await nodes.start(), await nodes.start()]
    const [first, second] = [bytesOf(600_000, 2), bytesOf(600_000, 3)]
    const cids = [
      await giver.add(first, 'only-hash=true&cid-version=1'),
      await giver.add(second, 'only-hash=true&cid-version=1'),
    ]
    const pins = cids.map((cid) => taker.pin(cid))

    await giver.add(first)
    await taker.connect(giver)
    await pins[0]
    await giver.add(second)
    await pins[1]
    expect((await taker.pinned()).toSorted()).toEqual(cids.toSorted())
  })

  it('find each other while somebody keeps silent connections open', async () => {
    const [giver, taker] = [await nodes.start(), await nodes.start()]
    const [, port = ''] = /\/tcp\/(\d+)/u.exec(await giver.address()) ?? []
    const silent = Array.from({ length: 20 }, () => connect(Number(port), '127.0.0.1').on('error', () => undefined))
    try {
      await Promise.all(silent.map((socket) => once(socket, 'connect')))
      await expect(taker.connect(giver)).resolves.toBeUndefined()
    } finally {
      for (const socket of silent) socket.destroy()
    }
  })

  it('can repeat an aborted pin', async () => {
    const [giver, taker] = [await nodes.start(), await nodes.start()]
    const cid = await giver.add(bytesOf(8_000_000, 4))
    await taker.connect(giver)

    for (const ms of [5, 20, 40, 60]) {
      const pin = taker.pin(cid, { signal: AbortSignal.timeout(ms) })
      await pin.catch(() => {})
    }
    await taker.pin(cid)
    expect(await taker.pinned()).toEqual([cid])
  })

  it('fetches only the missing blocks', async () => {
    const [one, two, taker] = [await nodes.start(), await nodes.start(), await nodes.start()]
    const content = bytesOf(3_000_000, 5)
    const cid = await one.add(content)
    await two.add(content)
    const leaves = blockLinks(CID.parse(cid), await one.block(cid)).map(String)
    await one.unpin(cid)
    for (const leaf of leaves.filter((_, index) => index % 2 === 0)) await one.pin(leaf)
    await one.pin(cid, { mode: 'direct' })
    await one.collectGarbage()
    await taker.connect(one)
    await taker.connect(two)

    await taker.pin(cid)
    expect((await taker.cat(cid)).equals(content)).toBe(true)
  })

  it('keeps the connection between peers, even after one of them restarts', async () => {
    const [one, two] = [await nodes.start(), await nodes.start()]
    const address = await two.address()
    one.peerWith(address)
    const isConnected = async (): Promise<boolean> => await one.isConnected()
    await until(isConnected)

    await must(two.running).close()
    await until(async () => !(await isConnected()))
    const again = await nodes.start({ directory: two.directory, listen: [address.replace(/\/p2p\/.*/, '')] })
    await until(isConnected)
    expect(await again.address()).toBe(address)
  })
})

it('refuses a directory that is in use', async () => {
  const { directory } = await nodes.start()
  await expect(nodes.start({ directory })).rejects.toThrow(/another process uses .*; stop it first/)
})

it.skipIf(!hasKubo)(
  'finds content through a DHT of Kubo nodes, and announces its own content there if configured',
  async () => {
    await using first = await TestKubo.start({ dht: '' })
    const dht = [await first.address()]
    await using second = await TestKubo.start({ dht: must(dht[0]) })
    const kubo = new KuboNode(await second.url())
    const [giver, taker] = [await nodes.start({ dht, announcePins: true }), await nodes.start({ dht })]
    for (const node of [giver, taker]) await until(async () => await node.isConnected())

    const cid = await kubo.add('of a Kubo', 'cid-version=1&fast-provide-wait=true')
    expect((await taker.cat(cid)).toString()).toBe('of a Kubo')
    const own = await giver.add('of this node')
    // The announcement may come after the first search.
    await until(async () => (await kubo.request(`cat?arg=${own}&timeout=1s`)).ok)
  },
)

it.skipIf(!hasKubo)('exchanges content with a Kubo in both directions', async () => {
  await using daemon = await TestKubo.start()
  const kubo = new KuboNode(await daemon.url())
  const node = await nodes.start()
  const [one, two] = [bytesOf(3_000_000, 6), bytesOf(3_000_000, 7)]
  const cids = [await kubo.add(one), await node.add(two)] as const
  await node.connect(kubo)

  await node.pin(cids[0])
  await kubo.pin(cids[1])
  expect((await node.cat(cids[0])).equals(one)).toBe(true)
  expect((await kubo.cat(cids[1])).equals(two)).toBe(true)
})

it.skipIf(!hasKubo)('answers a Kubo that asks for the same blocks by their CIDv0 and their CIDv1', async () => {
  await using daemon = await TestKubo.start()
  const kubo = new KuboNode(await daemon.url())
  const node = await nodes.start()
  const files = await Promise.all(Array.from({ length: 12 }, (_, index) => node.add(`file ${index}`, 'cid-version=0')))
  await node.connect(kubo)

  const content = JSON.stringify(files.flatMap((file) => [{ '/': file }, { '/': CID.parse(file).toV1().toString() }]))
  const { Cid } = await kubo.one<{ Cid: { '/': string } }>('dag/put', { files: [{ path: 'list', content }] })
  // Kubo repeats an unanswered request only after 30 s.
  expect(await kubo.one(`pin/add?arg=${Cid['/']}&timeout=15s`)).toEqual({ Pins: [Cid['/']] })
})
