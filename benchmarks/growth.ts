/**
 * Whether small questions and a start cost more in a larger pinset. One peer has first few and then many complete pins,
 * always beside the same pins that nobody has. The ratio should be near 1.
 *
 * ```
 * npm run bench -- growth
 * npm run bench -- growth --small 2000 --large 60000 --absent 1100 --runs 10
 * npm run bench -- growth --baseline main      also measures a commit or a built checkout, like `compare`
 * ```
 *
 * The CPU time is that of the peer, its IPFS node and the command together, and includes the work in the background.
 * The pins have no names, because `GET /usage` has a line for each name. `--quick` uses tiny sizes. Needs Linux.
 */
import { readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import {
  ipfsNodeOf,
  login,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../test/support/processes/spawned-cluster.ts'
import { count } from './support/comparison.ts'
import { storeBlocks } from './support/http-content.ts'
import { countPinned } from './support/pin-systems.ts'
import { cidOfNumber } from './support/pins.ts'
import { findPrograms, printTable, say, withCleanUp } from './support/script.ts'
import { cpuSecondsOfProcess, measureCost } from './support/usage.ts'

const PINS_IN_LIST = 2000
/** A peer is quiet when it uses at most this share of a core. Absent pins keep it above 0. */
const QUIET_SHARE = 0.15
const WAIT = { timeoutMs: 900_000, pauseMs: 500 }

const { values } = parseArgs({
  options: {
    baseline: { type: 'string' },
    small: { type: 'string' },
    large: { type: 'string' },
    absent: { type: 'string' },
    runs: { type: 'string' },
    quick: { type: 'boolean', default: false },
  },
})
const small = count('--small', values.small ?? (values.quick ? '100' : '2000'), 10_000_000)
const large = count('--large', values.large ?? (values.quick ? '1000' : '60000'), 10_000_000)
const absent = count('--absent', values.absent ?? (values.quick ? '10' : '1100'), 1_000_000)
const runs = count('--runs', values.runs ?? (values.quick ? '2' : '10'), 1000)
const quietSeconds = values.quick ? 1 : 5

const QUESTIONS: Readonly<Record<string, (peer: SpawnedPeer) => Promise<unknown>>> = {
  'Pinning Service, pinned': (peer) => read(peer, `${peer.runFile.pinningService}/pins?limit=10`),
  'Pinning Service, any status': (peer) =>
    read(peer, `${peer.runFile.pinningService}/pins?limit=10&status=queued,pinning,pinned,failed`),
  async 'pinset status, no such name'(peer) {
    const { stderr } = await peer.cli('status', 'holiday_photos')
    if (!stderr.includes('no pin has the name')) throw new Error(`pinset status has failed: ${stderr}`)
  },
  'GET /usage': (peer) => read(peer, `${peer.runFile.api}/usage`),
  async 'gc with no garbage'(peer) {
    const [result] = await peer.client.collectGarbage()
    if (result?.error) throw new Error(`the garbage collection has failed: ${result.error}`)
  },
}

for (const [side, program] of findPrograms(values.baseline)) {
  const few = await withCleanUp((stack) => measure(stack, program, small))
  const many = await withCleanUp((stack) => measure(stack, program, large))
  const lines = Array.from(few, ([title, first]) => {
    const second = many.get(title) ?? 0
    return [title, first.toFixed(0), second.toFixed(0), first === 0 ? '-' : (second / first).toFixed(2)]
  })
  printTable([[side, `${small} pins`, `${large} pins`, 'ratio'], ...lines])
}

async function measure(stack: AsyncDisposableStack, program: string, pins: number): Promise<Map<string, number>> {
  say(`${pins} complete and ${absent} absent pins`)
  const cluster = stack.use(new SpawnedCluster())
  cluster.program = program
  const peer = await cluster.add()
  await fill(peer, pins)
  await untilQuiet(peer, pins)

  // The first start also pays for the last writes: LevelDB turns its write-ahead logs into tables, and merges them.
  const figures = new Map<string, number>()
  for (const title of ['start after the import', 'next start']) {
    await peer.stop()
    await peer.start()
    await untilQuiet(peer, pins)
    figures.set(`${title}, until quiet: CPU ms`, 1000 * sumOf(peer, cpuSecondsOfProcess))
    figures.set(`${title}, until quiet: kB written`, sumOf(peer, writtenBytesOf) / 1000)
  }

  for (const [title, ask] of Object.entries(QUESTIONS)) {
    await ask(peer) // The first call also loads and compiles code.
    const { cpuSeconds } = await measureCost(processesOf(peer), async () => {
      for (let run = 0; run < runs; run += 1) await ask(peer)
    })
    figures.set(`${title}: CPU ms`, (1000 * cpuSeconds) / runs)
  }
  return figures
}

/** Each pin gets its own time, because a page of the Pinning Service never ends inside one millisecond. */
async function fill(peer: SpawnedPeer, pins: number): Promise<void> {
  let createdMs = Date.UTC(2026)
  const pinAll = async (cids: readonly string[]): Promise<void> => {
    const lines = cids.map((cid, at) => `${JSON.stringify({ cid, timestamp: new Date(createdMs + at) })}\n`)
    createdMs += cids.length
    await Array.fromAsync(peer.client.pinMany([Buffer.from(lines.join(''))], { visibility: 'public' }))
  }

  await pinAll(Array.from({ length: absent }, (_, at) => cidOfNumber(at).toString()))
  for (let done = 0; done < pins; done += PINS_IN_LIST) {
    await pinAll(await storeBlocks(peer, Math.min(PINS_IN_LIST, pins - done)))
  }

  const text = await read(peer, `${peer.runFile.pinningService}/pins?limit=1&status=queued,pinning,pinned,failed`)
  const page = JSON.parse(text) as { readonly count: number; readonly results: readonly unknown[] }
  if (page.count !== pins + absent || page.results.length !== 1) {
    throw new Error(`the Pinning Service has listed ${page.results.length} of ${page.count} pins`)
  }
}

async function untilQuiet(peer: SpawnedPeer, pins: number): Promise<void> {
  await until('all pins with content are complete', async () => (await countPinned(peer)) === pins, WAIT)

  const isQuiet = async (): Promise<boolean> => {
    const before = sumOf(peer, cpuSecondsOfProcess)
    await delay(quietSeconds * 1000)
    return sumOf(peer, cpuSecondsOfProcess) - before <= QUIET_SHARE * quietSeconds
  }
  await until('the peer is quiet', isQuiet, WAIT)
}

async function read(peer: SpawnedPeer, url: string): Promise<string> {
  const response = await fetch(url, { headers: login(peer) })
  const text = await response.text()
  if (!response.ok) throw new Error(`${url} has responded with ${response.status}: ${text}`)
  return text
}

function processesOf(peer: SpawnedPeer): readonly number[] {
  return [peer.runFile.pid, ipfsNodeOf(peer)]
}

function sumOf(peer: SpawnedPeer, figureOf: (pid: number) => number): number {
  return processesOf(peer).reduce((sum, pid) => sum + figureOf(pid), 0)
}

/** See proc_pid_io(5). */
function writtenBytesOf(pid: number): number {
  return Number(/^write_bytes: (\d+)/mu.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1])
}
