import { describe, expect, it } from 'vitest'

import { describeUnusedSettings, effectiveConfig, newConfigFile } from '../src/index.ts'

const file = newConfigFile('config.json', {})
const ID = '/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN'

describe('settings', () => {
  it.each([
    ['IPFS_LISTEN', '/ip4/127.0.0.1/tcp/4001,/ip4/127.0.0.1/tcp/4002/ws'],
    ['IPFS_LISTEN', '/ip4/0.0.0.0/udp/4001/quic-v1'],
    ['IPFS_LISTEN', '/ip4/0.0.0.0/tcp/65536'],
    ['CLUSTER_LISTEN', '/ip4/::/tcp/9096'],
    ['CLUSTER_LISTEN', '/dnsaddr/example.org'],
    ['CLUSTER_ANNOUNCE', '/ip4/0.0.0.0/tcp/9096'],
    ['CLUSTER_ANNOUNCE', '/ip6/::/tcp/9096'],
    ['CLUSTER_ANNOUNCE', '/dns/example.org/tcp/0'],
    ['CLUSTER_ANNOUNCE', '/ip4/example.org/tcp/9096'],
    ['IPFS_DHT', '/ip4/192.0.2.7/tcp/4001'],
    ['IPFS_DHT', '/ip4/192.0.2.7/tcp/4001/p2p/nobody'],
    ['IPFS_DHT', `/ip4/192.0.2.7/udp/4001/webrtc-direct${ID}`],
    ['IPFS_ROUTING', 'https://anna:sesame@example.org'],
    ['IPFS_ROUTING', 'https://example.org/?key=1'],
    ['IPFS_API', 'http://127.0.0.1:5001/#/welcome'],
    ['API_LINK_URL', 'https://example.org/?a'],
    ['API_HOST_NAMES', 'nas:9094'],
    ['API_CORS_ORIGINS', 'https://*.example.org'],
    ['API_CORS_ORIGINS', 'https://example.org:443'],
    ['API_CORS_ORIGINS', 'https://App.example.org'],
  ])('refuse %s=%s, which cannot work', (name, value) => {
    expect(() => effectiveConfig(file, { [`PINSET_${name}`]: value })).toThrow('but must be')
  })

  it.each([
    ['IPFS_LISTEN', '/ip6/::/tcp/0,/dns4/localhost/tcp/4001'],
    ['CLUSTER_ANNOUNCE', `/dns/a.example/tcp/9096${ID},/dnsaddr/a.example,/ip6/::1/tcp/1`],
    ['IPFS_DHT', `/dnsaddr/a.example${ID},/ip4/192.0.2.7/udp/1/quic-v1${ID},/dns/a.example/tcp/443/tls/ws${ID}`],
    ['API_HOST_NAMES', 'NAS,fd00::1'],
    ['API_CORS_ORIGINS', 'http://localhost:3000'],
  ])('accept %s=%s', (name, value) => {
    expect(() => effectiveConfig(file, { [`PINSET_${name}`]: value })).not.toThrow()
  })

  it.each([
    [{ ipfs: { api: 'http://kubo:5001', routing: [], storageMax: '1GB' } }, ['ipfs.routing']],
    [{ ipfs: { authFile: 'secret', routing: [] } }, ['ipfs.authFile']],
    [{ api: { tls: { cert: 'a', key: 'b' }, hostNames: ['nas'] } }, []],
    [{ api: { tls: { cert: 'a', key: 'b' }, hostNames: ['nas'], listen: '0.0.0.0:1' } }, ['api.hostNames']],
    [{ api: { gateway: 'off', gatewayHosts: ['a.example'] } }, ['api.gatewayHosts']],
    [{ backups: { every: '1h', keep: 0 } }, ['backups.every']],
    [{}, []],
  ])('of %j that have no effect are %j', (fields, names) => {
    expect(describeUnusedSettings(newConfigFile('config.json', fields), {})).toEqual(
      names.map((name) => expect.stringContaining(`${name} has no effect`)),
    )
  })
})
