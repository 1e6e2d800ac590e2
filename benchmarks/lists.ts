/**
 * The CPU time to import a list of pins into three peers with their IPFS nodes, and to list them again, beside three
 * members of etcd.
 *
 * ```
 * npm run bench -- lists
 * npm run bench -- lists --pins 50000 --runs 5
 * ```
 *
 * Pinset runs `pinset state import` and `pinset pin ls --json`. The pins are of content that nobody has. etcd gets
 * transactions over gRPC, and `etcdctl` lists its keys and values as JSON. The import counts all machines until they
 * have applied the list. A second figure adds the work that follows, until the machines are quiet or `--wait` seconds
 * are over. The list counts the leader's machine. Commands count, but the sender of the transactions does not.
 * `--quick` uses tiny sizes. Needs Linux and etcd.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { PINSET, SpawnedCluster } from '../test/support/processes/spawned-cluster.ts'
import { runCallers } from './support/callers.ts'
import { alternate, count, figureText, record } from './support/comparison.ts'
import { GrpcConnection } from './support/connections.ts'
import { bytesField, putRequest } from './support/etcd-requests.ts'
import { EtcdCluster } from './support/etcd.ts'
import { writeList } from './support/pin-list.ts'
import { etcdSystem, pinsetSystem, type PinSystem } from './support/pin-systems.ts'
import { cidOfNumber } from './support/pins.ts'
import { say } from './support/script.ts'
import { measureCost, untilQuiet } from './support/usage.ts'

/** The most that etcd allows by default. */
const PUTS_IN_TRANSACTION = 128
const TRANSACTIONS_UNDER_WAY = 4

const { values } = parseArgs({
  options: {
    pins: { type: 'string' },
    wait: { type: 'string' },
    runs: { type: 'string' },
    quick: { type: 'boolean', default: false },
  },
})
const waitSeconds = count('--wait', values.wait ?? (values.quick ? '10' : '180'), 3600)
const pins = count('--pins', values.pins ?? (values.quick ? '5000' : '200000'), 2_000_000)
const runs = count('--runs', values.runs ?? (values.quick ? '1' : '2'), 100)

interface Side {
  readonly system: PinSystem
  /** Resolves when all three machines have applied the list. */
  readonly importAll: () => Promise<unknown>
  /** Lists all pins on the leader. */
  readonly listCommand: readonly [program: string, ...args: string[]]
}

const results = await alternate(runs, async (side) => {
  await using stack = new AsyncDisposableStack()
  say(side === 'ours' ? 'Pinset' : 'etcd')
  return await measureRun(await (side === 'ours' ? startPinset(stack) : startEtcd(stack)))
})
for (const [title, part] of [
  ['CPU time to import a pin', 'imported'],
  ['The same, with the work afterwards', 'settled'],
  ['CPU time to list a pin', 'listed'],
] as const) {
  const [ours, theirs] = [results.ours.map((run) => run[part]), results.theirs.map((run) => run[part])]
  const conditions = `${figureText(pins)} absent CIDs`
  record({ title, other: 'etcd', unit: 'µs', better: 'lower', conditions, ours, theirs })
}

/** @returns µs of CPU time for each pin. */
async function measureRun({
  system,
  importAll,
  listCommand,
}: Side): Promise<Record<'imported' | 'settled' | 'listed', number>> {
  const machines = await system.machines()
  const pids = machines.flatMap((machine) => machine.pids)
  const measure = async (title: string, counted: readonly number[], work: () => Promise<unknown>): Promise<number> => {
    const { seconds, cpuSeconds, cpuParts } = await measureCost(counted, work)
    const parts = cpuParts.map((part) => figureText((part * 1e6) / pins)).join(' + ')
    say(`  ${title}: ${seconds.toFixed(1)} s; µs for each pin, of the command and each process: ${parts}`)
    return (cpuSeconds * 1e6) / pins
  }
  const imported = await measure('import', pids, importAll)
  const settled = imported + (await measure('afterwards', pids, () => untilQuiet(pids, waitSeconds)))
  const nodes = machines.flatMap((machine) => machine.pids.slice(1))
  const listed = await whileSuspended(nodes, async () => {
    const microseconds = await measure('list', machines[0]?.pids ?? [], () => runToEnd(...listCommand))
    for (const machine of machines) {
      const { size } = await machine.listed()
      if (size !== pins) throw new Error(`a machine lists ${size} pins instead of ${pins}`)
    }
    return microseconds
  })
  return { imported, settled, listed }
}

async function startPinset(stack: AsyncDisposableStack): Promise<Side> {
  const cluster = stack.use(await SpawnedCluster.of(3))
  const leader = await cluster.leader()
  const list = join(cluster.directory, 'pins.ndjson')
  await writeList(list, pins)
  return {
    system: pinsetSystem(cluster),
    async importAll() {
      await runToEnd(process.execPath, PINSET, 'state', 'import', list, '--data', leader.directory)
      await cluster.agree()
    },
    listCommand: [process.execPath, PINSET, 'pin', 'ls', '--json', '--data', leader.directory],
  }
}

async function startEtcd(stack: AsyncDisposableStack): Promise<Side> {
  const cluster = stack.use(await EtcdCluster.start())
  const { port } = await cluster.leader()
  const connection = stack.adopt(await GrpcConnection.open(port, '/etcdserverpb.KV/Txn'), (open) => open.close())
  // `TxnRequest.success` and `RequestOp.request_put` both have the number 2.
  const puts = Array.from({ length: pins }, (_, number) =>
    bytesField(2, bytesField(2, putRequest(cidOfNumber(number)))),
  )
  const prepared: Buffer[] = []
  for (let at = 0; at < pins; at += PUTS_IN_TRANSACTION) {
    prepared.push(Buffer.concat(puts.slice(at, at + PUTS_IN_TRANSACTION)))
  }
  return {
    system: etcdSystem(cluster),
    async importAll() {
      const { errors, firstError } = await runCallers(TRANSACTIONS_UNDER_WAY, Infinity, {
        prepared,
        send: (_caller, request, responded) => connection.send(request, responded),
      })
      if (errors > 0) throw new Error(`${errors} transactions have failed: ${firstError}`)
      await cluster.leader()
    },
    listCommand: [
      'etcdctl',
      `--endpoints=127.0.0.1:${port}`,
      '--command-timeout=300s',
      'get',
      '--prefix',
      'b',
      '-w',
      'json',
    ],
  }
}

/** The peers wait for suspended IPFS nodes, so their search for the content does not count as a part of `work`. */
async function whileSuspended<Result>(pids: readonly number[], work: () => Promise<Result>): Promise<Result> {
  for (const pid of pids) process.kill(pid, 'SIGSTOP')
  try {
    await delay(1000)
    return await work()
  } finally {
    for (const pid of pids) process.kill(pid, 'SIGCONT')
  }
}

/** Runs a command, and drops its output. */
async function runToEnd(program: string, ...args: readonly string[]): Promise<void> {
  const [code] = (await once(spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] }), 'close')) as [number]
  if (code !== 0) throw new Error(`${[program, ...args].join(' ')} has ended with ${code}`)
}
