/**
 * Sends damaged requests to an API: valid requests for all endpoints, in which some bytes are changed, missing or
 * repeated.
 *
 * If a request has changed something, its response has a status 2xx or 504, or there is no response. The API must stay
 * healthy.
 */
import { type RouteDefinition, CORE_REST } from '@pinset/endpoints'
import { silentLogger } from '@pinset/interface'
import { isRemovalOutdated, requestIdOf } from '@pinset/model'
import { connect } from 'node:net'
import { mock } from 'node:test'

import {
  AS_ADMIN,
  cidOf,
  clearCluster,
  type InProcessPeer,
  LOCAL_TOKEN,
  readPinset,
  send,
  startPeer,
  trackViews,
  until,
} from '../../../test/support/peers/index.ts'
import { createApi } from '../src/index.ts'
import { isolate, prepareForSamples, type SampleRequest, sampleRequest } from './sample-request.ts'

export interface Tally {
  readonly responses: Readonly<Record<string, number>>
  /** The requests that broke a rule, with the reason. */
  readonly failures: readonly string[]
}

const PATIENCE_MS = 50

const INSERTS = [
  '\r\n',
  '\r\n\r\n',
  '\0',
  '%00',
  '%zz',
  '/../',
  '//',
  '?',
  '&',
  '=',
  ',',
  '9'.repeat(20),
  '-1',
  '{"',
  'Content-Length: 5\r\n',
  'Transfer-Encoding: chunked\r\n',
  'Expect: 100-continue\r\n',
  'é😀',
  'x'.repeat(20_000),
]

/** @returns a number below `limit`. */
type Random = (limit: number) => number

/** The same seed gives the same requests. */
export function randomFrom(seed: number): Random {
  let state = seed
  return (limit) => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return Math.floor((((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32) * limit)
  }
}

export function bytesOf({ method, path, headers = {}, body = '' }: SampleRequest): Buffer {
  const all = { host: '127.0.0.1', connection: 'close', 'content-length': Buffer.byteLength(body), ...headers }
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}`)
  return Buffer.concat([Buffer.from(`${method} ${path} HTTP/1.1\r\n${lines.join('\r\n')}\r\n\r\n`), Buffer.from(body)])
}

export function mutate(request: Buffer, random: Random): Buffer {
  let bytes = Buffer.from(request)
  for (let count = 1 + random(2); count > 0; count--) {
    const at = random(bytes.length)
    const end = Math.min(bytes.length, at + 1 + random(12))
    const change = random(4)
    if (change === 0) {
      bytes[at] = random(256)
    } else if (change === 1) {
      bytes = Buffer.concat([bytes.subarray(0, at), bytes.subarray(end)])
    } else if (change === 2) {
      bytes = Buffer.concat([bytes.subarray(0, end), bytes.subarray(at)])
    } else {
      bytes = Buffer.concat([
        bytes.subarray(0, at),
        Buffer.from(INSERTS[random(INSERTS.length)] ?? ''),
        bytes.subarray(at),
      ])
    }
  }
  return bytes
}

/**
 * Sends the bytes.
 *
 * @returns everything that the API answers.
 */
export async function exchange(port: number, bytes: Buffer): Promise<string> {
  const socket = connect(port, '127.0.0.1')
  const chunks: Uint8Array[] = []
  socket.on('data', (chunk: Buffer) => {
    chunks.push(chunk)
    if (chunk.includes('text/event-stream')) socket.destroy() // This response has no end.
  })
  socket.on('error', () => {}) // The API may close the connection while it still receives.
  socket.write(bytes)
  // The end of the connection would abort the request, so the API gets some time first.
  socket.setTimeout(PATIENCE_MS, () => socket.end())
  await new Promise((resolve) => socket.on('close', resolve))
  return Buffer.concat(chunks).toString('latin1')
}

export async function sendMutated({ count, seed }: { readonly count: number; readonly seed: number }): Promise<Tally> {
  await using peer = await startPeer({ tokens: {}, localToken: LOCAL_TOKEN })
  const { cluster } = peer
  isolate(peer)
  const openViews = trackViews(cluster)
  const newSecrets = mock.method(cluster, 'newSecret').mock
  const readAll = async (): Promise<string> => `${await readState(peer)} and ${newSecrets.callCount()} new secrets`

  const limits = { headersMs: 200, deadlineMs: 200, uploadIdleMs: 200, lingerMs: 50, stopGraceMs: 50 }
  const api = createApi({ cluster, logger: silentLogger }, { port: 0, ...limits })
  const { url } = await api.start()
  const port = Number(new URL(url).port)
  const random = randomFrom(seed)
  const endpoints = Object.values<RouteDefinition>(CORE_REST)
  const responses: Record<string, number> = {}
  const failures: string[] = []
  try {
    let target = await prepareForSamples(peer)
    for (let number = 0; number < count; number++) {
      if (number % 100 === 99) {
        await clearCluster(cluster)
        target = await prepareForSamples(peer)
      }
      const endpoint = endpoints[random(endpoints.length)] ?? CORE_REST.id
      const bytes = mutate(bytesOf(await sampleRequest(target, endpoint, random(4) === 0)), random)
      const before = await readAll()
      const response = await exchange(port, bytes)
      const status = response.slice(9, 12)
      responses[status] = (responses[status] ?? 0) + 1
      const fail = (why: string): number =>
        failures.push(`${why}: ${JSON.stringify(bytes.toString('latin1').slice(0, 2000))}`)
      const hasResponse = response !== '' && !/HTTP\/1\.1 (?:2\d\d|504)/u.test(response)
      // The log has one order. So a write whose outcome was unknown is applied before this one.
      if (!hasResponse) await cluster.unpin(await cidOf('not pinned'))
      const after = hasResponse ? await readAll() : before
      if (after !== before) fail(`changed ${before} to ${after}, but answered ${status}`)
      if (status === '500') fail('answered 500')
      await until(() => openViews.size === 0).catch(() => fail('left a view open'))
    }
    if ((await send(`${url}/health`)).status !== 204) failures.push('the API is not healthy any more')
  } finally {
    await api.stop()
  }
  return { responses, failures }
}

/**
 * What a request can change. The revision would not do, because a refused write has one too. This leaves out what the
 * leader drops some time after an earlier request: an old secret, and a successor that no longer counts.
 */
async function readState({ cluster, urls }: InProcessPeer): Promise<string> {
  const stored = [...(await readPinset(cluster)).values()].flatMap((record) => record.requests)
  await using view = await cluster.state()
  const names = await view.settings(stored)
  const requests = stored.map(({ successor, causedByKeep, ...request }, at) => {
    const hasSuccessor = stored.some((each) => requestIdOf(each) === successor)
    return hasSuccessor && !isRemovalOutdated({ causedByKeep }, names[at]) ? { ...request, successor } : request
  })

  const { replication, visibility, members } = cluster.clusterStatus()
  const votes = members.map(({ peerId, vote, mayBeAway }) => [peerId, vote, mayBeAway])
  const { maxPins, maxBytes } = await view.usage('alice')
  const denylist = await send(`${urls.api}/denylist`, { headers: AS_ADMIN })

  const settings = { names, replication, visibility, votes, maxPins, maxBytes }
  return JSON.stringify([requests, settings, denylist.text, cluster.users.list(), cluster.invitations.list()])
}
