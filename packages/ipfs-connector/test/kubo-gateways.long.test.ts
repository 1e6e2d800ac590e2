import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, expect, it, onTestFinished } from 'vitest'

import { hasKubo } from '../../../test/support/kubo/test-kubo.ts'
import { fetchPin, leaf, parent, readable, store } from './conformance/blocks.ts'
import { kubo } from './conformance/kinds.ts'
import { type NodeUnderTest, useNodes } from './conformance/node.ts'

describe.skipIf(!hasKubo)('a Kubo', { timeout: 60_000 }, () => {
  let node: NodeUnderTest
  useNodes(kubo, 1, (started) => {
    node = started
  })

  it('resumes a pin although the gateway serves only the links of blocks that it has just sent', async () => {
    const piece = leaf()
    const middle = parent(piece)
    const root = parent(middle)
    const chain = [root, middle, piece]
    let known = 1
    const server = createServer(({ url }, response) => {
      const at = chain.slice(0, known).findIndex(({ cid }) => url?.includes(cid.toString()))
      known = Math.max(known, at + 2)
      response.writeHead(at < 0 ? 404 : 200).end(chain[at]?.bytes)
    })
    onTestFinished(() => server.close().closeAllConnections())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const origins = [`/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}/http`]
    const ipfs = await node.connect({ stallMs: 3_000 })
    for (const block of [root, middle]) await store(ipfs, block)

    await fetchPin(ipfs, root.cid, { origins, visibility: 'public' })

    expect(await readable(ipfs, piece)).toEqual([true])
  })
})
