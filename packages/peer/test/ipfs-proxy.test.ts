/**
 * The IPFS proxy in front of an IPFS node that misbehaves, and with hostile clients.
 * `test/end-to-end/ipfs-proxy.long.test.ts` has the commands of Kubo.
 */
import { createIpfsProxy } from '@pinset/api'
import { DEFAULT_PIN_OPTIONS, silentLogger } from '@pinset/interface'
import { KuboConnector } from '@pinset/ipfs-connector'
import { once } from 'node:events'
import { createServer, type IncomingMessage, request as httpRequest, type Server, type ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'

import { AS_ADMIN, cidOf, until } from '../../../test/support/peers/index.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'

const { cluster } = await shareCluster()

describe('createIpfsProxy()', () => {
  let node: Server
  let respond: (request: IncomingMessage, res: ServerResponse) => void
  let asked: string[] = []
  let port: number
  const stack = new AsyncDisposableStack()

  beforeAll(async () => {
    node = createServer((request, res) => {
      asked.push(request.url ?? '')
      respond(request, res)
    }).listen(0, '127.0.0.1')
    await once(node, 'listening')
    stack.defer(() => void node.close())
    const api = `http://127.0.0.1:${(node.address() as AddressInfo).port}`
    const ipfs = new KuboConnector({ api, clusterId: () => 'a'.repeat(64), logger: silentLogger })
    stack.defer(() => ipfs.stop())
    const proxy = createIpfsProxy({ cluster, ipfs, logger: silentLogger }, { port: 0, stopGraceMs: 50 })
    stack.defer(() => proxy.stop())
    port = Number(new URL((await proxy.start()).url).port)
  })
  afterAll(() => stack.disposeAsync())
  beforeEach(() => {
    asked = []
    respond = (_request, res) => void res.end()
  })

  const call = async (path: string, headers: Record<string, string> = {}, body?: string): Promise<IncomingMessage> => {
    const request = httpRequest({ port, host: '127.0.0.1', path, method: 'POST', headers, agent: false }).end(body)
    return ((await once(request, 'response')) as [IncomingMessage])[0]
  }
  /** Sends bytes that an HTTP client would refuse to send. */
  const sendRaw = async (request: string): Promise<string> => {
    const socket = connect(port, '127.0.0.1')
    socket.write(request)
    return await text(socket)
  }

  it('passes on the request, the response and its trailer, but no credentials', async () => {
    let headers: IncomingMessage['headers'] = {}
    respond = (request, res) => {
      ;({ headers } = request)
      res.writeHead(200, { 'x-stream-output': '1', trailer: 'X-Stream-Error' })
      request.on('data', (chunk: Buffer) => res.write(chunk))
      request.on('end', () => {
        res.addTrailers({ 'X-Stream-Error': 'the disk is gone' })
        res.end()
      })
    }
    const res = await call('/api/v0/files/write?api-auth=basic:a:b&arg=/a%20b&create=true', AS_ADMIN, 'content')

    expect(await text(res)).toBe('content')
    expect([res.headers['x-stream-output'], res.trailers['x-stream-error']]).toEqual(['1', 'the disk is gone'])
    expect(asked).toEqual(['/api/v0/files/write?arg=/a%20b&create=true'])
    expect(headers.authorization).toBeUndefined()
  })

  it.each(['cat', 'get', 'ls', 'refs', 'dag/stat', 'dag/export'])(
    'runs at most 64 calls of %s at the same time',
    async (command) => {
      const running: ServerResponse[] = []
      respond = (_request, res) => void running.push(res)
      const path = `/api/v0/${command}?arg=/ipns/example.org`
      const calls = Array.from({ length: 65 }, () => call(path))
      let refused = 0
      for (const each of calls) {
        void each.then(() => {
          refused += 1
        })
      }
      await until(() => running.length + refused === calls.length)
      for (const res of running) res.end()
      const responses = await Promise.all(calls)
      await Promise.all(responses.map((res) => text(res)))
      expect(responses.map(({ statusCode }) => statusCode).filter((status) => status !== 200)).toEqual([503])
    },
  )

  it('pin/add keeps an existing pin for ever, with its other options', async () => {
    const cid = await cidOf('photos')
    const options = { name: 'photos', replicationFactorMin: 1, replicationFactorMax: 3, metadata: { owner: 'alice' } }
    await cluster.pin({ ...DEFAULT_PIN_OPTIONS, ...options, cid, expireAtMs: Date.now() + 3_600_000 })
    for (const path of [
      `/api/v0/pin/add?arg=/ipfs/${cid.toString()}`,
      `/api/v0/pin/add/${cid.toString()}?name=album`,
    ]) {
      expect(JSON.parse(await text(await call(path)))).toEqual({ Pins: [cid.toString()] })
    }
    const [record] = (await cluster.find([cid])).records
    expect(record?.pin).toMatchObject({ ...options, name: 'album', expireAtMs: null })
  })

  it('passes on errors of the node with their status', async () => {
    respond = (_request, res) => void res.writeHead(403, { 'content-type': 'text/plain' }).end('403 - Forbidden')
    const res = await call('/api/v0/name/resolve/example.org')
    expect([res.statusCode, await text(res)]).toEqual([403, '403 - Forbidden'])
    expect(asked).toEqual(['/api/v0/name/resolve?arg=example.org'])
  })

  it.each([
    '/api/v0/config',
    '/api/v0/shutdown',
    '/api/v0/key/export?arg=self',
    '/api/v0/p2p/forward',
    '/api/v0/cat/../config',
    '/api/v0/files/../config',
    '/api/v0/files/%2e%2e/config',
    '/api/v0/files/..%2fconfig',
    '/api/v0/files/%zz',
    '/api/v0/files/l%73',
    '/api/v0//config',
    '/api/v0/files//../config',
    '/api/v0/Config',
    '/api/v0/./config',
    '//api/v0/config',
    '/api/v0/../../debug/pprof/heap',
    '/debug/pprof/heap',
    '/webui',
    'http://127.0.0.1/api/v0/config',
  ])('never passes on %s', async (path) => {
    const res = await sendRaw(
      `POST ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: ${AS_ADMIN.authorization}\r\nConnection: close\r\n\r\n`,
    )
    expect(res).toMatch(/^HTTP\/1\.1 (?:400|403|500) /)
    expect(res).toMatch(/"Type":"error"\}$/)
    expect(asked).toEqual([])
  })

  it.each([
    ['two lengths', 'Content-Length: 3\r\nContent-Length: 4\r\n'],
    ['a length and chunks', 'Content-Length: 3\r\nTransfer-Encoding: chunked\r\n'],
  ])('never passes on a request with %s', async (_name, headers) => {
    const res = await sendRaw(`POST /api/v0/version HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n${headers}\r\n`)
    expect(res).toMatch(/^HTTP\/1\.1 400 /)
    expect(asked).toEqual([])
  })

  it('refuses web pages, other names of this machine without a token, and GET', async () => {
    const page = { origin: 'https://example.org' }
    for (const path of ['/api/v0/version', '/api/v0/pin/ls', '/api/v0/add']) {
      expect((await call(path, page)).statusCode).toBe(403)
      expect((await call(path, { host: 'example.org' })).statusCode).toBe(401)
    }
    expect(await sendRaw('GET /api/v0/version HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n')).toMatch(
      / 405 /,
    )
    expect(asked).toEqual([])
  })

  it('reads an endless answer only as fast as the client, and ends the call when the client leaves', async () => {
    let sentBytes = 0
    const left = Promise.withResolvers<void>()
    respond = (_request, res) => {
      res.on('close', () => left.resolve())
      const chunk = Buffer.alloc(65_536)
      const more = (): void => {
        do sentBytes += chunk.length
        while (res.write(chunk))
        res.once('drain', more)
      }
      more()
    }
    const res = await call('/api/v0/cat?arg=/ipns/example.org')
    // The client does not read, so the node has to stop when the buffers on the way are full.
    for (let before = -1, turns = 0; turns < 200; before = sentBytes) {
      await nextTurn()
      turns = sentBytes === before ? turns + 1 : 0
    }
    expect(sentBytes).toBeGreaterThan(0)
    res.destroy()
    await left.promise
  })

  it('ends the call when the client leaves before the node has answered', async () => {
    const arrived = Promise.withResolvers<IncomingMessage>()
    respond = (request) => arrived.resolve(request)
    const request = httpRequest({
      port,
      host: '127.0.0.1',
      path: '/api/v0/cat?arg=/ipns/example.org',
      method: 'POST',
    }).end()
    request.on('error', () => {})
    const { socket } = await arrived.promise
    request.destroy()
    await once(socket, 'close')
    expect(socket.destroyed).toBe(true)
  })

  it('breaks off the response when the node does', async () => {
    respond = (_request, res) => {
      res.write('half')
      setImmediate(() => res.destroy())
    }
    await expect(text(await call('/api/v0/cat?arg=/ipns/example.org'))).rejects.toThrow(/aborted/)
  })
})
