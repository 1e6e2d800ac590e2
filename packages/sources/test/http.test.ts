import type { RequestListener } from 'node:http'
import { text } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { startClosingServer, startServer } from '../../ipfs-node/test/test-servers.ts'
import { request, type RequestOptions } from '../src/network/http.ts'
import { resolveToLoopback } from './local-names.ts'

async function get(url: string, options: Partial<RequestOptions> = {}): Promise<string> {
  const { signal } = new AbortController()
  using response = await request(new URL(url), { allowsPrivate: true, maxBytes: 10, signal, ...options })
  return `${response.status} ${await text(response.body)}`
}

describe('request()', () => {
  it('sends its method and headers, and uses a connection again', async () => {
    const sockets = new Set()
    const url = await startServer(({ method, headers, socket }, res) =>
      res.end(`${method} ${headers.accept} ${sockets.add(socket).size}`),
    )
    expect(await get(url, { headers: { accept: 'a' } })).toBe('200 GET a 1')
    expect(await get(url, { method: 'POST', headers: { accept: 'b' } })).toBe('200 POST b 1')
  })

  it('sends the password of its URL, and dials another host if it is told to', async () => {
    const { port } = new URL(
      await startServer(({ headers }, res) => res.end(`${headers.host} ${headers.authorization}`)),
    )
    const response = await get(`http://a:b@name.example:${port}`, { host: '127.0.0.1', maxBytes: 100 })
    expect(response).toBe(`200 name.example:${port} Basic ${btoa('a:b')}`)
  })

  it('says that a port has no TLS', async () => {
    const url = await startServer(() => {})
    await expect(get(url.replace('http:', 'https:'))).rejects.toThrow('write http://')
  })

  it('does not take a stalled body without a length for complete', async () => {
    const url = await startServer(({ socket }) => socket.write('HTTP/1.0 200 OK\r\n\r\na'))
    await expect(get(url, { idleMs: 200 })).rejects.toThrow('has sent nothing')
  })

  it('keeps a complete response for a late reader after the server has closed the connection', async () => {
    const maxBytes = 64 << 10
    const { url, closed } = await startClosingServer('a'.repeat(maxBytes))
    const { signal } = new AbortController()
    using response = await request(new URL(url), { allowsPrivate: true, maxBytes, signal })

    await closed
    expect(await text(response.body)).toHaveLength(maxBytes)
  })

  it('follows no redirect', async () => {
    expect(await get(await startServer((_, res) => res.writeHead(302, { location: '/a' }).end()))).toBe('302 ')
  })

  it.each<[string, RequestListener, number?]>([
    ['has sent more than 10 bytes', (_, res) => res.end('eleven byte')],
    ['has sent nothing for 0.05 s', () => {}, 50],
    ['has sent nothing for 0.1 s', (_, res) => res.write('a'), 100],
    ['cannot be reached', (_, res) => res.destroy()],
    ['has broken off its response', (_, res) => res.write('a', () => res.destroy())],
    [
      'has broken off its response: no disk',
      (_, res) => {
        res.writeHead(200, { trailer: 'x-stream-error' }).addTrailers({ 'x-stream-error': 'no disk' })
        res.end()
      },
    ],
  ])('says that a server %s', async (message, respond, idleMs) => {
    const url = await startServer(respond)
    await expect(get(url, { idleMs })).rejects.toMatchObject({
      code: 'ERR_SOURCE',
      message: expect.stringContaining(`${url} ${message}`),
    })
  })

  it('repeats a request after 429 and 503, as often as it may', async () => {
    const statuses = [429, 503, 200, 429, 503]
    const url = await startServer((_, res) => res.writeHead(statuses.shift() ?? 500, { 'retry-after': '0' }).end())
    expect([await get(url, { retries: 5 }), await get(url, { retries: 1 })]).toEqual(['200 ', '503 '])
  })

  it.each([
    ['7', 7000],
    ['soon', 1000],
    ['Fri, 01 Jan 2100 00:00:00 GMT', 300_000],
  ])('pauses after Retry-After: %s for %d ms, or until its signal', async (after, pauseMs) => {
    const url = await startServer((_, res) => res.writeHead(429, { 'retry-after': after }).end())
    const stop = new AbortController()
    await expect(get(url, { retries: 1, onPause: (ms) => stop.abort(ms), signal: stop.signal })).rejects.toThrow(
      'aborted',
    )
    expect(stop.signal.reason).toBe(pauseMs)
  })

  it('ends with the reason of its signal', async () => {
    const stop = new AbortController()
    const url = await startServer(() => stop.abort(new RangeError('enough')))
    await expect(get(url, { signal: stop.signal })).rejects.toThrow(RangeError)
  })

  it.each([
    ['http://public.example', {}],
    ['https://127.0.0.1', {}],
    ['https://[::1]', {}],
    ['https://localhost', {}],
    ['https://public.example', {}],
    ['https://public.example', { host: '127.0.0.1' }],
    ['https://public.example', { host: '127.1' }],
    ['https://public.example', { host: '::1' }],
  ])('needs allowsPrivate for %s %j at loopback', async (url, options) => {
    resolveToLoopback()
    await expect(get(url, { ...options, allowsPrivate: false })).rejects.toThrow('only an administrator')
  })
})
