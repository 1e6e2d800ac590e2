import { afterEach, expect, it } from 'vitest'

import { bytesOf, must } from '../../ipfs-connector/test/samples.ts'
import { TestNodes } from './test-nodes.ts'
import type { TestNode } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

const RUN_MS = 3_000
/** Errors that are normal when calls interfere with each other. Any other error is a bug. */
const EXPECTED = [/aborted/]

/** Returns the same numbers for the same seed. The result also depends on the timing of the nodes. */
function chooser(seed: number): (below: number) => number {
  let state = seed * 7_919 + 13
  return (below) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) & 0x7fffffff
    return (state >>> 8) % below
  }
}

it('every pin is complete after pins, aborts, unpins, collections and lost connections at the same time', async () => {
  const allocatedPeer = await nodes.start()
  const others = [await nodes.start(), await nodes.start()]
  const addresses = await Promise.all([allocatedPeer, ...others].map((node) => node.address()))
  const peer = async (node: TestNode): Promise<void> => {
    for (const address of addresses) {
      if (address !== (await node.address())) node.peerWith(address)
    }
  }
  await Promise.all(others.map(peer))
  // The files share two blocks.
  const contents = Array.from({ length: 9 }, (_, i) =>
    Buffer.concat([bytesOf(524_288, i % 3), bytesOf(500_000, 50 + i)]),
  )
  const cids = await Promise.all(contents.map((content) => allocatedPeer.add(content)))
  const unexpected: string[] = []
  const endMs = performance.now() + RUN_MS

  const act = async (choose: (below: number) => number): Promise<void> => {
    const node = must(others[choose(others.length)])
    const index = choose(cids.length)
    const cid = must(cids[index])
    const action = choose(11)
    if (action < 3) {
      await node.pin(cid, { signal: AbortSignal.timeout(20_000) })
    } else if (action < 6) {
      await node.pin(cid, { signal: AbortSignal.timeout(1 + choose(100)) })
    } else if (action < 8) {
      await node.unpin(cid)
    } else if (action < 9) {
      await node.collectGarbage()
    } else if (action < 10) {
      if (!(await node.cat(cid)).equals(must(contents[index]))) unexpected.push(`${cid} has other bytes`)
    } else if (choose(5) === 0) {
      for (const connection of must(node.running).libp2p.getConnections()) connection.abort(new Error('lost'))
    }
  }
  const work = async (seed: number): Promise<void> => {
    const choose = chooser(seed)
    while (performance.now() < endMs) {
      await act(choose).catch((err: unknown) => {
        if (!EXPECTED.some((pattern) => pattern.test(String(err)))) unexpected.push(String(err))
      })
    }
  }
  await Promise.all(Array.from({ length: 10 }, (_, seed) => work(seed)))
  expect(unexpected).toEqual([])

  for (const node of others) {
    for (const cid of cids) await node.pin(cid, { signal: AbortSignal.timeout(20_000) })
  }
  await must(allocatedPeer.running).close()
  for (const node of others) await node.collectGarbage()
  await must(must(others[0]).running).close()
  for (const [index, cid] of cids.entries()) {
    expect((await must(others[1]).cat(cid, { waitMs: 5000 })).equals(must(contents[index]))).toBe(true)
  }
}, 90_000)
