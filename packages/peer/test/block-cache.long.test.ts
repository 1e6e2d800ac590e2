import { BuiltInConnector } from '@pinset/ipfs-connector'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'

import { type InProcessPeer, startPeer, type UserName } from '../../../test/support/peers/index.ts'
import { collect, file, must, streamOf } from '../../ipfs-connector/test/samples.ts'
import { startConsensus } from '../../members/test/support/solo-consensus.ts'
import { forgetBlocksAtRemovals } from '../src/block-cache.ts'

const WAIT = { timeout: 15_000 }

describe('the block cache of a peer', () => {
  let peer: InProcessPeer
  /** Changes the IPFS node without the knowledge of the peer. */
  let node: BuiltInConnector
  beforeAll(async () => {
    peer = await startPeer()
    const api = join(peer.directory, 'ipfs', 'api')
    node = new BuiltInConnector({ api, clusterId: () => '0123456789abcdef' })
  }, 120_000)
  afterAll(async () => {
    await node.stop()
    await peer.stop()
  })

  const statusOf = async (user: UserName, path: string): Promise<number> =>
    (await peer.ask(user, `GET /ipfs/${path}`, { headers: { 'cache-control': 'only-if-cached' } })).status
  const change = async (user: UserName, line: string): Promise<void> =>
    expect((await peer.ask(user, line)).status).toBeLessThan(300)

  /** A block that only the cache has. The size of a new pin may empty the cache meanwhile, so this tries again. */
  const cachedOnly = (text: string): Promise<string> =>
    vi.waitFor(async () => {
      const { cid } = must((await collect(node.add(streamOf([file('file', text)])))).at(0))
      expect(await statusOf('root', String(cid))).toBe(200)
      await node.collectGarbage()
      expect(await node.has([cid])).toEqual([false])
      expect(await statusOf('root', String(cid))).toBe(200)
      return String(cid)
    }, WAIT)

  it.each([
    ['an unpin', (root: string) => `DELETE /pins/${root}`],
    ['a change of the visibility', (root: string) => `POST /pins/${root}?visibility=private`],
    ['garbage collection', () => 'POST /ipfs/gc'],
  ])('is empty after %s', async (name, lineOf) => {
    const root = must((await peer.add('root', 'visibility=public', { name }))[''])
    const cid = await cachedOnly(name)
    await change('root', lineOf(root))
    expect(await statusOf('root', cid)).toBe(412)
  })

  it('is empty after a pin has expired', async () => {
    let [root, cid] = ['', '']
    const isGone = async (): Promise<boolean> => (await peer.ask('root', `GET /allocations/${root}`)).status === 404
    // The block must be in the cache before the pin expires.
    for (let seconds = 1; root === '' || (await isGone()); seconds *= 2) {
      root = must((await peer.add('root', `expire-in=${seconds}s`, { expires: String(seconds) }))[''])
      cid = await cachedOnly('expiry')
    }
    await vi.waitUntil(isGone, WAIT)
    expect(await statusOf('root', cid)).toBe(412)
  })

  it('is empty after a snapshot has replaced the pinset', async () => {
    const consensus = await startConsensus()
    let cleared = 0
    const forgetBlocks = (): void => {
      cleared += 1
    }
    forgetBlocksAtRemovals(consensus, { forgetBlocks })
    consensus.emit('snapshot:install', { revision: 7 })
    expect(cleared).toBe(1)
  })

  it('gives a cached block only to users who may read it now', async () => {
    const root = must((await peer.add('alice', '', { secret: 'of alice' }))[''])
    const read = async (user: UserName): Promise<number> => (await peer.ask(user, `GET /ipfs/${root}/secret`)).status
    expect([await read('alice'), await read('bob')]).toEqual([200, 404])
    await change('alice', `DELETE /pins/${root}`)
    expect([await read('reader'), await read('alice')]).toEqual([200, 404])
    await peer.cluster.users.remove('reader')
    expect([await read('root'), await read('reader')]).toEqual([200, 401])
  })
})
