import { BACKUP_SIGNATURE, type Cluster } from '@pinset/interface'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { cidText } from '../../../test/support/peers/index.ts'
import { fail, override } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { against } from './cli-fixture.ts'

const shared = await shareCluster()
const { cluster, records } = shared
const pinset = against(shared)
let directory: string
let file: string
let a: string
let b: string
let c: string

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'pinset-cli-'))
  file = join(directory, 'pins.ndjson')
  ;[a = '', b = '', c = ''] = await Promise.all(['a', 'b', 'c'].map(cidText))
  await pinset(['pin', 'add', a, '--name', 'a', '--metadata', 'k=v'])
  await pinset(['pin', 'add', b, '--mode', 'direct'])
})
afterEach(async () => {
  await rm(directory, { recursive: true, force: true })
})

/** The name of each pin, or its note if it has one. */
const namesOf = async (): Promise<Record<string, string>> =>
  Object.fromEntries([...(await records())].map(([cid, { pin }]) => [cid, pin.metadata['note'] ?? pin.name]))

/** Somebody else changes a pin, but not its name or its note. */
async function changeMeanwhile(cid: string): Promise<void> {
  expect(await pinset(['pin', 'set', cid, '--expire-in', '1d'])).toMatchObject({ code: 0 })
}

/** Exports the pins, then changes one, adds one and removes one. */
async function exportThenChange(): Promise<void> {
  await pinset(['state', 'export', '--pins-only', file])
  await pinset(['pin', 'add', a, '--name', 'a', '--metadata', 'note=changed'])
  await pinset(['pin', 'rm', b])
  await pinset(['pin', 'add', c, '--name', 'new'])
}

describe('state export', () => {
  it('writes every pin as a line, to a file or to standard output', async () => {
    const ran = await pinset(['state', 'export', '--pins-only', file])
    expect(ran).toEqual({ code: 0, stdout: '', stderr: `wrote 2 pins to ${file}\n` })
    expect((await pinset(['state', 'export', '--pins-only'])).stdout).toBe(await readFile(file, 'utf8'))
  })

  it('has no line break at its end if it is cut off, so that --replace refuses it', async () => {
    await shared.pinAll(Array.from({ length: 300 }, (_, at) => `${at}`))
    const pieces: string[] = []
    const { stdout } = await pinset(['state', 'export', '--pins-only'], { onOutput: (piece) => pieces.push(piece) })
    expect(stdout.split('\n')).toHaveLength(303)
    expect(pieces.filter((piece) => piece.endsWith('\n'))).toEqual(['\n'])
    await writeFile(file, pieces[0] ?? '')
    expect((await pinset(['state', 'import', '--replace', '--yes', file])).stderr).toContain('may be cut off')
  })

  it('keeps the old backup if the new one ends too early', async () => {
    await writeFile(file, 'old')
    const whole = Buffer.concat([Buffer.from(BACKUP_SIGNATURE, 'latin1'), gzipSync('state')])
    for (const length of [0, BACKUP_SIGNATURE.length, whole.length - 1]) {
      override(
        cluster,
        'backup',
        () =>
          async function* () {
            yield whole.subarray(0, length)
          },
      )
      expect((await pinset(['state', 'export', file])).stderr, `${length}`).toContain('the backup is incomplete')
    }
    expect(await readFile(file, 'utf8')).toBe('old')
  })

  it('asks for a file if the path is a folder', async () => {
    const { code, stderr } = await pinset(['state', 'export', '--pins-only', directory])
    expect([code, stderr]).toEqual([1, `pinset: ${directory} is a folder; name a file\n`])
  })

  it('leaves the old file if the peer fails meanwhile', async () => {
    await writeFile(file, 'old')
    fail(cluster, 'state', new Error('the disk is on fire'))
    expect((await pinset(['state', 'export', '--pins-only', file])).code).not.toBe(0)
    expect(await readFile(file, 'utf8')).toBe('old')
    expect(await readdir(directory)).toEqual(['pins.ndjson'])
  })
})

describe('state import', () => {
  it('adds and changes pins, and leaves the others', async () => {
    await exportThenChange()
    const ran = await pinset(['state', 'import', file])
    expect(ran).toEqual({
      code: 0,
      stdout: '',
      stderr: 'recorded 2 pins; `pinset status` shows which peers have the content\n',
    })
    expect(await namesOf()).toEqual({ [a]: 'a', [b]: '', [c]: 'new' })
    expect((await pinset(['state', 'import', file])).stderr).toBe('the pinset has all pins of the list already\n')
  })

  it('makes the pinset equal to the file with --replace, after a yes', async () => {
    await exportThenChange()
    const asked = await pinset(['state', 'import', '--replace', file])
    expect(asked).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('+1 −1 ~1 (1 new pin, 1 unpinned, 1 changed)'),
    })
    expect(await namesOf()).toEqual({ [a]: 'changed', [c]: 'new' })

    const dry = await pinset(['state', 'import', '--replace', '--dry-run', file])
    expect(dry.stdout.split('\n').sort()).toEqual(['', `+ ${b}`, `- ${c} new`, `~ ${a} a`])
    expect(await namesOf()).toEqual({ [a]: 'changed', [c]: 'new' })
    const { stderr } = await pinset(['state', 'import', '--replace', '--dry-run', file], { terminal: true })
    const shown = stderr.match(/compared [^\r]*/gu) ?? []
    expect(shown, 'output to a file does not draw the progress again').toEqual([...new Set(shown)])

    expect((await pinset(['state', 'import', '--replace', '--yes', file])).code).toBe(0)
    const now = (await pinset(['state', 'export', '--pins-only'])).stdout
    expect(now.split('\n').sort()).toEqual((await readFile(file, 'utf8')).split('\n').sort())
  })

  it('leaves what somebody else changes meanwhile, and names it', async () => {
    await exportThenChange()
    override<'pinMany', Cluster>(
      cluster,
      'pinMany',
      (pinMany) =>
        async function* (...list) {
          if (list[1]?.dryRun !== true) await changeMeanwhile(a)
          yield* pinMany(...list)
        },
    )
    const ran = await pinset(['state', 'import', '--replace', '--yes', file])
    expect(ran).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(
        /^line \d: somebody else has changed this pin meanwhile \(baf\w+\)\n.*\n.*nothing was unpinned/u,
      ),
    })
    expect(await namesOf()).toEqual({ [a]: 'changed', [b]: '', [c]: 'new' })
  })

  it('unpins only what it has shown, even if the file changes meanwhile', async () => {
    await pinset(['state', 'export', '--pins-only', file])
    override<'pinMany', Cluster>(
      cluster,
      'pinMany',
      (pinMany) =>
        async function* (...list) {
          yield* pinMany(...list)
          await writeFile(file, `${a}\n`)
        },
    )
    await pinset(['pin', 'add', c])
    expect((await pinset(['state', 'import', '--replace', '--yes', file])).stderr).toContain('+0 −1 ~0')
    expect(await namesOf()).toEqual({ [a]: 'a', [b]: '' })
  })

  it('says how many pins it did not unpin because they have changed meanwhile', async () => {
    await exportThenChange()
    override<'pinMany', Cluster>(
      cluster,
      'pinMany',
      (pinMany) =>
        async function* (list, options) {
          if (options?.dryRun !== true) await changeMeanwhile(c)
          yield* pinMany(list, options)
        },
    )
    const ran = await pinset(['state', 'import', '--replace', '--yes', file])
    expect(ran.stderr).toContain('left out 1 pin that has changed meanwhile; run the command again')
    expect(await namesOf()).toEqual({ [a]: 'a', [b]: '', [c]: 'new' })
  })

  it('says how far it has come when it is stopped, and continues when it is repeated', async () => {
    await exportThenChange()
    const interrupt = new AbortController()
    const restore = override(cluster, 'pinMany', () => () => {
      restore()
      interrupt.abort('SIGINT')
      throw new Error('stopped')
    })
    const ran = await pinset(['state', 'import', file], { interrupt: interrupt.signal })
    const stderr = 'recorded 0 pins, then stopped; to continue, run the same command again\n'
    expect(ran).toMatchObject({ code: 130, stderr })
    expect((await pinset(['state', 'import', file])).stderr).toContain('recorded 2 pins;')
  })

  it('imports an export of IPFS Cluster with all options, and whole files instead of their shards', async () => {
    const path = fileURLToPath(new URL('../../../test/compatibility/ipfs-cluster/export.ndjson', import.meta.url))
    await shared.clear()
    shared.stallPins() // One pin has an origin on another machine.
    expect(await pinset(['state', 'import', path])).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('recorded 8 pins'),
    })
    const pins = [...(await records()).values()].map(({ pin }) => pin)
    const byName = Object.fromEntries(pins.map((pin) => [pin.name, pin]))
    expect(Object.keys(byName).sort()).toEqual(
      ['', 'copies', 'direct', 'expires', 'film', 'holiday ü/2024', 'origins', 'updated'].sort(),
    )
    expect(byName).toMatchObject({
      copies: { replicationFactorMin: 1, replicationFactorMax: 1 },
      direct: { mode: 'direct' },
      expires: { expireAtMs: Date.UTC(2999, 0, 2, 3, 4, 5) },
      film: { mode: 'recursive', expireAtMs: null },
      'holiday ü/2024': { metadata: { owner: 'alice', app: 'photos' } },
      origins: { origins: ['/ip4/10.0.0.5/tcp/4001/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN'] },
    })
    expect((await pinset(['state', 'import', path])).stderr).toContain('the pinset has all pins of the list already\n')
  })

  it('changes nothing if one line is wrong, or the list is empty', async () => {
    await exportThenChange()
    await writeFile(file, `${await readFile(file, 'utf8')}{"cid":"x"}\n`)
    const ran = await pinset(['state', 'import', '--replace', '--yes', file])
    expect(ran).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/line 3: the pin is wrong: cid.*nothing has changed/su),
    })
    await writeFile(file, '\n')
    expect((await pinset(['state', 'import', '--replace', '--yes', file])).stderr).toContain('the list has no pins')
    expect(await namesOf()).toEqual({ [a]: 'changed', [c]: 'new' })
  })

  it('reads compressed files and standard input, and leaves out what has expired', async () => {
    const expired = JSON.stringify({ cid: b, expire_at: '2020-01-01T00:00:00Z' })
    const stdin = `${JSON.stringify({ cid: c, name: 'c' })}\n${expired}`
    expect((await pinset(['state', 'import', '-'], { stdin })).stderr).toContain(
      'left out 1 line with expired pins, indirect pins or shards\n',
    )
    await writeFile(`${file}.gz`, gzipSync(JSON.stringify({ cid: c, name: 'zipped' })))
    expect((await pinset(['state', 'import', `${file}.gz`])).code).toBe(0)
    expect(await namesOf()).toEqual({ [a]: 'a', [b]: '', [c]: 'zipped' })
    // A small file can contain gigabytes.
    await writeFile(`${file}.gz`, gzipSync(`\n${'x'.repeat(10_000_000)}`))
    expect((await pinset(['state', 'import', `${file}.gz`])).stderr).toContain(
      'line 2 is longer than 262144 characters',
    )
    await writeFile(`${file}.gz`, gzipSync('{}').subarray(0, -9))
    expect((await pinset(['state', 'import', `${file}.gz`])).stderr).toContain(`cannot read ${file}.gz`)
  })
})
