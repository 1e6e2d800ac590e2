import { describe, expect, it } from 'vitest'

import { jsonLines, startCluster } from '../../../test/support/peers/index.ts'
import { asVoters, shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { against } from './cli-fixture.ts'

const shared = await shareCluster()
const { cluster } = shared
const pinset = against(shared)

describe('pinset invitations', () => {
  it('lists who was invited until when, and takes invitations back', async () => {
    const none = await pinset(['invitations'])
    expect(none).toMatchObject({ code: 0, stdout: '', stderr: expect.stringContaining('`pinset invite`') as string })
    const expireAtMs = Date.UTC(2040, 0, 1)
    const bob = await cluster.invitations.create({ name: 'bob', expireAtMs, mayBeAway: false })
    const anybody = await cluster.invitations.create({ name: '', expireAtMs, mayBeAway: true })
    expect((await pinset(['invitations'])).stdout).toBe(
      `bob\t2040-01-01 00:00:00\tno\t${bob.invitation.id}\neverybody\t2040-01-01 00:00:00\tyes\t${anybody.invitation.id}\n`,
    )
    expect(jsonLines(await pinset(['invitations', 'ls', '--json']))[0]).toMatchObject({
      name: 'bob',
      may_be_away: false,
    })
    expect((await pinset(['invitations', 'rm', 'bob'])).stdout).toBe('the invitation bob does not work any more\n')
    expect(await pinset(['invitations', 'rm', 'bob'])).toMatchObject({ code: 2 })
  })
})

describe('pinset invite', () => {
  it('warns about local addresses also if the invitation goes into a file', async () => {
    shared.showClusterStatus({ members: asVoters(cluster.clusterStatus().members, 1) })
    const { stdout, stderr } = await shared.peers[0].run(['invite'], { terminal: true })
    expect(stderr).toContain('This invitation works only in the local network')
    expect(stdout).toMatch(/^pinset1[\w-]+\n$/u)
  })
})

describe('pinset cluster transfer', () => {
  it('says who leads then', async () => {
    await using three = await startCluster(3)
    expect((await three.peers[0].run(['cluster', 'transfer', 'p1'])).stdout).toBe('p1 leads now\n')
  })
})
