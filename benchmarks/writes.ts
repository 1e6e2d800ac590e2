/**
 * How many pins a cluster of three peers takes and answers in a second, how long one takes, and what it costs.
 *
 *     npm run bench -- writes                                          about three minutes
 *     npm run bench -- writes --callers 1 --rounds 10
 *
 * The peers first work for 15 seconds, because JavaScript is slow until it is compiled. Then all rows take turns, so that other work on this
 * machine disturbs all of them alike. Requests are made before the clock runs. When etcd is installed, it does the same beside the peers.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

import { must, TestCluster, type TestPeer } from '../test/end-to-end/harness.ts'
import { at } from './support/callers.ts'
import { EtcdCluster, etcdVersion } from './support/etcd.ts'
import { LoadProcess, type Measured, type Work } from './support/load-process.ts'
import { KNOWN } from './support/pins.ts'

const WARM_UP_SECONDS = 15
/** More than any of them answers, with many callers and for one. In the process of the leader, requests that are not used cost CPU time, too. */
const MOST_PER_SECOND = 20_000
const MOST_OF_ONE_CALLER = 3_000

const { values } = parseArgs({
  options: {
    callers: { type: 'string', default: '1,16,256' },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '1' },
  },
})
const callerCounts = values.callers.split(',').map((text) => positive('--callers', text))
const rounds = positive('--rounds', values.rounds)
const seconds = positive('--seconds', values.seconds)

/** A row of the table. It is printed once for each number of callers. */
interface Row {
  readonly name: string
  readonly load: LoadProcess
  readonly work: Work
  /** The processes whose CPU time is measured. */
  readonly pids: readonly number[]
}

await using resources = new AsyncDisposableStack()
process.once('SIGINT', () => void resources.disposeAsync().finally(() => process.exit(130)))
let nextPin = KNOWN

say(`node ${process.version}, ${cpus().length} × ${cpus()[0]?.model.trim() ?? 'unknown processor'}\n`)
const generator = resources.adopt(new LoadProcess('generator.ts'), (load) => load.stop())
const rows = await pinsetRows()
const version = etcdVersion()
if (version === null) say('etcd is not installed, so it is left out (Debian: apt install etcd-server)\n')
else rows.push(...(await etcdRows(version)))

say(`${WARM_UP_SECONDS} s of warm-up, then ${rounds} rounds of ${seconds} s\n`)
for (const row of rows) await measure(row, 64, WARM_UP_SECONDS / rows.length)
say(`\n${'what'.padEnd(34)}${'callers'.padStart(8)}${'per s'.padStart(9)}${'p50 ms'.padStart(9)}`)
say(`${'p99 ms'.padStart(9)}${'CPU µs'.padStart(9)}${'errors'.padStart(8)}\n`)
for (const callers of callerCounts) {
  const results = rows.map((): Measured[] => [])
  for (let round = 0; round < rounds; round += 1)
    for (const [place, row] of rows.entries()) results[place]?.push(await measure(row, callers, seconds))
  for (const [place, row] of rows.entries()) print(row.name, callers, results[place] ?? [])
  say('\n')
}
say(
  'Medians of all rounds. CPU µs: CPU time of all three peers for one request; other work on this machine changes it least.\n',
)

async function pinsetRows(): Promise<Row[]> {
  const cluster = resources.use(new TestCluster())
  const directory = cluster.directoryOf('leader')
  await must([
    'init',
    '--data',
    directory,
    '--name',
    'leader',
    '--listen',
    '/ip4/127.0.0.1/tcp/0',
    '--api',
    '127.0.0.1:0',
  ])
  quietTracker(directory)
  const leader = resources.adopt(new LoadProcess('leader.ts', [directory]), (load) => load.stop())
  await leader.next()
  for (let n = 0; n < 2; n += 1) {
    const token = (await must(['invite', '--data', directory])).trim()
    await cluster.add(['--join', token], (peer: TestPeer) => quietTracker(peer.directory))
  }
  await cluster.allVoters(3)
  const { api } = JSON.parse(readFileSync(join(directory, 'run.json'), 'utf8')) as { readonly api: string }
  const port = Number(new URL(api).port)
  const followerPort = Number(new URL(cluster.peer(1).runFile.api).port)
  const pids = [leader.pid, ...cluster.peers.map(({ runFile }) => runFile.pid)]
  await generator.measure({ work: { kind: 'pin', port }, callers: 16, seconds: 60, requests: KNOWN, first: 0 }, pids)
  return [
    { name: 'pin, in the process of the leader', load: leader, work: { kind: 'pin', port }, pids },
    { name: 'the same with 2 copies', load: leader, work: { kind: 'pin', port, copies: 2 }, pids },
    { name: 'pin, HTTP, leader', load: generator, work: { kind: 'pin', port }, pids },
    { name: 'pin, HTTP, follower', load: generator, work: { kind: 'pin', port: followerPort }, pids },
    { name: 'read, HTTP', load: generator, work: { kind: 'read', port, linearizable: false }, pids },
    { name: 'read, HTTP, linearizable', load: generator, work: { kind: 'read', port, linearizable: true }, pids },
  ]
}

async function etcdRows(version: string): Promise<Row[]> {
  const directory = resources.adopt(mkdtempSync(join(tmpdir(), 'pinset-bench-')), (path) =>
    rmSync(path, { recursive: true, force: true }),
  )
  const { port, pids } = resources.use(await EtcdCluster.start(directory))
  const put: Work = { kind: 'etcd put', port }
  await generator.measure({ work: put, callers: 16, seconds: 60, requests: KNOWN, first: 0 }, pids)
  return [
    { name: `etcd ${version}, put`, load: generator, work: put, pids },
    { name: 'etcd, read', load: generator, work: { kind: 'etcd read', port, linearizable: false }, pids },
    { name: 'etcd, read, linearizable', load: generator, work: { kind: 'etcd read', port, linearizable: true }, pids },
  ]
}

/** No node has the content of these pins, so the pin tracker should try only one at a time. */
function quietTracker(directory: string): void {
  const path = join(directory, 'config.json')
  const config = JSON.parse(readFileSync(path, 'utf8')) as Record<string, unknown>
  config['ipfs'] = { ...(config['ipfs'] as object), concurrentPins: 1 }
  writeFileSync(path, JSON.stringify(config))
}

async function measure({ load, work, pids }: Row, callers: number, seconds: number): Promise<Measured> {
  const isRead = work.kind === 'read' || work.kind === 'etcd read'
  const perSecond = isRead ? MOST_PER_SECOND : Math.min(MOST_PER_SECOND, MOST_OF_ONE_CALLER * callers)
  const requests = Math.ceil(perSecond * seconds)
  const first = isRead ? 0 : nextPin
  if (!isRead) nextPin += requests
  return await load.measure({ work, callers, seconds, requests, first }, pids)
}

function print(name: string, callers: number, results: readonly Measured[]): void {
  const median = (value: (result: Measured) => number): number =>
    at(
      results.map(value).toSorted((a, b) => a - b),
      0.5,
    )
  const errors = results.reduce((sum, result) => sum + result.errors, 0)
  say(
    `${name.padEnd(34)}${String(callers).padStart(8)}${median(({ perSecond }) => perSecond)
      .toFixed(0)
      .padStart(9)}`,
  )
  say(
    `${median(({ p50Ms }) => p50Ms)
      .toFixed(2)
      .padStart(9)}${median(({ p99Ms }) => p99Ms)
      .toFixed(2)
      .padStart(9)}`,
  )
  say(
    `${median(({ cpuMicroseconds }) => cpuMicroseconds)
      .toFixed(0)
      .padStart(9)}${String(errors).padStart(8)}\n`,
  )
  if (errors > 0) say(`  ${results.find(({ firstError }) => firstError !== '')?.firstError.slice(0, 200) ?? ''}\n`)
}

function positive(flag: string, text: string): number {
  const number = Number(text)
  if (number > 0) return number
  process.stderr.write(`bench: ${flag} must be a number above 0, not "${text}"\n`)
  process.exit(1)
}

function say(text: string): void {
  process.stdout.write(text)
}
