/**
 * How fast content is added to a cluster of three peers and copied to all of them, with the IPFS node of Pinset and with Kubo.
 *
 *     npm run bench -- content                                          1 GiB and 10 000 small files, some minutes
 *     npm run bench -- content --mebibytes 128 --files 1000 --nodes embedded
 *
 * Needs Linux, and room for four copies of the content in the temporary directory. All processes share the cores of this machine, and both
 * other peers copy at the same time. So compare the CPU time too: other work on the machine changes it less than the speed.
 */
import { spawn, type SpawnOptions } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { TestCluster, TestPeer } from '../test/end-to-end/harness.ts'
import { hasKubo, TestKubo } from '../test/kubo/test-kubo.ts'

const PEERS = 3
const LARGE_FILES = 4
const SMALL_FILE_BYTES = 4096
const FILES_PER_FOLDER = 100
const MEBIBYTE = 2 ** 20
const MAX_MINUTES = 15
const POLL_MS = 50
/** The unit of CPU time in the Linux kernel. */
const TICKS_PER_SECOND = 100

const { values } = parseArgs({
  options: {
    mebibytes: { type: 'string', default: '1024' },
    files: { type: 'string', default: '10000' },
    nodes: { type: 'string', default: 'embedded,kubo' },
  },
})
const mebibytes = count('--mebibytes', values.mebibytes, 16_384)
const files = count('--files', values.files, 100_000)
const nodes = values.nodes.split(',')

const interrupt = new AbortController()
for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => interrupt.abort(new Error(`got ${name}`)))
const signal = AbortSignal.any([interrupt.signal, AbortSignal.timeout(MAX_MINUTES * 60_000)])

interface Content {
  readonly title: string
  readonly directory: string
  readonly mebibytes: number
}

/** A process whose CPU time and memory are shown. */
interface Measured {
  readonly name: string
  readonly pid: number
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
try {
  say(`node ${process.version}, ${cpus().length} × ${cpus()[0]?.model.trim() ?? 'unknown processor'}\n`)
  const contents = [...(mebibytes > 0 ? [largeFiles()] : []), ...(files > 0 ? [smallFiles()] : [])]
  if (nodes.includes('embedded')) await measureCluster('IPFS node of Pinset', contents, [])
  if (nodes.includes('kubo') && hasKubo) {
    await using stack = new AsyncDisposableStack()
    const kubos: TestKubo[] = []
    for (let n = 0; n < PEERS; n += 1) kubos.push(stack.use(await TestKubo.start()))
    await measureCluster('Kubo', contents, kubos)
  }
  if (nodes.includes('kubo') && hasKubo) for (const content of contents) await measureKubo(content)
} catch (error) {
  if (!signal.aborted) throw error
  process.stderr.write(`bench: stopped: ${(signal.reason as Error).message}\n`)
  process.exitCode = 1
} finally {
  rmSync(directory, { recursive: true, force: true })
}

function largeFiles(): Content {
  const path = join(directory, 'large')
  mkdirSync(path)
  for (let n = 0; n < LARGE_FILES; n += 1) {
    for (let done = 0; done < mebibytes / LARGE_FILES; done += 1)
      writeFileSync(join(path, `${n}`), randomBytes(MEBIBYTE), { flag: 'a' })
  }
  const size = Math.ceil(mebibytes / LARGE_FILES)
  return { title: `${LARGE_FILES} files of ${size} MiB`, directory: path, mebibytes: size * LARGE_FILES }
}

function smallFiles(): Content {
  const path = join(directory, 'small')
  for (let n = 0; n < files; n += 1) {
    const folder = join(path, `${Math.floor(n / FILES_PER_FOLDER)}`)
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, `${n}`), randomBytes(SMALL_FILE_BYTES))
  }
  const total = (files * SMALL_FILE_BYTES) / MEBIBYTE
  return { title: `${files} files of ${SMALL_FILE_BYTES / 1024} KiB`, directory: path, mebibytes: total }
}

/** @param kubos - one Kubo for each peer, or none. */
async function measureCluster(title: string, contents: readonly Content[], kubos: readonly TestKubo[]): Promise<void> {
  await using cluster = new InterruptibleCluster()
  const processes: Measured[] = []
  for (let n = 0; n < PEERS; n += 1) {
    const kubo = kubos[n]
    const peer = await cluster.add(undefined, (it) => (kubo === undefined ? undefined : useKubo(it, kubo)))
    const { pid } = peer.runFile
    processes.push({ name: peer.name, pid }, { name: '  its IPFS node', pid: kubo?.pid ?? childOf(pid) })
  }
  await cluster.allVoters(PEERS)
  for (const content of contents) await measureContent(title, content, cluster, processes)
}

async function measureContent(
  title: string,
  content: Content,
  cluster: TestCluster,
  processes: readonly Measured[],
): Promise<void> {
  const before = processes.map(cpuSeconds)
  const commandBefore = cpuSecondsOfEnded()
  const beginMs = performance.now()
  const output = await cluster.peer(1).must('add', '--quieter', content.directory)
  const addedMs = performance.now()
  const commandCpu = cpuSecondsOfEnded() - commandBefore
  const between = processes.map(cpuSeconds)
  const copiedMs = await pinned(cluster, output.trim())
  const after = processes.map(cpuSeconds)

  say(`\n${title}, ${content.title}\n`)
  say(`  added in ${rate(content, addedMs - beginMs)}\n`)
  for (const [name, atMs] of copiedMs)
    if (name !== 'peer-1') say(`  copied to ${name} in ${rate(content, atMs - addedMs)}\n`)
  say(
    `  ${'process'.padEnd(18)}${'CPU s: add'.padStart(12)}${'copy'.padStart(8)}${'MiB: now'.padStart(12)}${'peak'.padStart(8)}\n`,
  )
  say(`  ${'pinset add'.padEnd(18)}${commandCpu.toFixed(1).padStart(12)}\n`)
  const spent = (from: readonly number[], to: readonly number[], index: number): string =>
    ((to[index] ?? 0) - (from[index] ?? 0)).toFixed(1)
  for (const [index, measured] of processes.entries()) {
    say(`  ${measured.name.padEnd(18)}${spent(before, between, index).padStart(12)}`)
    say(spent(between, after, index).padStart(8))
    say(`${memory(measured, 'VmRSS').padStart(12)}${memory(measured, 'VmHWM').padStart(8)}\n`)
  }
}

/** Resolves when all peers have pinned the content. @returns the time for each peer. */
async function pinned(cluster: TestCluster, cid: string): Promise<Map<string, number>> {
  const times = new Map<string, number>()
  while (times.size < PEERS) {
    await delay(POLL_MS, undefined, { signal })
    const statuses = await cluster.peer(1).statuses(cid)
    for (const { name, runFile } of cluster.peers)
      if (statuses[runFile.peerId] === 'pinned' && !times.has(name)) times.set(name, performance.now())
  }
  return times
}

async function measureKubo(content: Content): Promise<void> {
  await using kubo = await TestKubo.start()
  const beginMs = performance.now()
  await kubo.run('add', '--recursive', '--quieter', content.directory)
  say(`\nKubo alone, ${content.title}\n  added in ${rate(content, performance.now() - beginMs)}\n`)
}

function useKubo(peer: TestPeer, kubo: TestKubo): void {
  const path = join(peer.directory, 'config.json')
  const config = JSON.parse(readFileSync(path, 'utf8')) as Record<string, unknown>
  writeFileSync(path, JSON.stringify({ ...config, ipfs: { api: kubo.socket } }))
}

function rate(content: Content, ms: number): string {
  return `${(ms / 1000).toFixed(1)} s, ${((content.mebibytes / ms) * 1000).toFixed(0)} MiB/s`
}

function childOf(pid: number): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10)
}

function cpuSeconds({ pid }: Measured): number {
  const [user, system] = statFields(String(pid))
  return (user + system) / TICKS_PER_SECOND
}

/** The CPU time of all commands that have ended. */
function cpuSecondsOfEnded(): number {
  const [, , user, system] = statFields('self')
  return (user + system) / TICKS_PER_SECOND
}

/** utime, stime, cutime and cstime, see proc_pid_stat(5). */
function statFields(pid: string): readonly [number, number, number, number] {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ').slice(11, 15).map(Number)
  return fields as unknown as readonly [number, number, number, number]
}

function memory({ pid }: Measured, field: 'VmRSS' | 'VmHWM'): string {
  const [, kibibytes] = new RegExp(`${field}:\\s+(\\d+)`, 'u').exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? []
  return (Number(kibibytes) / 1024).toFixed(0)
}

function count(flag: string, text: string, most: number): number {
  const number = Number(text)
  if (Number.isSafeInteger(number) && number >= 0 && number <= most) return number
  process.stderr.write(`bench: ${flag} must be a whole number from 0 to ${most}, not "${text}"\n`)
  process.exit(1)
}

function say(text: string): void {
  process.stdout.write(text)
}
