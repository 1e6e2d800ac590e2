/** What each scope sees and may do on a real peer. alice and bob pin one CID together. */
import { CID } from 'multiformats/cid'
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { afterAll, describe, expect, it } from 'vitest'

import { json, lines, multipart, startPeer, type UserName } from '../../../test/support/peers/index.ts'
import { createClient } from '../../client/src/index.ts'

const peer = await startPeer()
afterAll(() => peer.stop())
const { cluster, ask, add } = peer
const clientOf = (user: UserName) => createClient({ url: peer.urls.api, token: peer.tokens[user] })
const statusOf = async (user: UserName, line: string): Promise<number> => (await ask(user, line)).status
const WAIT = { timeout: 15_000 }

const { '': shared } = await add('alice', 'name=of-alice&meta-a=1', { 'both.txt': 'both' })
await add('bob', 'name=of-bob&meta-b=2&visibility=public', { 'both.txt': 'both' })
const { '': ofBob, 'b.txt': fileOfBob = '' } = await add('bob', 'name=only-bob', { 'b.txt': 'only bob' })

/** The stored requests for a CID. */
const stored = async (cid: string) => (await cluster.find([CID.parse(cid)])).records[0]?.requests ?? []

describe('a CID that two owners pin', () => {
  it.each([
    ['alice', 'of-alice', { a: '1' }, /bob|"b"/u],
    ['ci', 'of-alice', { a: '1' }, /bob|"b"/u],
    ['bob', 'of-bob', { b: '2' }, /alice|"a"/u],
  ] as const)('shows %s the own name and options', async (user, name, metadata, foreign) => {
    for (const path of [
      `/allocations/${shared}`,
      `/pins/${shared}`,
      `/pins?cids=${shared}`,
      `/requests?cid=${shared}`,
    ]) {
      expect(lines(await ask(user, `GET ${path}`)), path).toMatchObject([{ name, metadata }])
    }
    const lists = ['/allocations', '/pins', '/requests', '/pins?search=of-', `/allocations?name=${name}`]
    const responses = await Promise.all([
      ...lists.map((path) => ask(user, `GET ${path}`)),
      ask(user, `POST /pins/${shared}/recover`),
      ask(user, 'POST /api/v0/pin/ls?names=true'),
      ask(user, 'GET /pins?status=queued,pinning,pinned', { api: 'pinningService' }),
    ])
    for (const { text } of responses) {
      expect(text).toContain(name)
      expect(text).not.toMatch(foreign)
    }
  })

  it('is not found by the name or the metadata of the other owner', async () => {
    for (const query of ['name=of-bob', 'search=bob', 'meta-b=2']) {
      for (const path of ['/allocations', '/pins']) expect(await statusOf('alice', `GET ${path}?${query}`)).toBe(204)
    }
    for (const line of ['GET /requests', `POST /pins/${shared}`, `DELETE /pins/${shared}`]) {
      expect(await statusOf('alice', `${line}?owner=bob`), line).toBe(403)
    }
  })

  it.each(['reader', 'root'] as const)('shows %s both requests, and all content', async (user) => {
    const owners = lines(await ask(user, `GET /requests?cid=${shared}`)).map(({ owner }) => String(owner))
    expect(owners.toSorted()).toEqual(['alice', 'bob'])
    expect((await ask(user, `GET /ipfs/${fileOfBob}`)).text).toBe('only bob')
    expect(await statusOf(user, 'GET /metrics')).toBe(200)
  })

  it('keeps the request of bob whatever alice does with hers', async () => {
    const { '': cid } = await add('bob', 'name=kept', { 'kept.txt': 'kept' })
    const before = await stored(cid)
    for (const line of [
      `POST /pins/${cid}?if-modified-index=0&name=kept&expire-in=1h&mode=direct`,
      `POST /pins/${cid}/visibility?visibility=private`,
      `DELETE /pins/${cid}`,
      `POST /api/v0/pin/add?arg=${cid}`,
      `POST /api/v0/pin/rm?arg=${cid}`,
    ]) {
      expect(await statusOf('alice', line), line).toBe(200)
    }
    expect(await stored(cid)).toEqual(before)
    await ask('bob', `DELETE /pins/${cid}`)
  })

  it.each(['upload', 'pin', 'list'])(
    'does not publish the next version of alice after her %s, if bob has published it',
    async (way) => {
      const files = { 'common.txt': way }
      const { '': common } = await add('bob', 'visibility=public', files)
      if (way === 'upload') await add('alice', `name=${way}`, files)
      else if (way === 'pin') await ask('alice', `POST /pins/${common}?name=${way}`)
      else await ask('alice', `POST /pins?name=${way}`, { body: `${common}\n` })
      const { '': next } = await add('alice', `name=${way}`, { 'secret.txt': way })
      expect(await stored(common)).toHaveLength(2)
      expect(await stored(next)).toMatchObject([{ visibility: 'private' }])
      for (const cid of [common, next]) await ask('root', `DELETE /pins/${cid}`)
    },
  )

  it('stays with the other owner when a list replaces the pins of one', async () => {
    const { '': extra } = await add('bob', 'name=extra', { 'extra.txt': 'extra' })
    const before = await stored(shared)
    const list = (await ask('bob', 'GET /allocations')).text.split('\n').filter((line) => !line.includes(extra))
    const { '': ofAlice } = await add('alice', 'name=stays', { 'stays.txt': 'stays' })
    for (const query of ['replace=true&dry-run=true', 'replace=true']) {
      expect((await ask('bob', `POST /pins?${query}`, { body: list.join('\n') })).text).not.toMatch(/alice|stays/u)
    }
    expect([(await stored(extra)).length, (await stored(ofAlice)).length]).toEqual([0, 1])
    expect(await stored(shared)).toEqual(before)
    await ask('alice', `DELETE /pins/${ofAlice}`)
  })
})

describe('counts', () => {
  it.each(['alice', 'bob', 'reader'] as const)('are those of the pins that %s sees', async (user) => {
    const client = clientOf(user)
    const { length } = lines(await ask(user, 'GET /allocations'))
    expect(json(await ask(user, 'GET /allocations/count'))).toEqual({ count: length })
    expect(await client.copies()).toMatchObject({ total: length })
    expect(await client.verify()).toMatchObject({ pins: length })
    await expect.poll(async () => (await client.id()).pins?.byStatus.pinned, WAIT).toBe(length)
    const pinned: (number | undefined)[] = []
    for await (const { pins } of client.peers()) pinned.push(pins?.byStatus.pinned)
    expect(pinned).toEqual([length])
  })
})

describe('content', () => {
  it('is readable below an own pin, on every API', async () => {
    expect((await ask('bob', `GET /ipfs/${ofBob}/b.txt`)).text).toBe('only bob')
    expect((await ask('bob', `GET /ls/${ofBob}`)).text).toContain('b.txt')
    expect((await ask('bob', `GET /blocks?pin=${ofBob}&cids=${fileOfBob}`)).text).toBe('\0\0\0\bonly bob')
    expect((await ask('bob', `POST /api/v0/cat?arg=/ipfs/${ofBob}/b.txt`)).text).toBe('only bob')
  })

  it('is not readable beside an own pin', async () => {
    expect((await ask('alice', `GET /blocks?pin=${shared}&cids=${fileOfBob}`)).text).toBe('\0\0\0\0')
    for (const query of [`arg=${shared}/both.txt&arg=${fileOfBob}`, `arg=/ipfs/${shared}/../${fileOfBob}`]) {
      const { status, text } = await ask('alice', `POST /api/v0/cat?${query}`)
      expect([status >= 400, text.includes('only bob')]).toEqual([true, false])
    }
    const inBody = multipart([{ path: 'stdin', content: fileOfBob }])
    for (const query of ['', `arg=${shared}/both.txt`]) {
      expect((await ask('alice', `POST /api/v0/cat?${query}`, inBody)).text).toContain('you may read only your own')
    }
    const own = multipart([{ path: 'stdin', content: `${shared}/both.txt` }])
    expect((await ask('alice', `POST /api/v0/cat?arg=${shared}/both.txt`, own)).text).toBe('bothboth')
  })

  it('is only the first block for a direct pin', async () => {
    await ask('alice', `POST /pins/${ofBob}?mode=direct`)
    const paths = [`/ipfs/${ofBob}?format=raw`, `/ipfs/${ofBob}/b.txt`, `/blocks?pin=${ofBob}&cids=${fileOfBob}`]
    expect(await Promise.all(paths.map((path) => statusOf('alice', `GET ${path}`)))).toEqual([200, 404, 404])
    await ask('alice', `DELETE /pins/${ofBob}`)
  })
})

describe('events', () => {
  it.each(['live', 'resumed'])('of a %s stream are about the own pins, with the own names', async (kind) => {
    const after = cluster.clusterStatus().appliedIndex
    const stream = clientOf('alice').events({ after })[Symbol.asyncIterator]()
    if (kind === 'live') await stream.next()
    const { '': foreign } = await add('bob', 'name=bob-1', { 'a.txt': `foreign ${kind}` })
    const { '': cid } = await add('bob', 'name=bob-2', { 'a.txt': `shared ${kind}` })
    await ask('alice', `POST /pins/${cid}?name=mine`)
    await ask('bob', `POST /pins/${cid}?name=bob-3`)
    await ask('alice', `DELETE /pins/${cid}`)
    await ask('alice', `POST /pins/${cid}?name=again`)
    await ask('bob', `POST /pins/${cid}?name=bob-4`)
    for (const each of [foreign, cid]) await ask('root', `DELETE /pins/${each}`)
    const { '': last } = await add('alice', 'name=last', { 'a.txt': `last ${kind}` })
    const changes: unknown[] = []
    for await (const event of { [Symbol.asyncIterator]: () => stream }) {
      expect(JSON.stringify(event)).not.toMatch(new RegExp(`bob|${foreign}`, 'u'))
      if (event.kind === 'unpin') changes.push(`- ${event.name}`)
      if (event.kind === 'pin') changes.push(`${event.isNew ? '+' : '~'} ${event.pin.name}`)
      if (event.kind === 'pin' && event.pin.name === 'last') break
    }
    expect(changes).toEqual(['+ mine', '- mine', '+ again', '- again', '+ last'])
    await ask('alice', `DELETE /pins/${last}`)
  })

  it('tell the status of an own pin with the own name, and no status of other pins', async () => {
    const names: string[] = []
    const pinned: string[] = []
    const follow = async (): Promise<void> => {
      for await (const event of clientOf('alice').events()) {
        if (event.kind === 'status' && names.push(event.name) === 2) return
      }
    }
    const following = follow()
    // The peer reports only the changes after it has begun to follow, so one pin may not be enough.
    const pinMore = async (): Promise<number> => {
      const own = { 'a.txt': `own ${pinned.length}` }
      await add('alice', 'name=mine', own)
      for (const files of [own, { 'a.txt': `foreign ${pinned.length}` }]) {
        pinned.push((await add('bob', 'name=bob', files))[''] ?? '')
      }
      return names.length
    }
    await expect.poll(pinMore, { ...WAIT, interval: 200 }).toBe(2)
    await following
    expect(names).toEqual(['mine', 'mine'])
    for (const each of pinned) await ask('root', `DELETE /pins/${each}`)
  })
})

describe('a token that can only add', () => {
  it('adds versions for its owner, and cannot remove, weaken, publish or read them', async () => {
    const { '': first } = await add('ci', 'name=site', { 'index.html': 'first' })
    const { '': second } = await add('ci', 'name=site', { 'index.html': 'second' })
    const versions = async () => [...(await stored(first)), ...(await stored(second))]
    const before = await versions()
    expect(before.map(({ owner }) => owner)).toEqual(['alice', 'alice'])
    const pin = `POST /pins/${first}?name=site`
    for (const line of [
      `DELETE /pins/${first}`,
      ...['expire-in=1h', 'mode=direct', 'replication=1'].map((each) => `${pin}&${each}`),
      'POST /names/prune?name=site',
      'POST /names/rollback?name=site',
      `POST /api/v0/pin/update?arg=${first}&arg=${shared}`,
      `GET /ipfs/${first}/index.html`,
    ]) {
      expect(await statusOf('ci', line), line).toBe(403)
    }
    expect(await ask('ci', `POST /pins/${first}?name=other&visibility=public`)).toMatchObject({
      status: 409,
      text: expect.stringContaining('can only add'),
    })
    // The scope `read` would show the content of all owners.
    const refused = await fetch(`${peer.urls.api}/ipfs/${first}`, {
      headers: { authorization: `Bearer ${peer.tokens.ci}` },
    })
    expect(await refused.text()).toContain('--scope pin --owner alice')
    expect((await ask('ci', `${pin}&keep=1`)).text).toContain('can only add')
    await expect(add('ci', 'name=site&keep=1', { 'index.html': 'third' })).rejects.toThrow('can only add')
    await add('ci', 'name=site', { 'index.html': 'second' })
    expect(await statusOf('ci', `POST /pins/${second}?name=site`)).toBe(200)
    expect(await versions()).toEqual(before)
    // An old CID becomes a new version, as with an upload.
    expect(await statusOf('ci', pin)).toBe(200)
    expect(await versions()).toEqual(expect.arrayContaining(before))
    for (const cid of [first, second]) expect(await statusOf('alice', `DELETE /pins/${cid}`)).toBe(200)
  })
})

describe('an upload that is larger than the rest of the quota', () => {
  const MIB = 1 << 20
  it.each([
    ['api', '/add'],
    ['ipfsProxy', '/api/v0/add'],
    ['ipfsProxy', '/api/v0/block/put'],
  ] as const)('is refused by %s %s before its end', async (api, path) => {
    await cluster.users.setQuota('ci', { maxBytes: MIB / 4 })
    const { headers, body } = multipart([{ path: 'large', content: 'x'.repeat(MIB) }])
    const authorization = `Bearer ${peer.tokens.ci}`
    const sent = request(`${peer.urls[api]}${path}`, { method: 'POST', headers: { ...headers, authorization } })
    // The upload never ends, because its last boundary is missing.
    sent.on('error', () => {}).write(String(body).slice(0, -100))
    const [response] = (await once(sent, 'response')) as [IncomingMessage]
    const refusal = `${await text(response)}${response.trailers['x-stream-error']}`
    sent.destroy()
    expect(refusal).toMatch(/too large for the quota of alice, which has .* left; remove some pins/u)
    await cluster.users.setQuota('ci', { maxBytes: null })
  })
})
