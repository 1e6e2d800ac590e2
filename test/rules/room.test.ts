/** A pin is refused for lack of room only if it needs the room. */
import { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import { findShards, findWrongFiles, randomFiles, startPool } from '../peers/pool.ts'

const MB = 1e6

describe('the room for a pin @long', { timeout: 120_000 }, () => {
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
    expect(new Set(shards.map(({ allocations }) => allocations.length))).toEqual(new Set([2]))
  })
})
