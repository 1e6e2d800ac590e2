/**
 * Pins through the library, without HTTP and without IPFS nodes, beside three members of etcd. Each node has its own
 * process. Then the same for a key-value store, with the default checks of a state machine.
 *
 * ```
 * npm run bench -- library
 * npm run bench -- library --callers 16 --seconds 5 --runs 5
 * ```
 *
 * The callers run in the process of the leader; those of etcd have their own process. Each load follows a warm-up of
 * the same length. `--quick` uses tiny sizes. Needs Linux and etcd.
 */
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

import { alternate, count, figureText, record } from './support/comparison.ts'
import { EtcdCluster } from './support/etcd.ts'
import { LoadProcess, type Measured, type Work } from './support/load-process.ts'

/** More than any system answers. */
const MOST_PER_SECOND = 40_000

const { values } = parseArgs({
  options: {
    callers: { type: 'string', default: '256' },
    seconds: { type: 'string' },
    runs: { type: 'string' },
    quick: { type: 'boolean', default: false },
  },
})
const callers = count('--callers', values.callers, 1000)
const seconds = count('--seconds', values.seconds ?? (values.quick ? '1' : '3'), 60)
const runs = count('--runs', values.runs ?? (values.quick ? '1' : '3'), 100)

interface System {
  readonly generator: LoadProcess
  readonly work: Work
  readonly pids: readonly number[]
}

await compare('library-node.ts', 'Pins through the library', 'pins/s')
await compare('key-value-node.ts', 'Writes to an own state machine', 'writes/s')

/** @param script - runs one node. */
async function compare(script: string, title: string, unit: string): Promise<void> {
  const results = await alternate(runs, async (side) => {
    await using stack = new AsyncDisposableStack()
    const { generator, work, pids } = await (side === 'ours' ? startLibrary(stack, script) : startEtcd(stack))
    const requests = seconds * MOST_PER_SECOND
    const write = (first: number): Promise<Measured> =>
      generator.measure({ work, callers, seconds, requests, first }, pids)
    await write(0)
    const { perSecond, cpuMicroseconds, errors, firstError } = await write(requests)
    if (errors > 0) throw new Error(`${errors} writes have failed: ${firstError}`)
    const name = side === 'ours' ? 'Pinset' : 'etcd'
    process.stdout.write(`  ${name}: ${figureText(perSecond)}/s, ${figureText(cpuMicroseconds)} µs of CPU each\n`)
    return perSecond
  })
  const conditions = `${callers} callers, without HTTP and IPFS nodes`
  record({ title, other: 'etcd', unit, better: 'higher', conditions, ...results })
}

async function startLibrary(stack: AsyncDisposableStack, script: string): Promise<System> {
  const root = stack.adopt(await mkdtemp(join(tmpdir(), 'pinset-bench-')), (path) => rm(path, { recursive: true }))
  const secret = randomBytes(32).toString('hex')
  const start = (name: string, ...members: readonly string[]): LoadProcess =>
    stack.adopt(new LoadProcess(script, join(root, name), secret, ...members), (node) => node.stop())
  const leader = start('alice')
  const address = await leader.next<string>()
  const followers = [start('bob', address), start('carol', address)]
  await Promise.all(followers.map((node) => node.next()))
  return { generator: leader, work: { kind: 'pin', port: 0 }, pids: [leader, ...followers].map(({ pid }) => pid) }
}

async function startEtcd(stack: AsyncDisposableStack): Promise<System> {
  const cluster = stack.use(await EtcdCluster.start())
  return {
    generator: stack.adopt(new LoadProcess('generator.ts'), (load) => load.stop()),
    work: { kind: 'etcd put', port: (await cluster.leader()).port, content: 'absent' },
    pids: cluster.members.map(({ pid }) => pid),
  }
}
