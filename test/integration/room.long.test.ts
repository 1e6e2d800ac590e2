/** A pin is refused for lack of room only if it needs the room. */
import { silentLogger } from '@pinset/interface'
import { allocationsOf, spaceOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { type InProcessPeer, startPeer, until } from '../support/peers/index.ts'
import { findShards, findWrongFiles, randomFiles, startPool } from '../support/peers/pool.ts'

const MB = 1e6

describe('the room for a pin', { timeout: 120_000 }, () => {
  it('is not needed again for a stored file, an undeleted version, or a rollback', async () => {
    await using pool = await startPool([10, 10])
    const [peer] = pool.peers
    const files = randomFiles(2, 3.5 * MB)
    const first = await peer.add('root', 'replication=2&name=data', files)
    await peer.untilPinned(first[''])
    const part = `${first['']}/file-0`

    await peer.must(['pin', 'add', part, '--name', 'data', '--replication', '2', '--private', '--wait'])
    await peer.cluster.unpin(CID.parse(first['']))
    await peer.must(['undelete', first['']])
    await peer.untilPinned(first[''])

    expect((await peer.cluster.rollback({ owner: '', name: 'data' })).outcome.kind).toBe('pinned')
  })

  it('is checked before a whole pin is sharded for more copies', async () => {
    await using pool = await startPool([20, 2, 2])
    const [peer] = pool.peers
    const { '': root } = await peer.add('root', 'replication=1&name=data', randomFiles(24, MB / 4))

    await expect(peer.must(['pin', 'set', 'data', '--replication', '2'])).rejects.toThrow('it can store only 2')
    expect(await findShards(peer, root)).toEqual([])
  })

  it('is found by sharding a whole pin that gets more copies, until all disks are too small', async () => {
    await using pool = await startPool([20, 5, 5])
    const [peer] = pool.peers
    const files = randomFiles(6, MB)
    const setCopies = (copies: string): Promise<string> => peer.must(['pin', 'set', 'data', '--replication', copies])
    const { '': root } = await peer.add('root', 'replication=1&name=data', files)

    await setCopies('2')
    await peer.untilPinned(root)
    await peer.cluster.collectGarbage()
    expect(await findWrongFiles(peer, root, files)).toEqual([])

    await expect(setCopies('3')).rejects.toThrow(`3 copies of ${root} cannot fit: each has 6`)
    const shards = await findShards(peer, root)
    expect(new Set(shards.map((each) => allocationsOf(each).length))).toEqual(new Set([2]))
  })
})

describe('disks that are almost full', { timeout: 120_000 }, () => {
  it('take only shards that fit, refuse a removal before any move, and stay even with fewer copies', async () => {
    const limits = [10, 15, 17, 19]
    await using pool = await startPool(limits)
    const [peer] = pool.peers
    const add = async (files: number): Promise<string> => {
      const folder = await peer.writeFiles(randomFiles(files, MB / 4))
      return (await peer.must(['add', '-Q', '--name', 'data', '--replication', '3', folder])).trim()
    }
    const expectEven = async (root: string, share: number): Promise<void> => {
      const shards = await findShards(peer, root)
      for (const [at, { peerId }] of pool.peers.entries()) {
        const own = shards.filter((each) => allocationsOf(each).includes(peerId))
        const megabytes = own.reduce((sum, { bytes = 0 }) => sum + bytes, 0) / MB
        expect(Math.abs(megabytes / (limits[at] ?? 0) - share)).toBeLessThan(0.1)
      }
    }

    await expect(add(80)).rejects.toThrow('cannot fit')
    const root = await add(72)
    await peer.untilPinned(root)
    await expectEven(root, 54 / 61)
    // The trial of a removal counts only the bytes that the peers have reported as pinned.
    await until(async () => {
      const infos = await Array.fromAsync(peer.cluster.peers())
      return infos.reduce((sum, { storage }) => sum + (storage ? spaceOf(storage).pinnedBytes : 0), 0) >= 54 * MB
    })

    const shards = await findShards(peer, root)
    await expect(peer.must(['peers', 'rm', 'p3'])).rejects.toThrow(/MB must move, but .* cannot fit.*p0 has room for/u)
    expect(await findShards(peer, root)).toEqual(shards)

    await peer.must(['pin', 'set', 'data', '--replication', '1'])
    await expectEven(root, 18 / 61)
  })

  it('are not called balanced while a holder is off', async () => {
    await using pool = await startPool([4, 4, 4])
    const [peer, , off] = pool.peers as [InProcessPeer, InProcessPeer, InProcessPeer]
    await peer.untilPinned((await peer.add('root', 'replication=3', { a: 'a' }))[''])

    await off.shutDown()

    expect(await peer.must(['rebalance'])).toContain('the copies of 1 peer are out of reach')
  })

  it('are named by a removal that waits for them, and by a rebalance', async () => {
    await using pool = await startPool([10, 2])
    const [large, small] = pool.peers as [InProcessPeer, InProcessPeer]
    expect(await large.must(['rebalance'])).toContain('Every pin is where it should be')
    await large.add('root', 'name=data', randomFiles(3, MB))
    await until(async () => (await large.admin.copies()).failed === 1)
    expect(await large.must(['rebalance'])).toContain('copies of 1 pin have failed')

    let problem: string | undefined
    for await ({ problem } of small.admin.rmPeer(large.peerId)) {
      if (problem !== undefined) break
    }
    expect(problem).toMatch(/failed on p1: .*does not fit/u)
    await expect(large.must(['rebalance'])).rejects.toThrow('p0 is being removed')
  })

  it('keep an unfinished download until one copy is verified, and do not call it damaged', async () => {
    await using pool = await startPool([10, 10, 1])
    await using source = await startPeer()
    const [former, holder, full] = pool.peers as [InProcessPeer, InProcessPeer, InProcessPeer]
    const files = randomFiles(2, MB)
    const { '': root } = await source.add('root', '', files)
    const cid = CID.parse(root)
    const statusOfFormer = async () =>
      (await former.admin.status(root)).peers.find(({ peerId }) => peerId === former.peerId)
    const placeOn = ({ peerId }: InProcessPeer): string =>
      `name=data&replication=2&user-allocations=${peerId},${full.peerId}`

    await former.ask('root', `POST /pins/${root}?${placeOn(former)}`)
    {
      using transfer = former.node.store.begin()
      await transfer.put(cid, (await source.node.store.get(cid)) as Uint8Array)
      await transfer.flush()
    }
    await former.ask('root', `POST /pins/${root}?${placeOn(holder)}`)
    await until(() => former.node.pins.table.damaged(1).length === 1)
    await former.cluster.collectGarbage()
    await until(async () => ((await statusOfFormer())?.attemptCount ?? 0) > 2)
    expect((await statusOfFormer())?.error).toContain('the copy is incomplete')

    await holder.add('root', placeOn(holder), files)
    await until(() => former.node.pins.table.get(cid) === undefined)
  })

  it('pass on an upload right after they were filled, unless they are named for it', async () => {
    await using pool = await startPool([2.5, 100], { 'cluster.repinAfter': '30s' })
    const [small, large] = pool.peers as [InProcessPeer, InProcessPeer]
    const files = randomFiles(1, MB)

    // The leader reserves no space for a pin on all peers.
    const filling = await small.add('root', '', randomFiles(2, MB))
    await small.untilPinned(filling[''])
    const { '': root } = await small.add('root', 'replication=1', files)
    const named = small.add('root', `replication=1&user-allocations=${small.peerId}`, randomFiles(1, MB))
    await expect(named).rejects.toThrow('named peer')

    expect(await findWrongFiles(large, root, files)).toEqual([])

    await large.cluster.collectGarbage()
    await large.untilPinned(root)
    expect(await findWrongFiles(large, root, files)).toEqual([])
  })

  it('make a restore ask for more machines, and continue it with them', async () => {
    await using old = await startPeer()
    const files = randomFiles(6, MB)
    const { '': root } = await old.add('root', 'replication=1&shard=true&shard-size=1100000', files)
    await old.untilPinned(root)
    const backup = await buffer(old.cluster.backup())
    await old.shutDown()
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (text: string) => void warnings.push(text) }
    await using peer = await startPeer({
      backup,
      logger,
      tokens: old.tokens,
      settings: { 'ipfs.storageMax': '2500kB', 'cluster.repinAfter': '10s' },
    })

    const { stderr } = await peer.run(['state', 'import-blocks', old.directory])
    expect(warnings.join()).not.toContain('Garbage is not collected')
    expect(stderr).toContain('Add machines with `pinset invite')
    expect(Number(/copied ([\d.]+) MB\n/u.exec(stderr)?.[1])).toBeLessThanOrEqual(2.5)

    await using added = await startPeer({ joins: peer })
    await until(async () => (await findShards(peer, root)).some((each) => allocationsOf(each).includes(added.peerId)))
    await peer.must(['state', 'import-blocks', old.directory])
    await peer.untilPinned(root)
    expect(await findWrongFiles(added, root, files)).toEqual([])
  })
})
