/** Real peers publish names with IPNS. A Kubo and another Pinset read them with only the URL of one public gateway. */
import { createClient, type PinsetClient, type PublicationStatus } from '@pinset/client'
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { createNameKey, startRecordServer } from '../../packages/sources/test/name-servers.ts'
import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { type RawResponse, send } from '../support/peers/http.ts'
import { cidOf, inlineCidOf, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

let cluster: SpawnedCluster

beforeAll(async () => {
  cluster = await SpawnedCluster.of(3)
})
afterAll(() => cluster[Symbol.asyncDispose]())

const client = (peer = cluster.peer(1)): PinsetClient => peer.client
const visit = (path: string, headers = {}, peer = cluster.peer(1)): Promise<RawResponse> =>
  send(`${peer.runFile.gateway}${path}`, { headers })
const publish = async (...args: string[]): Promise<string> =>
  /\/ipns\/(\w+)/u.exec(await cluster.peer(1).must('publish', ...args))?.[1] ?? ''

async function addSite(name: string, text: string, flags: string[] = [], peer = cluster.peer(1)): Promise<string> {
  const folder = join(cluster.directory, name)
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'index.html'), text)
  await peer.must('add', folder, ...flags)
  const [newest] = await Array.fromAsync(client(peer).requests({ name }))
  return String(newest?.cid)
}

function untilSigned(cid: string, peer?: SpawnedPeer): Promise<PublicationStatus> {
  const find = async () =>
    (await Array.fromAsync(client(peer).publications())).find(({ value }) => value === `/ipfs/${cid}`)
  return until(`a record has ${cid}`, find)
}

describe('pinset publish --ipns', () => {
  it.skipIf(!hasKubo).each(['Bitswap', 'HTTP'])('lets a Kubo read a site with one URL, by %s', async (way) => {
    const cid = await addSite(way, `by ${way}`, ['--wait'])
    const key = await publish(way, '--ipns')
    const config = {
      'Routing.DelegatedRouters': [cluster.peer(2).runFile.gateway],
      // The filter keeps only libp2p from loopback.
      ...(way === 'HTTP' ? { 'Swarm.AddrFilters': ['/ip4/127.0.0.0/ipcidr/8'] } : { 'HTTPRetrieval.Enabled': false }),
    }
    await using kubo = await TestKubo.start({ routing: 'auto', config })
    await untilSigned(cid, cluster.peer(2))
    expect(await kubo.call(`cat?arg=/ipns/${key}/index.html&timeout=40s`)).toBe(`by ${way}`)
    const record = new FormData()
    record.append('file', await (await fetch(`${cluster.peer(2).runFile.gateway}/routing/v1/ipns/${key}`)).blob())
    expect(JSON.parse(await kubo.call(`name/inspect?verify=${key}`, record))).toMatchObject({
      Entry: { Sequence: Number((await untilSigned(cid)).sequence), TTL: 60e9 },
      Validation: { Valid: true },
    })
  })

  it('lets another Pinset follow with one URL, which passes the record on, and serves a name after its expiry', async () => {
    await addSite('docs', 'read me')
    const key = await publish('docs', '--ipns')
    await using outside = await SpawnedCluster.of(1)
    const peer = outside.peer(1)
    await peer.stop()
    await peer.start({ PINSET_IPFS_ROUTING: cluster.peer(1).runFile.gateway ?? '' })
    await until('the follow begins', () => client(peer).addFollow({ name: 'copy', source: `/ipns/${key}` }))
    await until('the following peer serves', async () => (await visit(`/ipns/${key}/`, {}, peer)).text === 'read me')
    const { text } = await visit(`/routing/v1/ipns/${key}`)
    expect(await visit(`/ipns/${key}?format=ipns-record`, {}, peer)).toMatchObject({ status: 200, text })

    using server = await startRecordServer()
    const brief = await createNameKey()
    const hasRecord = async () => (await visit(`/routing/v1/ipns/${brief.name}`, {}, peer)).status === 200
    const signFor = async (ms: number): Promise<void> => {
      const expires = new Date(Date.now() + ms).toISOString()
      server.records.set(brief.name, await brief.sign(`/ipfs/${inlineCidOf('brief')}`, 1, { expires }))
      await client(peer).addFollow({ name: 'brief', source: `${server.url}/ipns/${brief.name}` })
    }
    await until('the record is passed on', async () => (await hasRecord()) || (await signFor(3000), false), {
      pauseMs: 1000,
    })
    await until('the record has expired', async () => !(await hasRecord()))
    await until('the name is readable', async () => (await visit(`/ipns/${brief.name}`, {}, peer)).text === 'brief')
    await signFor(3_600_000)
    await until('the renewed record is passed on', hasRecord)
  })

  it('serves keys and domains as paths and as subdomains, which no cache keeps', async () => {
    const cid = await addSite('shop', 'buy', ['--wait'])
    const key = await publish('shop', '--ipns', '--domain', 'my-shop.example')
    for (const [name, label] of [
      [key, key],
      ['my-shop.example', 'my--shop-example'],
    ]) {
      const page = await visit(`/ipns/${name}/`)
      expect(page).toMatchObject({ text: 'buy', headers: { 'cache-control': 'no-cache' } })
      expect(page.headers['content-security-policy']).toContain('sandbox')
      expect((await visit(`/ipns/${name}`)).headers.location).toBe(`/ipns/${name}/`)
      const host = `${label}.ipns.localhost`
      expect((await visit(`/ipns/${name}/a?b`, { host: 'localhost' })).headers.location).toBe(`http://${host}/a?b`)
      expect(await visit('/', { host })).toMatchObject({ text: 'buy', headers: { 'cache-control': 'no-cache' } })
      for (const path of [`/ipfs/${cid}/`, `/ipns/${key}/`, `/routing/v1/ipns/${key}`]) {
        expect((await visit(path, { host })).status, path).toBe(404)
      }
    }
    expect((await visit('/ipns/other.example/')).status).toBe(404)
    await client().changeDenyRules({ rules: [`/ipns/${key}`] })
    expect((await visit(`/ipns/${key}/`)).status).toBe(410)
    expect((await visit(`/routing/v1/ipns/${key}`)).status).toBe(404)
  })

  it('names the proxy as the provider, and no private address behind it', async () => {
    const cid = await addSite('open', 'for all', ['--public'])
    const proxy = { host: 'gw.example.org', 'x-forwarded-proto': 'https', 'x-forwarded-for': '203.0.113.9' }
    const { text } = await visit(`/routing/v1/providers/${cid}`, proxy)
    const { Providers } = JSON.parse(text) as { Providers: { ID: string }[] }
    expect(Providers).toMatchObject([{ Addrs: ['/dns/gw.example.org/tcp/443/tls/http'] }])
    const peers = await visit(`/routing/v1/peers/${Providers[0]?.ID}`, proxy, cluster.peer(2))
    expect(JSON.parse(peers.text)).toEqual({ Peers: Providers })
    expect((await visit(`/routing/v1/providers/${cid}`, { ...proxy, host: 'localhost' })).text).not.toContain('bitswap')
  })

  it('never publishes a private version, and reports it', async () => {
    const first = await addSite('diary', 'harmless', ['--wait'])
    const key = await publish('diary', '--ipns')
    const secret = await addSite('diary', 'very secret', ['--private', '--wait'])
    for (const path of [`/ipns/${key}/`, `/routing/v1/ipns/${key}`]) expect((await visit(path)).status).toBe(404)
    for (const cid of [secret, cidOf('unknown')]) {
      expect(await visit(`/routing/v1/providers/${cid}`)).toMatchObject({ status: 200, text: '{"Providers":[]}' })
    }
    const peer = await cluster.follower()
    const problem = `${key}, but it serves nothing, because version 2 is private`
    await until('an alert', async () => (await (await peer.fetch('/health/alerts')).text()).includes(problem))
    expect(await peer.must('cluster', 'status')).toContain(problem)
    expect(await untilSigned(first)).toMatchObject({ ipnsName: key })
  })

  it('gives keys only to administrators, and deletes none by mistake', async () => {
    const peer = cluster.peer(1)
    const cid = await addSite('keys', 'of keys', ['--wait'])
    const key = await publish('keys', '--ipns')
    const { sequence } = await untilSigned(cid)
    const privateKey = await client().exportKey(key)
    for (const scope of ['read', 'pin']) {
      const token = (await peer.must('users', 'add', `may-${scope}`, '--scope', scope)).trim()
      const user = createClient({ url: peer.runFile.api, token })
      await expect(user.exportKey(key)).rejects.toThrow('admin')
      const listed = await peer.fetch('/publications', { headers: { authorization: `Bearer ${token}` } })
      expect(listed.status).toBe(scope === 'read' ? 200 : 403)
    }
    for (const path of ['/cluster', '/publications', '/state']) {
      expect(await (await peer.fetch(path)).text()).not.toContain(privateKey)
    }
    await addSite('other', 'another name')
    await expect(client().addPublication({ name: 'other', privateKey })).rejects.toThrow('publishes another name')
    await expect(client().addPublication({ name: 'other', privateKey: 'AAAA' })).rejects.toThrow('ipfs key export')
    expect(await Array.fromAsync(client().requests({ name: 'other' }))).toMatchObject([{ visibility: 'private' }])

    const file = join(cluster.directory, 'keys.key')
    expect(await peer.must('publish', 'keys', '--ipns', '--export-key', `${file}.1`)).toContain(
      `_dnslink TXT "dnslink=/ipns/${key}"`,
    )
    await peer.must('publish', 'keys', '--export-key', `${file}.2`)
    for (const at of [1, 2]) expect(readFileSync(`${file}.${at}`, 'base64')).toBe(privateKey)
    expect((await peer.cli('unpublish', 'keys', '--ipns')).stderr).toContain('--export-key')
    expect((await peer.cli('unpublish', 'keys', '--export-key', cluster.directory)).stderr).toContain('cannot save')
    await peer.must('unpublish', 'keys', '--ipns', '--export-key', file)
    expect([readFileSync(file, 'base64'), statSync(file).mode & 0o077]).toEqual([privateKey, 0])
    expect((await visit(`/routing/v1/ipns/${key}`)).status).toBe(404)
    expect(await publish('keys', '--ipns', '--key', file)).toBe(key)
    expect(BigInt((await untilSigned(cid)).sequence)).toBeGreaterThan(BigInt(sequence))
    expect(cluster.peers.map(({ log }) => log).join()).not.toContain(privateKey)
  })

  it('signs higher sequence numbers after the loss of the leader', async () => {
    const first = await addSite('news', 'Monday', ['--wait'])
    const key = await publish('news', '--ipns')
    const before = await untilSigned(first)
    const old = await cluster.leader()
    await old.kill()
    const peer = await cluster.follower(cluster.peers.filter((each) => each !== old))
    const second = await addSite('news', 'Tuesday', [], peer)
    const after = await untilSigned(second, peer)
    expect(BigInt(after.sequence)).toBeGreaterThan(BigInt(before.sequence))
    await old.start()
    expect(await untilSigned(second, old)).toMatchObject({ ipnsName: key, sequence: after.sequence })
    await cluster.agree()
  })

  it('publishes the list of pins beside a pin with the same name', async () => {
    const peer = cluster.peer(1)
    await addSite('pinset-list', 'mine')
    expect(await peer.must('publish', '--pinset')).toMatch(
      /pinset follow http:\/\/127\.0\.0\.1:\d+\/ipns\/k51\w+ --name list-\w+/u,
    )
    await peer.must('unpublish', '--pinset', '--delete-key')
    expect(await peer.must('publish')).not.toContain('pinset-list')
  })
})
