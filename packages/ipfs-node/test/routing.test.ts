/** Searches with routing servers that answer well, slowly or with nonsense. */
import { CID } from 'multiformats/cid'
import type { RequestListener, ServerResponse } from 'node:http'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { isWindows } from '../../../test/support/tools.ts'
import { bytesOf } from '../../ipfs-connector/test/samples.ts'
import { createNameKey, startRecordServer } from '../../sources/test/name-servers.ts'
import { connectTo, TestNodes } from './test-nodes.ts'
import type { TestNode } from './test-nodes.ts'
import { NOBODY, startServer } from './test-servers.ts'

const MISSING = 'bafkreibzexyfioywq4mdicrl3rjnj24c6nlciamuonzr4dlcwjpsg7wkqm'
/** A node with an address where nothing listens. */
const DEAD = { ID: NOBODY, Addrs: ['/ip4/127.0.0.1/tcp/1'] }
const UNSUPPORTED = {
  ID: NOBODY,
  Addrs: [
    '/ip4/127.0.0.1/udp/4001/webrtc-direct',
    '/ip4/127.0.0.1/tcp/80/http',
    `/ip4/127.0.0.1/tcp/1/p2p/${NOBODY}/p2p-circuit`,
  ],
}

const nodes = new TestNodes()
afterEach(() => nodes.close())

const sendList = (res: ServerResponse, providers: readonly unknown[] | null): void => {
  res.setHeader('content-type', 'application/json')
  res.end(JSON.stringify({ Providers: providers }))
}

/** The entry for this node in the response of a routing server. */
async function recordOf(node: TestNode): Promise<unknown> {
  const [, address, id] = /^(.*)\/p2p\/(.*)$/.exec(await node.address()) ?? []
  return { Schema: 'peer', ID: id, Addrs: [address], Protocols: ['transport-bitswap'] }
}

describe('content that only an unknown node has', () => {
  it('is found with a list', async () => {
    const giver = await nodes.start()
    const cid = await giver.add('found by routing', 'cid-version=0')
    const record = await recordOf(giver)
    const asked: (string | undefined)[] = []
    const server = await startServer((request, res) => {
      asked.push(request.url)
      sendList(res, [record])
    })
    const taker = await nodes.start({ routing: [server] })

    expect((await taker.cat(cid)).toString()).toBe('found by routing')
    expect(asked).toEqual([expect.stringMatching(/^\/routing\/v1\/providers\/bafy/)])
  })

  it.skipIf(isWindows)(
    'is found with a stream after unreachable nodes, while other servers hang or send nonsense',
    async () => {
      const giver = await nodes.start()
      const content = bytesOf(3_000_000, 1)
      const cid = await giver.add(content)
      const records = [
        ...Array.from({ length: 300 }, () => UNSUPPORTED),
        ...Array.from({ length: 20 }, () => DEAD),
        { Schema: 'unknown' },
        await recordOf(giver),
      ]
      const routing = await Promise.all([
        startServer(() => {}),
        startServer((_, res) => res.end('<html>')),
        startServer((_, res) => {
          const write = (): boolean => res.write('x'.repeat(65_536))
          res.on('drain', write)
          write()
        }),
        startServer((_, res) => {
          res.setHeader('content-type', 'application/x-ndjson')
          for (const record of records) res.write(`${JSON.stringify(record)}\n`) // and keeps the stream open
        }),
      ])
      const taker = await nodes.start({ routing })
      await taker.pin(cid)
      expect((await taker.cat(cid)).equals(content)).toBe(true)
    },
  )
})

it('a pin without data explains the reason', async () => {
  const cases: [RequestListener, RegExp][] = [
    [(_, res) => res.writeHead(404).end(), /^127.0.0.1:\d+ knows no node that has it$/],
    [(_, res) => sendList(res, null), /knows no node that has it$/],
    [(_, res) => sendList(res, [DEAD, DEAD]), /knows 2 nodes that have it, but none can be reached$/],
    [(_, res) => sendList(res, [UNSUPPORTED]), /1 node .*: 1 with no address for TCP, QUIC, WebSockets or HTTPS$/],
    [(_, res) => res.writeHead(500).end(), /cannot be asked who has it: HTTP status 500$/],
    [(_, res) => res.writeHead(302, { location: 'http://127.0.0.1:1' }).end(), /HTTP status 302$/],
    [(_, res) => res.end('<html>'), /cannot be asked who has it: the answer is not JSON$/],
  ]
  await Promise.all(
    cases.map(async ([response, expected]) => {
      const node = await nodes.start({ routing: [await startServer(response)] })
      expect(await searchedBy(node)).toMatch(expected)
    }),
  )
})

describe('the health of routing', () => {
  const errorAfterSearch = async (node: TestNode): Promise<string | undefined> => {
    await node.running?.routing.search(CID.parse(MISSING), new AbortController().signal)
    return (await node.ipfs.state()).routingError
  }

  it('is bad only while all servers fail, and a failing server gets a pause', async () => {
    using one = await startRecordServer()
    using other = await startRecordServer()
    const node = await nodes.start({ routing: [one.url, other.url] })
    vi.useFakeTimers({ toFake: ['performance'] })
    onTestFinished(() => void vi.useRealTimers())
    one.isDown = true
    expect(await errorAfterSearch(node)).toBeUndefined()
    vi.advanceTimersByTime(10_000)
    other.isDown = true
    expect(await errorAfterSearch(node)).toMatch(/HTTP status 503; .*HTTP status 503$/)
    other.isDown = false
    expect(await errorAfterSearch(node)).toBeUndefined()
    expect([one.requests, other.requests]).toEqual([2, 3])
  })

  it.skipIf(!hasKubo)('follows the nodes of the DHT', { timeout: 90_000 }, async () => {
    await using first = await TestKubo.start({ dht: '' })
    await using giver = await TestKubo.start({ dht: await first.address() })
    const form = new FormData()
    form.append('file', new Blob(['in the DHT']))
    const { Hash } = JSON.parse(await giver.call('add?fast-provide-wait=true', form)) as { Hash: string }
    const node = await nodes.start({ dht: [await first.address()] })
    const search = async (): Promise<unknown> =>
      await node.running?.routing.search(CID.parse(Hash), new AbortController().signal)
    await expect.poll(search, { timeout: 30_000 }).toMatch(/is connected/)
    expect(await errorAfterSearch(node)).toBeUndefined()
    await Promise.all([first.stop(), giver.stop()])
    expect(await errorAfterSearch(node)).toMatch(/^the DHT: no /)
  })

  it('is good without servers', async () => {
    expect(await errorAfterSearch(await nodes.start())).toBeUndefined()
  })

  it('is good with a server that lacks IPNS', async () => {
    const routing = [await startServer((_, res) => res.writeHead(501).end())]
    const ipfs = connectTo((await nodes.start({ routing })).api, { routing })
    onTestFinished(() => ipfs.stop())
    await expect(ipfs.resolveName(`/ipns/${(await createNameKey()).name}`)).rejects.toThrow('HTTP status 501')
    expect((await ipfs.state()).routingError).toBeUndefined()
  })
})

/** The message of a waiting node about its search. */
async function searchedBy(node: TestNode): Promise<string> {
  return await new Promise((onSearch, reject) => void node.pin(MISSING, { onSearch }).catch(reject))
}
