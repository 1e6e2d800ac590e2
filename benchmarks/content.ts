/**
 * How long three peers need to add, copy and read content, beside three plain Kubo nodes.
 *
 *     npm run bench -- content
 *     npm run bench -- content --mebibytes 4096 --files 100 --runs 1
 *
 * Each run has new nodes, and the other system does not run meanwhile. Kubo runs `ipfs add`, then `ipfs pin add` on the other two nodes.
 * `--quick` uses tiny sizes. Needs Linux, Kubo, and free space for five copies of the content in the temporary directory.
 */
import { spawn, type SpawnOptions } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { ipfsNodeOf, TestCluster, TestPeer } from '../test/end-to-end/harness.ts'
import { hasKubo, TestKubo } from '../test/kubo/test-kubo.ts'
import { alternate, count, figureText, pick, record, type Runs } from './support/comparison.ts'
import { changeOneFile, SMALL_FILE_BYTES, writeLargeFile, writeTree } from './support/sample-content.ts'
import { type Cost, measureCost, mebibytesOf } from './support/usage.ts'

const PEERS = 3
const MAX_MINUTES = 30
/** Without this pause and a full mesh, one of the new Kubo nodes often fetched only a few blocks per second. */
const KUBO_SETTLE_MS = 2_000

const { values } = parseArgs({
  options: {
    mebibytes: { type: 'string' },
    files: { type: 'string' },
    runs: { type: 'string' },
    quick: { type: 'boolean', default: false },
  },
})
const mebibytes = count('--mebibytes', values.mebibytes ?? (values.quick ? '16' : '256'), 16_384)
const files = count('--files', values.files ?? (values.quick ? '200' : '5000'), 100_000)
const runs = count('--runs', values.runs ?? (values.quick ? '1' : '3'), 100)
if (!hasKubo) throw new Error('Kubo is missing; run test/kubo/build.sh once')

const interrupt = new AbortController()
for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => interrupt.abort(new Error(`got ${name}`)))
const signal = AbortSignal.any([interrupt.signal, AbortSignal.timeout(MAX_MINUTES * 60_000)])

/** Three machines that keep content. */
interface System {
  /** The processes of each machine. The first machine gets the commands. */
  readonly machines: readonly (readonly number[])[]
  /** Resolves when all machines have the content. @returns its CID. */
  add(path: string): Promise<string>
  get(cid: string, target: string): Promise<unknown>
}

type Step = 'addTree' | 'addAgain' | 'getTree' | 'addFile' | 'getFile'
type Run = Readonly<Record<Step, Cost>> & { readonly peakMebibytes: number }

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
  const content = {
    warmUp: writeTree(join(directory, 'warm-up'), Math.ceil(files / 10)),
    tree: writeTree(join(directory, 'tree'), files),
    file: writeLargeFile(join(directory, 'file'), mebibytes),
  }
  const results = await alternate(runs, async (side) => {
    await using stack = new AsyncDisposableStack()
    say(side === 'ours' ? 'Pinset' : 'Kubo')
    return await measureRun(await (side === 'ours' ? startPinset(stack) : startKubos(stack)), content)
  })
  recordAll(results)
} catch (error) {
  if (!signal.aborted) throw error
  process.stderr.write(`bench: stopped: ${(signal.reason as Error).message}\n`)
  process.exitCode = 1
} finally {
  rmSync(directory, { recursive: true, force: true })
}

function recordAll(results: Runs<Run>): void {
  const tree = `${figureText(files)} files of ${SMALL_FILE_BYTES / 1024} KiB`
  const file = `${mebibytes} MiB of random bytes`
  const rows: readonly [title: string, unit: string, conditions: string, (run: Run) => number][] = [
    ['Add a large file to three machines', 's', file, (run) => run.addFile.seconds],
    ['Add a folder to three machines', 's', tree, (run) => run.addTree.seconds],
    ['Add the folder again', 's', 'one file has changed', (run) => run.addAgain.seconds],
    ['Get the large file', 's', 'from the local node to disk', (run) => run.getFile.seconds],
    ['Get the folder', 's', 'from the local node to disk', (run) => run.getTree.seconds],
    ['CPU time to add the large file', 's', 'all machines and commands', (run) => run.addFile.cpuSeconds],
    ['Peak memory of a machine', 'MiB', 'the busiest machine, with mapped files', (run) => run.peakMebibytes],
  ]
  for (const [title, unit, conditions, figureOf] of rows)
    record({ title, other: 'Kubo', unit, better: 'lower', conditions, ...pick(results, figureOf) })
}

async function measureRun(
  system: System,
  { warmUp, tree, file }: Record<'warmUp' | 'tree' | 'file', string>,
): Promise<Run> {
  const copy = join(directory, 'copy')
  let cid = ''
  const add = (path: string) => async (): Promise<unknown> => (cid = await system.add(path))
  const get = (): Promise<unknown> => system.get(cid, copy)
  // The first calls compile code and open connections.
  await system.add(warmUp)
  const addTree = await measure('add the folder', system, add(tree))
  changeOneFile(tree)
  const addAgain = await measure('add it again', system, add(tree))
  const getTree = await measure('get the folder', system, get)
  rmSync(copy, { recursive: true })
  const addFile = await measure('add the file', system, add(file))
  const getFile = await measure('get the file', system, get)
  rmSync(copy)
  const peakMebibytes = Math.max(...system.machines.map((pids) => mebibytesOf(pids, 'VmHWM')))
  return { addTree, addAgain, getTree, addFile, getFile, peakMebibytes }
}

async function startPinset(stack: AsyncDisposableStack): Promise<System> {
  const cluster = stack.use(await InterruptibleCluster.of(PEERS))
  const peer = cluster.peer(1)
  return {
    machines: cluster.peers.map((each) => [each.runFile.pid, ipfsNodeOf(each)]),
    add: async (path) => (await peer.must('add', '--quieter', '--wait', '--replication', `${PEERS}`, path)).trim(),
    get: (cid, target) => peer.must('get', cid, '--output', target),
  }
}

async function startKubos(stack: AsyncDisposableStack): Promise<System> {
  const first = stack.use(await TestKubo.start())
  const others = [stack.use(await TestKubo.start()), stack.use(await TestKubo.start())] as const
  await delay(KUBO_SETTLE_MS, undefined, { signal })
  for (const other of others) await other.call(`swarm/connect?arg=${await first.address()}`)
  await others[0].call(`swarm/connect?arg=${await others[1].address()}`)
  // A stalled copy is a failed run, not a slow one.
  const timeout = `--timeout=${Math.ceil(60 + mebibytes / 10 + files / 100)}s`
  return {
    machines: [first, ...others].map(({ pid = 0 }) => [pid]),
    async add(path) {
      const cid = (await first.run('add', '--recursive', '--quieter', path)).trim()
      await Promise.all(others.map((other) => other.run('pin', 'add', timeout, cid)))
      return cid
    },
    get: (cid, target) => first.run('get', '--progress=false', cid, '--output', target),
  }
}

async function measure(title: string, { machines }: System, work: () => Promise<unknown>): Promise<Cost> {
  signal.throwIfAborted()
  const cost = await measureCost(machines.flat(), work)
  const parts = cost.cpuParts.map((part) => part.toFixed(2)).join(' ')
  say(`  ${title}: ${cost.seconds.toFixed(2)} s; CPU s of commands, then of each process: ${parts}`)
  return cost
}

function say(line: string): void {
  process.stdout.write(`${line}\n`)
}
