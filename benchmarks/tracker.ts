/**
 * The CPU time of three peers and their IPFS nodes for each pin, from its request until it is `pinned` on all of them.
 *
 * ```
 * npm run bench -- tracker
 * npm run bench -- tracker --baseline main      also measures a commit or a built checkout, like `compare`
 * npm run bench -- tracker --pins 500 --runs 1
 * ```
 *
 * The content is in the CID, or is one small block that only one member has. `--quick` uses tiny sizes. Needs Linux.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { inlineCidOf, type TestCluster, until } from '../test/end-to-end/harness.ts'
import { count, median, spreadText, takeTurns } from './support/comparison.ts'
import { inParallel, startCluster } from './support/content-systems.ts'
import { pin, storeBlocks } from './support/http-content.ts'
import { countPinned, pinsetSystem } from './support/pin-systems.ts'
import { findPrograms, printTable, say, withCleanUp } from './support/script.ts'
import { measureCost } from './support/usage.ts'

const CALLERS = 256
/** Work that follows the status, such as writing the sizes, counts too. */
const SETTLE_MS = 2000
const TITLES = { identity: 'an identity CID', block: 'one small block that another member has' } as const

const { values } = parseArgs({
  options: {
    baseline: { type: 'string' },
    pins: { type: 'string' },
    runs: { type: 'string' },
    quick: { type: 'boolean', default: false },
  },
})
const pins = count('--pins', values.pins ?? (values.quick ? '100' : '4000'), 100_000)
const runs = count('--runs', values.runs ?? (values.quick ? '1' : '3'), 100)

const programs = findPrograms(values.baseline)
const results = await takeTurns([...programs.keys()], runs, (side) =>
  withCleanUp(async (stack) => {
    say(side)
    const cluster = await startCluster(stack, programs.get(side) ?? '')
    const holder = await cluster.follower()
    const inline = (length: number): string[] => Array.from({ length }, () => inlineCidOf(randomUUID()))
    await measure('warm-up', cluster, [...inline(pins / 10), ...(await storeBlocks(holder, pins / 10))])
    const identity = await measure(TITLES.identity, cluster, inline(pins))
    return { identity, block: await measure(TITLES.block, cluster, await storeBlocks(holder, pins)) }
  }),
)
printTable([
  ['CPU µs for each pin', ...programs.keys(), programs.size > 1 ? 'ratio' : ''],
  ...(['identity', 'block'] as const).map((kind) => {
    const figures = Array.from(programs.keys(), (side) => results(side).map((run) => run[kind]))
    const [baseline = 0, now] = figures.map(median)
    return [TITLES[kind], ...figures.map(spreadText), now === undefined ? '' : (now / baseline).toFixed(2)]
  }),
])

/** @returns µs for each pin. */
async function measure(title: string, cluster: TestCluster, cids: readonly string[]): Promise<number> {
  const leader = await cluster.leader()
  const wanted = (await countPinned(leader)) + cids.length
  const pids = (await pinsetSystem(cluster).machines()).flatMap((machine) => machine.pids)
  const { cpuSeconds, cpuParts } = await measureCost(pids, async () => {
    await inParallel(cids, CALLERS, (cid) => pin(leader, cid))
    for (const peer of cluster.peers) {
      await until(`${peer.name} has all pins`, async () => (await countPinned(peer)) >= wanted, { timeoutMs: 600_000 })
    }
    await delay(SETTLE_MS)
  })
  const parts = cpuParts.slice(1).map((part) => Math.round((part * 1e6) / cids.length))
  say(`  ${title}: µs of each peer and node, the leader first: ${parts.join(' ')}`)
  return (cpuSeconds * 1e6) / cids.length
}
