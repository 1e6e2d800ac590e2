/**
 * How long three peers with their IPFS nodes accept no writes after their leader has failed, beside three members of
 * etcd.
 *
 * ```
 * npm run bench -- failover
 * npm run bench -- failover --runs 20
 * ```
 *
 * A crash is SIGKILL for the peer and its node: the system closes the connections of the leader. A hang is SIGSTOP: the
 * leader is silent, as after a power cut. With a hanging disk, the leader runs, but strace holds its syncs back. A
 * client sends a new write to a follower every 50 ms, until one is acknowledged. `--quick` does one run. Needs Linux,
 * root, strace, ip, tc, nft and etcd. `support/slow-return.ts` describes the row with slow uplinks.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { delaySyncs, HANGING_MS } from '../test/support/processes/slow-syncs.ts'
import { inlineCidOf, ipfsNodeOf, SpawnedCluster } from '../test/support/processes/spawned-cluster.ts'
import { alternate, count, record } from './support/comparison.ts'
import { EtcdCluster } from './support/etcd.ts'
import { measureEtcdReturn, measurePinsetReturn } from './support/slow-return.ts'

const WRITE_PAUSE_MS = 50
const MAX_OUTAGE_MS = 60_000
/** A member that has just started may not vote or campaign as usual. */
const SETTLE_MS = 2_000

const { values } = parseArgs({ options: { runs: { type: 'string' }, quick: { type: 'boolean', default: false } } })
const runs = count('--runs', values.runs ?? (values.quick ? '1' : '5'), 1000)

/** A healthy cluster. */
interface System {
  /** The processes on the machine of the leader. */
  readonly leaderPids: readonly number[]
  /** Sends a write to a follower. */
  write(key: string, signal: AbortSignal): Promise<unknown>
  restartLeader(): Promise<void>
}

record({
  title: 'Outage until a voter has a snapshot',
  other: 'etcd',
  unit: 'ms',
  better: 'lower',
  conditions: '2.3 MB of values; uplinks of 1 Mbit/s',
  ...(await alternate(runs, (side) => (side === 'ours' ? measurePinsetReturn() : measureEtcdReturn()))),
})

await using pinset = await SpawnedCluster.of(3)
await using etcd = await EtcdCluster.start()
let nextKey = 0

for (const [title, fault] of [
  ['Outage when the leader crashes', 'SIGKILL'],
  ['Outage when the leader hangs', 'SIGSTOP'],
  ['Outage when the disk of the leader hangs', 'hanging syncs'],
] as const) {
  const outages = await alternate(runs, async (side) => {
    const system = await (side === 'ours' ? healthyPinset() : healthyEtcd())
    await delay(SETTLE_MS)
    await untilWritten(system)
    const outageMs = await measureOutage(system, fault)
    await system.restartLeader()
    return outageMs
  })
  record({
    title,
    other: 'etcd',
    unit: 'ms',
    better: 'lower',
    conditions: `${fault}; until a follower accepts a write`,
    ...outages,
  })
}

/** @returns milliseconds. */
async function measureOutage(system: System, fault: NodeJS.Signals | 'hanging syncs'): Promise<number> {
  if (fault !== 'hanging syncs') {
    for (const pid of system.leaderPids) process.kill(pid, fault)
    return await untilWritten(system)
  }

  await using _ = await delaySyncs(system.leaderPids, HANGING_MS)
  // The followers alone can commit the write that begins the hang. So the outage ends only with a later write.
  return (await untilWritten(system)) + (await untilWritten(system))
}

/**
 * A write that went to the old leader may wait for a long time, so the next one does not wait for it.
 *
 * @returns milliseconds.
 */
async function untilWritten(system: System): Promise<number> {
  const beginMs = performance.now()
  const written = new AbortController()
  let endMs = Infinity
  while (!written.signal.aborted) {
    if (performance.now() - beginMs > MAX_OUTAGE_MS) throw new Error(`no write within ${MAX_OUTAGE_MS / 1000} s`)
    system.write(`key ${nextKey++}`, written.signal).then(
      () => {
        endMs = Math.min(endMs, performance.now())
        return written.abort()
      },
      () => {}, // Writes fail until there is a leader.
    )
    await delay(WRITE_PAUSE_MS)
  }
  return endMs - beginMs
}

async function healthyPinset(): Promise<System> {
  await pinset.agree()
  const leader = await pinset.leader()
  const follower = await pinset.follower()
  return {
    leaderPids: [leader.runFile.pid, ipfsNodeOf(leader)],
    async write(key, signal) {
      const response = await follower.fetch(`/pins/${inlineCidOf(key)}`, { method: 'POST', signal })
      const text = await response.text()
      if (!response.ok) throw new Error(text)
    },
    async restartLeader() {
      await leader.kill()
      await leader.start()
      await pinset.agree()
    },
  }
}

async function healthyEtcd(): Promise<System> {
  const leader = await etcd.leader()
  const follower = etcd.members.find((member) => member !== leader) ?? leader
  return {
    leaderPids: [leader.pid],
    write: (key, signal) => follower.call('kv/put', { key: btoa(key), value: btoa(key) }, signal),
    async restartLeader() {
      await leader.kill()
      leader.start()
      await etcd.leader()
    },
  }
}
