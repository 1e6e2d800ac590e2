/** One short test of each main promise, on three peers. The other files of this folder have the details. */
import { CID } from 'multiformats/cid'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'

import { type PackedBlock, packedBlocks, rot } from '../support/pack-files.ts'
import { type InProcessPeer, startCluster, startPeer, until } from '../support/peers/index.ts'
import { randomFiles } from '../support/peers/pool.ts'

const cluster = await startCluster(3)
afterAll(() => cluster.stop())
const [first] = cluster.peers

async function add(query: string, files: Parameters<InProcessPeer['add']>[2]): Promise<string> {
  const { '': cid } = await first.add('root', query, files)
  await first.untilPinned(cid)
  return cid
}

function hasCopy({ node }: InProcessPeer, cid: string): boolean {
  return node.pins.table.get(CID.parse(cid)) !== undefined
}

describe('a cluster', () => {
  it('copies an upload to all peers, removes it on an unpin, and takes it back on a pin', async () => {
    const cid = await add('name=notes', { 'a.txt': 'notes' })
    expect(cluster.peers.map((peer) => hasCopy(peer, cid))).toEqual([true, true, true])

    await first.admin.unpin(CID.parse(cid))
    await until(() => cluster.peers.every((peer) => !hasCopy(peer, cid)))

    await first.admin.pin(CID.parse(cid))
    await until(() => cluster.peers.every((peer) => hasCopy(peer, cid)))
  })

  it('serves a public upload to an outsider, but not a private one', async () => {
    const diary = await add('visibility=private', { 'a.txt': 'diary' })
    const site = await add('visibility=public', { 'a.txt': 'site' })

    for (const peer of cluster.peers) {
      await expect.poll(async () => (await peer.visit(`/ipfs/${site}/a.txt`)).text, { timeout: 30_000 }).toBe('site')
      expect((await peer.visit(`/ipfs/${diary}/a.txt`)).status).toBe(404)
    }
  })

  it('fetches a lost copy again', async () => {
    const files = randomFiles(1, 200_000)
    const cid = await add('name=film', files)
    const findSound = (): PackedBlock[] =>
      packedBlocks(join(first.directory, 'ipfs')).filter(({ bytes }) =>
        Object.values(files).some((file) => file.equals(bytes)),
      )

    findSound().forEach(rot)
    expect(findSound()).toHaveLength(0)
    await first.admin.recover(CID.parse(cid))
    await until(() => findSound().length === 1)
  })

  it('gives its content to a new peer, and removes that peer', async () => {
    const cid = await add('name=photos', { 'a.txt': 'photos' })
    await using newcomer = await startPeer({ joins: first })
    await until(() => hasCopy(newcomer, cid))

    await first.must(['peers', 'rm', newcomer.peerId])
    expect(first.cluster.clusterStatus().members).toHaveLength(3)
  })
})
