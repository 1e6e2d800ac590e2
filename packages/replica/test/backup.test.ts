import { openStorage } from '@pinset/storage'
import { describe, expect, it, onTestFinished } from 'vitest'

import { decodeMembershipEntry, encodeBackup, SnapshotVerifier } from '../src/internal.ts'
import { TestReplica } from './support/test-replicas.ts'

describe('encodeBackup', () => {
  it('leaves out everything that lets a machine in', async () => {
    const peer = await TestReplica.found()
    await peer.invite('b')
    await peer.stop()
    const storage = await openStorage(peer.disk.mount())
    onTestFinished(() => storage.close())
    const snapshot = await storage.state.snapshot()
    onTestFinished(() => snapshot.close())
    expect(decodeMembershipEntry(snapshot.meta.membership).vouchers).toHaveLength(1)

    const verifier = new SnapshotVerifier()
    for await (const chunk of encodeBackup(snapshot)) verifier.accept(chunk)

    const entry = decodeMembershipEntry(verifier.finish().membership)
    expect(entry).toMatchObject({ vouchers: [], next: { secrets: [], invitations: [] } })
  })
})
