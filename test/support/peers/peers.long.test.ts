import { buffer } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { folderToCar, lines, startCluster, startPeer } from './index.ts'

const FILES = { 'index.html': 'home', 'css/site.css': 'style' }

describe('peers in the process of a test', () => {
  it('take a folder in three ways, and keep it through a restart', async () => {
    await using peer = await startPeer()
    const { cid, car } = await folderToCar(FILES)

    expect(lines(await peer.addCar('alice', 'name=car', car))).toMatchObject([{ cid }])
    expect(await peer.add('bob', 'name=folder', FILES)).toMatchObject({ '': cid })
    expect(
      (await peer.run(['add', '--no-preserve', '--cid-version=1', await peer.writeFiles(FILES)])).stdout,
    ).toContain(cid)

    await peer.restart({ settings: { 'ipfs.storageMax': '10MB' } })
    expect(await peer.run(['cat', `${cid}/index.html`], { user: 'alice' })).toMatchObject({ stdout: 'home' })
    expect((await peer.visit(`/ipfs/${cid}/`)).status).toBe(404)
  })

  it('start from a backup', async () => {
    await using old = await startPeer()
    await old.add('alice', 'name=site', FILES)

    await using peer = await startPeer({ backup: await buffer(old.cluster.backup()), tokens: old.tokens })
    expect(lines(await peer.ask('alice', 'GET /allocations'))).toMatchObject([{ name: 'site' }])
  })

  it('copy content to all members of a cluster', async () => {
    await using cluster = await startCluster(3)
    const { '': cid } = await cluster.peers[0].add('alice', 'name=site', FILES)
    await cluster.peers[0].untilPinned(cid)

    for (const peer of cluster.peers) {
      expect((await peer.ask('alice', `GET /ipfs/${cid}/index.html`)).text).toBe('home')
    }
  })
})
