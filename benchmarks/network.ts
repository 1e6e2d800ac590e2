/**
 * Copies content from a leader behind a slow or long line, beside plain Kubo nodes on the same machines.
 *
 * ```
 * npm run bench -- network
 * npm run bench -- network --only list --pins 500 --callers 16
 * npm run bench -- network --only slow --megabits 2 --queue 2000 --no-kubo
 * npm run bench -- network --only slow --megabits 10 --limit 100000 --megabytes 4 --behind-kubo
 * ```
 *
 * `slow`: what the router sends for two copies, and whether its queue (`--queue` ms) causes elections. The content is
 * one file, then 40 pins of one block. `--limit` sets `cluster.uploadBytesPerSecond`; `--behind-kubo` gives each peer a
 * Kubo. `far`: the time for one copy at a round trip of 100 ms, as the median of `--runs`. Pinset's time includes the
 * write to the pinset.
 *
 * `list`: the time until all three machines have a list of `--pins` files of 70 kB, at a round trip of 40 ms. Only the
 * leader has their blocks. Pinset gets one request. Each Kubo gets `pin/add` for each CID, from `--callers` callers.
 *
 * `--quick` uses tiny sizes. Needs root, iproute2, nftables, and Python for the delay. The machines are network
 * namespaces; the source uses CUBIC.
 */
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { parseArgs } from 'node:util'

import { canMakeMachines } from '../test/end-to-end/machines/machines.ts'
import { bytesWhenQuiet, delayLine, limitUplink, uplinkOf } from '../test/end-to-end/machines/slow-line.ts'
import { UplinkLayout } from '../test/end-to-end/machines/uplink-layout.ts'
import { BINARY, hasKubo } from '../test/support/kubo/test-kubo.ts'
import { type SpawnedPeer, until } from '../test/support/processes/spawned-cluster.ts'
import { type Comparison, count, median, record, spreadText, takeTurns } from './support/comparison.ts'
import { inParallel } from './support/content-systems.ts'
import { pinList } from './support/http-content.ts'
import { countPinned, untilPinned } from './support/pin-systems.ts'
import { printTable } from './support/script.ts'

const PINS = 40
const PIN_BYTES = 100_000
const LISTED_BYTES = 70_000
const LIST_TARGET = 0.6
const KUBO_API = 'http://127.0.0.1:5101/api/v0'

const { values } = parseArgs({
  allowNegative: true,
  options: {
    only: { type: 'string', default: 'slow,far,list' },
    megabits: { type: 'string', default: '10,2' },
    megabytes: { type: 'string' },
    queue: { type: 'string', default: '2000' },
    runs: { type: 'string' },
    pins: { type: 'string' },
    callers: { type: 'string', default: '16' },
    limit: { type: 'string' },
    kubo: { type: 'boolean', default: true },
    'behind-kubo': { type: 'boolean', default: false },
    quick: { type: 'boolean', default: false },
  },
})
const runs = count('--runs', values.runs ?? (values.quick ? '1' : '3'), 100)
const comparisons: Comparison[] = []

/** Pinset, or three Kubos. */
interface System {
  /**
   * Adds a path in the home directory of `nas`, without copies.
   *
   * @returns its CID.
   */
  store(path: string): Promise<string>
  copy(cids: readonly string[], peers: readonly SpawnedPeer[]): Promise<unknown>
  /** The URL on `nas` that stores a file without a pin. */
  readonly addUrl: string
  /** Resolves when all machines have pinned the CIDs. */
  pinEverywhere(cids: readonly string[]): Promise<unknown>
}

if (!canMakeMachines()) process.exit(1)
if (values.only.includes('slow')) await slow()
if (values.only.includes('far')) await far()
if (values.only.includes('list')) await list()
comparisons.forEach(record)

/** Keeps a row for the report, unless Kubo was left out. `figures` are those of Pinset, and then those of Kubo. */
function compare(title: string, unit: string, conditions: string, figures: readonly (readonly number[])[]): void {
  const [ours, theirs] = figures
  if (ours === undefined || theirs === undefined) return
  comparisons.push({ title, other: 'Kubo', unit, better: 'lower', conditions, ours, theirs })
}

async function slow(): Promise<void> {
  await using layout = new UplinkLayout()
  const { router, nas, server, office } = layout
  const systems = await start(layout)
  const onlyOnNas = `${nas.runFile.api}/add?replication=1&user-allocations=${nas.runFile.peerId}`
  say('', 'sent ÷ size', 's', 'queue, ms', 'elections')
  for (const megabits of values.megabits.split(',').map(Number)) {
    const fileBytes = 1e6 * Number(values.megabytes ?? defaultMegabytes(megabits))
    limitUplink(router, { megabits, queueMs: Number(values.queue) })
    for (const sizes of [[fileBytes], Array.from({ length: PINS }, () => PIN_BYTES)]) {
      const bytes = sizes.reduce((sum, size) => sum + size)
      const conditions = `${megabits} Mbit/s, ${sizes.length} × ${bytes / sizes.length / 1e6} MB`
      const times: number[][] = []
      for (const [name, system] of systems) {
        const cids: string[] = []
        for (const size of sizes) {
          writeFileSync(join(layout.directoryOf('nas'), 'file'), randomBytes(size))
          cids.push(await (sizes.length > 1 && name === 'Pinset' ? upload(nas, onlyOnNas, size) : system.store('file')))
        }
        await layout.lead(layout.nas)
        const [before, term] = [await bytesWhenQuiet(router), await layout.term()]
        let backlog = 0
        const watch = setInterval(() => {
          backlog = Math.max(backlog, uplinkOf(router).backlog)
        }, 250)
        const seconds = await time(() => system.copy(cids, [server, office])).finally(() => clearInterval(watch))
        times.push([seconds])
        say(
          `${conditions}, ${name}`,
          (((await bytesWhenQuiet(router)) - before) / bytes).toFixed(2),
          seconds.toFixed(1),
          (backlog / megabits / 125).toFixed(0),
          name === 'Pinset' ? `${(await layout.term()) - term}` : '-',
        )
      }
      const content = sizes.length > 1 ? 'small pins' : 'a file'
      compare(`Slow uplink: copy ${content} twice`, 's', conditions, times)
    }
  }
}

function defaultMegabytes(megabits: number): number {
  if (values.quick) return 1
  return megabits < 10 ? 8 : 30
}

async function far(): Promise<void> {
  await using layout = new UplinkLayout()
  await delayLine(layout.router, { roundTripMs: 100 })
  const systems = await start(layout)
  const shapes = {
    '2000 files of 4 kB': Array.from({ length: 2000 }, (_, n) => [`${n % 20}`, `${n}`]),
    '50 nested folders': Array.from({ length: 50 }, (_, n) => [...Array.from({ length: n }, () => 'folder'), 'file']),
  }
  say('100 ms', 'Pinset, s', 'Kubo, s', '× faster')
  let trees = 0
  for (const [title, paths] of Object.entries(shapes)) {
    const figures: number[][] = []
    for (const system of systems.values()) {
      const times: number[] = []
      for (let run = 0; run < runs; run += 1) {
        trees += 1
        const tree = join(layout.directoryOf('nas'), `tree-${trees}`)
        for (const path of paths) {
          mkdirSync(join(tree, ...path.slice(0, -1)), { recursive: true })
          writeFileSync(join(tree, ...path), randomBytes(4000))
        }
        const cid = await system.store(tree)
        times.push(await time(() => system.copy([cid], [layout.server])))
      }
      figures.push(times)
    }
    compare(`Long line: copy ${title}`, 's', 'a round trip of 100 ms', figures)
    const [ours = NaN, theirs = NaN] = figures.map(median)
    say(title, ...[ours, theirs, theirs / ours].map((figure) => (Number.isNaN(figure) ? '-' : figure.toFixed(2))))
  }
}

async function list(): Promise<void> {
  const pins = count('--pins', values.pins ?? (values.quick ? '20' : '500'), 100_000)
  await using layout = new UplinkLayout()
  await delayLine(layout.router, { roundTripMs: 40 })
  const systems = await start(layout)

  const results = await takeTurns([...systems.values()], runs, async (system) => {
    const cids: string[] = []
    while (cids.length < pins) cids.push(await upload(layout.nas, system.addUrl, LISTED_BYTES))
    await layout.lead(layout.nas)
    return await time(() => system.pinEverywhere(cids))
  })

  const times = Array.from(systems.values(), results)
  compare(
    'Long line: copy a list of pins',
    's',
    `${pins} pins of ${LISTED_BYTES / 1000} kB, a round trip of 40 ms`,
    times,
  )
  const [ours = NaN, theirs] = times.map(median)
  const ratio = theirs === undefined ? [] : [(ours / theirs).toFixed(2), `≤ ${LIST_TARGET}`]
  printTable([
    ['40 ms', ...Array.from(systems.keys(), (name) => `${name}, s`), ...(ratio.length > 0 ? ['ratio', 'target'] : [])],
    [`a list of ${pins} pins of ${LISTED_BYTES / 1000} kB`, ...times.map(spreadText), ...ratio],
  ])
}

async function start(layout: UplinkLayout): Promise<Map<string, System>> {
  if (values.limit !== undefined) layout.configure(layout.nas, { PINSET_CLUSTER_UPLOAD_BYTES_PER_SECOND: values.limit })
  if (values['behind-kubo']) await Promise.all(layout.peers.map((peer) => layout.startKubo(peer)))
  await layout.form()
  const systems = new Map<string, System>([['Pinset', layoutToSystem(layout)]])
  return values.kubo && hasKubo ? systems.set('Kubo', await startKubos(layout)) : systems
}

function layoutToSystem(layout: UplinkLayout): System {
  const { nas, peers } = layout
  return {
    store: (path) => layout.store(path),
    copy: (cids, receivers) => layout.copy(cids, receivers),
    addUrl: `${nas.runFile.api}/add?no-pin=true`,
    async pinEverywhere(cids) {
      const before = await Promise.all(peers.map(countPinned))
      await pinList(nas, cids)
      for (const [at, peer] of peers.entries()) await untilPinned([peer], (before[at] ?? 0) + cids.length, 900)
    },
  }
}

/**
 * Adds a small file without starting a command.
 *
 * @returns its CID.
 */
async function upload({ host }: SpawnedPeer, url: string, size: number): Promise<string> {
  const content = randomBytes(size / 2).toString('hex')
  const body = `--part\r\nContent-Disposition: form-data; name="file"; filename="file"\r\n\r\n${content}\r\n--part--\r\n`
  const headers = { 'content-type': 'multipart/form-data; boundary=part' }
  const response = await (await host.fetch(url, { method: 'POST', body, headers })).text()
  const [, cid] = /"(?:cid|Hash)":"(\w+)"/u.exec(response) ?? []
  if (cid === undefined) throw new Error(`${url} has refused an upload: ${response}`)
  return cid
}

/** The Kubos are connected to each other directly. They end with their machines. */
async function startKubos({ nas, server, office }: UplinkLayout): Promise<System> {
  const call = async (peer: SpawnedPeer, command: string): Promise<string> => {
    const init = { method: 'POST', timeoutMs: 600_000 }
    const response = await peer.host.fetch(`${KUBO_API}/${command}`, init)
    if (!response.ok) throw new Error(`${command}: ${await response.text()}`)
    return await response.text()
  }
  const env = { ...process.env, IPFS_PATH: '.plain-kubo', IPFS_TELEMETRY: 'off' }
  const spawn = (peer: SpawnedPeer, ...args: string[]): Readable =>
    peer.host.spawn(BINARY, args, { env, stdio: ['ignore', 'pipe', 'ignore'] }).stdout as Readable
  const addresses = JSON.stringify({ API: '/ip4/127.0.0.1/tcp/5101', Swarm: ['/ip4/0.0.0.0/tcp/4101'] })
  for (const peer of [server, office, nas]) {
    await text(spawn(peer, 'init', '--profile', 'test', '--empty-repo'))
    await text(spawn(peer, 'config', '--json', 'Addresses', addresses))
    spawn(peer, 'daemon', '--routing=none').resume()
    await until('Kubo responds', () => call(peer, 'id'))
  }
  for (const [from, to] of [
    [nas, server],
    [nas, office],
    [office, server],
  ] as const) {
    const { Addresses } = JSON.parse(await call(to, 'id')) as { readonly Addresses: readonly string[] }
    await call(from, `swarm/connect?arg=${Addresses.find((address) => address.startsWith('/ip4/10.'))}`)
  }
  return {
    store: async (path) => (await text(spawn(nas, 'add', '--recursive', '--quieter', path))).trim(),
    copy: (cids, peers) =>
      Promise.all(peers.flatMap((peer) => cids.map((cid) => call(peer, `pin/add?progress=true&arg=${cid}`)))),
    addUrl: `${KUBO_API}/add?pin=false&cid-version=1`,
    pinEverywhere(cids) {
      const callers = count('--callers', values.callers, 1000)
      const pinAll = (peer: SpawnedPeer): Promise<void> =>
        inParallel(cids, callers, (cid) => call(peer, `pin/add?arg=${cid}`))
      return Promise.all([nas, server, office].map(pinAll))
    },
  }
}

/** In seconds. */
async function time(work: () => Promise<unknown>): Promise<number> {
  const beginMs = performance.now()
  await work()
  return (performance.now() - beginMs) / 1000
}

function say(title: string, ...columns: readonly string[]): void {
  process.stdout.write(`${title.padEnd(36)}${columns.map((column) => column.padStart(13)).join('')}\n`)
}
