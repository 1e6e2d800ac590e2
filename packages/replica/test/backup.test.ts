import { openStorage } from '@pinset/storage'
import { assert, describe, expect, it, onTestFinished } from 'vitest'

import { decodeMembershipEntry, readBackupFile, writeBackupFile } from '../src/internal.ts'
import { TestReplica } from './support/test-replicas.ts'

describe('writeBackupFile', () => {
  it('leaves out everything that lets a machine in', async () => {
    const peer = await TestReplica.found()
    await peer.invite('b')
    await peer.stop()
    const storage = await openStorage(peer.disk.mount())
    onTestFinished(() => storage.close())
    const snapshot = await storage.state.snapshot()
    onTestFinished(() => snapshot.close())
    expect(decodeMembershipEntry(snapshot.meta.membership).vouchers).toHaveLength(1)

    const last = (await Array.fromAsync(readBackupFile(writeBackupFile(snapshot, storage.identity.clusterId)))).at(-1)
    assert(last?.kind === 'meta')

    const entry = decodeMembershipEntry(last.meta.membership)
    expect(entry).toMatchObject({ vouchers: [], next: { secrets: [], invitations: [] } })
  })
})
