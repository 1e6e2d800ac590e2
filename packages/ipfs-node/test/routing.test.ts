/** Searches with routing servers that answer well, slowly or with nonsense. */
import type { RequestListener, ServerResponse } from 'node:http'
import { afterEach, describe, expect, it } from 'vitest'

import { bytesOf } from '../../ipfs-connector/test/samples.ts'
import { TestNodes } from './test-nodes.ts'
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

  it('is found with a stream after unreachable nodes, while other servers hang or send nonsense', async () => {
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
  })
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

/** The message of a waiting node about its search. */
async function searchedBy(node: TestNode): Promise<string> {
  return await new Promise((onSearch, reject) => void node.pin(MISSING, { onSearch }).catch(reject))
}
