/** Three peers keep two copies of six names. Each name has five nearly equal versions. Then a fourth peer joins. */
import { randomBytes } from 'node:crypto'
import { describe, expect, it } from 'vitest'

import { type InProcessPeer, startCluster, startPeer, until } from '../support/peers/index.ts'

const NAME_BYTES = 400_000
const NAMES = ['a', 'b', 'c', 'd', 'e', 'f']
const settings = { 'ipfs.storageMax': `${50 * NAME_BYTES}B` }

/** Waits for all moves. Returns what each disk stores, in multiples of `NAME_BYTES`. */
async function measure(peers: readonly InProcessPeer[], cids: readonly string[]): Promise<number[]> {
  for (const peer of peers) {
    for (const cid of cids) await peer.untilPinned(cid)
  }
  await until(() => peers.flatMap(({ node }) => [...node.pins.table.list()]).length === 2 * cids.length)
  await peers[0]?.admin.collectGarbage()
  return await Promise.all(peers.map(async ({ node }) => (await node.store.space.usage()).bytes / NAME_BYTES))
}

describe('the versions of a name', () => {
  it('stay together in a rebalance and in the removal of a peer', { timeout: 180_000 }, async () => {
    await using cluster = await startCluster(3, { settings })
    const [first] = cluster.peers
    const cids: string[] = []
    for (const name of NAMES) {
      const film = randomBytes(NAME_BYTES)
      for (let version = 1; version <= 5; version += 1) {
        cids.push((await first.add('root', `name=${name}&replication=2`, { film, note: `${name} ${version}` }))[''])
      }
    }
    await measure(cluster.peers, cids)

    await using added = await startPeer({ settings, joins: first })
    await until(async () =>
      (await first.admin.rebalance({ dryRun: true })).changes.some(({ peerId }) => peerId === added.peerId),
    )
    await first.admin.rebalance()
    expect(await first.admin.rebalance(), 'during the moves').toMatchObject({ pins: 0 })
    for (const stored of await measure([...cluster.peers, added], cids)) expect(stored).toBeCloseTo(3, 1)
    expect(await first.admin.rebalance(), 'after the moves').toMatchObject({ pins: 0 })

    await first.must(['peers', 'rm', 'p3'])
    const stored = await measure(cluster.peers, cids)
    expect(stored.reduce((sum, each) => sum + each)).toBeCloseTo(12, 0)
  })
})
