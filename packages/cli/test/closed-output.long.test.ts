/** As in `pinset add photos | head`. */
import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'

import { cidOf, type Ran } from '../../../test/support/peers/index.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { against } from './cli-fixture.ts'

const shared = await shareCluster(3)
const { cluster, records } = shared
const pinset = against(shared)
const closed = (...argv: string[]): Promise<Ran> => pinset(argv, { isOutputClosed: true })
const directory = await mkdtemp(join(tmpdir(), 'pinset-closed-'))
afterAll(() => rm(directory, { recursive: true }))

const names = async (): Promise<string[]> => [...(await records()).values()].map(({ pin }) => pin.name)

async function folder(name: string): Promise<string> {
  await mkdir(join(directory, name, 'sub'), { recursive: true })
  for (const file of ['a', 'sub/b']) await writeFile(join(directory, name, file), `${name} ${file}`)
  return join(directory, name)
}

describe('a command whose output is closed', () => {
  it('adds, writes and removes everything', async () => {
    const all = ['one', 'two', 'three']
    const target = join(directory, 'target/')
    await mkdir(target)

    expect(await closed('add', ...(await Promise.all(all.map(folder))))).toMatchObject({ code: 0 })
    expect(await names()).toEqual(all)
    expect(await closed('get', ...all, '-o', target)).toMatchObject({ code: 0 })
    expect(await readdir(target)).toEqual(all.toSorted())
    expect(await closed('rm', ...all)).toMatchObject({ code: 0 })
    expect(await names()).toEqual([])
  })

  it('keeps the exit code of a failure', async () => {
    await shared.turnOff(1, 2)
    for (const argv of [['verify'], ['verify', '--content'], ['ipfs', 'gc']]) {
      expect(await closed(...argv), argv.join(' ')).toMatchObject({ code: 2 })
    }
    expect(await closed('add', '--wait-timeout', '100ms', await folder('alone'))).toMatchObject({ code: 62 })
  })

  it.each(['state export --pins-only', 'users add alice', 'invite'])(
    'fails if the output is the result: %s',
    async (line) => {
      await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: await cidOf('a') })
      expect(await closed(...line.split(' '))).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('the output was closed'),
      })
    },
  )

  it.each(['pin ls', 'watch'])('ends quietly if it only prints: %s', async (line) => {
    await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: await cidOf('a') })
    expect(await closed(...line.split(' '))).toEqual({ code: 0, stdout: '', stderr: '' })
  })
})

describe('pinset add into a pipe', () => {
  it('lists only what is new, unless the options ask for all files', async () => {
    const path = await folder('nightly')
    const listed = async (...flags: string[]): Promise<string[]> => {
      const { stdout } = await pinset(['add', ...flags, path], { env: { XDG_CACHE_HOME: directory } })
      return stdout.split('\n').flatMap((line) => (line === '' ? [] : (line.split(' ').at(-1) ?? '')))
    }
    const all = ['nightly/a', 'nightly/sub/b', 'nightly/sub', 'nightly']

    expect(await listed()).toEqual(all)
    expect(await listed()).toEqual(['nightly'])
    expect(await listed('-r')).toEqual(all)
    for (const flag of ['-q', '--json']) expect(await listed(flag)).toHaveLength(all.length)
    await writeFile(join(path, 'sub', 'b'), 'changed')
    expect(await listed()).toEqual(all.slice(1))
  })
})
