/** Names and versions. `test/end-to-end/versions.full.test.ts` has the leader that removes old versions. */
import { DEFAULT_PIN_OPTIONS, type PinRequest } from '@pinset/interface'
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'

import {
  cidOf,
  cidText,
  json,
  lines,
  multipart,
  type RawResponse,
  send,
  startPeer,
} from '../../../test/support/peers/index.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'

const shared = await shareCluster(3)
const { cluster, url, get, post, remove } = shared
const [A, B, C] = [await cidText('A'), await cidText('B'), await cidText('C')]

// A replaced version stays until its successor is complete, so the tests can see it wait.
beforeEach(shared.stallPins)

type Line = Record<string, unknown>

const upload = (content: string, query: string, headers = {}): Promise<RawResponse> => {
  const request = multipart([{ path: 'file', content }])
  return send(`${url}/add?cid-version=1&${query}`, { ...request, headers: { ...request.headers, ...headers } })
}
const add = async (content: string, query = ''): Promise<Line | undefined> =>
  lines(await upload(content, `name=site&${query}`))[0]
/** The oldest first. */
const versions = async (query = 'name=site'): Promise<Line[]> => lines(await get(`/requests?${query}`)).toReversed()
const column = async (name: string, query?: string): Promise<unknown[]> =>
  (await versions(query)).map((line) => line[name])
const leaving = async (): Promise<unknown[]> =>
  (await versions()).flatMap(({ successor, version }) => (successor === null ? [] : [version]))
const store = async (content: string, request: Partial<PinRequest>): Promise<unknown> =>
  cluster.pin({ ...DEFAULT_PIN_OPTIONS, name: 'site', cid: await cidOf(content), ...request }, { isNew: false })

async function login(name: string, scope: 'pin' | 'add', owner = name): Promise<Record<string, string>> {
  return { authorization: `Bearer ${await shared.addUser(name, scope, { owner })}` }
}

describe('a new version', () => {
  it('is the newest one, also with old content and after the clock went back', async () => {
    await using peer = await startPeer()
    onTestFinished(() => void vi.useRealTimers())
    for (const content of 'ABA') {
      await peer.ask('root', 'POST /add?cid-version=1&name=site', multipart([{ path: 'file', content }]))
      vi.setSystemTime(Date.now() - 60_000)
    }

    const newestFirst = lines(await peer.ask('root', 'GET /requests?name=site'))
    expect(newestFirst).toMatchObject([A, B, A].map((cid, at) => ({ cid, version: 3 - at })))
  })

  it('is not added twice', async () => {
    const first = await add('A', 'if-newest=none')
    expect(await add('A', 'if-newest=none')).toEqual({ ...first, unchanged: true, was_pinned: true })
    expect(await column('id')).toEqual([first?.['request_id']])
  })

  it('leaves the other names of its content alone', async () => {
    for (const name of ['production', 'preview']) await upload('A', `name=${name}`)
    expect(await column('name', `cid=${A}`)).toEqual(['production', 'preview'])
  })

  it('inherits the options that are not given, except the expiry', async () => {
    await add('A', 'replication=2&meta-a=b&visibility=public&keep=5&source=nas:/site&expire-in=1h&partial=true')
    await add('B', 'replication-min=0&replication-max=0')
    await post(`/pins/${C}?pin-update=${B}&replication-min=3`)
    const same = { metadata: { a: 'b' }, name_visibility: 'public', keep: 5, source: 'nas:/site', partial: false }
    // The pin by CID is public only when its content has come from outside.
    expect(await column('visibility')).toEqual(['public', 'public', undefined])
    expect((await versions()).slice(1)).toMatchObject(
      [2, 3].map((copies) => ({ ...same, replication_factor_max: copies, expire_at: '0001-01-01T00:00:00Z' })),
    )
  })

  it('is private by default, also if the content or the name is public only because it came from outside', async () => {
    await post(`/pins/${A}?name=other&visibility=public`)
    await post(`/pins/${await cidText('from outside')}?name=site`)
    await add('A')
    expect(await column('visibility')).toEqual([undefined, 'private'])
  })

  it('of a name with settings never weakens a pin', async () => {
    const query = 'name=site&keep=1'
    await upload('A', `${query}&replication=-1&meta-a=b`)
    for (const weaker of ['replication=1', 'replication=1&expire-in=1h', 'expire-in=2h']) {
      await upload('A', `${query}&${weaker}`)
    }
    const pin = { replication_factor_min: -1, metadata: { a: 'b' }, expire_at: '0001-01-01T00:00:00Z' }
    expect(json(await get(`/allocations/${A}`))).toMatchObject(pin)
    expect(await versions(`cid=${A}`)).toContainEqual(expect.objectContaining({ ...pin, successor: null }))
  })

  it('is refused if the newest version is not the expected one', async () => {
    await add('A')
    for (const expected of ['none', C]) {
      const { status, headers, text } = await post(`/pins/${B}?name=site&if-newest=${expected}`)
      expect([status, headers['x-pinset-error']]).toEqual([409, 'ERR_CONFLICT'])
      expect(text).toContain(`the newest version is ${A}`)
    }
    expect((await post(`/pins/${B}?name=site&if-newest=${A}`)).headers['x-pinset-version']).toBe('2')
    expect((await post(`/pins/${B}?if-newest=none`)).status).toBe(400)
  })

  it('follows versions without a number, and a change of options changes no order', async () => {
    await store('A', { createdMs: 1 })
    await store('B', { createdMs: 2 })
    expect(await add('C')).toMatchObject({ version: 3 })
    expect((await post(`/requests/${String((await column('id'))[0])}?replication=1`)).status).toBe(200)
    expect(await column('cid')).toEqual([A, B, C])
  })

  it('has a number that clients can read, whatever number an import has brought', async () => {
    await store('A', { createdMs: 1, version: Number.MAX_SAFE_INTEGER })
    await store('B', { createdMs: 2 })
    await add('C')
    expect((await column('version')).map(Number.isSafeInteger)).toEqual([true, true, true])
  })

  it('has the right number in a name with very many versions', async () => {
    const texts = Array.from({ length: 1100 }, (_, at) => `version ${at + 1}`)
    await shared.pinAll(texts, (at) => ({ name: 'site', createdMs: at + 1, version: at === 6 ? 50 : 0 }))
    await store('A', { name: 'zoo' })
    expect(await add('B')).toMatchObject({ version: 1144 })
    const numbers = await column('version', '')
    expect([numbers.length, ...numbers.slice(0, 2), ...numbers.slice(-3)]).toEqual([1102, 1, 1, 1142, 1143, 1144])
    expect(numbers.slice(6, 9)).toEqual([6, 50, 51])
  })
})

describe('retention', () => {
  it('keeps the newest complete versions, and the partial ones after them', async () => {
    await add('1', 'keep=2')
    for (const content of '2345') await add(content, `partial=${content === '2' || content === '4'}`)
    await add('6', 'partial=true')
    expect(await leaving()).toEqual([1, 2])
    const ids = await column('id')
    expect((await column('successor')).slice(0, 2)).toEqual([ids[4], ids[4]])
  })

  it('does not replace a version by one that expires earlier, or keeps only the first block', async () => {
    await add('A', 'keep=1')
    await add('B', 'expire-in=1h')
    await post(`/pins/${C}?name=site&mode=direct`)
    expect(await leaving()).toEqual([])
    await add('D', 'expire-in=2h')
    expect(await leaving()).toEqual([2])
  })

  it('replaces a version only by later ones', async () => {
    for (const [at, createdMs] of [1, 2, 3, 3].entries()) await store(`${at}`, { createdMs })
    expect(lines(await post('/names/prune?name=site&keep=3'))).toMatchObject([{ version: 1 }])
    await post('/names/prune?name=site')
    expect(await leaving()).toEqual([1, 2])
  })

  it.each([
    ['change', 0, []],
    ['change', 3, [1]],
    ['upload', 0, []],
    ['upload', 4, [1]],
  ])('keeps the versions that still wait when a %s sets keep=%i', async (kind, keep, expected) => {
    for (const content of '123') await add(content)
    const id = String((await add('4', 'keep=1'))?.['request_id'])
    expect(await leaving()).toEqual([1, 2, 3])
    await (kind === 'change' ? post(`/requests/${id}?keep=${keep}`) : add('5', `keep=${keep}`))
    await expect.poll(leaving, { timeout: 20_000 }).toEqual(expected)
  })

  it('does not count a version that waits for its removal', async () => {
    const [first, second] = [await add('A'), await add('B')]
    await remove(`/requests/${String(second?.['request_id'])}?successor=${String(first?.['request_id'])}`)
    await post('/names/prune?name=site')
    expect(await leaving()).toEqual([2])
  })

  it('begins when the newest version gets `keep`, but not in a dry run', async () => {
    await add('A')
    const newest = await add('B')
    expect(lines(await post('/names/prune?name=site&dry-run=true'))).toMatchObject([{ cid: A }])
    expect(await leaving()).toEqual([])
    expect(json(await post(`/requests/${String(newest?.['request_id'])}?keep=1`))).toMatchObject({
      version: 2,
      keep: 1,
    })
    expect(await leaving()).toEqual([1])
    expect((await post('/names/prune?name=other')).status).toBe(404)
  })
})

describe('the list of names', () => {
  const names = async (query = '', headers = {}): Promise<unknown[]> =>
    lines(await send(`${url}/names?${query}`, { headers })).map(({ owner, name, versions: count, cid }) => [
      `${String(owner)}/${String(name)}`,
      count,
      cid,
    ])
  const ALL = [
    ['alice/a/b', 1, B],
    ['/site', 2, B],
    ['alice/site', 1, A],
    ['/', 1, C],
  ]
  const fill = async (): Promise<void> => {
    for (const content of 'AB') await add(content)
    await store('A', { owner: 'alice' })
    await store('B', { owner: 'alice', name: 'a/b' })
    await store('C', { name: '' })
  }

  it('has one line for each name of each owner, and continues after any line', async () => {
    await fill()
    expect(await names()).toEqual(ALL)
    for (const [at, after] of ['alice/a/b', '/site', 'alice/site', C].entries()) {
      expect(await names(`limit=2&after-name=${after}`)).toEqual(ALL.slice(at + 1, at + 3))
    }
    expect(await names('after-name=/removed')).toEqual(ALL.slice(1))
  })

  it('finds names by a part, and by the CID of an old version', async () => {
    await fill()
    expect(await names('search=SIT')).toEqual(ALL.slice(1, 3))
    expect(await names(`search=${C.slice(0, 12)}`)).toEqual(ALL.slice(3))
    expect(await names(`cids=${A}`)).toEqual([['/site', 1, A], ALL[2]])
    expect((await get(`/names?cids=${A}&search=site`)).status).toBe(400)
  })

  it('shows a user only the own names', async () => {
    await fill()
    const alice = await login('alice', 'pin')
    expect(await names('', alice)).toEqual([ALL[0], ALL[2]])
    expect(await names('after-name=/b', alice)).toEqual([ALL[2]])
    expect(await names(`cids=${B},${C}`, alice)).toEqual([ALL[0]])
  })
})

describe('a rollback', () => {
  it('adds the last complete version with other content, or the given one', async () => {
    for (const [content, query] of [['A'], ['B', 'partial=true'], ['C']] as const) await add(content, query)
    expect(json(await post('/names/rollback?name=site'))).toMatchObject({ cid: A, version: 4 })
    for (const _ of [1, 2]) {
      expect(json(await post('/names/rollback?name=site&version=2'))).toMatchObject({ version: 5, partial: true })
    }
    expect((await post(`/names/rollback?name=site&version=3&if-newest=${A}`)).status).toBe(409)
    expect((await post('/names/rollback?name=site&version=9')).status).toBe(404)
    expect(await column('cid')).toEqual([A, B, C, A, B])
  })
})

describe('requests', () => {
  it('are listed by name and owner, and those without a name last', async () => {
    for (const query of ['', 'name=b', 'name=a&owner=zoe', 'name=a']) await post(`/pins/${A}?${query}`)
    const listed = async (query: string): Promise<string[]> =>
      lines(await get(`/requests?${query}`)).map(({ name, owner }) => `${String(name)}:${String(owner)}`)
    for (const query of ['', `cid=${A}`]) expect(await listed(query)).toEqual(['a:', 'a:zoe', 'b:', ':'])
    expect(await listed('owner=local')).toEqual(['a:', 'b:', ':'])
    expect(await listed('name=a&limit=1')).toEqual(['a:'])
    expect(shared.openViews()).toBe(0)
  })

  it('keep their id and their other options in a change', async () => {
    await add('A', 'replication=2&meta-a=b&expire-in=1h')
    const [before] = await versions()
    const never = '0001-01-01T00:00:00Z'
    const after = json(await post(`/requests/${String(before?.['id'])}?replication-min=1&expire-at=${never}`))
    expect(after).toEqual({ ...before, replication_factor_min: 1, expire_at: never })
  })

  it('all become private with their CID', async () => {
    for (const query of ['name=a', 'name=b&owner=zoe']) await post(`/pins/${A}?${query}&visibility=public`)
    expect(json(await post(`/pins/${A}/visibility?visibility=private`))).toMatchObject({ visibility: 'private' })
    expect(await column('name', '')).toEqual(['b', 'a'])
  })

  it('of another owner cannot be seen, changed or removed', async () => {
    const id = String((await add('A', 'owner=alice'))?.['request_id'])
    const headers = await login('bob', 'pin')
    const own = String(lines(await upload('B', 'name=mine', headers))[0]?.['request_id'])
    const calls = {
      'GET /requests?name=site': 204,
      'GET /requests?owner=alice': 403,
      [`POST /requests/${id}?keep=1`]: 404,
      [`DELETE /requests/${id}`]: 404,
      [`DELETE /requests/${own}?successor=${id}`]: 409,
      [`DELETE /pins/${A}`]: 404,
      [`POST /pins/${C}?pin-update=${A}`]: 404,
      'POST /names/prune?name=site': 404,
      'POST /names/rollback?name=site&owner=alice': 403,
    }
    for (const [line, status] of Object.entries(calls)) {
      const [method = '', path = ''] = line.split(' ')
      expect((await send(`${url}${path}`, { method, headers })).status, line).toBe(status)
    }
  })

  it('keep their retention and visibility against a token that only adds', async () => {
    await add('A', 'owner=alice&visibility=public')
    const headers = await login('ci', 'add', 'alice')
    await upload('B', 'name=site&keep=1', headers)
    await upload('A', 'name=site&visibility=private', headers)
    expect((await versions())[0]).toMatchObject({ cid: A, visibility: 'public', successor: null })
    expect(await column('keep')).not.toContain(1)
  })
})
