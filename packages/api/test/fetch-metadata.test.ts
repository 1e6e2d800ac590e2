import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { type Server } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { cidText, json, send } from '../../../test/support/peers/index.ts'
import { recordAllCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'

const shared = await shareCluster()
const { cluster, records, startApi, tokenOf } = shared

describe('fetch-metadata.ts', () => {
  it.each<readonly [string, Record<string, string>]>([
    ['with a foreign name (DNS rebinding, or a proxy)', { host: 'evil.example:9094' }],
    ['with a name that only begins like an own one', { host: '127.0.0.1.evil.example' }],
    ['with a foreign address', { host: '[::2]:80' }],
    ['of nginx with the usual headers', { host: '127.0.0.1', 'x-real-ip': '203.0.113.7' }],
    ['of Caddy', { host: 'localhost', 'x-forwarded-for': '203.0.113.7', 'x-forwarded-proto': 'https' }],
    ['of a proxy that follows RFC 7239', { host: 'localhost', forwarded: 'for=203.0.113.7' }],
    ['of a cache', { host: 'localhost', via: '1.1 cache' }],
  ])('a request %s needs a token', async (_, headers) => {
    await using fixture = await startApi({ hostNames: ['nas'] })
    const { url } = fixture
    await shared.addUser('alice', 'read')
    const calls = recordAllCalls(cluster)
    const refused = await send(`${url}/id`, { headers })

    expect(refused.status).toBe(401)
    expect(json(refused)['message']).toContain('use the name 127.0.0.1 and no proxy')
    expect(calls).toEqual([])
    const authorization = `Bearer ${tokenOf('alice')}`
    expect((await send(`${url}/id`, { headers: { ...headers, authorization } })).status).toBe(200)
  })

  it('the server is set to pass on all headers', async () => {
    await using fixture = await startApi()
    const limits: (number | null)[] = []
    const onRequest = (message: unknown): void =>
      void limits.push((message as { server: Server }).server.maxHeadersCount)
    subscribe('http.server.request.start', onRequest)
    await send(`${fixture.url}/id`).finally(() => unsubscribe('http.server.request.start', onRequest))

    expect(limits).toEqual([0])
  })

  it.each(['1.0', '0.9', '2.0'])('a request with HTTP/%s, as nginx may send it, needs a token', async (version) => {
    await using fixture = await startApi()
    const { hostname, port, host } = new URL(fixture.url)
    const socket = connect(Number(port), hostname)
    socket.write(`GET /id HTTP/${version}\r\nHost: ${host}\r\nConnection: close\r\n\r\n`)

    expect(await text(socket)).toMatch(/^HTTP\/1.1 401 /u)
  })

  it.each(['localhost:1', '127.0.0.1', 'LOCALHOST', '[::1]:9094', '127.1.2.3:80', 'Nas:80'])(
    'a program on this machine needs no token with the name %s',
    async (host) => {
      await using fixture = await startApi({ hostNames: ['nas'] })

      expect((await send(`${fixture.url}/id`, { headers: { host } })).status).toBe(200)
    },
  )

  it('a page of another origin cannot write; a page of the same origin and a program can', async () => {
    await using fixture = await startApi()
    const { url } = fixture
    const target = `${url}/pins/${await cidText('a')}`

    for (const origin of ['https://evil.example', 'null']) {
      expect((await send(target, { method: 'POST', headers: { origin } })).status).toBe(403)
    }
    expect((await records()).size).toBe(0)
    expect((await send(target, { method: 'POST', headers: { origin: url } })).status).toBe(200)
    expect((await send(`${url}/id`)).headers['access-control-allow-origin']).toBeUndefined()
  })
})
