import { isPrivateHost } from '@pinset/sources'
import { describe, expect, it } from 'vitest'

import { checkAddresses, endpointToText } from '../src/routing/provider-addresses.ts'
import { NOBODY } from './test-servers.ts'

async function check(addresses: readonly string[], allowsPrivate = false): Promise<unknown> {
  const checked = await checkAddresses(
    { id: NOBODY, addresses },
    { allowsPrivate, signal: AbortSignal.timeout(10_000) },
  )
  return checked.kind === 'usable' ? checked.endpoints.map(endpointToText) : checked.kind
}

describe('the addresses of a provider', () => {
  it.each([
    '/ip4/127.0.0.1/tcp/4001',
    '/ip4/10.0.0.1/udp/4001/quic-v1',
    '/ip4/192.168.1.1/tcp/80/ws',
    '/ip4/169.254.0.1/tcp/443/https',
    '/ip4/224.0.0.1/udp/4001/quic-v1',
    '/ip6/::1/tcp/4001',
    '/ip6/fd00::1/tcp/443/tls/sni/example.org/ws',
    '/dns4/localhost/tcp/443/https',
  ])('do not include %s if the source is public', async (address) => {
    expect(await check([address])).toBe('private')
    expect(await check([address], true)).toHaveLength(1)
  })

  it('include a public address after many private addresses', async () => {
    const others = Array.from({ length: 40 }, (_, at) => `/ip4/10.0.0.${at}/tcp/4001`)
    expect(await check([...others, '/ip6/3fff::a/udp/1/quic-v1'])).toEqual(['/ip6/3fff::a/udp/1/quic-v1'])
  })

  it('have the IP address that was checked, and keep the name for TLS', async () => {
    expect(await check(['/dns4/localhost/https', `/dns4/localhost/tcp/1/wss/p2p/${NOBODY}`], true)).toEqual([
      '/ip4/127.0.0.1/tcp/443/tls/sni/localhost/http',
      '/ip4/127.0.0.1/tcp/1/tls/sni/localhost/ws',
    ])
  })

  it.each(['/dnsaddr/a\0b.invalid', '/dns4/a\0b.invalid/tcp/1'])(
    'include the others if the resolver refuses %j',
    async (address) => {
      expect(await check([address, '/ip6/3fff::a/tcp/1'])).toEqual(['/ip6/3fff::a/tcp/1'])
    },
  )

  it('do not include plain HTTP, relays or nonsense', async () => {
    const relayed = `/ip6/3fff::a/tcp/1/p2p/${NOBODY}/p2p-circuit`
    expect(await check(['/ip6/3fff::a/tcp/80/http', relayed, 'nonsense'], true)).toBe('unsupported')
  })
})

it('a routing server is private if its URL says so', () => {
  const hosts = ['127.0.0.1', '[fd00::1]', 'localhost', 'nas', 'router.lan']
  expect([...hosts, 'example.org', 'lan.example.org', '[3fff::a]'].filter(isPrivateHost)).toEqual(hosts)
})
