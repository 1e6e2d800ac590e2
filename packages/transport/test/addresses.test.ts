import { describe, expect, it } from 'vitest'

import { interleave, rankOwnAddresses } from '../src/addresses.ts'

/** Gives each interface one address, and returns the names in the order of their addresses. */
function rank(names: readonly string[]): readonly (string | undefined)[] {
  const interfaces = Object.fromEntries(names.map((name, at) => [name, [{ address: `10.0.${at}.1` }]]))
  const addresses = names.map((_, at) => `/ip4/10.0.${at}.1/tcp/9096`)
  return rankOwnAddresses(addresses, interfaces).map((address) => names[addresses.indexOf(address)])
}

const fifteen = (name: (at: number) => string): string[] => Array.from({ length: 15 }, (_, at) => name(at))

describe('the order of addresses', () => {
  it('has the LAN and the VPN before the bridges of containers', () => {
    const bridges = fifteen((at) => `br-${at.toString(16).repeat(12)}`)
    expect(rank(['docker0', ...bridges, 'br0', 'wg0']).slice(0, 2)).toEqual(['br0', 'wg0'])
  })

  it('has the VPN before the second bridge of an unknown kind', () => {
    expect(rank(['eth0', ...fifteen((at) => `net${at}`), 'tun0']).slice(0, 3)).toEqual(['eth0', 'net0', 'tun0'])
  })

  it('has the best address of each peer first', () => {
    const many = fifteen((at) => `/ip4/10.0.${at}.1/tcp/9096/p2p/a`)
    const other = '/ip4/10.1.0.1/tcp/9096/p2p/b'
    expect(interleave([many, [other]])).toEqual(many.toSpliced(1, 0, other))
  })
})
