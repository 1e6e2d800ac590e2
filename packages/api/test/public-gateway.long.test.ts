/** The HTTP side of the public gateway. `test/end-to-end/public-gateway.full.test.ts` shows which content is public. */
import * as dagPb from '@ipld/dag-pb'
import { IpfsError, NoLeaderError, NotFoundError, silentLogger } from '@pinset/interface'
import type { RateLimit } from '@pinset/resources'
import { createBuilder } from '@pinset/unixfs'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import { sha256 } from 'multiformats/hashes/sha2'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { get, type IncomingMessage, ServerResponse } from 'node:http'
import { connect } from 'node:net'
import { text as readText } from 'node:stream/consumers'
import { setImmediate, setTimeout as delay } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { send, until } from '../../../test/support/peers/index.ts'
import { fail, hang, override, recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { createGateway } from '../src/index.ts'

const shared = await shareCluster()
const { cluster } = shared

async function startGateway(init: Parameters<typeof createGateway>[1] = {}, uploadLimit?: RateLimit) {
  const { content } = cluster
  const sites = new Map<string, { readonly cid: CID }>()
  const findWebsite = (name: string) => (sites.has(name) ? { name, resolve: async () => sites.get(name) } : undefined)
  const gateway = createGateway(
    { content, findWebsite, signedUrls: cluster, uploadLimit, logger: silentLogger },
    { port: 0, stopGraceMs: 50, hosts: ['Files.example'], ...init },
  )
  const { url } = await gateway.start()
  const blocks = new Map<string, Uint8Array>()
  const add = async (bytes: Uint8Array, codec: number = raw.code): Promise<CID> => {
    const cid = CID.createV1(codec, await sha256.digest(bytes))
    await shared.storeBlocks([{ cid, bytes }])
    blocks.set(cid.toString(), bytes)
    return cid
  }
  const publish = (domain: string, cid: CID): unknown => sites.set(domain, { cid })
  return { url, blocks, add, publish, [Symbol.asyncDispose]: () => gateway.stop() }
}

describe('the public gateway with an upload limit', () => {
  it('sends the headers at once, and does not take a waiting visitor for a slow reader', async () => {
    const allowed = Promise.withResolvers<void>()
    const acquire = (): Promise<void> => allowed.promise.then(() => delay(100))
    await using gateway = await startGateway({ slowReaderMs: 20, maxReaderPauseMs: 20 }, { turnBytes: 5000, acquire })
    const bytes = randomBytes(12_000)

    const response = await fetch(`${gateway.url}/ipfs/${(await gateway.add(bytes)).toString()}`)
    allowed.resolve()
    expect(bytes.equals(await response.bytes())).toBe(true)
  })

  it('still closes the connection of a visitor who reads nothing', async () => {
    await using gateway = await startGateway(
      { slowReaderMs: 50, maxReaderPauseMs: 50 },
      { turnBytes: 5000, acquire: () => setImmediate() },
    )
    const builder = createBuilder({}, (block) => shared.storeBlocks([block]))
    const { cid } = await builder.file([Buffer.alloc(16 << 20)])
    const destroy = vi.spyOn(ServerResponse.prototype, 'destroy')
    const socket = connect(Number(new URL(gateway.url).port), '127.0.0.1').on('error', () => {})
    onTestFinished(() => {
      destroy.mockRestore()
      socket.destroy()
    })

    socket.write(`GET /ipfs/${cid.toString()} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`)
    await until(() => destroy.mock.calls.length > 0)
    expect(destroy).toHaveBeenCalled()
  })
})

describe('createGateway()', () => {
  it('never lets two pages share an origin, and chooses content only by the header Host', async () => {
    await using gateway = await startGateway()
    const { url, add, publish } = gateway
    const [site, other] = [await add(Buffer.from('<html>site')), await add(Buffer.from('<html>other'))]
    publish('www.example', site)
    const subdomain = `${other.toString()}.ipfs.files.example`
    const path = `${url}/ipfs/${other.toString()}`

    const page = await send(url, { headers: { host: 'www.example', 'x-forwarded-host': subdomain } })
    expect(page).toMatchObject({ text: '<html>site', headers: { 'cache-control': 'no-cache' } })
    expect(page.headers).not.toHaveProperty('content-security-policy')
    expect((await send(path, { headers: { host: 'www.example' } })).status).toBe(404)
    for (const host of ['www.example', subdomain]) {
      expect((await send(url, { headers: { 'x-forwarded-host': host } })).status).toBe(404)
    }

    expect((await send(path)).headers['content-security-policy']).toMatch(/^sandbox /u)
    expect(await send(path, { headers: { host: 'files.example', 'x-forwarded-proto': 'https' } })).toMatchObject({
      status: 301,
      headers: { location: `https://${subdomain}/`, 'cache-control': 'no-store' },
    })
    expect((await send(url, { headers: { host: subdomain } })).text).toBe('<html>other')
  })

  it('shows an error to a browser as a page, which runs nothing from the address', async () => {
    await using gateway = await startGateway()
    const url = `${gateway.url}/ipfs/${String(await gateway.add(Buffer.from('a file')))}/%3Cb%3E`
    const { status, headers, text } = await send(url, { headers: { accept: 'text/html' } })
    expect(status).toBe(404)
    expect(headers).toMatchObject({ 'content-type': 'text/html; charset=utf-8', 'cache-control': 'no-store' })
    expect(headers['content-security-policy']).toContain("default-src 'none'")
    expect(text).toMatch(/width=device-width.*<h1>404 Not Found<\/h1>.*&#60;b&#62;/su)
    expect((await send(url)).text).toMatch(/^404: /u)
  })

  it('takes only GET, HEAD and OPTIONS, and lets every page read its responses', async () => {
    await using gateway = await startGateway()
    const expected = { GET: 404, HEAD: 404, OPTIONS: 204, POST: 405, PUT: 405, DELETE: 405 }
    for (const [method, status] of Object.entries(expected)) {
      expect(await send(`${gateway.url}/pins`, { method }), method).toMatchObject({
        status,
        headers: { 'access-control-allow-origin': '*', 'cache-control': 'no-store' },
      })
    }
    expect((await send(`${gateway.url}/%`)).status).toBe(400)
  })

  it.each([
    [503, new NoLeaderError('start bob')],
    [502, new IpfsError('bob has a copy')],
    [500, new Error('cannot open /home/bob')],
  ])('tells a visitor nothing about the cluster with the status %i', async (status, error) => {
    await using gateway = await startGateway()
    const cid = await gateway.add(Buffer.from('page'))
    fail(cluster.content, 'open', error)
    const response = await send(`${gateway.url}/ipfs/${cid.toString()}`)
    expect(response.status).toBe(status)
    expect(JSON.stringify(response)).not.toContain('bob')
  })

  it('responds to a few pipelined requests, and closes a connection with many', async () => {
    await using gateway = await startGateway()
    const request = `GET /ipfs/${(await gateway.add(Buffer.from('page'))).toString()} HTTP/1.1\r\nHost: a\r\n`
    const responsesTo = async (count: number): Promise<number> => {
      const socket = connect(Number(new URL(gateway.url).port), '127.0.0.1')
      socket.write(`${`${request}\r\n`.repeat(count - 1)}${request}Connection: close\r\n\r\n`)
      return (await readText(socket).catch(() => '')).split('200 OK').length - 1
    }
    expect(await responsesTo(4)).toBe(4)
    expect(await responsesTo(20)).toBeLessThanOrEqual(8)
  })

  it('lets large downloads wait for a slow reader, but not small files', async () => {
    const opened = recordCalls(cluster.content, 'open')
    await using gateway = await startGateway({ maxConcurrentFiles: 1 })
    const { url, add } = gateway
    // Larger than the buffers of a connection, so a reader that pauses blocks the response.
    const large = `${url}/ipfs/${await shared.storeFolder({ large: new Uint8Array(16 << 20) })}?format=tar`
    const small = `${url}/ipfs/${(await add(Buffer.from('small'))).toString()}`
    const [slow] = (await once(get(large), 'response')) as [IncomingMessage]
    const impatient = get(large).on('error', () => {})
    await until(() => opened.length === 2)
    let hasBegun = false
    const waiting = once(get(large), 'response').finally(() => {
      hasBegun = true
    })
    await until(() => opened.length === 3)
    impatient.destroy()

    const pages = await Promise.all(Array.from({ length: 100 }, () => send(small)))
    expect(new Set(pages.map(({ text }) => text))).toEqual(new Set(['small']))
    expect(hasBegun).toBe(false)
    slow.destroy()
    const [response] = (await waiting) as [IncomingMessage]
    await once(response.resume(), 'end')
    expect((await send(large)).status).toBe(200)
  })

  it('ends the pipelined requests of a closed connection, so they do not stay in the limit', async () => {
    await using gateway = await startGateway({ maxConcurrentRequests: 4 })
    const { url, add } = gateway
    const path = `/ipfs/${(await add(Buffer.from('page'))).toString()}`
    const open = cluster.content.open.bind(cluster.content)
    const signals = hang(cluster.content, 'open')
    const socket = connect(Number(new URL(url).port), '127.0.0.1')
    socket.write(`GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`.repeat(4))
    await until(() => signals.length === 4)
    socket.resetAndDestroy()
    await until(() => signals.every(({ aborted }) => aborted))
    override(cluster.content, 'open', () => open)
    expect((await send(`${url}${path}`)).text).toBe('page')
  })

  it('lets the event loop run between slow steps of requests whose large blocks arrive together', async () => {
    await using gateway = await startGateway()
    const { url, add } = gateway
    const path = `${url}/ipfs/${(await add(Buffer.from('page'))).toString()}?format=raw`
    const arrival = Promise.withResolvers<void>()
    const turns: number[] = []
    let [turn, waiting] = [0, 0]
    const getBlock = async (): Promise<Uint8Array> => {
      waiting += 1
      await arrival.promise
      const block = Buffer.alloc(65_536)
      // The first use of this block takes longer than a time slice.
      const slowly = (): Uint8Array => {
        turns.push(turn)
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 12)
        return Buffer.alloc(65_536)
      }
      return Object.assign(block, { subarray: slowly })
    }
    override(cluster.content, 'open', () => async () => ({ getBlock, [Symbol.dispose]() {} }))
    const responses = Promise.all(Array.from({ length: 5 }, () => send(path)))
    await until(() => waiting === 5)
    arrival.resolve()
    for (; turns.length < 5; turn += 1) await setImmediate()
    await responses
    expect(new Set(turns).size).toBe(5)
  })

  it('lets the event loop run while it follows a long path whose lookups are cached', async () => {
    await using gateway = await startGateway()
    const { url, add } = gateway
    let root = await add(Buffer.from('page'))
    for (let depth = 0; depth < 100; depth += 1) {
      root = await add(dagPb.encode({ Data: Uint8Array.of(8, 1), Links: [{ Name: 'd', Hash: root }] }), dagPb.code)
    }
    const path = `${url}/ipfs/${root.toString()}${'/d'.repeat(100)}`
    await send(path)
    const turns = new Set<number>()
    let turn = 0
    // The reads together take as long as ten time slices.
    const getBlock = async (cid: CID): Promise<Uint8Array> => {
      turns.add(turn)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1)
      return gateway.blocks.get(cid.toString()) as Uint8Array
    }
    override(cluster.content, 'open', () => async () => ({ getBlock, [Symbol.dispose]() {} }))
    const response = send(path)
    while ((await Promise.race([response, setImmediate()])) === undefined) turn += 1
    expect((await response).text).toBe('page')
    expect(turns.size).toBeGreaterThanOrEqual(5)
  })

  it('refuses to decode many links while memory is short, and still serves files and small folders', async () => {
    const statuses: (number | undefined)[] = []
    for (const maxHeapBytes of [Infinity, 0]) {
      await using gateway = await startGateway({ maxHeapBytes })
      // A UnixFS file with 65,536 zeros.
      const Data = Buffer.concat([Uint8Array.of(8, 2, 0x12, 0x80, 0x80, 4), new Uint8Array(65_536)])
      const Hash = await gateway.add(dagPb.encode({ Data, Links: [] }), dagPb.code)
      for (const length of [10, 1000]) {
        const Links = Array.from({ length }, (_, at) => ({ Name: String(at), Hash }))
        const folder = await gateway.add(dagPb.encode(dagPb.prepare({ Data: Uint8Array.of(8, 1), Links })), dagPb.code)
        statuses.push((await send(`${gateway.url}/ipfs/${folder.toString()}/7`)).status)
      }
    }
    expect(statuses).toEqual([200, 200, 200, 503])
  })

  it('serves the next version of a site if retention removes the old one during a request', async () => {
    await using gateway = await startGateway()
    const { url, add, publish } = gateway
    const [old, next] = [await add(Buffer.from('old')), await add(Buffer.from('next'))]
    publish('www.example', old)
    override(cluster.content, 'open', (open) => async (root, options) => {
      publish('www.example', next)
      if (root.equals(old)) throw new NotFoundError('no public pin contains this CID')
      return await open(root, options)
    })
    expect((await send(url, { headers: { host: 'www.example' } })).text).toBe('next')
  })
})
