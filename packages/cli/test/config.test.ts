import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { jsonLines, type Ran, runCommand, type RunOptions } from '../../../test/support/peers/index.ts'
import { isWindows } from '../../../test/support/tools.ts'
import { withoutRoot } from './cli-fixture.ts'

let directory: string
let path: string

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'pinset-cli-config-'))
  path = join(directory, 'config.json')
  await writeFile(path, '{\n  // our backup machine\n  "version": 2,\n  "name": "nas"\n}\n')
})
afterEach(() => rm(directory, { recursive: true }))

function config(argv: readonly string[], options?: RunOptions): Promise<Ran> {
  return runCommand(['config', '--data', directory, ...argv], options)
}

describe('commands/config.ts', () => {
  it('shows all settings, and where each value comes from', async () => {
    const env = { PINSET_API_LISTEN: '0.0.0.0:9094' }
    const { stdout } = await config([], { env })
    expect(stdout).toContain('name\tnas\tconfig.json\n')
    expect(stdout).toContain('api.listen\t0.0.0.0:9094\tPINSET_API_LISTEN\n')
    expect(stdout).toContain('cluster.repinAfter\t10m\tdefault\n')
    expect(jsonLines(await config(['api', '--json'], { env }))[0]).toEqual({
      name: 'api.listen',
      value: '0.0.0.0:9094',
      from: 'environment',
      default: '127.0.0.1:9094',
      variable: 'PINSET_API_LISTEN',
    })
  })

  it('prints one setting', async () => {
    expect(await config(['name'])).toEqual({ code: 0, stdout: 'nas\n', stderr: '' })
    expect((await config(['nane'])).stderr).toBe('pinset: there is no setting "nane"; do you mean "name"?\n')
  })

  it('prints no password of a URL', async () => {
    const url = 'http://anna:sesame@127.0.0.1:5001'
    const hidden = 'http://anna:***@127.0.0.1:5001'
    expect((await config(['ipfs.api', url])).stdout).toBe(`ipfs.api is ${hidden}\n`)
    expect(await readFile(path, 'utf8')).toContain(url)
    for (const argv of [[], ['ipfs.api'], ['ipfs', '--json']]) {
      expect(JSON.stringify(await config(argv))).toSatisfy(
        (all: string) => all.includes(hidden) && !all.includes('sesame'),
      )
    }
    expect(await config(['ipfs.routing', url])).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.not.stringContaining('sesame'),
    })
    const wrong = await config([], { env: { PINSET_IPFS_API: 'htp://anna:sesame@127.0.0.1:5001' } })
    expect(wrong.stderr).toContain('"htp://anna:***@127.0.0.1:5001"')
  })

  it('changes one setting, keeps the rest of the file, and removes the setting again', async () => {
    expect(await config(['tags', 'site=berlin,rack=2'])).toEqual({
      code: 0,
      stdout: 'tags is site=berlin,rack=2\n',
      stderr: '',
    })
    const text = await readFile(path, 'utf8')
    expect(text).toContain('// our backup machine')
    expect(text).toContain('"site": "berlin"')
    expect((await config(['tags', 'default'])).stdout).toBe('tags is off\n')
    expect(await readFile(path, 'utf8')).not.toContain('site')
  })

  it('refuses a wrong value with an example, and changes nothing', async () => {
    const before = await readFile(path, 'utf8')
    expect(await config(['cluster.repinAfter', '600'])).toEqual({
      code: 1,
      stdout: '',
      stderr:
        'pinset: cluster.repinAfter must be a duration from 1s to 30d; for example: `pinset config cluster.repinAfter 1h`\n',
    })
    expect(await readFile(path, 'utf8')).toBe(before)
  })

  it('says when a change has no effect yet', async () => {
    const env = { PINSET_API_LISTEN: '0.0.0.0:9094' }
    expect((await config(['api.listen', '127.0.0.1:1'], { env })).stderr).toContain('PINSET_API_LISTEN wins')
    expect((await config(['api.tls.cert', 'cert.pem'])).stderr).toContain('api.tls.cert needs api.tls.key')
    await config(['api.tls.key', 'key.pem'])
    expect((await config(['ipfs.authFile', 'secret'])).stderr).toContain('ipfs.authFile has no effect')
    await config(['ipfs.authFile', 'default'])
    await writeFile(join(directory, 'run.json'), JSON.stringify({ pid: process.pid, api: 'http://127.0.0.1:1' }))
    expect((await config(['name', 'bob'])).stderr).toMatch(/^Restart the peer .* `pinset up --data /u)
  })

  it('shows the environment variables of a running peer, not those of this terminal', async () => {
    const environment = { PINSET_NAME: 'service' }
    const run = { pid: process.pid, api: 'http://127.0.0.1:1', environment }
    await writeFile(join(directory, 'run.json'), JSON.stringify(run))
    expect((await config(['name'], { env: { PINSET_NAME: 'terminal' } })).stdout).toBe('service\n')
  })

  it.skipIf(isWindows)('says who can change a file that this user cannot write', () =>
    withoutRoot(async (data) => {
      await writeFile(join(data, 'config.json'), '{ "version": 2 }')
      await chmod(data, 0o500)
      const { code, stderr } = await runCommand(['config', '--data', data, 'name', 'bob'])
      await chmod(data, 0o700)

      expect(code).toBe(1)
      expect(stderr).toMatch(/cannot write .*; run the command as the user who owns the file/)
    }),
  )
})
