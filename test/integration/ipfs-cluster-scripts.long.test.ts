/** Scripts for IPFS Cluster: each option has its effect, or the call is refused. Each test has its own content. */
import { randomUUID } from 'node:crypto'
import { afterAll, describe, expect, it } from 'vitest'

import { cidText, json, lines, multipart, send, startCluster, type UserName } from '../support/peers/index.ts'

const cluster = await startCluster(2)
afterAll(() => cluster.stop())
const [peer] = cluster.peers

/** `ipfs-cluster-ctl` 1.1 sends these options if the user gives none. The first of two equal options counts. */
const USUAL = 'mode=recursive&name=&replication-max=0&replication-min=0&shard-size=0&user-allocations='
const NEVER = '0001-01-01T00:00:00Z'
const SOON = new Date(Date.now() + 3_600_000).toISOString()

/** Each option, and the fields that the pin has with it. */
const WEAKER = [
  ['an expiry', `expire-at=${SOON}`, { expire_at: SOON }],
  ['a lower factor', 'replication-min=1&replication-max=1', { replication_factor_min: 1, replication_factor_max: 1 }],
] as const
const STRONGEST = { expire_at: NEVER, replication_factor_max: -1, mode: 'recursive' }

/** @returns the error of the upload, if any. */
async function add(text: string, query = '', user: UserName = 'alice'): Promise<string | undefined> {
  const file = multipart([{ path: 'file', content: text }])
  const response = await peer.ask(user, `POST /add?${query}&cid-version=1&${USUAL}`, file)
  return response.status === 200 ? response.trailers['x-stream-error'] || undefined : String(json(response)['message'])
}

async function pin(text: string, query = '', user: UserName = 'alice'): ReturnType<typeof send> {
  return await peer.ask(user, `POST /pins/ipfs/${await cidText(text)}?${query}&${USUAL}`)
}

async function pinOf(text: string): Promise<unknown> {
  return json(await peer.ask('root', `GET /allocations/${await cidText(text)}`))
}

async function namesOf(text: string): Promise<unknown[]> {
  return lines(await peer.ask('root', `GET /requests?cid=${await cidText(text)}`)).map(({ name }) => name)
}

describe.each(WEAKER)('%s', (_title, option, effect) => {
  it.each([
    ['a name', 'no name', true, false],
    ['a name', 'the same name', true, true],
    ['no name', 'a name', false, true],
    ['no name', 'no name', false, false],
  ])('changes a pin with %s, in a pin with %s', async (_before, _after, hadName, hasName) => {
    for (const create of [add, pin]) {
      const name = randomUUID()
      await create(name, `name=${hadName ? name : ''}`)

      expect(json(await pin(name, `name=${hasName ? name : ''}&${option}`))).toMatchObject(effect)
      expect(await pinOf(name)).toMatchObject(effect)
      expect(await namesOf(name)).toEqual([hadName || hasName ? name : ''])
    }
  })

  it.each([true, false])('changes an older pin of a name, and no other; with the name: %s', async (hasName) => {
    const name = randomUUID()
    for (const day of '12') await add(name + day, `name=${name}&meta-day=${day}`)

    await pin(`${name}1`, `name=${hasName ? name : ''}&${option}`)
    expect(await pinOf(`${name}1`)).toMatchObject({ ...effect, name })
    expect(await pinOf(`${name}2`)).toMatchObject(STRONGEST)
  })

  it.each([true, false])('changes the pin of content that is added again; with a name: %s', async (hasName) => {
    const text = randomUUID()
    const name = hasName ? text : ''
    await add(text, `name=${name}`)

    expect(await add(text, `name=${name}&${option}`)).toBeUndefined()
    expect(await pinOf(text)).toMatchObject({ ...effect, visibility: 'private' })
  })

  it('is refused in an upload without the name that keeps its content', async () => {
    const name = randomUUID()
    await add(name, `name=${name}`)

    expect(await add(name, option)).toContain(`the name "${name}" keeps`)
    expect(await pinOf(name)).toMatchObject(STRONGEST)
  })

  it.each([
    ['two names', ['name=a', 'name=b']],
    ['a name with settings', ['keep=3&name=c']],
  ])('is refused in a pin without a name, if the content has %s', async (_names, queries) => {
    const text = randomUUID()
    for (const query of queries) await add(text, query + text)

    expect(await pin(text, option)).toMatchObject({ status: 409, text: expect.stringContaining('no effect') })
    expect(await pinOf(text)).toMatchObject(STRONGEST)
    expect(await namesOf(text)).toHaveLength(queries.length)
  })

  it('takes nothing from another name or owner', async () => {
    const [ofName, ofOwner] = [randomUUID(), randomUUID()]
    await add(ofName, `name=${ofName}`)
    await add(ofOwner, '', 'bob')

    expect((await pin(ofName, `name=other&${option}`)).status).toBe(200)
    for (const user of ['alice', 'root'] as const) expect(json(await pin(ofOwner, option, user))).toMatchObject(effect)
    for (const text of [ofName, ofOwner]) expect(await pinOf(text)).toMatchObject(STRONGEST)
  })

  it.each([true, false])('is refused for a token that only adds; the pin has a name: %s', async (hadName) => {
    const text = randomUUID()
    await add(text, `name=${hadName ? text : ''}`)

    for (const name of hadName ? ['', text] : ['', 'other']) {
      expect(await add(text, `name=${name}&${option}`, 'ci')).toContain('no effect')
      expect((await pin(text, `name=${name}&${option}`, 'ci')).status).toBeOneOf([403, 409])
    }
    expect(await pinOf(text)).toMatchObject(STRONGEST)
  })
})

describe('a script', () => {
  it('cannot make a recursive pin direct, with or without a name', async () => {
    const [named, unnamed] = [randomUUID(), randomUUID()]
    await add(named, `name=${named}`)
    await add(unnamed)

    expect((await pin(named, 'mode=direct')).status).toBe(409)
    expect((await pin(unnamed, `name=${unnamed}&mode=direct`)).status).toBe(409)
    for (const text of [named, unnamed]) expect(await pinOf(text)).toMatchObject(STRONGEST)
  })

  it('loses no copy when it gives a name and an expiry', async () => {
    const name = randomUUID()
    await pin(name, `name=${name}&replication=1`)
    await pin(name, 'replication=2')

    await pin(name, `name=${name}&expire-at=${SOON}`)
    expect(await pinOf(name)).toMatchObject({ expire_at: SOON, replication_factor_min: 2 })
  })

  it('loses no copy of the newest version when it updates an older one with an expiry', async () => {
    const name = randomUUID()
    for (const copies of '12') await add(name + copies, `name=${name}&replication=${copies}`)

    const response = await pin(`${name}2`, `pin-update=${await cidText(`${name}1`)}&expire-at=${SOON}`)
    expect(await pinOf(`${name}2`)).toMatchObject({ expire_at: NEVER, replication_factor_min: 2 })
    expect(response).toMatchObject({ status: 409, text: expect.stringContaining('no effect') })
  })

  it.each(Object.entries({ add, pin }))(
    'gives the options of an upload to no later %s of its name',
    async (_call, next) => {
      const name = randomUUID()
      await add(`${name}1`, `name=${name}&replication-min=1&replication-max=1&meta-day=1`)

      await next(`${name}2`, `name=${name}`)
      expect(await pinOf(`${name}2`)).toMatchObject({ ...STRONGEST, metadata: null })
      await expect.poll(async () => peer.must(['status', await cidText(`${name}1`)])).toMatch(/pinned/iu)
    },
  )

  it.each([
    'no-pin=true&expire-in=1h',
    'no-pin=true&meta-day=1',
    'no-pin=true&name=a',
    'no-pin=true&keep=1',
    'no-pin=true&if-newest=none',
    'no-pin=true&replication-min=2',
    'no-pin=true&shard=true',
    'no-pin=true&pin-update=bafkqaaa',
    'no-pin=true&origins=https://gateway.example',
    `no-pin=true&user-allocations=${peer.peerId}`,
    'replication=1&replication-min=2',
    'no-pin=true&visibility=public',
    'expire-in=1h&expire-at=2100-01-01T00:00:00Z',
  ])('is refused with %s', async (query) => {
    expect(await add(randomUUID(), query)).toMatch(/needs a pin|not both/u)
  })

  it('can add without a pin, with the options that its client always sends', async () => {
    expect(await add(randomUUID(), 'no-pin=true&shard=false&shard-size=104857600&local=false')).toBeUndefined()
  })

  it('cannot update a pin with a list', async () => {
    const response = await peer.ask('alice', 'POST /pins?pin-update=bafkqaaa', { body: `${await cidText('listed')}\n` })
    expect(response).toMatchObject({ status: 400, text: expect.stringContaining('not for a list') })
  })

  it('finds the word "unauthorized" in a 401, and gets it for `ipfs gc` without credentials', async () => {
    const wrong = { authorization: `Basic ${btoa('alice:wrong')}` }
    for (const headers of [{}, wrong]) {
      const response = await send(`${peer.urls.api}/ipfs/gc?local=false`, { method: 'POST', headers })
      expect(json(response)).toEqual({ code: 401, message: expect.stringMatching(/^unauthorized: .*password/u) })
    }
  })
})
