import { describe, expect, it } from 'vitest'

import { hostToDomain, parseDomain } from '../src/sharing/host-name.ts'

describe('parseDomain', () => {
  it.each([
    ['WWW.Example.ORG.', 'www.example.org'],
    ['bücher.example', 'xn--bcher-kva.example'],
    ['site.localhost', 'site.localhost'],
    ['intranet', 'intranet'],
    ['ipfs.example.org', 'ipfs.example.org'],
    ['docs.ipfs', 'docs.ipfs'],
  ])('reads %s as %s, which is what a browser sends', (text, domain) => {
    expect(parseDomain(text)).toBe(domain)
    expect(hostToDomain(new URL(`http://${text}:9098`).host)).toBe(domain)
  })

  it.each<readonly [string, RegExp]>([
    ['https://Example.org/index.html', /only the host name, example\.org$/u],
    ['example.org:8080', /only the host name, example\.org$/u],
    ['https://me:secret@example.org', /^a domain has no "@"/u],
    ['10.0.0.1', /IP address/u],
    ['10.1', /IP address/u],
    ['::1', /IP address/u],
    ['[::1]:80', /IP address/u],
    ['*.example.org', /no wildcards/u],
    ['localhost', /site\.localhost/u],
    ['site.ipfs.example.org', /for CIDs/u],
    ...['', 'a..b', 'a b', 'a_b', '-a.org', 'a%2eb', 'a\\b', 'a\tb', `${'a'.repeat(64)}.org`, 'a.'.repeat(128)].map(
      (text) => [text, /letters, digits and hyphens/u] as const,
    ),
  ])('refuses %j', (text, reason) => {
    expect(() => parseDomain(text)).toThrow(reason)
  })
})
