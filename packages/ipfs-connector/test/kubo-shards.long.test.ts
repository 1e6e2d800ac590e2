/** A Kubo gets the list of a shard from a member, and its other blocks from a gateway. */
import { NotArrivedError } from '@pinset/interface'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { hasKubo } from '../../../test/support/kubo/test-kubo.ts'
import { KuboBlocks } from '../src/kubo/kubo-blocks.ts'
import { fetchPin, leaf, parent, readable, store } from './conformance/blocks.ts'
import { kubo } from './conformance/kinds.ts'
import { type NodeUnderTest, useNodes } from './conformance/node.ts'

/** Starts a gateway with one block, and returns its address. */
async function serve(block: Uint8Array): Promise<string> {
  const server = createServer((_, response) => {
    response.setHeader('content-type', 'application/vnd.ipld.raw')
    response.end(block)
  })
  onTestFinished(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}/http`
}

describe.skipIf(!hasKubo)('a shard on a Kubo', { timeout: 60_000 }, () => {
  let node: NodeUnderTest
  useNodes(kubo, 1, (started) => {
    node = started
  })

  it('comes from its gateway, although the first read of its list gets no response', async () => {
    const piece = leaf()
    const list = parent(piece)
    const ipfs = await node.connect({ stallMs: 5_000 }) // This is too short for a second attempt.
    await store(ipfs, list)
    const origins = [await serve(piece.bytes)]
    using read = vi.spyOn(KuboBlocks.prototype, 'read')
    read.mockImplementationOnce(async (_, signal) => {
      await once(signal as AbortSignal, 'abort')
      throw new Error('the read is aborted')
    })

    await fetchPin(ipfs, list.cid, { origins, visibility: 'public', shardOf: leaf().cid })

    expect(read.mock.calls[0]?.[2]).toEqual({ offline: false })
    expect(await readable(ipfs, piece)).toEqual([true])
  })

  it('comes from its gateway, although its list arrives only after the first attempt', async () => {
    const piece = leaf()
    const list = parent(piece)
    const ipfs = await node.connect({ stallMs: 30_000 })
    const origins = [await serve(piece.bytes)]
    using attempts = vi.spyOn(KuboBlocks.prototype, 'fetch')
    const storeLate = async (): Promise<void> => {
      await vi.waitFor(() => expect(attempts).toHaveResolvedWith(undefined), { timeout: 15_000 })
      await store(ipfs, list)
    }

    await Promise.all([fetchPin(ipfs, list.cid, { origins, visibility: 'public', shardOf: leaf().cid }), storeLate()])

    expect(await readable(ipfs, piece)).toEqual([true])
  })

  it('fails if no member sends its list', async () => {
    const piece = leaf()
    const ipfs = await node.connect({ stallMs: 500 })
    const origins = [await serve(piece.bytes)]

    const fetching = fetchPin(ipfs, parent(piece).cid, { origins, visibility: 'public', shardOf: leaf().cid })

    await expect(fetching).rejects.toThrow(NotArrivedError)
    await expect(fetching).rejects.toThrow(/list of the shard/u)
  })
})
