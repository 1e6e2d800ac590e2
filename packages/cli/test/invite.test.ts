import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it, onTestFinished } from 'vitest'

import { jsonLines, runCommand } from '../../../test/peers/index.ts'
import { startApi } from '../../api/test/api-fixture.ts'
import { actAsPeer, against } from './cli-fixture.ts'

const fixture = await startApi()
afterAll(() => fixture.api.stop())
const pinset = against(fixture)

describe('pinset invitations', () => {
  it('lists who was invited until when, and takes invitations back', async () => {
    const none = await pinset(['invitations'])
    expect(none).toMatchObject({ code: 0, stdout: '', stderr: expect.stringContaining('`pinset invite`') as string })
    const expireAtMs = Date.UTC(2040, 0, 1)
    await fixture.cluster.invitations.create({ name: 'bob', expireAtMs, mayBeAway: false })
    await fixture.cluster.invitations.create({ name: '', expireAtMs, mayBeAway: true })
    expect((await pinset(['invitations'])).stdout).toBe(
      'bob\t2040-01-01 00:00:00\tno\t00000001\neverybody\t2040-01-01 00:00:00\tyes\t00000002\n',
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
    const data = await mkdtemp(join(tmpdir(), 'pinset-cli-'))
    onTestFinished(() => rm(data, { recursive: true }))
    await using _ = await actAsPeer(data, fixture.url)
    const { stdout, stderr } = await runCommand(['invite', '--data', data], { terminal: true })
    expect(stderr).toContain('This invitation works only in the local network')
    expect(stdout).toBe('pinset1abc\n')
  })
})

describe('pinset cluster transfer', () => {
  it('says who leads then', async () => {
    expect((await pinset(['cluster', 'transfer', 'p1'])).stdout).toBe('p1 leads now\n')
  })
})
