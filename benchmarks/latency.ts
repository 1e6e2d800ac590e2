/**
 * How long a single write waits for its response, in a cluster of three peers that does nothing else.
 *
 * ```
 * npm run bench -- latency
 * npm run bench -- latency --baseline main      also measures a commit or a built checkout, like `compare`
 * npm run bench -- latency --only trips --rows pin,unpin --runs 1
 * ```
 *
 * `frozen`: the leader gets the write while one process is stopped for 700 ms. `trips`: the leader is 300 ms away from
 * both followers, and the figures are multiples of this round trip. The rows are in the table below.
 *
 * Needs Linux. `trips` also needs root, iproute2, nftables and Python.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { canMakeMachines } from '../test/end-to-end/machines/machines.ts'
import { delayLine } from '../test/end-to-end/machines/slow-line.ts'
import { UplinkLayout } from '../test/end-to-end/machines/uplink-layout.ts'
import { cidOf, ipfsNodeOf, type SpawnedPeer } from '../test/support/processes/spawned-cluster.ts'
import { count, select, spreadText } from './support/comparison.ts'
import { startCluster } from './support/content-systems.ts'
import { pinList } from './support/http-content.ts'
import { findPrograms, printTable, withCleanUp } from './support/script.ts'

const FROZEN_MS = 700
const ROUND_TRIP_MS = 300
/** A peer may reuse for three seconds what it has learned for the last write. */
const PAUSE_MS = 3500

/** @param cid - is new, and nobody has its content. */
type Step = (peer: SpawnedPeer, cid: string) => Promise<void>

interface Write {
  readonly title: string
  readonly prepare?: Step
  readonly send: Step
}

interface Column {
  readonly title: string
  /** Gets the requests. */
  readonly peer: SpawnedPeer
  readonly measure: (send: () => Promise<void>) => Promise<number>
}

const pin: Step = (peer, cid) => call(peer, 'POST', cid)
const pinWithName: Step = (peer, cid) => call(peer, 'POST', `${cid}?name=name-${cid}`)

const WRITES: Readonly<Record<string, Write>> = {
  unpin: { title: 'an unpin', prepare: pin, send: (peer, cid) => call(peer, 'DELETE', cid) },
  pin: { title: 'a pin', send: pin },
  factor: { title: 'a pin with two copies', send: (peer, cid) => call(peer, 'POST', `${cid}?replication=2`) },
  list: { title: 'a list of two pins', send: (peer, cid) => pinList(peer, [cid, cidOf(cid)]) },
  named: { title: 'a pin with a name', send: pinWithName },
  known: { title: 'a name for a pinned CID', prepare: pin, send: pinWithName },
  version: {
    title: 'a version of a name that keeps ten',
    prepare: (peer, cid) => call(peer, 'POST', `${cidOf(cid)}?name=name-${cid}&keep=10`),
    send: pinWithName,
  },
}
const PARTS = {
  frozen: { unit: 'ms with a frozen', start: startNearPeers },
  trips: { unit: 'round trips', start: startFarPeers },
}

const { values } = parseArgs({
  options: {
    baseline: { type: 'string' },
    only: { type: 'string' },
    rows: { type: 'string' },
    runs: { type: 'string', default: '3' },
  },
})
const runs = count('--runs', values.runs, 100)
const writes = select('--rows', values.rows, WRITES)
const parts = select('--only', values.only, PARTS)
if (parts.includes(PARTS.trips) && !canMakeMachines()) process.exit(1)

for (const { unit, start } of parts) {
  for (const [side, program] of findPrograms(values.baseline)) {
    await withCleanUp(async (stack) => {
      const columns = await start(stack, program)
      const lines = [[`${side}: ${unit}`, ...columns.map(({ title }) => title)]]
      for (const write of writes) {
        const cells = [write.title]
        for (const column of columns) cells.push(spreadText(await measureWrite(write, column)))
        lines.push(cells)
      }
      printTable(lines)
    })
  }
}

async function measureWrite({ prepare, send }: Write, { peer, measure }: Column): Promise<readonly number[]> {
  // The first call compiles code.
  const first = cidOf(randomUUID())
  await prepare?.(peer, first)
  await send(peer, first)

  const figures: number[] = []
  while (figures.length < runs) {
    const cid = cidOf(randomUUID())
    await prepare?.(peer, cid)
    await delay(PAUSE_MS)
    figures.push(await measure(() => send(peer, cid)))
  }
  return figures
}

async function startNearPeers(stack: AsyncDisposableStack, program: string): Promise<readonly Column[]> {
  const cluster = await startCluster(stack, program)
  const [leader, follower] = [await cluster.leader(), await cluster.follower()]
  const pids = {
    follower: follower.runFile.pid,
    "follower's node": ipfsNodeOf(follower),
    'own node': ipfsNodeOf(leader),
  }

  return Object.entries(pids).map(([title, pid]) => ({
    title,
    peer: leader,
    async measure(send) {
      process.kill(pid, 'SIGSTOP')
      const thawed = delay(FROZEN_MS).then(() => process.kill(pid, 'SIGCONT'))
      const [waitMs] = await Promise.all([measureMs(send), thawed])
      return waitMs
    },
  }))
}

async function startFarPeers(stack: AsyncDisposableStack, program: string): Promise<readonly Column[]> {
  const layout = stack.use(new UplinkLayout())
  for (const peer of layout.peers) peer.program = program
  await delayLine(layout.router, { roundTripMs: ROUND_TRIP_MS })
  await layout.form()

  const measure: Column['measure'] = async (send) => {
    await layout.lead(layout.nas)
    return (await measureMs(send)) / ROUND_TRIP_MS
  }
  return [
    { title: 'on the leader', peer: layout.nas, measure },
    { title: 'through a follower', peer: layout.server, measure },
  ]
}

async function call(peer: SpawnedPeer, method: string, path: string): Promise<void> {
  const response = await peer.fetch(`/pins/${path}`, { method })
  const text = await response.text()
  if (!response.ok) throw new Error(`${peer.name} has refused ${method} /pins/${path}: ${text}`)
}

async function measureMs(work: () => Promise<void>): Promise<number> {
  const beginMs = performance.now()
  await work()
  return performance.now() - beginMs
}
