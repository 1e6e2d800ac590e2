/** Somebody puts back an old copy of a lone peer, but keeps the folder of its IPFS node. */
import { CID } from 'multiformats/cid'
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

import { type InProcessPeer, startPeer, until } from '../support/peers/index.ts'

const DATABASES = ['consensus', 'tracker']

function copyDatabases(from: string, to: string): void {
  for (const name of DATABASES) {
    rmSync(join(to, name), { recursive: true, force: true })
    cpSync(join(from, name), join(to, name), { recursive: true })
  }
}

/** Runs `work`, and then starts the peer with the databases from before. */
async function undo(peer: InProcessPeer, work: () => Promise<unknown>): Promise<void> {
  const saved = `${peer.directory}-saved`
  await peer.restart({ whileStopped: () => copyDatabases(peer.directory, saved) })
  await work()
  await peer.restart({ whileStopped: () => copyDatabases(saved, peer.directory) })
}

describe('a peer that starts with older databases than its IPFS node', () => {
  it('hides what it has published since then', async () => {
    const peer = await startPeer()
    onTestFinished(peer.stop)
    const { '': diary } = await peer.add('root', 'name=diary', { page: 'secret' })
    const { '': site } = await peer.add('root', 'name=site&visibility=public', { page: 'open' })
    const isPublic = (cid: string): boolean => peer.node.access.isPublic(CID.parse(cid))

    await undo(peer, async () => {
      await peer.ask('root', `POST /pins/${diary}?name=diary&visibility=public`)
      await until(() => isPublic(diary))
    })

    await until(() => isPublic(site))
    expect(isPublic(diary)).toBe(false)
  })

  it('pins what it has removed since then', async () => {
    const peer = await startPeer()
    onTestFinished(peer.stop)
    const { '': photos } = await peer.add('root', 'name=photos', { photo: 'a lake' })
    const hasPin = (): boolean => peer.node.pins.table.get(CID.parse(photos)) !== undefined
    await peer.untilPinned(photos)

    await undo(peer, async () => {
      await peer.admin.unpin(photos)
      await until(() => !hasPin())
    })

    await expect.poll(hasPin, { timeout: 50_000 }).toBe(true)
  })
})
