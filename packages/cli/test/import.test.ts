import { NoLeaderError } from '@pinset/interface'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { cidText, until } from '../../../test/support/peers/index.ts'
import { failAfter, hang } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { against } from './cli-fixture.ts'

const shared = await shareCluster()
const { cluster, records } = shared
const pinset = against(shared)
let directory: string
let cids: readonly string[]

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'pinset-cli-'))
  cids = await Promise.all(['a', 'b', 'c'].map(cidText))
})
afterEach(async () => {
  await rm(directory, { recursive: true, force: true })
})

describe('state import, with a list of CIDs', () => {
  it('pins the CIDs of a file, with the options of the command', async () => {
    const path = join(directory, 'cids.txt')
    await writeFile(path, cids.join('\n'))
    const ran = await pinset(['state', 'import', path, '--name', 'n', '--mode', 'direct'])

    expect(ran).toEqual({
      code: 0,
      stdout: '',
      stderr: 'recorded 3 pins; `pinset status` shows which peers have the content\n',
    })
    expect(new Set((await records()).keys())).toEqual(new Set(cids))
    for (const { pin } of (await records()).values()) expect(pin).toMatchObject({ name: 'n', mode: 'direct' })
  })

  it('reads the output of pin ls --json from standard input, and creates the same pins', async () => {
    for (const cid of cids) await pinset(['pin', 'add', cid, '--name', `name of ${cid}`, '--metadata', 'k=v'])
    const { stdout: stdin } = await pinset(['pin', 'ls', '--json'])
    for (const cid of cids) await pinset(['pin', 'rm', cid])
    const ran = await pinset(['state', 'import', '-', '--json'], { stdin })

    expect(ran.code).toBe(0)
    expect(JSON.parse(ran.stdout.trim().split('\n').at(-1) ?? '')).toMatchObject({ recorded: 3, refused: [] })
    expect((await pinset(['pin', 'ls', '--json'])).stdout).toBe(stdin)
  })

  it('records only what is new when a longer list is imported', async () => {
    await pinset(['state', 'import'], { stdin: cids.slice(1).join('\n') })
    expect((await pinset(['state', 'import'], { stdin: cids.join('\n') })).stderr).toBe(
      'recorded 1 pin, had 2 pins already; `pinset status` shows which peers have the content\n',
    )
  })

  it('takes the last line if a CID is in the list twice', async () => {
    const lines = ['old', 'new'].map((name) => JSON.stringify({ cid: cids[0], name }))
    expect((await pinset(['state', 'import'], { stdin: lines.join('\n') })).code).toBe(0)
    expect((await records()).get(cids[0] ?? '')?.pin.name).toBe('new')
  })

  it('names the first of many wrong lines', async () => {
    const { stderr } = await pinset(['state', 'import'], { stdin: 'nonsense\n'.repeat(30) })
    expect(stderr.split('\n').filter((line) => line.startsWith('line '))).toHaveLength(20)
    expect(stderr).toContain('refused 30 lines; the first 20 are above, --json shows all; correct them')
  })

  it('ends with 2 if some lines are wrong, and pins the others', async () => {
    const ran = await pinset(['state', 'import', '-'], { stdin: `${cids[0]}\nnonsense\n${cids[1]}\n` })

    expect(ran).toEqual({
      code: 2,
      stdout: '',
      stderr: [
        'line 2: not a CID: "nonsense"; a CID looks like bafy… or Qm…',
        'pinset: recorded 2 pins, refused 1 line; correct it and run the command again',
        '',
      ].join('\n'),
    })
  })

  it('says how many pins are recorded when the cluster fails', async () => {
    failAfter(cluster, 'pinMany', { items: 1, error: new NoLeaderError('no leader') })
    const stdin = cids.join('\n')
    const ran = await pinset(['state', 'import', '-'], { stdin })

    expect(ran.code).toBe(2)
    expect(ran.stderr).toBe(
      'recorded 3 pins, then stopped; to continue, run the same command again\npinset: no leader\n',
    )
  })

  it('ends with 130 after Ctrl-C, and says how to continue', async () => {
    const calls = hang(cluster, 'pinMany')
    const controller = new AbortController()
    const ran = pinset(['state', 'import', '-'], { stdin: cids.join('\n'), interrupt: controller.signal })
    await until(() => calls.length > 0)
    controller.abort('SIGINT')

    expect(await ran).toEqual({
      code: 130,
      stdout: '',
      stderr: 'recorded 0 pins, then stopped; to continue, run the same command again\n',
    })
  })

  it.each([
    ['is empty', '', 'the list has no pins'],
    ['is missing', null, 'there is no such file or directory'],
  ])('says that the list %s', async (_what, text, message) => {
    const path = join(directory, 'list')
    if (text !== null) await writeFile(path, text)
    const ran = await pinset(['state', 'import', path])

    expect(ran.code).toBe(text === null ? 1 : 0)
    expect(ran.stderr).toContain(message)
  })
})
