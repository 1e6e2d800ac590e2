/** Both adapters resolve names as a real Kubo does. */
import { silentLogger } from '@pinset/interface'
import { NameResolver } from '@pinset/sources'
import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { connectTo, TestNodes } from '../../ipfs-node/test/test-nodes.ts'
import { createNameKey, type DnsServer, startDnsServer, startRecordServer } from '../../sources/test/name-servers.ts'
import { type BuiltInConnector, KuboConnector } from '../src/index.ts'

const ROOT = '/ipfs/bafkreibzexyfioywq4mdicrl3rjnj24c6nlciamuonzr4dlcwjpsg7wkqm'

function toForm(content: Uint8Array | string): FormData {
  const form = new FormData()
  form.append('file', new Blob([Buffer.from(content)]), 'file')
  return form
}

/** A V2 record in DAG-CBOR and protobuf, for short values and times that the library does not write. */
function signByHand(key: KeyObject, value: string, expires: string): Uint8Array {
  const bytes = (text: string): string =>
    (text.length < 24 ? String.fromCodePoint(0x40 + text.length) : String.fromCodePoint(0x58, text.length)) + text
  const data = Buffer.from(
    `\u00A5cTTL\0eValue${bytes(value)}hSequence\0hValidity${bytes(expires)}lValidityType\0`,
    'latin1',
  )
  const signature = sign(null, Buffer.concat([Buffer.from('ipns-signature:'), data]), key)
  return Buffer.concat([Buffer.of(0x42, signature.length), signature, Buffer.of(0x4a, data.length), data])
}

describe.skipIf(!hasKubo)('names', () => {
  const stack = new AsyncDisposableStack()
  let kubo: TestKubo
  let dns: DnsServer
  let gateway: string
  let withKubo: KuboConnector
  let withDht: BuiltInConnector
  let withServer: BuiltInConnector

  beforeAll(async () => {
    dns = stack.use(await startDnsServer())
    kubo = stack.use(await TestKubo.start({ dht: '', config: { 'DNS.Resolvers': { '.': dns.url } } }))
    stack.use(await TestKubo.start({ dht: await kubo.address() }))
    gateway = await kubo.gateway()
    const nodes = stack.adopt(new TestNodes(), (each) => each.close())
    const { api } = await nodes.start({ dht: [await kubo.address()] })
    const init = { dns: [dns.address], clusterId: () => null }
    withKubo = new KuboConnector({ ...init, api: kubo.socket, logger: silentLogger })
    withDht = connectTo(api, { ...init, hasDht: true })
    withServer = connectTo(api, { ...init, routing: [gateway] })
    for (const connector of [withKubo, withDht, withServer]) stack.defer(() => connector.stop())
  }, 60_000)
  afterAll(() => stack.disposeAsync())

  const call = async (command: string, field: string, body?: FormData): Promise<string> =>
    (JSON.parse(await kubo.call(command, body)) as Record<string, string>)[field] ?? ''
  const askKubo = (path: string, nocache = true): Promise<string> =>
    call(`name/resolve?arg=${path}&nocache=${nocache}`, 'Path')
  const put = (name: string, record: Uint8Array): Promise<string> =>
    kubo.call(`name/put?arg=${name}&force=true`, toForm(record))
  const link = (domain: string, value: string): unknown => dns.records.set(`_dnslink.${domain}`, [`dnslink=${value}`])
  const importKey = (key: KeyObject): Promise<string> =>
    call(
      `key/import?arg=${crypto.randomUUID()}&format=pem-pkcs8-cleartext&allow-any-key-type=true`,
      'Id',
      toForm(key.export({ type: 'pkcs8', format: 'pem' })),
    )

  /** Expects the same path, or the same `CODE: message`, from a Kubo, the DHT, a routing server and a gateway. */
  async function expectOurs(path: string, expected: string | RegExp): Promise<void> {
    const results = await Promise.allSettled([
      ...[withKubo, withDht, withServer].map((connector) => connector.resolveName(path)),
      new NameResolver({ dns: [dns.address] }).resolve(path, { origins: [gateway], allowsPrivate: true }),
    ])
    const toText = ({ code, message }: NodeJS.ErrnoException): string => `${code}: ${message}`
    const texts = results.map((each) => (each.status === 'fulfilled' ? each.value.path : toText(each.reason as Error)))
    const pattern: unknown = expect.stringMatching(expected)
    expect(texts).toEqual(texts.map(() => (expected instanceof RegExp ? pattern : expected)))
  }

  async function expectLikeKubo(path: string, expected: string | RegExp): Promise<void> {
    await expectOurs(path, expected)
    expect(await askKubo(path).catch(() => 'an error')).toBe(expected instanceof RegExp ? 'an error' : expected)
  }

  it.each(['ed25519', 'rsa', 'secp256k1'])('resolves a key of the type %s in its three forms', async (type) => {
    const name = await call(`key/gen?arg=${type}&type=${type}`, 'Id')
    await kubo.call(`name/publish?arg=${ROOT}/site&key=${type}&resolve=false`)
    const cid = CID.parse(name)
    for (const form of [name, CID.decode(cid.bytes).toString(), base58btc.baseEncode(cid.multihash.bytes)]) {
      await expectLikeKubo(`/ipns/${form}/docs`, `${ROOT}/site/docs`)
      expect((await withServer.resolveName(`/ipns/${form}`)).records).toMatchObject([{ name, sequence: 0n }])
    }
  })

  it('refuses the record of an ECDSA key, unlike Kubo', async () => {
    const name = await importKey(generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey)
    await kubo.call(`name/publish?arg=${ROOT}&key=${name}&resolve=false`)
    expect(await askKubo(name)).toBe(ROOT)
    await expectOurs(`/ipns/${name}`, /^ERR_SOURCE: .* has no valid record/u)
  })

  it.each(['2200-01-01T00:00:00Z', '2200-01-01T02:00:00+02:00', '2200-01-01T00:00:00.000000001Z'])(
    'reads a V2-only record that expires at %s',
    async (expires) => {
      const { privateKey } = generateKeyPairSync('ed25519')
      const name = await importKey(privateKey)
      await put(name, signByHand(privateKey, '/ipfs/bafkqaalb', expires))
      await expectLikeKubo(`/ipns/${name}`, '/ipfs/bafkqaalb')
      expect((await withKubo.resolveName(`/ipns/${name}`)).records[0]?.expiresMs).toBe(Date.UTC(2200, 0))
    },
  )

  it.each(['', '/ipfs/bafkqaaa'])('refuses the empty value "%s", unlike Kubo', async (value) => {
    const { privateKey } = generateKeyPairSync('ed25519')
    const name = await importKey(privateKey)
    await put(name, signByHand(privateKey, value, '2200-01-01T00:00:00Z'))
    expect(await askKubo(name)).toBe('/ipfs/bafkqaaa')
    await expectOurs(`/ipns/${name}`, /^ERR_SOURCE: .* empty or invalid value/u)
  })

  it('knows the responses for a missing record', async () => {
    await expectLikeKubo(`/ipns/${(await createNameKey()).name}`, /^ERR_NOT_FOUND: no record/u)
  })

  it('names the settings of its own kind of node for a missing record', async () => {
    const path = `/ipns/${(await createNameKey()).name}`

    await expect(withKubo.resolveName(path)).rejects.toThrow(/check Kubo's settings Routing and Bootstrap$/u)
    await expect(withServer.resolveName(path)).rejects.toThrow(/check the settings ipfs.routing and ipfs.dht$/u)
  })

  it.each([
    ['the larger bytes', '2200-01-01T00:00:00Z', 'b'],
    ['an expiry that is one nanosecond later', '2200-01-01T00:00:00.000000001Z', 'a'],
  ])('chooses the record with %s, in any order', async (_, expires, winner) => {
    for (const isReversed of [false, true]) {
      const key = await createNameKey()
      const records = [await key.sign(`${ROOT}/a`, 1, { expires }), await key.sign(`${ROOT}/b`, 1)]
      const routing: string[] = []
      for (const record of isReversed ? records.toReversed() : records) {
        // Kubo refuses a record that is worse than its own.
        await put(key.name, record).catch(() => {})
        const server = stack.use(await startRecordServer())
        server.records.set(key.name, record)
        routing.push(server.url)
      }
      const { path } = await new NameResolver({ routing }).resolve(`/ipns/${key.name}`)
      expect([path, await askKubo(key.name)]).toEqual([`${ROOT}/${winner}`, `${ROOT}/${winner}`])
    }
  })

  it('sees a new record while Kubo has the old value in its cache', async () => {
    const key = await createNameKey()
    for (const sequence of [1, 2]) {
      await put(key.name, await key.sign(`${ROOT}/${sequence}`, sequence))
      expect(await askKubo(key.name, false)).toBe(`${ROOT}/1`)
      await expectOurs(`/ipns/${key.name}`, `${ROOT}/${sequence}`)
    }
  })

  it('joins the paths of keys and domains, and lists each key', async () => {
    const [first, last] = [await createNameKey(), await createNameKey()]
    await put(first.name, await first.sign('/ipns/middle.example/c', 3))
    link('middle.example', `/ipns/${last.name}/b/`)
    await put(last.name, await last.sign(`${ROOT}/a`, 7, { v1Compatible: false }))
    await expectLikeKubo(`/ipns/${first.name}/d`, `${ROOT}/a/b/c/d`)
    const { records } = await withDht.resolveName(`/ipns/${first.name}`)
    expect(records).toMatchObject([
      { name: first.name, sequence: 3n },
      { name: last.name, sequence: 7n },
    ])
  })

  it('follows 32 names, and no more', async () => {
    for (let at = 1; at <= 33; at += 1) link(`n${at}.example`, at === 1 ? ROOT : `/ipns/n${at - 1}.example`)
    await expectLikeKubo('/ipns/n32.example', ROOT)
    await expectLikeKubo('/ipns/n33.example', /more than 32 names/u)
  })

  it.each([
    ['two-links', [`dnslink=${ROOT}/a`, `dnslink=${ROOT}/b`], /^ERR_SOURCE: .* several links/u],
    ['other-texts', ['v=spf1 -all', 'dnslink=/ipfs/none', 'dnslink=/other/x', `dnslink=${ROOT}`], ROOT],
    ['path-in-other-domain', ['dnslink=/ipns/other.example/docs'], `${ROOT}/site/docs`],
    ['no-prefix', [ROOT], ROOT],
    ['bare-cid', [ROOT.replace('/ipfs/', 'dnslink=')], ROOT],
    ['no-text', [], /^ERR_NOT_FOUND: .* has no DNSLink/u],
    ['failed-server', 'fails', /^ERR_SOURCE: the DNS server has failed/u],
  ] as const)('reads the DNSLink of %s.example', async (label, records, expected) => {
    link('other.example', `${ROOT}/site`)
    dns.records.set(`_dnslink.${label}.example`, records)
    await expectLikeKubo(`/ipns/${label}.example`, expected)
  })

  it('joins the strings of a record, which Kubo cuts with DNS over HTTP', async () => {
    dns.records.set('_dnslink.long.example', [[`dnslink=${ROOT}/si`, 'te']])
    await expectOurs('/ipns/long.example', `${ROOT}/site`)
    expect(await askKubo('long.example')).toBe(`${ROOT}/si`)
  })

  it('ignores a link at the domain itself', async () => {
    dns.records.set('apex.example', [`dnslink=${ROOT}`])
    await expectLikeKubo('/ipns/apex.example', /^ERR_NOT_FOUND: .* has no DNSLink/u)
  })

  it('decodes hyphens only in the subdomain of a gateway', async () => {
    link('my-site.example', ROOT)
    await expectLikeKubo('/ipns/my--site-example', /neither an IPNS key/u)
    await expectOurs('https://my--site-example.ipns.gateway.example/', ROOT)
  })

  it('finds the CID of a file below a name', async () => {
    const lines = (await kubo.call('add?wrap-with-directory=true', toForm('hello'))).trim().split('\n')
    const [file, folder] = lines.map((line) => (JSON.parse(line) as { Hash: string }).Hash)
    link('folder.example', `/ipfs/${folder}`)
    for (const connector of [withKubo, withDht]) {
      expect(String(await connector.resolve('/ipns/folder.example/file'))).toBe(file)
    }
  })
})
