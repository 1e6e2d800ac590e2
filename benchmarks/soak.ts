/**
 * Three peers get the same work again and again: uploads, reads, lists, unpins and garbage collection. Their memory,
 * descriptors and disk must stay flat.
 *
 * ```
 * npm run bench -- soak
 * npm run bench -- soak --minutes 60
 * npm run bench -- soak --baseline main      measures a commit or a built checkout instead
 * ```
 *
 * A warm-up fills the buffers of the log, and the other caches fill during the first half. The exit code is 1 if the
 * last quarter needs clearly more than the third. `--quick` is too short to tell. Needs Linux.
 */
import { randomBytes } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { parseArgs } from 'node:util'

import { ipfsNodeOf, PINSET, type SpawnedPeer, until } from '../test/support/processes/spawned-cluster.ts'
import { findBaseline } from './support/baseline.ts'
import { count, median } from './support/comparison.ts'
import { startCluster } from './support/content-systems.ts'
import { download, upload } from './support/http-content.ts'
import { printTable, say, withCleanUp } from './support/script.ts'
import { mebibytesOf } from './support/usage.ts'

const SAMPLES = 200
const PRINTED_SAMPLES = 20
const KEPT_PINS = 50
const ROUNDS_PER_COLLECTION = 25
/** Enough to compact the log once, and to fill the write buffer of 16 MiB in its LevelDB. */
const WARM_UP_ENTRIES = 60_000
/** An identity CID, so no node has to search for it. */
const WARM_UP_CID = 'bafkqablimvwgy3y'
/** The uploads have these sizes in turn. */
const FILE_BYTES = [1000, 30_000, 300_000, 4000, 3_000_000]

/** What is measured for each peer, and the growth that still counts as flat. */
const MEASURES: readonly (readonly [title: string, slack: number, (peer: SpawnedPeer) => number])[] = [
  ['peer MiB', 8, (peer) => mebibytesOf([peer.runFile.pid], 'RssAnon')],
  ['node MiB', 8, (peer) => mebibytesOf([ipfsNodeOf(peer)], 'RssAnon')],
  ['peer descriptors', 8, (peer) => readdirSync(`/proc/${peer.runFile.pid}/fd`).length],
  ['node descriptors', 8, (peer) => readdirSync(`/proc/${ipfsNodeOf(peer)}/fd`).length],
  ['disk MiB', 16, (peer) => measureDisk(peer.directory)],
]

const { values } = parseArgs({
  options: { baseline: { type: 'string' }, minutes: { type: 'string' }, quick: { type: 'boolean', default: false } },
})
const durationMs = values.quick ? 15_000 : count('--minutes', values.minutes ?? '20', 1440) * 60_000
const program = values.baseline === undefined ? PINSET : findBaseline(values.baseline)

/** By time, by measure, by peer. */
const samples: number[][][] = []
await withCleanUp(async (stack) => {
  const cluster = await startCluster(stack, program)
  const { peers } = cluster
  if (!values.quick) await fillLogBuffers(await cluster.leader())

  const kept: string[] = []
  const beginMs = performance.now()
  for (let round = 0; samples.length < SAMPLES; round += 1) {
    const [writer, reader] = [peers[round % 3], peers[(round + 1) % 3]] as [SpawnedPeer, SpawnedPeer]
    await work(round, writer, reader, kept)
    while (samples.length < Math.min(SAMPLES, ((performance.now() - beginMs) / durationMs) * SAMPLES)) {
      const sample = MEASURES.map(([, , measure]) => peers.map(measure))
      if (samples.push(sample) % (SAMPLES / PRINTED_SAMPLES) !== 0) continue
      const texts = MEASURES.map(([title], at) => `${title} ${sample[at]?.map(Math.round).join(' ')}`)
      say(`${((performance.now() - beginMs) / 60_000).toFixed(1)} min, ${round + 1} rounds: ${texts.join('; ')}`)
    }
  }
})
judge()

/** The rounds alone would need hours for this, and the slowly filling buffers would look like a leak. */
async function fillLogBuffers(peer: SpawnedPeer): Promise<void> {
  say(`warming up with ${WARM_UP_ENTRIES} writes`)

  // One at a time: concurrent writes would share an entry.
  for (let entries = 0; entries < WARM_UP_ENTRIES; entries += 2) {
    await call(peer, 'POST', `/pins/${WARM_UP_CID}`)
    await call(peer, 'DELETE', `/pins/${WARM_UP_CID}`)
  }
}

async function work(round: number, writer: SpawnedPeer, reader: SpawnedPeer, kept: string[]): Promise<void> {
  const bytes = randomBytes(FILE_BYTES[round % FILE_BYTES.length] ?? 0)
  const cid = await upload(`${writer.runFile.api}/add`, new Blob([bytes]))
  const isPinned = async (): Promise<boolean> =>
    Object.values(await reader.statuses(cid)).filter((status) => status === 'pinned').length === 3
  await until('an upload is pinned on all peers', isPinned, { pauseMs: 20 })
  const url = `${reader.runFile.api}/ipfs/${cid}`
  if (!bytes.equals(await buffer(await download(url)))) throw new Error(`${url} has sent other bytes`)
  // A visitor leaves in the middle of a download.
  await (await fetch(`${url}?format=car`)).body?.cancel()
  for (const path of ['/pins', '/allocations', '/peers']) await call(reader, 'GET', path)
  if (kept.push(cid) > KEPT_PINS) await call(writer, 'DELETE', `/pins/${kept.shift()}`)
  if (round % ROUNDS_PER_COLLECTION === 0) await call(writer, 'POST', '/ipfs/gc')
}

async function call(peer: SpawnedPeer, method: string, path: string): Promise<void> {
  const response = await peer.fetch(path, { method })
  const text = await response.text()
  if (!response.ok) throw new Error(`${method} ${path} has failed on ${peer.name}: ${text}`)
}

function measureDisk(directory: string): number {
  const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' })
  const blocks = paths.map((path) => statSync(join(directory, path), { throwIfNoEntry: false })?.blocks ?? 0)
  return (blocks.reduce((sum, each) => sum + each, 0) * 512) / 2 ** 20
}

function judge(): void {
  const lines = [['medians of each peer', 'first quarter', 'second', 'third', 'last', '']]
  for (const [at, [title, slack]] of MEASURES.entries()) {
    const quarters = [0, 1, 2, 3].map((quarter) => {
      const part = samples.slice((quarter * SAMPLES) / 4, ((quarter + 1) * SAMPLES) / 4)
      return [0, 1, 2].map((peer) => median(part.map((sample) => sample[at]?.[peer] ?? Number.NaN)))
    })
    const [, , third = [], last = []] = quarters
    const isFlat = last.every((figure, peer) => figure <= (third[peer] ?? 0) + slack)
    lines.push([title, ...quarters.map((figures) => figures.map(Math.round).join(' ')), isFlat ? 'flat' : 'GROWS'])
    if (!isFlat && !values.quick) process.exitCode = 1
  }
  printTable(lines)
}
