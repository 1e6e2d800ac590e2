import { createPinsetMachine, PinsetConsensus } from '@pinset/consensus/internal'
import { DEFAULT_PIN_OPTIONS, silentLogger } from '@pinset/interface'
import { type StartedNode, startNode } from '@pinset/replica/internal'
import { randomBytes } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { cidOf } from '../../members/test/support/samples.ts'
import { readBackupPins } from '../src/backups/backup-pins.ts'
import { type Backups, type BackupsInit, startBackups } from '../src/backups/backups.ts'

const DAY_MS = 86_400_000

let parent: string
let directory: string
let consensus: PinsetConsensus
let node: StartedNode<PinsetConsensus>
let running: Backups | undefined

beforeEach(async () => {
  parent = await mkdtemp(join(tmpdir(), 'pinset-backups-'))
  directory = join(parent, 'backups')
  const network = { listen: ['/ip4/127.0.0.1/tcp/0'], secret: randomBytes(32).toString('hex') }
  node = await startNode(
    { directory: join(parent, 'node'), ...network, mode: { kind: 'found' } },
    { machine: createPinsetMachine(), create: (components, init) => new PinsetConsensus(components, init) },
  )
  consensus = node.replica
  await consensus.logPin({ ...DEFAULT_PIN_OPTIONS, cid: cidOf('a'), name: 'a' })
})
afterEach(async () => {
  await running?.stop()
  await node.stop()
  await rm(parent, { recursive: true })
})

function start(init: Partial<BackupsInit> = {}, errors: string[] = []): Backups {
  const logger = { ...silentLogger, error: (message: string) => void errors.push(message) }
  running = startBackups({ consensus, logger }, { directory, everyMs: DAY_MS, keep: 2, firstAfterMs: 0, ...init })
  return running
}

async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await new Promise((turn) => setImmediate(turn))
}

/** A file that is this old. */
async function old(days: number): Promise<string> {
  const time = new Date(Date.now() - days * DAY_MS).toISOString().replace(/\..*$/u, 'Z').replaceAll(':', '-')
  await mkdir(directory, { recursive: true })
  await writeFile(join(directory, `pinset-${time}.backup`), '')
  return `pinset-${time}.backup`
}

describe('backups', () => {
  it('are written when the last one is too old, and replace the oldest', async () => {
    const names = [await old(5), await old(4), await old(3)]
    await writeFile(join(directory, 'notes.txt'), '')
    const backups = start()
    await until(async () => (await readdir(directory)).length === 3 && backups.status?.lastMs !== null)

    const [notes, kept, newest = ''] = await readdir(directory)
    expect([notes, kept]).toEqual(['notes.txt', names[2]])
    const file = join(directory, newest)
    expect(await Array.fromAsync(readBackupPins(createReadStream(file)))).toMatchObject([[{ name: 'a' }]])
    expect((await stat(file)).mode & 0o777).toBe(process.platform === 'win32' ? 0o666 : 0o600)
    expect(Date.now() - (backups.status?.lastMs ?? 0)).toBeLessThan(60_000)
  })

  it('are not written while the last one is new, or the pinset is empty', async () => {
    const name = await old(0.5)
    const backups = start()
    await until(() => backups.status?.lastMs !== null)
    await backups.stop()
    expect(await readdir(directory)).toEqual([name])

    await rm(directory, { recursive: true })
    await consensus.logUnpin(cidOf('a'))
    const state = consensus.state.bind(consensus)
    let views = 0
    consensus.state = async () => {
      views += 1
      return await state()
    }
    start()
    await until(() => views > 0)
    await running?.stop()
    expect(await readdir(parent)).toEqual(['node'])
  })

  it('with a date in the future stay, and do not take the place of new ones', async () => {
    const future = [await old(-365), await old(-366)]
    const [, kept] = [await old(3), await old(2)]
    const backups = start()
    await until(() => Date.now() - (backups.status?.lastMs ?? 0) < 60_000)
    await backups.stop()
    expect(await readdir(directory)).toEqual([kept, expect.stringContaining('pinset-'), ...future])
  })

  it('tell why they fail', async () => {
    await writeFile(directory, 'not a folder')
    const errors: string[] = []
    const backups = start({}, errors)
    await until(() => backups.status?.failure !== null)
    expect(backups.status?.failure).toContain('EEXIST')
    expect(errors).toEqual([expect.stringContaining('could not be written')])
  })
})

it('keeps the older backups while the state of this peer differs', async () => {
  const names = [await old(3), await old(2)]
  consensus.gate.check = (access) => {
    if (access === 'backup') throw new Error('this peer has a different state')
  }
  const backups = start()

  await expect.poll(() => backups.status?.failure).toContain('different state')
  expect((await readdir(directory)).toSorted()).toEqual(names)
})
