/** One upload limit covers the tunnels, Bitswap and the public gateway. */
import { randomBytes } from 'node:crypto'
import { afterAll, describe, expect, it, vi } from 'vitest'

import { TestNodes } from '../../packages/ipfs-node/test/test-nodes.ts'
import { UploadLimit } from '../../packages/tunnel/src/upload-limit.ts'
import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { startPeer } from '../support/peers/index.ts'

const BYTES_PER_SECOND = 1_000_000
const FILE_BYTES = 600_000

const home = await startPeer({ settings: { 'cluster.uploadBytesPerSecond': BYTES_PER_SECOND } })
const member = await startPeer({ joins: home })
const outsiders = new TestNodes()
afterAll(() => Promise.all([home.stop(), member.stop(), outsiders.close()]))
const address = String(home.node.libp2p.getMultiaddrs()[0])

async function addFile(query: string, bytes = FILE_BYTES): Promise<{ cid: string; text: string }> {
  const text = randomBytes(bytes / 2).toString('hex')
  const { '': root, file: cid = '' } = await home.add('root', query, { file: text })
  if (query !== 'no-pin=true') await home.untilPinned(root)
  return { cid, text }
}

function countBytes(): () => number {
  const acquire = vi.spyOn(UploadLimit.prototype, 'acquire').mockClear()
  return () => acquire.mock.calls.reduce((sum, [bytes]) => sum + bytes, 0)
}

describe('the upload limit', () => {
  it('holds for the sum of a member, another IPFS node and a visitor', async () => {
    const { cid, text } = await addFile('visibility=public')
    const outsider = await outsiders.start()
    await outsider.connect(address)

    const [counted, startMs] = [countBytes(), performance.now()]
    const [fetched, visited] = await Promise.all([outsider.cat(cid), home.visit(`/ipfs/${cid}`), addFile('')])
    expect([fetched.toString() === text, visited.text === text]).toEqual([true, true])
    expect(Math.round(counted() / FILE_BYTES)).toBe(3)
    // The bytes of 200 ms may be a burst.
    expect(performance.now() - startMs).toBeGreaterThan((3 * FILE_BYTES * 1000) / BYTES_PER_SECOND - 200)
  })

  it('counts Bitswap to a member once', async () => {
    const { cid } = await addFile('no-pin=true')
    const counted = countBytes()
    expect((await member.ask('root', `GET /ipfs/${cid}`)).status).toBe(200)
    expect(Math.round(counted() / FILE_BYTES)).toBe(1)
  })

  it.each(['', '?format=raw', '?format=car'])('counts a small response of the public gateway: %j', async (query) => {
    const { cid, text } = await addFile('visibility=public', 100_000)
    const counted = countBytes()
    for (let count = 0; count < 2; count += 1) expect((await home.visit(`/ipfs/${cid}${query}`)).text).toContain(text)
    expect(Math.round(counted() / text.length)).toBe(2)
  })

  it('lets a member copy a file while many visitors download', async () => {
    const { cid } = await addFile('visibility=public')
    const leaving = new AbortController()
    let finished = 0
    const visits = Array.from({ length: 60 }, () =>
      fetch(`${home.urls.gateway}/ipfs/${cid}`, { signal: leaving.signal }),
    )
    const downloads = Promise.allSettled(
      (await Promise.all(visits)).map(async (response) => {
        await response.bytes()
        finished += 1
      }),
    )

    await addFile('', 2 * FILE_BYTES)
    expect(finished).toBeLessThan(visits.length / 2)
    leaving.abort()
    await downloads
  })

  it.skipIf(!hasKubo)('lets a Kubo fetch a file', async () => {
    const { cid, text } = await addFile('visibility=public')
    await using kubo = await TestKubo.start()
    await kubo.call(`swarm/connect?arg=${address}`)

    const counted = countBytes()
    expect((await kubo.call(`cat?arg=${cid}`)) === text).toBe(true)
    expect(counted()).toBeGreaterThan(FILE_BYTES)
  })
})
