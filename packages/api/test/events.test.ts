import {
  ALL_PEERS,
  DEFAULT_PIN_OPTIONS,
  type Placement,
  RevisionGoneError,
  RevisionTimeoutError,
  UNNUMBERED,
} from '@pinset/interface'
import { mergeRequests } from '@pinset/model'
import { Agent, request as httpRequest, type IncomingMessage } from 'node:http'
import { Readable } from 'node:stream'
import { describe, expect, it } from 'vitest'

import { cidOf, json, send, until } from '../../../test/support/peers/index.ts'
import { fail, override } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { ownEvents } from '../src/access/owner-events.ts'

const shared = await shareCluster()
const { cluster, startApi, tokenOf, peerIds: PEERS } = shared

interface Reader {
  /** What has arrived so far. */
  text(): string
  readonly response: IncomingMessage
  readonly ended: Promise<void>
}

async function watch(url: string, headers: Record<string, string> = {}, agent: Agent | false = false): Promise<Reader> {
  let text = ''
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    httpRequest(`${url}/events`, { headers, agent }, resolve).on('error', reject).end()
  })
  response.setEncoding('utf8').on('data', (part: string) => {
    text += part
  })
  response.on('error', () => {})
  const ended = new Promise<void>((resolve) => void response.on('close', resolve))
  return { text: () => text, response, ended }
}

async function pinOne(name: string): Promise<string> {
  const cid = await cidOf(name)
  await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid, name })
  return cid.toString()
}

describe('GET /events', () => {
  it('sends events with the revision as their id, and continues after the last id of the client', async () => {
    await using fixture = await startApi()
    const first = await watch(fixture.url)
    expect(first.response.headers).toMatchObject({ 'content-type': 'text/event-stream', 'cache-control': 'no-store' })
    const cid = await pinOne('one')
    const revision = shared.revision()
    await until(() => first.text().includes('"name":"one"'))
    expect(first.text()).toMatch(/^id: (\d+)\ndata: \{"kind":"begin","revision":\1\}\n\ndata: \{"kind":"members"/)
    expect(first.text()).toContain(`id: ${revision}\ndata: {"kind":"pin","revision":${revision},"pin":{`)
    expect(first.text()).toContain(`"cid":"${cid}"`)
    first.response.destroy()

    await pinOne('two')
    const second = await watch(fixture.url, { 'last-event-id': String(revision) })
    await until(() => second.text().includes('"name":"two"'))
    expect(second.text()).not.toMatch(/"kind":"pin".*"name":"one"/u)
    second.response.destroy()
  })

  it('gives no id to an event if the next one has the same revision', async () => {
    await using fixture = await startApi()
    const cid = await cidOf('one')
    shared.showEvents([
      { kind: 'unpin', revision: 5, more: true, cid, name: '' },
      { kind: 'unpin', revision: 5, cid, name: '' },
    ])
    const reader = await watch(fixture.url)
    await until(() => reader.text().includes('"revision":5,"cid"'))
    expect(reader.text().replaceAll(cid.toString(), 'CID')).toMatch(
      /^data: \{"kind":"unpin","revision":5,"more":true,"cid":"CID","name":""\}\n\nid: 5\ndata: \{"kind":"unpin","revision":5,"cid":"CID","name":""\}\n\n$/,
    )
    reader.response.destroy()
  })

  it('sends a comment while nothing happens', async () => {
    await using fixture = await startApi({ heartbeatMs: 5 })
    const reader = await watch(fixture.url)
    await until(() => reader.text().includes('}\n\n:\n\n:\n\n'))
    // On a busy machine, a comment can come before the first event.
    expect(reader.text()).toMatch(/^(:\n\n)*id: \d+\ndata: /)
    reader.response.destroy()
  })

  it('answers 410 when the revision is too old, and 400 when the last id is not a revision', async () => {
    await using fixture = await startApi()
    fail(cluster, 'watch', new RevisionGoneError('list the pins again'))
    const gone = await send(`${fixture.url}/events?after=3`)
    expect(gone.status).toBe(410)
    expect(gone.headers['x-pinset-error']).toBe('ERR_REVISION_GONE')
    expect(json(gone)).toEqual({ code: 410, message: 'list the pins again' })
    expect((await send(`${fixture.url}/events`, { headers: { 'last-event-id': 'x' } })).status).toBe(400)
  })

  it('waits with its response until the stream begins, so that an error has its own status', async () => {
    await using fixture = await startApi({ heartbeatMs: 5 })
    // With each heartbeat, the API checks the token again.
    let heartbeats = 0
    const authenticate = (): null => {
      heartbeats += 1
      return null
    }
    const next = async (): Promise<never> => {
      await until(() => heartbeats > 3)
      throw new RevisionTimeoutError('this peer is behind')
    }
    override(cluster.users, 'authenticate', () => authenticate)
    override(cluster, 'watch', () => () => ({ [Symbol.asyncIterator]: () => ({ next }) }))
    const headers = { authorization: 'Bearer any' }
    expect((await send(`${fixture.url}/events?after=9`, { headers })).status).toBe(503)
  })

  it('ends at once when the peer stops, and says why', async ({ onTestFinished }) => {
    const fixture = await startApi({ stopGraceMs: 3_600_000 })
    const agent = new Agent({ keepAlive: true })
    onTestFinished(() => agent.destroy())
    const reader = await watch(fixture.url, {}, agent)
    await fixture.api.stop()
    await reader.ended
    expect(reader.text()).toMatch(/event: stream_error\ndata: \{"stream_error":\{"code":503,.*"ERR_STOPPED"\}\}\n\n$/)
  })

  it('ends when the user who follows is removed', async () => {
    await using fixture = await startApi({ requireLogin: true, heartbeatMs: 5 })
    const { url } = fixture
    await shared.addUser('anna', 'read')
    const reader = await watch(url, { authorization: `Bearer ${tokenOf('anna')}` })
    await until(() => reader.text().endsWith('\n\n:\n\n'))
    await cluster.users.remove('anna')
    await reader.ended
    expect(reader.text()).toMatch(/"code":401,.*"ERR_UNAUTHORIZED"/)
  })

  it('does not take the places of other requests, and has a limit of its own', async () => {
    await using fixture = await startApi({ maxConcurrentRequests: 1, maxConcurrentEventStreams: 2 })
    const readers = [await watch(fixture.url), await watch(fixture.url)]
    expect((await send(`${fixture.url}/id`)).status).toBe(200)
    expect((await send(`${fixture.url}/events`)).status).toBe(503)
    for (const { response } of readers) response.destroy()
  })

  it('waits for a client that does not read, so that its events do not pile up', async () => {
    await using fixture = await startApi()
    const error = 'x'.repeat(100_000)
    const cid = await cidOf('one')
    let taken = 0
    const all = Array.from({ length: 500 }, () => ({
      kind: 'status' as const,
      peerId: PEERS[0],
      cid,
      name: '',
      status: 'pin_error' as const,
      get error() {
        taken += 1
        return error
      },
    }))
    shared.showEvents(all)
    const reader = await watch(fixture.url)
    reader.response.pause()
    await until(() => taken > 1)
    const turns = Array.from({ length: 50 })
    for (const _ of turns) await new Promise((resolve) => setImmediate(resolve))
    expect(taken).toBeLessThan(all.length)
    reader.response.resume()
    await until(() => taken === all.length)
    reader.response.destroy()
  })
})

describe('ownEvents', () => {
  it('tells an owner that another owner has sharded a pin that was on all peers', async () => {
    const cid = await cidOf('both')
    const everywhere = { replicationFactorMin: ALL_PEERS, replicationFactorMax: ALL_PEERS }
    const request = { ...DEFAULT_PIN_OPTIONS, ...everywhere, cid, createdMs: 1, version: UNNUMBERED, isPartial: false }
    const requests = ['alice', 'bob'].map((owner) => ({ ...request, owner }))
    const before = { pin: mergeRequests(requests, { placement: { kind: 'everywhere' } }), requests, modifiedIndex: 1 }
    const eventsOfAlice = (placement: Placement): Promise<unknown[]> => {
      const pin = mergeRequests(requests, { placement })
      const event = { kind: 'pin', revision: 2, owners: ['bob'], before, pin, requests, isNew: false }
      return Array.fromAsync(ownEvents(Readable.from([event]), 'alice'))
    }

    expect(await eventsOfAlice({ kind: 'everywhere' })).toEqual([])
    expect(await eventsOfAlice({ kind: 'shards', shards: [cid] })).toMatchObject([
      { pin: { placement: { kind: 'shards' } } },
    ])
  })
})
