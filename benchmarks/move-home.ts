/**
 * Pins of small files come from one Kubo onto three machines, with their content.
 *
 * ```
 * npm run bench -- move-home
 * npm run bench -- move-home --pins 2000 --runs 3
 * ```
 *
 * Pinset runs `pinset state import URL --wait`. For three Kubos, 16 callers pin each CID on each node. They use
 * the RPC API, so that no start of a command counts. `--quick` uses tiny sizes. Needs Linux and Kubo.
 */
import { randomBytes } from 'node:crypto'
import { parseArgs } from 'node:util'

import { TestKubo } from '../test/support/kubo/test-kubo.ts'
import { SpawnedCluster } from '../test/support/processes/spawned-cluster.ts'
import { alternate, count, figureText, record } from './support/comparison.ts'
import { inParallel } from './support/content-systems.ts'
import { upload } from './support/http-content.ts'
import { countPinned } from './support/pin-systems.ts'
import { say } from './support/script.ts'

const CALLERS = 16
const FILE_BYTES = 4096

const { values } = parseArgs({
  options: {
    pins: { type: 'string' },
    runs: { type: 'string', default: '1' },
    quick: { type: 'boolean', default: false },
  },
})
const pins = count('--pins', values.pins ?? (values.quick ? '200' : '10000'), 1_000_000)

await using source = await TestKubo.start()
const url = await source.url()
await inParallel(Array.from({ length: pins }), CALLERS, () =>
  upload(`${url}/api/v0/add`, new Blob([randomBytes(FILE_BYTES)])),
)
// A new Kubo also pins an empty directory.
const cids = (await source.run('pin', 'ls', '--type=recursive', '--quiet')).trim().split('\n')
const results = await alternate(count('--runs', values.runs, 100), (side) =>
  side === 'ours' ? moveToPinset() : moveToKubos(),
)
const conditions = `${figureText(pins)} pins of 4 KiB, from one Kubo`
record({ title: 'Move pins to three machines', other: 'Kubo', unit: 's', better: 'lower', conditions, ...results })

async function moveToPinset(): Promise<number> {
  await using cluster = await SpawnedCluster.of(3)
  const seconds = await measure('Pinset', () => cluster.peer(1).must('state', 'import', url, '--wait'))
  for (const peer of cluster.peers) {
    if ((await countPinned(peer)) !== cids.length) throw new Error(`${peer.name} lacks pins`)
  }
  return seconds
}

async function moveToKubos(): Promise<number> {
  await using stack = new AsyncDisposableStack()
  const kubos: TestKubo[] = []
  while (kubos.length < 3) kubos.push(stack.use(await TestKubo.start()))
  for (const kubo of kubos) await kubo.call(`swarm/connect?arg=${await source.address()}`)
  const pinEverywhere = (cid: string): Promise<unknown> =>
    Promise.all(kubos.map((kubo) => kubo.call(`pin/add?arg=${cid}`)))
  return await measure('Kubo', () => inParallel(cids, CALLERS, pinEverywhere))
}

async function measure(title: string, work: () => Promise<unknown>): Promise<number> {
  const beginMs = performance.now()
  await work()
  const seconds = (performance.now() - beginMs) / 1000
  say(`${title}: ${seconds.toFixed(1)} s`)
  return seconds
}
