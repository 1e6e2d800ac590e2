/** Three real peers follow a name of a Kubo, a list on a web server, and another Pinset. */
import { createClient, type FollowStatus, type ListedRequest, type PinsetClient } from '@pinset/client'
import { randomBytes } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { serve } from '../../packages/sources/test/web-server.ts'
import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { cidOf, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

let cluster: SpawnedCluster

beforeAll(async () => {
  cluster = await SpawnedCluster.of(3)
})
afterAll(async () => {
  await cluster[Symbol.asyncDispose]()
})

const running = (): SpawnedPeer[] => cluster.peers.filter(({ isReady }) => isReady)
const client = (peer = running()[0] ?? cluster.peer(1)): PinsetClient => peer.client
const requests = (filters: { name?: string; owner: string }): Promise<ListedRequest[]> =>
  Array.fromAsync(client().requests({ ...filters, consistency: 'linearizable' }))

async function untilFollow(name: string, isReached: (follow: FollowStatus) => boolean): Promise<FollowStatus> {
  return await until(`all peers show the result of ${name}`, async () => {
    const lists = await Promise.all(running().map((peer) => Array.fromAsync(client(peer).follows())))
    const follows = lists.map((list) => list.find((each) => each.name === name))
    if (follows.every((each) => each !== undefined && isReached(each))) return follows[0]
    throw new Error(JSON.stringify(follows))
  })
}

/** Waits for a successful poll that has begun after this call. */
async function untilPolled(name: string): Promise<void> {
  for (let poll = 0, sinceMs = Date.now(); poll < 2; poll += 1, sinceMs = Date.now()) {
    await untilFollow(name, ({ lastSuccessMs }) => (lastSuccessMs ?? 0) > sinceMs)
  }
}

async function expectQuietPolls(name: string, filters: Parameters<typeof requests>[0]): Promise<void> {
  await until('the sizes are in the log', async () => (await requests(filters)).every(({ bytes }) => bytes !== null))
  await untilPolled(name)
  const { appliedIndex } = await cluster.agree(running())
  await untilPolled(name)
  expect((await cluster.agree(running())).appliedIndex).toBe(appliedIndex)
}

describe('pinset follow', () => {
  it.skipIf(!hasKubo)('moves with a name through an outage and a change of the leader, and never back', async () => {
    await using kubo = await TestKubo.start()
    const key = (await kubo.run('key', 'gen', 'site')).trim()
    const gateway = await kubo.gateway()
    const publish = async (text: string): Promise<{ cid: string; record: Uint8Array }> => {
      writeFileSync(join(cluster.directory, 'page'), text)
      const cid = (await kubo.run('add', '-Q', join(cluster.directory, 'page'))).trim()
      await kubo.run('name', 'publish', '--key=site', '--allow-offline', '--offline', cid)
      const response = await fetch(`${await kubo.url()}/api/v0/name/get?arg=${key}&offline=true`, { method: 'POST' })
      return { cid, record: await response.bytes() }
    }
    const [first, second, empty] = [await publish('one'), await publish('two'), await publish('')]
    let record: Uint8Array | number = first.record
    let hasContent = true
    // A second slow poll with the same problem would get a pause of over a minute. So it waits for the next record.
    const nextRecord = Promise.withResolvers<void>()
    let hasMissedContent = false
    using source = await serve(async ({ pathname, search }, _request, response) => {
      if (pathname.startsWith('/ipfs/')) {
        if (hasContent) return await (await fetch(gateway + pathname + search)).bytes()
        hasMissedContent = true
        return 404
      }
      if (hasMissedContent) await nextRecord.promise
      response.setHeader('content-type', 'application/vnd.ipfs.ipns-record')
      return record
    })
    const site = { name: 'site', owner: 'follow:site' }
    const versions = async (): Promise<string[]> => (await requests(site)).map(({ cid }) => cid.toString())

    await (await cluster.follower()).must('follow', `${source.url}/ipns/${key}`, '--name', 'site', '--every', '1s')
    await untilPolled('site')
    await expectQuietPolls('site', site)
    expect(await cluster.peer(1).must('cat', 'site')).toBe('one')

    hasContent = false
    record = second.record
    await untilFollow('site', ({ problem }) => problem.includes('404'))
    expect(await versions()).toEqual([first.cid])

    record = 502
    nextRecord.resolve()
    const { lastSuccessMs } = await untilFollow('site', ({ problem }) => problem.includes('status 502'))
    const old = await cluster.leader()
    await old.kill()
    record = first.record
    expect(await untilFollow('site', ({ problem }) => problem.includes('is older than'))).toMatchObject({
      lastSuccessMs,
    })
    const peer = await cluster.follower(running())
    expect(await peer.must('cluster', 'status')).toMatch(/site has a problem: .*is older than.*\(last success: 20/u)
    const metrics = await (await peer.fetch('/metrics')).text()
    expect(metrics).toMatch(/pinset_follow_success_time_seconds\{follow="site"\} [1-9]/u)
    expect(metrics).toMatch(/pinset_problem\{feature="follow",subject="site",reason=".*older.*\} 1/u)
    await until('an alert', async () =>
      (await (await peer.fetch('/health/alerts')).text()).includes('site has a problem'),
    )
    await old.start()

    hasContent = true
    record = empty.record
    await untilFollow('site', ({ problem }) => problem.includes('empty'))
    record = Buffer.from(Buffer.from(second.record).toString('latin1').replaceAll(second.cid, first.cid), 'latin1')
    await untilFollow('site', ({ problem }) => problem.includes('sign'))
    expect(await versions()).toEqual([first.cid])

    mkdirSync(join(cluster.directory, 'private'))
    writeFileSync(join(cluster.directory, 'private', 'diary'), 'dear diary')
    await old.must('add', join(cluster.directory, 'private'), '--no-preserve', '--cid-version', '0')
    ;({ record } = await publish('dear diary'))
    await untilFollow('site', ({ problem }) => problem.includes('is private here'))

    const third = await publish('three')
    record = third.record
    await until('only the newest version is left', async () => (await versions()).join() === third.cid)
    await old.must('unfollow', 'site')
    expect(await old.must('cat', 'site')).toBe('three')

    const other = await old.cli('follow', `${source.url}/ipns/${key}/`, '-n', 'site')
    expect(other.stderr).toContain('site has other versions')
  })

  it('keeps what has left a list for a time, and removes nothing for a list that is empty or wrong', async () => {
    const [a, b, absent] = ['bafkqaaly', 'bafkqaalz', cidOf('nobody has this')]
    const token = 'very-secret-token'
    const line = (cid: string, name: string, more = {}): string => `${JSON.stringify({ cid, name, ...more })}\n`
    const harmful = {
      owner: '',
      keep: 1,
      name_settings: { keep: 1 },
      expire_at: new Date(Date.now() + 3_600_000),
      replication_factor_min: 1,
      replication_factor_max: 1,
    }
    let list: string | number = line(a, 'a', harmful) + line(b, 'b') + line(b, 'mine', { owner: 'follow:me' })
    using source = await serve(({ pathname }) => (pathname === '/list' ? list : 404))
    const follow = { name: 'list', source: `${source.url}/list?key=${token}` }
    const owner = 'follow:list'
    const names = async (): Promise<string[]> => (await requests({ owner })).map(({ name }) => name)
    await client().addFollow({ ...follow, token, everyMs: 1000, keepRemovedMs: 1000 })
    await untilPolled('list')
    await expectQuietPolls('list', { owner })
    expect(await requests({ owner })).toMatchObject([
      { name: 'a', keep: 0, expireAtMs: null, replicationFactorMax: -1 },
      { name: 'b' },
    ])

    for (const [response, reason] of [
      ['', 'has no pins'],
      [500, 'status 500'],
      [`${line(a, 'a')}${token}\n`, 'line 2'],
    ] as const) {
      list = response
      await untilFollow('list', ({ problem }) => problem.includes(reason))
      expect(await names()).toEqual(['a', 'b'])
    }
    for (const peer of cluster.peers) {
      const paths = ['/follows', '/cluster', '/metrics', '/health/alerts', '/state']
      const texts = await Promise.all(paths.map(async (path) => await (await peer.fetch(path)).text()))
      expect(texts.join() + peer.log).not.toContain(token)
    }
    const user = await client().addUser({ name: 'anna', scope: 'pin' })
    const anna = createClient({ url: client().url, token: user.token })
    await expect(anna.addFollow(follow)).rejects.toThrow('admin')
    await expect(Array.fromAsync(anna.follows())).rejects.toThrow('only its own pins')
    const alerts = async (init = {}): Promise<string> =>
      await (await cluster.peer(1).fetch('/health/alerts', init)).text()
    await until('an alert', async () => (await alerts()).includes('the follow list'))
    expect(await alerts({ headers: { authorization: `Bearer ${user.token}` } })).not.toContain('follow')
    expect((await client().cluster()).problems).toMatchObject([{ feature: 'follow', subject: 'list' }])
    expect((await anna.cluster()).problems).toBeUndefined()

    // The new version of b has not arrived, so the old one stays.
    list = line(absent, 'b')
    await until('only a is removed', async () => (await names()).join() === 'b,b')

    list = line(absent, 'b') + line(a, 'a', { timestamp: new Date(2020, 0) })
    await untilPolled('list')
    list = line(a, 'a')
    await until('the others are removed', async () => (await requests({ owner })).length === 1)
    await client().rmFollow('list')
    expect(await requests({ owner })).toMatchObject([{ name: 'a', expireAtMs: null }])
  })

  it('copies private content of another Pinset with a token for reading, and only the changes of a new version', async () => {
    await using other = await SpawnedCluster.of(1)
    const home = other.peer(1)
    const folder = join(other.directory, 'album')
    mkdirSync(folder)
    writeFileSync(join(folder, 'film'), randomBytes(12 << 20))
    await home.must('add', folder)
    const { token } = await client(home).addUser({ name: 'box', scope: 'read' })
    let blockBytes = 0
    let lies = false
    using proxy = await serve(async ({ pathname, search }, { headers: { authorization = 'Bearer none' } }) => {
      const response = await home.fetch(pathname + search, {
        headers: { authorization, 'x-forwarded-for': '192.0.2.1' },
      })
      const bytes = await response.bytes()
      if (pathname === '/blocks') blockBytes += bytes.length
      if (pathname === '/blocks' && lies) bytes.reverse()
      return response.ok ? bytes : response.status
    })
    const follow = { name: 'home', source: proxy.url, everyMs: 1000 }
    await expect(client().addFollow({ ...follow, token: 'wrong' })).rejects.toThrow(`${proxy.url} refuses the token`)
    await client().addFollow({ ...follow, token })
    await untilPolled('home')
    await expectQuietPolls('home', { owner: 'follow:home' })

    blockBytes = 0
    lies = true
    writeFileSync(join(folder, 'note'), 'new')
    const cid = (await home.must('add', folder, '--quieter')).trim()
    await untilFollow('home', ({ problem }) => problem.includes('has sent wrong bytes'))
    lies = false
    await until(
      'all peers have it',
      async () => Object.values(await cluster.peer(1).statuses(cid)).join() === 'pinned,pinned,pinned',
    )
    expect(blockBytes).toBeLessThan(50_000)
    await client().rmFollow('home')
    await home.stop()
    expect(await requests({ owner: 'follow:home' })).toMatchObject(
      [2, 1].map((version) => ({ version, visibility: 'private' })),
    )
    await cluster.peer(3).must('get', 'album', '--owner', 'follow:home', '-o', `${folder}-copy`)
    expect(readFileSync(join(`${folder}-copy`, 'film')).equals(readFileSync(join(folder, 'film')))).toBe(true)
  })
})
