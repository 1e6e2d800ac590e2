import { silentLogger } from '@pinset/interface'
import { once } from 'node:events'
import { Agent, type ClientRequest, request as httpRequest } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { AS_ADMIN, cidText, json, lines, multipart, send, until } from '../../../test/support/peers/index.ts'
import { failAfter, hang, override, recordAllCalls, recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { type FinishedRequest, createApi } from '../src/index.ts'

const shared = await shareCluster()
const { cluster, records, startApi, tokenOf } = shared

/** Each list of pins is longer than the buffers of a connection. */
async function repeatPinsForEver(): Promise<void> {
  await shared.pinAll(['a'], () => ({ name: 'x'.repeat(200) }))
  const stored = [...(await records()).values()]
  const page = Array.from({ length: 100 }, () => stored).flat()
  override(cluster, 'state', (state) => async (options) => {
    const view = await state(options)
    view.pages = async function* () {
      for (;;) yield page
    }
    return view
  })
}

describe('create-api.ts', () => {
  it('start() names a port that is in use, and says what to do', async () => {
    await using first = await startApi()
    const port = Number(new URL(first.url).port)
    const second = createApi({ cluster, logger: silentLogger }, { port })

    await expect(second.start()).rejects.toThrow(new RegExp(`127.0.0.1:${port} is in use; .*api.listen`))
    await second.stop()
  })

  it('start() refuses an address that does not belong to this machine', async () => {
    const api = createApi({ cluster, logger: silentLogger }, { host: '203.0.113.7', port: 0 })

    await expect(api.start()).rejects.toThrow(/no address 203.0.113.7/)
  })

  it('stop() is idempotent, ends hanging requests and frees the port', async () => {
    const { api, url } = await startApi()
    const calls = hang(cluster, 'pin')
    const hanging = send(`${url}/pins/${await cidText('a')}`, { method: 'POST' }).catch(() => null)
    await until(() => calls.length === 1)
    await Promise.all([api.stop(), api.stop()])

    expect((await hanging)?.status ?? 503).toBe(503)
    await expect(send(`${url}/health`)).rejects.toThrow(/ECONNREFUSED/)
  })

  it('reports each response with the declared path of its endpoint, and no duration for uploads and lists', async () => {
    const responses: FinishedRequest[] = []
    const onResponse = (request: FinishedRequest): void => void responses.push(request)
    const api = createApi({ cluster, logger: silentLogger, onResponse }, { port: 0, stopGraceMs: 50 })
    const { url } = await api.start()
    for (const path of [`/pins/${await cidText('a')}`, '/pins/not-a-cid', '/nothing', '/allocations']) {
      await send(`${url}${path}`)
    }
    await api.stop()

    const durationMs = expect.any(Number) as number
    expect(responses).toEqual([
      { endpoint: 'GET /pins/:cid', status: 200, durationMs },
      { endpoint: 'GET /pins/:cid', status: 400, durationMs },
      { endpoint: 'none', status: 404, durationMs },
      { endpoint: 'GET /allocations', status: 204, durationMs: null },
    ])
  })

  it('an upload that its client stops leaves no warning in the log', async () => {
    const uploads = recordCalls(cluster, 'createImportStream')
    const logged: string[] = []
    const warn = (message: string): void => void logged.push(message)
    const api = createApi({ cluster, logger: { ...silentLogger, warn, error: warn } }, { port: 0, stopGraceMs: 50 })
    const { url } = await api.start()
    const { headers = {}, body } = multipart([{ path: 'a', content: 'A'.repeat(1000) }])
    const request = httpRequest(`${url}/add`, { method: 'POST', headers, agent: false })
    request.on('error', () => {})
    request.write(String(body).slice(0, 500))
    await until(() => uploads.length === 1)
    request.destroy()
    await until(() => uploads[0]?.[1]?.signal?.aborted === true)
    await api.stop()

    expect(logged).toEqual([])
  })

  it('the signal of a request is aborted when its client disconnects', async () => {
    await using fixture = await startApi()
    const { url } = fixture
    const calls = hang(cluster, 'pin')
    const request = httpRequest(`${url}/pins/${await cidText('a')}`, { method: 'POST', agent: false })
    request.on('error', () => {})
    request.end()
    await until(() => calls.length === 1)
    const signal = calls.at(0) as AbortSignal
    request.destroy()
    await once(signal, 'abort')

    expect(signal.aborted).toBe(true)
  })

  it('a client that disconnects aborts no other request, also after earlier requests have ended', async () => {
    await using fixture = await startApi()
    const { url } = fixture
    const target = `${url}/pins/${await cidText('a')}`
    await send(target, { method: 'POST' })
    const calls = hang(cluster, 'pin')
    const begin = async (): Promise<readonly [ClientRequest, AbortSignal]> => {
      calls.length = 0
      const request = httpRequest(target, { method: 'POST', agent: false }).on('error', () => {})
      request.end()
      await until(() => calls.length === 1)
      return [request, calls.at(0) as AbortSignal]
    }
    const [leaving, aborted] = await begin()
    const [, running] = await begin()
    leaving.destroy()
    await once(aborted, 'abort')
    const [, later] = await begin()

    expect([running.aborted, later.aborted]).toEqual([false, false])
  })

  it('requests above the limit get 503, but /health still answers', async () => {
    await using fixture = await startApi({ maxConcurrentRequests: 1 })
    const { url } = fixture
    const calls = hang(cluster, 'pin')
    const hanging = send(`${url}/pins/${await cidText('a')}`, { method: 'POST' }).catch(() => null)
    await until(() => calls.length === 1)
    const refused = await send(`${url}/version`)

    expect(refused.status).toBe(503)
    expect(refused.headers['x-pinset-error']).toBe('ERR_OVERLOADED')
    expect((await send(`${url}/health`)).status).toBe(204)
    await fixture.api.stop()
    await hanging
  })

  it('lists and files have limits of their own, above which they get 503', async () => {
    await using fixture = await startApi({ maxConcurrentLists: 1, maxConcurrentFiles: 1 })
    const { url } = fixture
    await repeatPinsForEver()
    const socket = connect(Number(new URL(url).port), '127.0.0.1')
    socket.on('error', () => {})
    socket.write('GET /allocations HTTP/1.1\r\nHost: localhost\r\n\r\n')
    socket.pause()
    await until(() => shared.openViews() === 1)
    const calls = recordAllCalls(cluster)
    const refused = await send(`${url}/allocations`)

    expect(refused.status).toBe(503)
    expect(refused.headers).toMatchObject({ 'x-pinset-error': 'ERR_OVERLOADED', 'retry-after': '1' })
    expect(json(refused)['message']).toBe('this peer is already sending 1 lists; repeat the request later')
    expect((await send(`${url}/pins`)).status).toBe(503)
    expect(calls).toEqual([])
    expect((await send(`${url}/ipfs/${String(await shared.storeText('a file'))}`)).status).not.toBe(503)
    socket.destroy()
    await until(() => shared.openViews() === 0)
    for (let turn = 0; turn < 3; turn += 1) expect((await send(`${url}/pins?filter=error`)).status).not.toBe(503)
  })

  it('an unknown endpoint answers 404 in the error shape', async () => {
    await using fixture = await startApi()

    expect(json(await send(`${fixture.url}/nonsense`))).toEqual({
      code: 404,
      message: 'no such endpoint: GET /nonsense',
    })
  })

  it('a wrong path or body gets a clear error, whatever the content type is', async () => {
    await using fixture = await startApi()
    const post = async (path: string, type: string): Promise<unknown> =>
      json(
        await send(`${fixture.url}${path}`, {
          method: 'POST',
          headers: { ...AS_ADMIN, 'content-type': type },
          body: '{',
        }),
      )

    for (const type of ['', 'nonsense', 'application/json', 'application/x-www-form-urlencoded']) {
      expect(await post('/nonsense', type)).toEqual({ code: 404, message: 'no such endpoint: POST /nonsense' })
      expect(await post('/peers', type)).toEqual({ code: 400, message: 'the body is not JSON' })
      expect(await post('/pins/100%', type)).toMatchObject({
        code: 400,
        message: expect.stringContaining('%25') as string,
      })
      expect(await post('/add', type)).toMatchObject({
        code: 400,
        message: expect.stringContaining('multipart/form-data') as string,
      })
    }
  })

  it('a wrong method gets 405 and a list of the allowed methods', async () => {
    await using fixture = await startApi()
    const response = await send(`${fixture.url}/pins/bafy/recover?local=true`, { method: 'DELETE' })
    const patched = await send(`${fixture.url}/pins/bafy/`, { method: 'PATCH' })

    expect(response).toMatchObject({
      status: 405,
      headers: { allow: 'POST', 'x-pinset-error': 'ERR_METHOD_NOT_ALLOWED' },
    })
    expect(json(response)['message']).toMatch(/^no such method: DELETE .*; the endpoint takes POST$/)
    expect(patched).toMatchObject({ status: 405, headers: { allow: 'POST, GET, HEAD, DELETE' } })
    expect((await send(`${fixture.url}/health`, { method: 'POST' })).status).toBe(405)
  })

  it('HEAD answers with the headers of GET and closes the stream', async () => {
    await using fixture = await startApi()
    const { url } = fixture
    await repeatPinsForEver()
    const list = await send(`${url}/allocations`, { method: 'HEAD' })

    expect((await send(`${url}/health`, { method: 'HEAD' })).status).toBe(204)
    expect(await send(`${url}/version`, { method: 'HEAD' })).toMatchObject({ status: 200, text: '' })
    expect(list).toMatchObject({ status: 200, text: '', headers: { 'x-pinset-revision': String(shared.revision()) } })
    expect(list.headers['content-type']).toBe('application/json')
    expect(shared.openViews()).toBe(0)
    expect((await send(`${url}/allocations/nonsense`, { method: 'HEAD' })).status).toBe(400)
  })

  it('a large body gets 413, large headers get 431, and other protocols get 400', async () => {
    const calls = recordAllCalls(cluster)
    await using fixture = await startApi({ maxBodyBytes: 100 })
    const { url } = fixture
    const long = await send(`${url}/peers`, { method: 'POST', headers: AS_ADMIN, body: 'x'.repeat(101) })
    const headers = await send(`${url}/id`, { headers: { 'x-long': 'x'.repeat(20_000) } })
    const socket = connect(Number(new URL(url).port), '127.0.0.1')
    socket.end('this is not HTTP\r\n\r\n')
    const [garbage] = (await once(socket, 'data')) as [Buffer]

    expect(long.status).toBe(413)
    expect(headers.status).toBe(431)
    expect(garbage.toString()).toMatch(/^HTTP\/1.1 400 .*"code":400/s)
    expect(calls).toEqual([])
  })

  it('a late body closes the connection, but a refused request leaves the connection usable', async () => {
    await using fixture = await startApi({ deadlineMs: 50 })
    const { url } = fixture
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    const statusOf = (path: string, body: string): Promise<number> =>
      new Promise((resolve, reject) => {
        const request = httpRequest(
          `${url}${path}`,
          { method: 'POST', agent, headers: { origin: 'null' } },
          (response) => {
            response.resume()
            response.on('end', () => resolve(response.statusCode ?? 0))
          },
        )
        request.on('error', reject)
        request.end(body)
      })
    const slow = httpRequest(`${url}/peers`, {
      method: 'POST',
      headers: { ...AS_ADMIN, 'content-length': '10' },
      agent: false,
    })
    slow.write('{')
    const [failure] = (await once(slow, 'error')) as [Error]

    expect(failure.message).toMatch(/hang up|ECONNRESET/)
    for (let turn = 0; turn < 5; turn += 1) expect(await statusOf('/peers', 'x'.repeat(1000))).toBe(403)
    agent.destroy()
  })

  it('a query with too many options is refused', async () => {
    await using fixture = await startApi()
    const query = Array.from({ length: 300 }, (_, index) => `meta-${index}=x`).join('&')

    expect((await send(`${fixture.url}/pins/${await cidText('a')}?${query}`, { method: 'POST' })).status).toBe(400)
    expect((await records()).size).toBe(0)
  })
})

describe('send-response.ts', () => {
  it('an error before the first item has a status, and a later error is in the trailer', async () => {
    await using fixture = await startApi()
    const { url } = fixture
    const restore = failAfter(cluster, 'peers', {
      items: 0,
      error: new Error('the peers cannot be listed any further'),
    })
    const before = await send(`${url}/peers`)
    restore()
    failAfter(cluster, 'peers', { items: 1, error: new Error('the peers cannot be listed any further') })
    const after = await send(`${url}/peers`)

    expect(before.status).toBe(500)
    expect(json(before)['message']).toBe('the peers cannot be listed any further')
    expect(after.status).toBe(200)
    expect(lines(after)).toHaveLength(1)
    expect(after.trailers['x-stream-error']).toBe('the peers cannot be listed any further')
  })

  it('the last line contains the error if the client asks for this', async () => {
    await using fixture = await startApi()
    failAfter(cluster, 'peers', { items: 1, error: new Error('the peers cannot be listed any further') })
    const response = await send(`${fixture.url}/peers`, { headers: { 'x-pinset-stream-errors': 'inline' } })

    expect(lines(response)[1]).toEqual({
      stream_error: { code: 500, message: 'the peers cannot be listed any further', error: 'ERR_INTERNAL' },
    })
  })

  it('an error with line ends and special characters fits into one trailer line', async () => {
    await using fixture = await startApi()
    await shared.pinAll(['a'])
    failAfter(cluster, 'statusAll', { items: 1, error: new Error('first\r\nX-Evil: 1 → “quoted”') })
    const response = await send(`${fixture.url}/pins`)

    expect(response.trailers).toEqual({ 'x-stream-error': 'first X-Evil: 1 quoted' })
  })

  it.each(['1.0', '2.0'])(
    'HTTP/%s gets only responses with a known length, because it has no chunks',
    async (version) => {
      await using fixture = await startApi()
      await shared.addUser('alice', 'read')
      const responseTo = async (path: string): Promise<string> => {
        const socket = connect(Number(new URL(fixture.url).port), '127.0.0.1')
        socket.write(
          `GET ${path} HTTP/${version}\r\nHost: localhost\r\nAuthorization: Bearer ${tokenOf('alice')}\r\n\r\n`,
        )
        return await text(socket)
      }
      const archive = `/ipfs/${String(await shared.storeText('a file'))}?format=tar`

      expect(await responseTo('/id')).toContain(' 200 OK')
      for (const path of ['/peers', '/allocations', archive]) {
        expect(await responseTo(path)).toMatch(/ 400 .*needs HTTP\/1\.1/su)
      }
      expect(shared.openViews()).toBe(0)
    },
  )

  it('the connection and the view are closed when a client reads nothing', async () => {
    await using fixture = await startApi({ slowReaderMs: 50, maxReaderPauseMs: 50 })
    const { url } = fixture
    await repeatPinsForEver()
    const socket = connect(Number(new URL(url).port), '127.0.0.1')
    socket.on('error', () => {})
    socket.write('GET /allocations HTTP/1.1\r\nHost: localhost\r\n\r\n')
    await until(() => shared.openViews() === 1)
    socket.pause()
    await until(() => shared.openViews() === 0)
    socket.destroy()

    expect(shared.openViews()).toBe(0)
  })
})
