/** Builds before the first release had other rows, although they also called their formats version 1. */
import { initPeer, salvageBackup } from '@pinset/peer'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { OWNERS } from '../../../packages/consensus/src/machine/owner-table.ts'
import { openStoppedPeer } from '../../../packages/peer/src/offline/stopped-peer.ts'
import { AppliedState } from '../../../packages/replica/src/state/applied-state.ts'
import { type InProcessPeer, startPeer } from '../../support/peers/index.ts'
import { countByTable, readRows } from './fixture.ts'

const CID = 'bafkqaaa'

/** Pins a CID, stops the peer, and changes the sums of its owners. */
async function pinWithWrongSums(peer: InProcessPeer, sums: object): Promise<void> {
  await peer.must(['pin', 'add', CID])
  const owners = (await readRows(peer.cluster.backup())).filter(({ table }) => table === OWNERS.name)
  await peer.shutDown()

  await using stopped = await openStoppedPeer(peer.directory)
  const state = new AppliedState(stopped.storage.state)
  for (const { key, value } of owners) state.set(OWNERS, key, { ...OWNERS.decode(value, key), ...sums })
  await state.write({ sync: true })
}

describe('a peer with wrong sums', { timeout: 90_000 }, () => {
  it('is refused with an earlier version.json or none, and its backup is not restored', async () => {
    await using peer = await startPeer()
    await pinWithWrongSums(peer, { cids: 0 })
    await writeFile(join(peer.directory, 'version.json'), '{"formats":1,"machine":1}')
    await expect(peer.start()).rejects.toThrow('pinset state export')
    await rm(join(peer.directory, 'version.json'))
    await expect(peer.start()).rejects.toThrow('pinset state export')

    const mode = { kind: 'found', backup: salvageBackup(peer) } as const
    await expect(initPeer({ directory: join(peer.directory, 'new'), mode })).rejects.toThrow('can only be imported')
  })

  it('writes a backup after an unpin has halted it, also when it is stopped', async () => {
    await using peer = await startPeer()
    await pinWithWrongSums(peer, { pins: 0, cids: 0 })
    await peer.start()
    await peer.admin.unpin(CID).catch(() => {})
    expect(countByTable(await readRows(peer.admin.backup()))).toMatchObject({ pin: 1 })

    await peer.shutDown()
    const warnings: string[] = []
    const backup = salvageBackup({ directory: peer.directory, warn: (warning) => warnings.push(warning) })
    expect(countByTable(await readRows(backup))).toMatchObject({ pin: 1 })
    expect(warnings.join()).toContain('are missing')
  })
})
