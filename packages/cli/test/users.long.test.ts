import { mkdtemp, open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest'

import { jsonLines, runCommand } from '../../../test/support/peers/index.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { reportedMode } from '../../../test/support/tools.ts'
import { against } from './cli-fixture.ts'

const shared = await shareCluster(1, { 'api.requireLogin': true })
const { cluster, url, tokenOf } = shared
const pinset = against(shared)

beforeEach(async () => {
  await shared.addUser('admin', 'admin')
})

describe('commands/users.ts', () => {
  it('add prints the token alone on standard output, and ls shows no token', async () => {
    const added = await pinset(['users', 'add', 'ci', '--expire-in', '90d'])
    expect(added).toMatchObject({ code: 0, stdout: expect.stringMatching(/^pinset_\w{64}\n$/u) })
    expect(added.stderr).toMatch(/^ci may see, add and remove their own pins until 20\d\d-/)
    const asJson = await pinset(['--json', 'users', 'add', 'backup', '--scope', 'read'])
    expect(jsonLines(asJson)[0]).toMatchObject({
      name: 'backup',
      scope: 'read',
      token: expect.stringMatching(/^pinset_/u),
    })
    const list = await pinset(['users', 'ls'])
    expect(list.stdout).toMatch(
      /^admin\tadmin\tlocal\t0\t0 B\tnever\t.*\nbackup\tread\tbackup\t0\t0 B\tnever\t.*\nci\tpin\tci\t0\t0 B\t20\d\d-/,
    )
    expect(list.stdout).not.toContain('pinset_')
    expect(await pinset(['users', 'rm', 'ci'])).toEqual({ code: 0, stdout: 'removed ci\n', stderr: '' })
    expect((await pinset(['users', 'rm', 'ci'])).stderr).toBe(
      'pinset: there is no user "ci"; `pinset users ls` lists the users\n',
    )
  })

  it('add lets only this user read the file that gets the token', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'pinset-users-'))
    onTestFinished(() => rm(directory, { recursive: true }))
    await using file = await open(join(directory, 'token'), 'w', 0o644)

    expect((await pinset(['users', 'add', 'ci'], { stdoutFd: file.fd })).code).toBe(0)
    expect((await file.stat()).mode & 0o777).toBe(reportedMode(0o600))
  })

  it('rm names the users that still have access to the same pins', async () => {
    await pinset(['users', 'add', 'anna'])
    await pinset(['users', 'add', 'nightly', '--scope', 'add', '--owner', 'anna'])
    expect((await pinset(['users', 'rm', 'anna'])).stderr).toContain('still have access to the pins of anna: nightly.')
  })

  it('the first mistake says what to do', async () => {
    const missing = await pinset(['users', 'ls'], { env: { PINSET_TOKEN: '' } })
    expect(missing).toMatchObject({ code: 2, stderr: expect.stringContaining('PINSET_TOKEN') as string })
    const wrong = await pinset(['pin', 'ls'], { env: { PINSET_TOKEN: 'x' } })
    expect(wrong.stderr).toContain('`pinset users add`')
    const { token } = await cluster.users.add({ name: 'reader', scope: 'read', expireAtMs: null })
    const tooFew = await pinset(['users', 'add', 'x'], { env: { PINSET_TOKEN: token } })
    expect(tooFew.stderr).toContain('pinset users add NAME --scope admin')
    expect((await pinset(['users', 'add', 'x', '--scope', 'root'])).stderr).toContain('read, add, pin, admin')
  })

  it('status shows a user with many pins no counters of other owners', async () => {
    const { token } = await cluster.users.add({ name: 'many', scope: 'pin', expireAtMs: null })
    const texts = Array.from({ length: 102 }, (_, at) => `pin ${at}`)
    await Promise.all(texts.map(shared.storeText))
    await shared.pinAll(texts, (at) => ({ owner: at === 0 ? '' : 'many' }))
    await shared.untilSettled()

    expect((await pinset(['status'], { env: { PINSET_TOKEN: token } })).stderr).toBe('101 pins: 101 complete\n')
  })

  it('takes the name and the token from the URL too', async () => {
    const api = url.replace('//', `//admin:${tokenOf('admin')}@`)
    expect(await runCommand(['--api', api, 'version'])).toMatchObject({ code: 0, stdout: `${cluster.version()}\n` })
  })
})
