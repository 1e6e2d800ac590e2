/** Types every command in README.md and docs/guide, as a reader would. See `pages.ts`. */
import { execFile } from 'node:child_process'
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { type Block, blocksOf, Machines, REPOSITORY } from '../support/processes/pages.ts'

const run = promisify(execFile)

const GUIDE = 'docs/guide'
/** The first page creates the cluster. The last one breaks it. */
const FIRST = `${GUIDE}/first-cluster.md`
const LAST = `${GUIDE}/troubleshooting.md`
const OTHERS = readdirSync(join(REPOSITORY, GUIDE)).map((name) => `${GUIDE}/${name}`)
const PAGES = [FIRST, 'README.md', ...OTHERS.filter((page) => page !== FIRST && page !== LAST), LAST]

/** What happens before somebody reads a section. */
const EVENTS: Readonly<Record<string, (machines: Machines) => Promise<void>>> = {
  '4. Look at it': (machines) => machines.allVoters(3),
  'Move your pins': async (machines) => {
    await machines.machine('nas').must('state', 'export', '--pins-only', join(machines.directoryOf('nas'), 'pins.json'))
  },
  'A machine is dead': async (machines) => {
    // Until now, nobody had the content of the pin `hello`. This computer may not reach the IPFS network.
    const hello = join(machines.directory, 'hello')
    writeFileSync(hello, 'hello world\n')
    await machines.machine('nas').must('add', hello, '--cid-version', '1', '--no-preserve', '--wait')
    const attic = machines.machine('attic')
    await attic.kill()
    rmSync(attic.directory, { recursive: true })
  },
  'Most machines are gone': async (machines) => {
    await machines.machine('office').kill()
    await machines.machine('attic').kill()
    await machines.machine('nas').stop()
  },
  'Pins were removed by mistake': async (machines) => {
    const nas = machines.machine('nas')
    const backups = join(nas.directory, 'backups')
    mkdirSync(backups, { recursive: true })
    await nas.must('state', 'export', join(backups, 'pinset-2026-12-23T03-00-00Z.backup'))
    await nas.must('pin', 'rm', 'hello')
  },
  'A machine was stolen, or somebody has your secret': async (machines) => {
    const laptop = machines.machine('laptop')
    const invitation = (await machines.machine('nas').must('invite')).trim()
    const anyPorts = ['--listen', '/ip4/127.0.0.1/tcp/0', '--api', '127.0.0.1:0']
    await laptop.must('init', '--name', 'laptop', ...anyPorts, '--join', invitation)
    await laptop.start()
  },
}

describe('the pages for users', () => {
  let machines: Machines

  beforeAll(() => {
    machines = new Machines()
  })
  afterAll(async () => {
    await machines[Symbol.asyncDispose]()
  })

  it.each(PAGES)('%s: every command does what the page says', async (page) => {
    let section = ''
    for (const block of blocksOf(page).filter(isTypedHere)) {
      if (block.section !== section) await EVENTS[block.section]?.(machines)
      ;({ section } = block)
      await expect(machines.type(block)).resolves.toBeUndefined()
    }
  })

  it('after all accidents, the last machine has its pins, and no other machine is a member', async () => {
    const nas = machines.machine('nas')
    expect(await nas.must('pin', 'ls')).toMatch(/drafts[^]*hello|hello[^]*drafts/u)
    expect((await nas.cluster()).members.map(({ name }) => name)).toEqual(['nas'])
    // This pin was removed by mistake when no other machine was left.
    const copy = join(machines.directory, 'copy')
    await nas.must('get', 'hello', '-o', copy)
    expect(readFileSync(copy, 'utf8')).toBe('hello world\n')
  })

  it('the samples for TypeScript compile and run, and return the same CID for the same bytes', async () => {
    const cwd = machines.directory
    symlinkSync(join(REPOSITORY, 'node_modules'), join(cwd, 'node_modules'))
    writeFileSync(join(cwd, 'package.json'), '{"type":"module"}')
    const samples = blocksOf(`${GUIDE}/client.md`).filter(({ language }) => language === 'ts')
    const files = samples.map(({ line }) => `line-${line}.ts`)
    for (const [index, { text }] of samples.entries()) writeFileSync(join(cwd, files[index] ?? ''), text)
    copyFileSync(join(REPOSITORY, 'examples', 'embed-peer.ts'), join(cwd, 'embed-peer.ts'))

    // Only the package on npm contains the types of `pinset`.
    const paths = { pinset: [join(REPOSITORY, 'packages', 'cli', 'dist', 'peer.d.ts')] }
    const compilerOptions = {
      noEmit: true,
      strict: true,
      skipLibCheck: true,
      module: 'nodenext',
      types: ['node'],
      paths,
    }
    writeFileSync(join(cwd, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['*.ts'] }))
    await run(process.execPath, [join(REPOSITORY, 'node_modules', 'typescript', 'bin', 'tsc')], { cwd })
    const env = { ...process.env, PINSET_API: machines.machine('nas').runFile.api }
    const finite = files.filter((_, index) => samples[index]?.note === '')
    const outputs = await Promise.all(finite.map((file) => run(process.execPath, [file], { cwd, env })))
    expect(outputs.length).toBeGreaterThan(0)
    for (const { stdout } of outputs) {
      expect(stdout).toContain('added QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN hello.txt\n')
    }
  })
})

function isTypedHere({ language, note }: Block): boolean {
  return (language === 'sh' || language === 'console') && note !== 'untested' && !note.startsWith('test/')
}
