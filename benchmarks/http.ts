/**
 * How much one peer can answer over HTTP: a list of a million pins, 1000 readers of events, and lists of 500 pins to
 * record.
 *
 * ```
 * npm run bench -- http
 * npm run bench -- http --pins 100000 --readers 100
 * ```
 *
 * It needs Linux, and ends after 10 minutes at the latest. The peer and this program share the cores of this machine.
 */
import { createClient, type PinsetClient } from '@pinset/client'
import { CID } from 'multiformats/cid'
import { readFileSync, writeFileSync } from 'node:fs'
import { Agent, type IncomingMessage, request } from 'node:http'
import { cpus, loadavg } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

import { cidOf, SpawnedCluster, type SpawnedPeer } from '../test/support/processes/spawned-cluster.ts'
import { at } from './support/callers.ts'
import { cidOfNumber } from './support/pins.ts'

const MAX_SECONDS = 600
const EVENTS = 200
const BATCHES = 200
const PINS_IN_BATCH = 500
const PARALLEL_BATCHES = 8

const { values } = parseArgs({
  options: { pins: { type: 'string', default: '1000000' }, readers: { type: 'string', default: '1000' } },
})
const pins = Number(values.pins)
const readers = Number(values.readers)
const signal = AbortSignal.timeout(MAX_SECONDS * 1000)

function say(text: string): void {
  process.stdout.write(`${text}\n`)
}

function times(milliseconds: readonly number[]): string {
  const sorted = milliseconds.toSorted((a, b) => a - b)
  return `p50 ${at(sorted, 0.5).toFixed(1)} ms, p99 ${at(sorted, 0.99).toFixed(1)} ms`
}

/** Resident memory of the process. */
function memoryOf({ pid }: SpawnedPeer): string {
  const kilobytes = /VmRSS:\s+(\d+)/u.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]
  return `${Math.round(Number(kilobytes) / 1000)} MB`
}

function get(url: string, agent?: Agent): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request(url, { signal, ...(agent === undefined ? {} : { agent }) }, resolve)
      .on('error', reject)
      .end()
  })
}

async function record(client: PinsetClient): Promise<void> {
  const lines = function* (): Generator<Uint8Array> {
    for (let from = 0; from < pins; from += 1000) {
      const count = Math.min(1000, pins - from)
      yield Buffer.from(
        Array.from({ length: count }, (_, index) => `${cidOfNumber(from + index).toString()}\n`).join(''),
      )
    }
  }
  const beginMs = performance.now()
  for await (const _ of client.pinMany(lines(), {}, { signal }));
  say(`record ${pins} pins in one list: ${perSecond(pins, beginMs)}`)
}

function perSecond(count: number, beginMs: number): string {
  const seconds = (performance.now() - beginMs) / 1000
  return `${seconds.toFixed(1)} s, ${Math.round(count / seconds)} per second`
}

/** Reads a whole list, and asks something small at the same time. */
async function list(url: string, path: string): Promise<void> {
  const beginMs = performance.now()
  const response = await get(`${url}${path}`)
  let firstMs = 0
  let lines = 0
  const over = new AbortController()
  const others: number[] = []
  const askOthers = async (): Promise<void> => {
    const agent = new Agent({ keepAlive: true })
    while (!over.signal.aborted) {
      const sentMs = performance.now()
      for await (const _ of await get(`${url}/version`, agent));
      others.push(performance.now() - sentMs)
    }
    agent.destroy()
  }
  const asking = askOthers()
  for await (const chunk of response as AsyncIterable<Buffer>) {
    firstMs ||= performance.now() - beginMs
    for (let place = chunk.indexOf(10); place !== -1; place = chunk.indexOf(10, place + 1)) lines += 1
  }
  over.abort()
  await asking
  say(`GET ${path}: ${lines} lines, first after ${firstMs.toFixed(0)} ms, ${perSecond(lines, beginMs)}`)
  say(`  other requests meanwhile: ${times(others)}`)
}

async function followEvents(client: PinsetClient, url: string): Promise<void> {
  const agent = new Agent({ maxSockets: Infinity })
  const sentMs = new Map<string, number>()
  const delays: number[] = []
  let received = 0
  const all = Promise.withResolvers<void>()
  const streams = await Promise.all(Array.from({ length: readers }, () => get(`${url}/events`, agent)))
  for (const stream of streams) {
    stream.setEncoding('latin1').on('data', (text: string) => {
      for (const [, name = ''] of text.matchAll(/"name":"(event-\d+)"/gu)) {
        delays.push(performance.now() - (sentMs.get(name) ?? 0))
        received += 1
        if (received === readers * EVENTS) all.resolve()
      }
    })
    stream.on('error', () => {}) // Closed below.
  }
  const beginMs = performance.now()
  for (let number = 0; number < EVENTS; number++) {
    const name = `event-${number}`
    sentMs.set(name, performance.now())
    await client.pin(CID.parse(cidOf(name)), { name }, { signal })
  }
  await Promise.race([all.promise, new Promise((_, reject) => signal.addEventListener('abort', reject))])
  say(
    `${readers} readers of events, ${EVENTS} pins: ${perSecond(received, beginMs)}, from the request to the reader: ${times(delays)}`,
  )
  for (const stream of streams) stream.destroy()
}

async function recordBatches(client: PinsetClient): Promise<void> {
  const delays: number[] = []
  let next = 0
  const beginMs = performance.now()
  const work = async (): Promise<void> => {
    while (next < BATCHES) {
      const from = pins + PINS_IN_BATCH * next++
      const text = Array.from(
        { length: PINS_IN_BATCH },
        (_, index) => `${cidOfNumber(from + index).toString()}\n`,
      ).join('')
      const sentMs = performance.now()
      for await (const _ of client.pinMany([Buffer.from(text)], {}, { signal }));
      delays.push(performance.now() - sentMs)
    }
  }
  await Promise.all(Array.from({ length: PARALLEL_BATCHES }, work))
  say(
    `${BATCHES} lists of ${PINS_IN_BATCH} pins, ${PARALLEL_BATCHES} at a time: ${perSecond(BATCHES * PINS_IN_BATCH, beginMs)} pins, ${times(delays)}`,
  )
}

const cluster = new SpawnedCluster()
try {
  const peer = await cluster.add([], ({ directory }) => {
    // No node has the content, so the IPFS node should search for only one pin at a time.
    const path = join(directory, 'config.json')
    const config = JSON.parse(readFileSync(path, 'utf8')) as Record<string, unknown>
    config['ipfs'] = { ...(config['ipfs'] as object), concurrentPins: 1 }
    writeFileSync(path, JSON.stringify(config))
  })
  const { api: url } = peer.runFile
  const client = createClient({ url })
  say(`node ${process.version}, ${cpus().length} × ${cpus()[0]?.model.trim() ?? 'unknown processor'}`)
  say(`load of the machine before: ${loadavg()[0]?.toFixed(1)}, memory of the peer: ${memoryOf(peer)}`)
  await record(client)
  for (const path of ['/allocations', '/pins?local=true', '/pins?filter=pin_queued&limit=2000']) {
    await list(url, path)
    say(`  memory of the peer: ${memoryOf(peer)}`)
  }
  await followEvents(client, url)
  say(`  memory of the peer: ${memoryOf(peer)}`)
  await recordBatches(client)
  say(`  memory of the peer: ${memoryOf(peer)}`)
} finally {
  await cluster[Symbol.asyncDispose]()
}
