/** A voter was away while the members changed. It must accept the new members, and nobody else. */
import { NO_MEMBERS, silentLogger } from '@pinset/interface'
import { CONSENSUS_METHODS, decodeMembershipEntry } from '@pinset/replica/internal'
import { createTransport, generatePrivateKey, NOBODY } from '@pinset/transport'
import { describe, expect, it, onTestFinished } from 'vitest'

import { openStoppedPeer } from '../../packages/peer/src/offline/stopped-peer.ts'
import { dataDirectory } from '../../packages/peer/src/repo/data-directory.ts'
import { readIdentity } from '../../packages/peer/src/repo/keys.ts'
import { voucherText } from '../../packages/replica/src/membership/vouchers.ts'
import { cidOf, PinsetCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

async function addVoter(cluster: PinsetCluster, inviter: SpawnedPeer): Promise<SpawnedPeer> {
  const peer = await cluster.add(['--join', (await inviter.must('invite')).trim()])
  await until(`${peer.name} is a voter`, async () => {
    const { peerId, members } = await peer.cluster()
    return members.some((member) => member.peerId === peerId && member.suffrage === 'voter')
  })
  return peer
}

/** What somebody finds in the data directory of a stopped peer. */
async function readDisk({ directory }: SpawnedPeer) {
  await using stopped = await openStoppedPeer(directory)
  const { identity, log } = stopped.storage
  const entries = log.boot.memberships.map(({ data }) => decodeMembershipEntry(data))
  const { privateKey } = await readIdentity(dataDirectory(directory))
  return { identity, entries, privateKey }
}

describe('a voter that missed changes of the members', () => {
  it('elects a member that it does not know', async () => {
    await using cluster = await PinsetCluster.of(3)
    const [a, b, c] = cluster.peers as [SpawnedPeer, SpawnedPeer, SpawnedPeer]
    await c.stop()
    const d = await addVoter(cluster, a)
    await a.must('peers', 'rm', b.name, '--force')
    await b.stop()
    await a.kill()

    await c.start()

    expect(await cluster.leader([c, d])).toBe(d)
    expect((await c.fetch(`/pins/${cidOf('after')}`, { method: 'POST' })).status).toBe(200)
    await cluster.agree([c, d])
  })

  it('refuses a removed peer, and a stranger who has the secret and the disk of that peer', async () => {
    await using cluster = await PinsetCluster.of(3)
    const [a, b, c] = cluster.peers as [SpawnedPeer, SpawnedPeer, SpawnedPeer]
    const trusted = (await a.cluster()).peerId
    await a.must('peers', 'rm', b.name, '--force')
    await cluster.agree([a, c])
    await b.stop()
    await a.kill()
    await until('c has no leader', async () => (await c.cluster()).leader === null)

    const { identity, entries, privateKey: removedKey } = await readDisk(b)
    const { members, secrets } = entries.at(-1)?.next ?? NO_MEMBERS
    const record = members[0]
    const oldVouchers = entries.flatMap(({ vouchers = [] }) => vouchers)
    expect(oldVouchers).not.toEqual([])
    const address = c.runFile.addresses[0] ?? ''
    const index = (await c.cluster()).membershipIndex

    for (const privateKey of [removedKey, await generatePrivateKey()]) {
      const init = { privateKey, secrets, listen: [], electionTimeoutMs: 1_000 }
      const transport = await createTransport({ logger: silentLogger }, init)
      onTestFinished(() => transport.stop())
      await transport.start({ ...NOBODY, identity: () => identity })

      const member = { ...record, peerId: transport.peerId, storageId: identity.storageId }
      const signed = await transport.signer.sign(voucherText(identity, index))
      for (const voucher of [
        ...oldVouchers,
        ...oldVouchers.map((old) => ({ ...old, index })),
        { ...signed, index, signer: transport.peerId },
        { ...signed, index, signer: trusted },
      ]) {
        const introduction = transport.callAddress(address, CONSENSUS_METHODS.introduce, { member, voucher })
        await expect(introduction).rejects.toThrow('has not proven that it is a member')
      }
      await expect(transport.callAddress(address, CONSENSUS_METHODS.checkpoints, null)).rejects.toThrow('not a member')
    }
  })
})
