/**
 * The list of public pins, with real peers.
 *
 * ```
 * npm run bench -- public-list change --pins 1000000    the bytes of one change, for a cluster and a volunteer
 * npm run bench -- public-list rate --runs 3            pins/s of three peers, with and without the list
 * npm run bench -- public-list chain --every 20         how long a change needs through ten volunteers in a chain
 * ```
 *
 * The pins are identity CIDs that are as long as usual CIDs. Needs Linux.
 */
import { createClient } from '@pinset/client'
import { once } from 'node:events'
import { globSync, statSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { inlineCidOf, SpawnedCluster, type SpawnedPeer, until } from '../test/support/processes/spawned-cluster.ts'
import { addText, publishList, startVolunteer } from '../test/support/processes/volunteers.ts'
import { count, figureText, spreadText } from './support/comparison.ts'
import { LoadProcess } from './support/load-process.ts'
import { writeList } from './support/pin-list.ts'
import { PinLoad } from './support/pin-load.ts'
import { pinsetSystem } from './support/pin-systems.ts'
import { say } from './support/script.ts'
import { memoryText, runCommand } from './support/usage.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    pins: { type: 'string', default: '20000' },
    runs: { type: 'string', default: '3' },
    every: { type: 'string', default: '20' },
    seconds: { type: 'string', default: '420' },
  },
})
const pins = count('--pins', values.pins, 2_000_000)
const runs = count('--runs', values.runs, 100)
const PATIENCE = { timeoutMs: 3_600_000, pauseMs: 500 }
const part = { change: measureChange, rate: measureRate, chain: measureChain }[positionals[0] ?? '']
if (part === undefined) throw new Error('name one of: change, rate, chain')
await part()

async function measureChange(): Promise<void> {
  await using cluster = await SpawnedCluster.of(1)
  const member = cluster.peer(1)
  const file = join(cluster.directory, 'list')
  await writeList(file, pins, (n) => inlineCidOf(`${n}`.padEnd(32)))
  await runCommand(member, ['state', 'import', file, '--public'])
  await timed('all pins are verified', member, () => hasAllSizes(member))
  const key = await publishList(member)
  await timed('the list is published', member, () => hasRecord(member, key))

  let wireBytes = 0
  const proxy = createServer({ noDelay: true }, (visitor) => {
    const gateway = connect(Number(new URL(member.runFile.gateway ?? '').port), '127.0.0.1').setNoDelay()
    for (const socket of [visitor, gateway]) {
      socket.on('data', ({ length }) => {
        wireBytes += length
      })
    }
    pipeline(visitor, gateway, visitor, () => {})
  })
  await once(proxy.listen(0, '127.0.0.1').unref(), 'listening')
  const volunteer = await cluster.add([])
  const source = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/ipns/${key}`
  await volunteer.client.addFollow({
    source,
    name: 'maps',
    everyMs: 1000 * Number(values.every),
    maxBytes: 0,
    maxPins: 0,
  })
  await timed('the volunteer has recorded the list', volunteer, () => hasRecord(volunteer, key))
  const listBytes = packBytes(member)
  say(`the list of ${figureText(pins)} pins has ${figureText(listBytes)} bytes`)
  const read = (): number[] => [packBytes(member), wireBytes, packBytes(volunteer)]
  for (let run = 0; run < runs; run += 1) {
    const before = read()
    const cid = await addText(member, `change ${run}`)
    await timed('the volunteer has the change', volunteer, () => isPinned(volunteer, cid))
    const [stored, sent, copied] = read().map((after, at) => {
      const bytes = after - (before[at] ?? 0)
      return `${figureText(bytes)} bytes (1/${Math.floor(listBytes / bytes)})`
    })
    say(`  the cluster stores ${stored}; HTTP in both directions ${sent}; the volunteer stores ${copied}`)
  }
}

/**
 * Both clusters start and run at the same time, because the speed of a shared machine changes by more than the
 * difference. Under load, the list gets a new version after five minutes. So a shorter run leaves out the main cost.
 */
async function measureRate(): Promise<void> {
  const load = { callers: 256, seconds: count('--seconds', values.seconds, 600), mostPerSecond: 2_000, isPublic: true }
  const ratios: number[] = []
  while (ratios.length < runs) {
    await using stack = new AsyncDisposableStack()
    const start = async (): Promise<SpawnedCluster> => stack.use(await SpawnedCluster.of(3))
    const clusters = await Promise.all([start(), start()])
    const member = clusters[0].peer(1)
    const key = await publishList(member)
    await until('the list is published', () => hasRecord(member, key))
    const measure = async (cluster: SpawnedCluster): Promise<number> => {
      const generator = stack.adopt(new LoadProcess('generator.ts'), (each) => each.stop())
      return (await new PinLoad(pinsetSystem(cluster), generator).write('identity', load)).perSecond
    }
    const [withList = 0, without = 0] = await Promise.all(clusters.map(measure))
    const listText = `the list (${figureText(packBytes(member))} bytes)`
    say(`  with ${listText} ${figureText(withList)} pins/s, without ${figureText(without)}`)
    ratios.push(withList / without)
  }
  say(`with the list, pins/s are ${spreadText(ratios)} of those without it`)
}

async function measureChain(): Promise<void> {
  const everyMs = count('--every', values.every, 600) * 1000
  await using cluster = await SpawnedCluster.of(1)
  const member = cluster.peer(1)
  const cids = [await addText(member, 'change 0')]
  const key = await publishList(member)
  for (let n = 1; n <= 10; n += 1) await startVolunteer(cluster, cluster.peer(n), key, '--every', `${values.every}s`)
  const volunteers = cluster.peers.slice(1)
  for (let run = 1; run <= runs; run += 1) {
    // Each change comes at another point of the interval.
    await delay((everyMs * run) / runs)
    const beginMs = performance.now()
    const cid = await addText(member, `change ${run}`)
    for (const peer of volunteers) await until('the change arrives', () => isPinned(peer, cid), PATIENCE)
    say(`ten volunteers have a change after ${figureText((performance.now() - beginMs) / everyMs)} intervals`)
    cids.push(cid)
  }
  for (const [at, { runFile, name }] of volunteers.entries()) {
    await cluster.peer(at + 1).stop()
    for (const [n, cid] of cids.entries()) {
      if ((await (await fetch(`${runFile.gateway}/ipns/${key}/${cid}`)).text()) !== `change ${n}`) {
        throw new Error(`${name} does not serve ${cid}`)
      }
    }
  }
  say('each volunteer serves all changes after the cluster and the volunteers before it have stopped')
}

async function timed(title: string, peer: SpawnedPeer, isReached: () => Promise<boolean>): Promise<void> {
  const beginMs = performance.now()
  await until(title, isReached, PATIENCE)
  say(`${title} after ${figureText((performance.now() - beginMs) / 1000)} s; ${memoryText(peer)}`)
}

async function hasRecord({ runFile }: SpawnedPeer, key: string): Promise<boolean> {
  return (await fetch(`${runFile.gateway}/routing/v1/ipns/${key}`)).ok
}

async function hasAllSizes({ runFile }: SpawnedPeer): Promise<boolean> {
  const usages = await Array.fromAsync(createClient({ url: runFile.api }).usage('owner'))
  return usages.every(({ unknownSizes }) => unknownSizes === 0)
}

async function isPinned(peer: SpawnedPeer, cid: string): Promise<boolean> {
  return Object.values(await peer.statuses(cid)).includes('pinned')
}

function packBytes({ directory }: SpawnedPeer): number {
  return globSync(join(directory, 'ipfs/blocks/**/*.car')).reduce((sum, path) => sum + statSync(path).size, 0)
}
