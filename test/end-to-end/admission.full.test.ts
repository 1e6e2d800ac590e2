/** Who may join a cluster, and how peers leave it. The attacks are those that worked before invitations had tickets. */
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { invitationToToken, tokenToInvitation } from '../../packages/peer/src/auth/invitation-text.ts'
import { PinsetCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

/** Resolves when the peer has logged why the cluster refuses it. */
async function refused(peer: SpawnedPeer, reason: RegExp): Promise<void> {
  await until(`${peer.name} is refused: ${reason.source}`, async () => reason.test(peer.log))
  expect((await peer.cluster()).relation).toBe('joining')
}

describe('only invited peers join a cluster', () => {
  it('refuses a removed peer with its old invitation, and used, ended, foreign and guessed ones', async () => {
    await using cluster = await PinsetCluster.of(2)
    const [one, two] = cluster.peers as [SpawnedPeer, SpawnedPeer]
    const join = async (peer: SpawnedPeer, token: string): Promise<void> => {
      await peer.stop()
      await peer.must('init', '--force', '--name', peer.name, '--join', token, ...peer.host.initArguments)
      await peer.start()
    }
    const [common, forDave, forCarol] = await Promise.all([
      two.must('invite'),
      two.must('invite', 'dave', '--expire-in', '10s'),
      two.must('invite', 'carol', '--expire-in', '7d'),
    ])

    await one.must('peers', 'rm', two.name, '--force')
    await join(two, common)
    await refused(two, /this invitation does not work any more/u)
    await join(two, forCarol)
    await cluster.allVoters(2)
    expect(existsSync(`${two.directory}/invitation`)).toBe(false)

    await until('an invitation has ended', async () => !(await one.must('invitations')).includes('dave'))
    const known = tokenToInvitation(common)
    const foreign = { ...known, secret: new Uint8Array(32), clusterId: '00'.repeat(32) }
    const attempts: readonly (readonly [string, RegExp])[] = [
      [forCarol, /this invitation was used on .* by peer-2; run .pinset invite./u],
      [forDave, /this invitation ended on /u],
      [invitationToToken(foreign), /has another secret/u],
      // A stranger who knows the secret, and everything else but a ticket.
      [invitationToToken({ ...known, ticket: new Uint8Array(16) }), /this invitation does not work any more/u],
    ]
    await Promise.all(
      attempts.map(async ([token, reason]) => {
        const stranger = await cluster.add(['--join', token.trim()])
        await refused(stranger, reason)
        expect(statSync(`${stranger.directory}/invitation`).mode & 0o777).toBe(0o600)
      }),
    )
    expect((await one.cluster()).members).toHaveLength(2)
  })
})

describe('the leader moves, and peers leave', () => {
  it('moves the leadership on request, and when the leader leaves the cluster', async () => {
    await using cluster = await PinsetCluster.of(3)
    const first = await cluster.leader()
    const second = await cluster.follower()
    expect(await first.must('cluster', 'transfer', second.name)).toBe(`${second.name} leads now\n`)
    expect(await cluster.leader()).toBe(second)

    const { pid } = second.runFile
    const printed = await second.must('leave')
    expect(printed).toContain(`Its files are still in ${second.directory}`)
    expect(printed, 'the hint replaces no other peer').toContain(`pinset up --data ${second.directory} --force`)
    expect(existsSync(`/proc/${pid}`)).toBe(false)
    const rest = cluster.peers.filter((peer) => peer !== second)
    await cluster.allVoters(2, rest)
    await cluster.leader(rest)
  })

  it('says who answers at an address', async () => {
    await using cluster = await PinsetCluster.of(1)
    await using other = await PinsetCluster.of(1)
    const one = cluster.peer(1)
    const addressOf = (peer: SpawnedPeer): string => peer.runFile.addresses[0] ?? ''
    const waiting = await cluster.add(['--wait', '--secret', join(one.directory, 'cluster.key')])
    expect(await one.must('id', addressOf(waiting))).toBe(`peer-2 (${waiting.runFile.peerId}), in no cluster yet\n`)
    await one.must('peers', 'add', addressOf(waiting))
    expect(await one.must('id', addressOf(waiting))).toContain('in this cluster')
    expect((await one.cli('id', addressOf(other.peer(1)))).stderr).toContain('has another secret')
    const address = addressOf(waiting)
    await waiting.stop()
    expect((await one.cli('id', address)).stderr).toContain('nobody listens')
  })
})
