/**
 * The CPU time that three peers need to add, copy and read content, as a multiple of three plain Kubo nodes.
 *
 *     npm run bench -- content
 *     npm run bench -- content --only file --mebibytes 4096 --no-kubo      the memory for a large file
 *
 * Each figure is the sum of all processes, with the commands. Kubo runs `ipfs add`, then `ipfs pin add` on the other two
 * nodes. Pinset syncs its blocks; Kubo has its default settings and does not. Needs Linux, and free space for seven
 * copies of the content in the temporary directory.
 */
import { spawn, type SpawnOptions } from 'node:child_process'
import { hash, randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

import { cidOf, ipfsNodeOf, TestCluster, TestPeer } from '../test/end-to-end/harness.ts'
import { hasKubo, TestKubo } from '../test/kubo/test-kubo.ts'

const PEERS = 3
const SMALL_FILE_BYTES = 4096
const FILES_PER_FOLDER = 100
const MEBIBYTE = 2 ** 20
const MAX_MINUTES = 30
/** The unit of CPU time in the Linux kernel. */
const TICKS_PER_SECOND = 100

const { values } = parseArgs({
  allowNegative: true,
  options: {
    mebibytes: { type: 'string', default: '256' },
    files: { type: 'string', default: '5000' },
    only: { type: 'string', default: 'file,tree,pins' },
    kubo: { type: 'boolean', default: true },
  },
})
const mebibytes = count('--mebibytes', values.mebibytes, 16_384)
const files = count('--files', values.files, 100_000)
const only = values.only.split(',')

const interrupt = new AbortController()
for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => interrupt.abort(new Error(`got ${name}`)))
const signal = AbortSignal.any([interrupt.signal, AbortSignal.timeout(MAX_MINUTES * 60_000)])

/** Three machines that keep content. */
interface System {
  readonly pids: readonly number[]
  /** Resolves when all machines have the content. @returns its CID. */
  add(path: string): Promise<string>
  get(cid: string, target: string): Promise<unknown>
}

interface Cost {
  readonly seconds: number
  readonly cpuSeconds: number
  /** CPU seconds of the commands, then of each of `pids`. */
  readonly parts: readonly number[]
}

/** Ends its processes when this program is interrupted. */
class InterruptibleCluster extends TestCluster {
  protected override createPeer(name: string): TestPeer {
    return new TestPeer(name, this.directoryOf(name), {
      initArguments: ['--listen', '/ip4/127.0.0.1/tcp/0', '--api', '127.0.0.1:0'],
      spawn: (command: string, args: readonly string[], options: SpawnOptions) =>
        spawn(command, args, { ...options, signal }).on('error', () => {}),
      fetch: (url, init) => fetch(url, { ...init, signal }),
    })
  }
}

const directory = mkdtempSync(join(tmpdir(), 'pinset-bench-'))
process.env['XDG_CACHE_HOME'] = join(directory, 'cache')
try {
  await using stack = new AsyncDisposableStack()
  const cluster = stack.use(await InterruptibleCluster.of(PEERS))
  const kubo = values.kubo && hasKubo ? await startKubos(stack) : undefined
  const peer = cluster.peer(1)
  const pinset: System = {
    pids: cluster.peers.flatMap((each) => [each.runFile.pid, ipfsNodeOf(each)]),
    add: async (path) => (await peer.must('add', '--quieter', '--wait', path)).trim(),
    get: (cid, target) => peer.must('get', cid, '--output', target),
  }
  say(`node ${process.version}, ${cpus().length} × ${cpus()[0]?.model.trim() ?? 'unknown processor'}\n`)
  say(
    `${''.padEnd(28)}${columns('s', 'CPU s', 'Kubo: s', 'CPU s', '× Kubo')}   CPU s: command, then each peer and node`,
  )
  await compare(pinset, kubo)
  if (only.includes('pins')) await measurePresentPins(cluster, pinset)
  const readBefore = readBytes(pinset.pids)
  await peer.must('ipfs', 'gc')
  say(`\ngarbage collection read ${((readBytes(pinset.pids) - readBefore) / MEBIBYTE).toFixed(1)} MiB on all peers`)
} catch (error) {
  if (!signal.aborted) throw error
  process.stderr.write(`bench: stopped: ${(signal.reason as Error).message}\n`)
  process.exitCode = 1
} finally {
  rmSync(directory, { recursive: true, force: true })
}

async function compare(pinset: System, kubo: System | undefined): Promise<void> {
  const row = async (title: string, work: (system: System) => Promise<unknown>): Promise<void> => {
    const ours = await measure(pinset, () => work(pinset))
    const theirs = kubo && (await measure(kubo, () => work(kubo)))
    const ratio = theirs && ours.cpuSeconds / theirs.cpuSeconds
    const figures = [ours.seconds, ours.cpuSeconds, theirs?.seconds, theirs?.cpuSeconds, ratio]
    const parts = ours.parts.map((part) => part.toFixed(2)).join(' ')
    say(`${title.padEnd(28)}${columns(...figures.map((figure) => figure?.toFixed(2) ?? '-'))}   ${parts}`)
  }
  // The first calls compile code and open connections.
  const warmUp = writeTree('warm-up', 500)
  for (const system of [pinset, kubo]) await system?.add(warmUp)
  if (only.includes('tree')) {
    const tree = writeTree('tree', files)
    const cids = new Map<System, string>()
    const add = async (system: System): Promise<unknown> => cids.set(system, await system.add(tree))
    await row(`${files} files of ${SMALL_FILE_BYTES / 1024} KiB`, add)
    writeFileSync(join(tree, '0', '0'), randomBytes(SMALL_FILE_BYTES))
    await row('the same, with one change', add)
    await row('get them', (system) => system.get(cids.get(system) ?? '', join(directory, `copy-${system.pids[0]}`)))
  }
  if (only.includes('file')) {
    const file = join(directory, 'file')
    for (let done = 0; done < mebibytes; done += 1) writeFileSync(file, randomBytes(MEBIBYTE), { flag: 'a' })
    await row(`a file of ${mebibytes} MiB`, (system) => system.add(file))
  }
  say(`\npeak MiB of each peer and node: ${pinset.pids.map(peakMebibytes).join(' ')}`)
  if (kubo !== undefined) say(`peak MiB of each Kubo: ${kubo.pids.map(peakMebibytes).join(' ')}`)
}

/** Pins content that all peers have: the files of a pinned folder. */
async function measurePresentPins(cluster: TestCluster, pinset: System): Promise<void> {
  const peer = cluster.peer(1)
  const texts = Array.from({ length: files }, (_, n) => hash('sha256', String(n)))
  const folder = join(directory, 'present')
  mkdirSync(folder)
  for (const text of texts) writeFileSync(join(folder, text), text)
  await peer.must('add', '--quieter', '--wait', '--cid-version', '1', '--raw-leaves', folder)
  writeFileSync(`${folder}.list`, texts.map((text) => `${cidOf(text)}\n`).join(''))
  const { parts } = await measure(pinset, async () => {
    await peer.must('state', 'import', `${folder}.list`)
    await peer.must('status', '--wait', '--filter', 'error')
  })
  const ms = (parts.slice(1).reduce((sum, part) => sum + part) * 1000) / files / PEERS
  say(`\na pin of present content: ${ms.toFixed(2)} ms of CPU for a peer and its node`)
}

async function startKubos(stack: AsyncDisposableStack): Promise<System> {
  const first = stack.use(await TestKubo.start())
  const others = [stack.use(await TestKubo.start()), stack.use(await TestKubo.start())]
  for (const other of others) await other.call(`swarm/connect?arg=${await first.address()}`)
  return {
    pids: [first, ...others].map(({ pid = 0 }) => pid),
    async add(path) {
      const cid = (await first.run('add', '--recursive', '--quieter', path)).trim()
      await Promise.all(others.map((other) => other.run('pin', 'add', cid)))
      return cid
    },
    get: (cid, target) => first.run('get', '--progress=false', cid, '--output', target),
  }
}

function writeTree(name: string, length: number): string {
  for (let n = 0; n < length; n += 1) {
    const folder = join(directory, name, `${Math.floor(n / FILES_PER_FOLDER)}`)
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, `${n}`), randomBytes(SMALL_FILE_BYTES))
  }
  return join(directory, name)
}

async function measure({ pids }: System, work: () => Promise<unknown>): Promise<Cost> {
  const read = (): number[] => [cpuSeconds('self', 'children'), ...pids.map((pid) => cpuSeconds(pid, 'own'))]
  const before = read()
  const beginMs = performance.now()
  await work()
  const parts = read().map((after, at) => after - (before[at] ?? 0))
  return { seconds: (performance.now() - beginMs) / 1000, cpuSeconds: parts.reduce((sum, part) => sum + part), parts }
}

/** utime and stime, or cutime and cstime of the children that have ended. See proc_pid_stat(5). */
function cpuSeconds(pid: number | 'self', whose: 'own' | 'children'): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? []
  const at = whose === 'own' ? 11 : 13
  return (Number(fields[at]) + Number(fields[at + 1])) / TICKS_PER_SECOND
}

/** From files and sockets. */
function readBytes(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + procField(pid, 'io', 'rchar'), 0)
}

function peakMebibytes(pid: number): string {
  return (procField(pid, 'status', 'VmHWM') / 1024).toFixed(0)
}

function procField(pid: number, file: string, field: string): number {
  return Number(new RegExp(`${field}:\\s+(\\d+)`, 'u').exec(readFileSync(`/proc/${pid}/${file}`, 'utf8'))?.[1])
}

function count(flag: string, text: string, most: number): number {
  const number = Number(text)
  if (Number.isSafeInteger(number) && number > 0 && number <= most) return number
  process.stderr.write(`bench: ${flag} must be a whole number from 1 to ${most}, not "${text}"\n`)
  process.exit(1)
}

function columns(...texts: readonly string[]): string {
  return texts.map((text) => text.padStart(9)).join('')
}

function say(line: string): void {
  process.stdout.write(`${line}\n`)
}
