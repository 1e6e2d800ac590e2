import { cidOf } from '@pinset/dag'
import { createServer } from 'node:net'
import { describe, expect, it, vi } from 'vitest'

import { must } from '../../ipfs-connector/test/samples.ts'
import { listen, NOBODY, startServer } from '../../ipfs-node/test/test-servers.ts'
import { GatewayClient, needsAdministrator, originToMultiaddr, parseGateway, publicOrigins } from '../src/index.ts'
import { resolveToLoopback } from './local-names.ts'

const bytes = Buffer.from('block')
const cid = cidOf(bytes, 'raw', 'sha2-256', 1)
const get = (origin: string, client = new GatewayClient()): Promise<Buffer> =>
  client.block(must(parseGateway(origin)), cid, new AbortController().signal)

describe('origins', () => {
  it.each([
    ['https://example.org', '/dns/example.org/tcp/443/tls/http'],
    ['http://10.0.0.5', '/ip4/10.0.0.5/tcp/80/http'],
    ['http://[::1]:8080', '/ip6/::1/tcp/8080/http'],
  ])('%s is stored as %s', (url, multiaddr) => {
    expect([originToMultiaddr(`${url}/`), parseGateway(multiaddr)?.url]).toEqual([multiaddr, url])
  })

  it.each(['https://example.org/a', 'https://a:b@example.org', '/ip4/example.org/https', '/dns/a/tcp/99999/http'])(
    '%s is no gateway',
    (origin) => expect(parseGateway(origin)).toBeUndefined(),
  )

  it.each([
    'http://example.org',
    'https://nas',
    'https://10.0.0.5',
    'https://[::1]',
    '/dns4/example.org/tcp/80/http',
    `/ip4/10.0.0.5/tcp/443/https/p2p/${NOBODY}`,
    '/ip4/10.0.0.5/tcp/443/tls/sni/example.org/http',
    `/ip4/10.0.0.5/tcp/443/https/http-path/a/p2p/${NOBODY}`,
  ])('%s needs an administrator', (origin) => {
    expect([needsAdministrator(origin), publicOrigins([origin])]).toEqual([true, []])
  })

  it('everybody may name a public gateway, and any libp2p node', () => {
    const origins = ['/dns/example.org/tcp/443/https', `/ip4/10.0.0.5/tcp/4001/p2p/${NOBODY}`]
    expect(publicOrigins(origins)).toEqual(origins)
  })

  it('a public name leads to a private address only for an administrator', async () => {
    let connections = 0
    const server = createServer((socket) => {
      connections += 1
      socket.end(String(connections))
    })
    const url = `https://public.example:${await listen(server)}`
    resolveToLoopback()
    await expect(get(must(publicOrigins([url])[0]))).rejects.toThrow('only an administrator')
    expect(connections).toBe(0)
    await expect(get(url)).rejects.toThrow('cannot be reached')
    expect(connections).toBe(1)
  })
})

describe('GatewayClient', () => {
  it('does not ask a gateway again after a wrong block', async () => {
    const responses = ['wrong', bytes]
    const [url, client] = [await startServer((_, res) => res.end(responses.shift())), new GatewayClient()]
    await expect(get(url, client)).rejects.toThrow(`${url} has sent a wrong block`)
    await expect(get(url, client)).rejects.toThrow(`${url} has sent a wrong block`)
  })

  it('leaves a gateway alone for the time of its Retry-After', async () => {
    const times: number[] = []
    const url = await startServer((_, res) =>
      res.writeHead(times.push(performance.now()) === 1 ? 429 : 200, { 'retry-after': '1' }).end(bytes),
    )
    const client = new GatewayClient()
    await expect(get(url, client)).rejects.toThrow('(status 429), so it is not asked for 1 s')
    await vi.waitFor(() => get(url, client), { timeout: 8000 })
    expect(must(times[1]) - must(times[0])).toBeGreaterThan(990)
  })

  it('follows no redirect to another server, but names it', async () => {
    const location = (await startServer((_, res) => res.end(bytes))).replace('127.0.0.1', 'a.ipfs.localhost')
    const url = await startServer((_, res) => res.writeHead(301, { location }).end())
    await expect(get(url.replace('127.0.0.1', 'localhost'))).rejects.toThrow(`redirects to ${location};`)
  })
})
