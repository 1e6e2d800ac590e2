import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { afterAll, describe, expect, it } from 'vitest'

import { cidOf, jsonLines, runCommand } from '../../../test/peers/index.ts'
import { startApi } from '../../api/test/api-fixture.ts'
import { against } from './cli-fixture.ts'

const fixture = await startApi({ requireLogin: true })
afterAll(() => fixture.api.stop())
const { cluster, url } = fixture
const { token: adminToken } = await cluster.users.add({ name: 'admin', scope: 'admin', expireAtMs: null })
const pinset = against(fixture)
const env = { PINSET_TOKEN: adminToken }

describe('commands/users.ts', () => {
  it('add prints the token alone on standard output, and ls shows no token', async () => {
    const added = await pinset(['users', 'add', 'ci', '--expire-in', '90d'], { env })
    expect(added).toMatchObject({ code: 0, stdout: 'token-of-ci\n' })
    expect(added.stderr).toMatch(/^ci may see, add and remove their own pins until 20\d\d-/)
    const asJson = await pinset(['--json', 'users', 'add', 'backup', '--scope', 'read'], { env })
    expect(jsonLines(asJson)[0]).toMatchObject({ name: 'backup', scope: 'read', token: 'token-of-backup' })
    const list = await pinset(['users', 'ls'], { env })
    expect(list.stdout).toMatch(
      /^admin\tadmin\tlocal\t0\t0 B\tnever\t.*\nci\tpin\tci\t0\t0 B\t20\d\d-.*\nbackup\tread\tbackup\t0\t0 B\tnever\t/,
    )
    expect(list.stdout).not.toContain('token')
    expect(await pinset(['users', 'rm', 'ci'], { env })).toEqual({ code: 0, stdout: 'removed ci\n', stderr: '' })
    expect((await pinset(['users', 'rm', 'ci'], { env })).stderr).toBe('pinset: there is no user ci\n')
  })

  it('rm names the users that still have access to the same pins', async () => {
    await pinset(['users', 'add', 'anna'], { env })
    await pinset(['users', 'add', 'nightly', '--scope', 'add', '--owner', 'anna'], { env })
    expect((await pinset(['users', 'rm', 'anna'], { env })).stderr).toContain(
      'still have access to the pins of anna: nightly.',
    )
  })

  it('the first mistake says what to do', async () => {
    const missing = await pinset(['users', 'ls'], { env: { PINSET_TOKEN: '' } })
    expect(missing).toMatchObject({ code: 2, stderr: expect.stringContaining('PINSET_TOKEN') as string })
    const wrong = await pinset(['pin', 'ls'], { env: { PINSET_TOKEN: 'x' } })
    expect(wrong.stderr).toContain('`pinset users add`')
    const { token } = await cluster.users.add({ name: 'reader', scope: 'read', expireAtMs: null })
    const tooFew = await pinset(['users', 'add', 'x'], { env: { PINSET_TOKEN: token } })
    expect(tooFew.stderr).toContain('pinset users add NAME --scope admin')
    expect((await pinset(['users', 'add', 'x', '--scope', 'root'], { env })).stderr).toContain('read, add, pin, admin')
  })

  it('status shows a user with many pins no counters of other owners', async () => {
    await using own = await startApi({ requireLogin: true })
    const { token } = await own.cluster.users.add({ name: 'many', scope: 'pin', expireAtMs: null })
    for (let n = 0; n < 102; n++) {
      await own.cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: await cidOf(`pin ${n}`), owner: n === 0 ? '' : 'many' })
    }
    expect((await against(own)(['status'], { env: { PINSET_TOKEN: token } })).stderr).toBe('101 pins: 101 complete\n')
  })

  it('takes the name and the token from the URL too', async () => {
    const api = url.replace('//', `//admin:${adminToken}@`)
    expect(await runCommand(['--api', api, 'version'])).toMatchObject({ code: 0, stdout: '0.1.0-fake\n' })
  })
})
