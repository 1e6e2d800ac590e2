/** A name owns its settings, whichever API writes its next version. Each test has its own names and its own content. */
import type { ListedRequest } from '@pinset/client'
import { cidOf } from '@pinset/dag'
import { randomUUID } from 'node:crypto'
import { afterAll, describe, expect, it } from 'vitest'

import { startCluster, startPeer, type UserName } from '../support/peers/index.ts'

const peer = await startPeer()
afterAll(peer.stop)
const alice = peer.client('alice')
const PATIENT = { timeout: 20_000 }

const cidText = (text: string): string => cidOf(Buffer.from(text), 'raw', 'sha2-256', 1).toString()
/** The newest first. */
const versions = (name: string): Promise<ListedRequest[]> => Array.fromAsync(alice.requests({ name }))
const newest = async (name: string) => (await versions(name))[0]
const cidsOf = async (name: string): Promise<string[]> => (await versions(name)).map(({ cid }) => cid.toString())
const staying = async (name: string) => (await versions(name)).filter(({ successor }) => successor === null)

async function upload(name: string, text: string, query = '', user: UserName = 'alice'): Promise<string> {
  const cids = await peer.add(user, `name=${name}&${query}`, { 'index.html': text, id: name })
  return cids[''] ?? ''
}

async function must(...request: Parameters<typeof peer.ask>): Promise<void> {
  const { status, text } = await peer.ask(...request)
  expect(status, text).toBeLessThan(300)
}

const publish = (name: string) => peer.admin.publish(name, { owner: 'alice', domain: `${name}.test` })
const visit = async (name: string) => (await peer.visit('/', { headers: { host: `${name}.test` } })).text
const newKey = (): string =>
  `${Date.now().toString(16).padStart(12, '0').replace(/^.{8}/u, '$&-')}-7${randomUUID().slice(15)}`
const listOfCids = (length: number): string => Array.from({ length }, (_, at) => `${cidText(`${at}`)}\n`).join('')

function importList(lines: readonly object[], ...flags: string[]) {
  const stdin = lines.map((line) => `${JSON.stringify(line)}\n`).join('')
  return peer.run(['state', 'import', ...flags], { user: 'alice', stdin })
}

type PinByCid = (cid: string, name: string) => Promise<unknown>

/** Each pins with no other option than the name. */
const PINS: Record<string, PinByCid> = {
  'POST /pins': (cid, name) => must('alice', `POST /pins/${cid}?name=${name}`),
  async 'a user who only adds'(cid, name) {
    using _ = await peer.letCiPublish()
    await must('ci', `POST /pins/${cid}?name=${name}`)
  },
  'a pin with a key': (cid, name) => alice.pin(cid, { name }, { idempotencyKey: newKey() }),
  'proxy pin add': (cid, name) => must('alice', `POST /api/v0/pin/add?arg=${cid}&name=${name}`),
  'Pinning Service': (cid, name) =>
    must('alice', 'POST /pins', { api: 'pinningService', body: JSON.stringify({ cid, name }) }),
}

const REPLACEMENTS: Record<string, PinByCid> = {
  'proxy pin update': async (cid, name) =>
    must('alice', `POST /api/v0/pin/update?arg=${(await cidsOf(name))[0]}&arg=${cid}`),
  'Pinning Service replace': async (cid, name) =>
    must('alice', `POST /pins/${(await newest(name))?.id}`, { api: 'pinningService', body: JSON.stringify({ cid }) }),
}

const NEXT_VERSIONS: Record<string, PinByCid> = {
  ...PINS,
  ...REPLACEMENTS,
  'pinset pin add': (cid, name) => peer.run(['pin', 'add', cid, '--name', name], { user: 'alice' }),
}

describe('a replacement', () => {
  it.each(Object.entries(REPLACEMENTS))('by %s pushes no other version out', async (_api, replace) => {
    const name = randomUUID()
    await upload(name, 'one', 'keep=2')
    await upload(name, 'two')

    await replace(await upload(`${name}-preview`, 'three'), name)
    expect(await staying(name)).toMatchObject([{ version: 3 }, { version: 1 }])
  })

  it('by partial content is refused, and changes nothing', async () => {
    const name = randomUUID()
    const cid = await upload(name, 'one', 'partial=true')
    const complete = await upload(name, 'two')

    await expect(REPLACEMENTS['Pinning Service replace']?.(cid, name)).rejects.toThrow('lacks some files')
    expect(await cidsOf(name)).toEqual([complete, cid])
  })
})

describe.each(Object.entries(NEXT_VERSIONS))('%s', (_api, pin) => {
  it('gives the copies of the name to the content of an old version', async () => {
    const name = randomUUID()
    const cid = await upload(name, 'one')
    await upload(name, 'two', 'replication=1&keep=5')

    await pin(cid, name)
    expect(await newest(name)).toMatchObject({ version: 3, replicationFactorMax: 1 })
  })

  it('keeps a site up, with its retention and its copies', async () => {
    const name = randomUUID()
    await upload(name, 'one', 'keep=2&replication=1')
    await publish(name)

    await pin(await upload(`${name}-preview`, 'two', 'visibility=public'), name)
    expect(await newest(name)).toMatchObject({ version: 2, keep: 2, replicationFactorMax: 1 })
    await expect.poll(() => visit(name), PATIENT).toBe('two')

    await upload(name, 'three')
    await expect.poll(() => visit(name), PATIENT).toBe('three')
    expect(await staying(name)).toMatchObject([{ version: 3 }, { version: 2 }])
  })

  it('gives an unknown CID the settings of its name', async () => {
    const name = randomUUID()
    await upload(name, 'one', 'visibility=private&replication=1&source=nas:/a')
    await pin(cidText(name), name)
    expect(await newest(name)).toMatchObject({ version: 2, visibility: 'private', replicationFactorMax: 1 })
  })
})

describe.each(Object.entries(PINS))('%s without settings', (_api, pin) => {
  it('leaves A after A, B, A', async () => {
    const name = randomUUID()
    for (const text of 'ABA') await pin(cidText(name + text), name)
    expect((await cidsOf(name)).slice(0, 2)).toEqual([cidText(`${name}A`), cidText(`${name}B`)])
  })

  it('keeps the upload that was the first A', async () => {
    const name = randomUUID()
    const cid = await upload(name, 'A')
    const first = await newest(name)
    for (const each of [cidText(name), cid]) await pin(each, name)
    expect(await versions(name)).toMatchObject([{ cid: first?.cid }, {}, { id: first?.id, version: 1 }])
  })

  it('keeps the copies of pinned content, under any name', async () => {
    const name = randomUUID()
    const cid = cidText(name)
    await must('alice', `POST /pins/${cid}?name=${name}&replication=1`)
    for (const each of [name, `${name}-2`, '']) await pin(cid, each)
    expect((await alice.get(cid)).pin.replicationFactorMax).toBe(1)
  })
})

describe('a plain pin', () => {
  it('keeps its options to itself', async () => {
    await must('alice', `POST /pins/${cidText('plain 1')}?name=plain&replication=1&visibility=public`)
    await must('alice', `POST /pins/${cidText('plain 2')}?name=plain&visibility=public`)
    await upload('plain', 'mine')
    expect(await versions('plain')).toMatchObject([{ visibility: 'private' }, { replicationFactorMax: -1 }, {}])
  })
})

describe('the settings of a name', () => {
  it.each([undefined, 9])('do not disturb a repeated request with the same key: keep=%s', async (keep) => {
    const [name, idempotencyKey] = [randomUUID(), newKey()]
    const pin = (text: string, options = {}) => alice.pin(cidText(name + text), { name, keep }, options)
    for (const text of 'AB') await pin(text)
    const { revision } = await pin('A', { idempotencyKey })
    await pin('B')

    const before = await cidsOf(name)
    expect(await pin('A', { idempotencyKey })).toMatchObject({ revision })
    expect(await cidsOf(name)).toEqual(before)
  })

  it('outlast the version that has brought them, and end with the last version', async () => {
    await upload('lasting', 'one')
    await alice.unpin(await upload('lasting', 'two', 'keep=5&visibility=public'))
    await upload('lasting', 'three')
    expect(await newest('lasting')).toMatchObject({ keep: 5, visibility: 'public' })

    for (const cid of await cidsOf('lasting')) await alice.unpin(cid)
    await upload('lasting', 'secret')
    expect(await versions('lasting')).toMatchObject([{ keep: 0, visibility: 'private' }])
  })

  it('do not come back from an old version', async () => {
    await upload('hidden', 'one', 'visibility=public')
    await alice.unpin(await upload('hidden', 'two', 'visibility=private'))
    await upload('hidden', 'secret')
    expect(await newest('hidden')).toMatchObject({ visibility: 'private' })
  })

  it('stay when an old version changes', async () => {
    for (const text of 'AB') await upload('older', text)
    await alice.changeRequest((await versions('older'))[1]?.id ?? '', { visibility: 'public' })
    await upload('older', 'secret')
    expect(await newest('older')).toMatchObject({ visibility: 'private' })
  })

  it('cancel no removal in a refused request', async () => {
    for (const text of 'AB') await alice.pin(cidText(`waiting ${text}`), { name: 'waiting', keep: 1 })
    const last = await newest('waiting')

    const refused = await peer.ask('alice', `POST /pins/${cidText('waiting B')}?name=waiting&keep=5&mode=direct`)
    expect([refused.status, (await staying('waiting')).length]).toEqual([409, 1])

    await alice.changeRequest(last?.id ?? '', { keep: 5 })
    await expect.poll(() => staying('waiting'), PATIENT).toHaveLength(2)
  })

  it.each([1, 30])('cancel no removal that a person has asked for under keep=%i', async (keep) => {
    const name = `pruned-${keep}`
    for (const text of 'ABC') await alice.pin(cidText(`${name} ${text}`), { name, keep })
    await alice.prune(name, { keep: 1 })
    await alice.pin(cidText(`${name} C`), { name, keep: 30 })
    expect(await staying(name)).toHaveLength(1)

    await peer.add('alice', 'cid-version=1&raw-leaves=true', { file: `${name} C` })
    await peer.admin.recover(cidText(`${name} C`))
    await expect.poll(() => versions(name), PATIENT).toHaveLength(1)
  })

  it('cancel a removal that a lower keep has caused, also if it arrives later', async () => {
    for (const each of 'AB') await alice.pin(cidText(`late ${each}`), { name: 'late', keep: 1 })
    const { text } = await peer.ask('alice', 'GET /state')
    const marked = text.split('\n').find((line) => line.includes(cidText('late A'))) ?? ''
    await alice.pin(cidText('late B'), { name: 'late', keep: 10 })
    await expect.poll(() => staying('late'), PATIENT).toHaveLength(2)

    expect(await importList([JSON.parse(marked) as object], '--merge')).toMatchObject({ code: 0 })
    await expect.poll(() => staying('late'), PATIENT).toHaveLength(2)
  })

  it('stay for a token that only adds', async () => {
    using _ = await peer.letCiPublish()
    await upload('guarded', 'one', 'keep=3')
    await upload('guarded', 'two', 'visibility=public', 'ci')
    await upload('guarded', 'secret')
    expect(await newest('guarded')).toMatchObject({ keep: 3, visibility: 'private' })
    expect((await peer.ask('ci', `POST /pins/${cidText('guarded')}?name=guarded&keep=1`)).status).toBe(409)
  })
})

describe('an import', () => {
  it('changes no published name', async () => {
    await upload('dist', 'mine')
    await publish('dist')
    const cid = await upload('other-project', 'theirs', 'visibility=public')

    const ran = await importList([
      { cid, name: 'dist' },
      { cid: cidText('harmless'), name: 'harmless' },
    ])
    expect(ran).toMatchObject({ code: 2, stderr: expect.stringMatching(/"dist".*--owner.*--merge/u) })
    expect(await versions('harmless')).toHaveLength(1)
    await expect.poll(() => visit('dist'), PATIENT).toBe('mine')
  })

  it('brings more settings than one command has room for', async () => {
    await using own = await startPeer()
    const lineAt = (at: number) => ({
      cid: cidText(`${at}`),
      name: `name ${at % 150}`,
      name_settings: { source: `${at % 150}`.padEnd(500, '.') },
    })
    const stdin = Array.from({ length: 300 }, (_, at) => `${JSON.stringify(lineAt(at))}\n`).join('')
    expect(await own.run(['state', 'import'], { stdin })).toMatchObject({ code: 0 })
    expect((await Array.fromAsync(own.admin.requests())).filter(({ source }) => source !== '')).toHaveLength(300)
  })

  it('puts nothing under a retention, unless it is asked to', async () => {
    await upload('backup', 'today', 'keep=1')
    const lines = [1, 2, 3].map((day) => ({
      cid: cidText(`day ${day}`),
      name: 'backup',
      timestamp: `2020-01-0${day}T00:00:00Z`,
    }))
    for (const flags of [[], ['--wait'], ['--dry-run']]) {
      const { code, stderr } = await importList(lines, ...flags)
      expect([code === 0, stderr]).toEqual([false, expect.stringContaining('removes its old versions')])
    }
    expect(await versions('backup')).toHaveLength(1)

    expect(await importList(lines, '--merge')).toMatchObject({ code: 0 })
    expect((await staying('backup')).map(({ keep }) => keep)).toEqual([1, 1, 1, 1])
  })

  it('loses no pin to the first retention of a later version', async () => {
    await importList(['a', 'b'].map((text) => ({ cid: cidText(`moved ${text}`), name: 'moved' })))
    await expect(upload('moved', 'tonight', 'keep=1&new-source=true')).rejects.toThrow('pinset pin set')
    await upload('moved', 'tonight')
    await expect(alice.pin(cidText('moved c'), { name: 'moved', keep: 1 })).rejects.toThrow('pinset pin set')
    expect(await staying('moved')).toHaveLength(3)

    await peer.run(['pin', 'set', 'moved', '--keep', '1'], { user: 'alice' })
    await upload('moved', 'tomorrow', 'keep=1')
    expect(await staying('moved')).toHaveLength(1)
  })

  it('continues a name with the same source and settings', async () => {
    const lineOf = (text: string, source = 'nas:/a') => ({
      cid: cidText(`continued ${text}`),
      name: 'continued',
      name_settings: { source, keep: 9 },
    })
    await importList([lineOf('a')])
    expect(await importList([lineOf('a'), lineOf('b')])).toMatchObject({ code: 0 })
    expect(await importList([lineOf('c', 'laptop:/a')])).toMatchObject({ code: 2 })
    expect(await importList([{ ...lineOf('a'), metadata: { is: 'changed' } }])).toMatchObject({ code: 2 })
  })

  it('brings no more versions of the same source than the name keeps', async () => {
    const lines = [3, 2, 1].map((day) => ({
      cid: cidText(`nightly ${day}`),
      name: 'nightly',
      timestamp: `2020-01-0${day}T00:00:00Z`,
      name_settings: { source: 'nas:/a', keep: 2 },
    }))
    await importList(lines.slice(0, 1))

    expect(await importList(lines)).toMatchObject({ code: 2, stderr: expect.stringContaining('removes its old') })
    expect(await importList(lines.slice(0, 2))).toMatchObject({ code: 0 })
    expect(await versions('nightly')).toHaveLength(2)
  })

  it('does not empty a public name', async () => {
    const live = await upload('shop', 'open', 'visibility=public')
    const { '': cid } = await peer.add('alice', 'name=failed-build&visibility=public', { 'index.html': '' })
    const ran = await importList([{ cid, name: 'shop' }], '--merge')
    expect(ran).toMatchObject({ code: 2, stderr: expect.stringContaining('is empty') })

    await importList([{ cid, name: 'shop', timestamp: '2020-01-01T00:00:00Z' }], '--merge')
    expect(await cidsOf('shop')).toEqual([live, cid])
  })

  it('does not merge because it replaces', async () => {
    const live = await upload('home', 'mine', 'visibility=public', 'bob')
    const body = `${JSON.stringify({ cid: cidText('unrelated'), name: 'home' })}\n`
    expect((await peer.ask('bob', 'POST /pins?replace=true', { body })).text).toContain('--merge')
    expect(await Array.fromAsync(peer.client('bob').requests(), ({ cid }) => cid.toString())).toEqual([live])
  })

  it('brings no retention to a name that exists, and makes no name public', async () => {
    const settings = { keep: 1, visibility: 'public' }
    await upload('diary', 'one')
    const lines = ['diary', 'planted'].map((name) => ({ cid: cidText(name), name, name_settings: settings }))
    expect(await importList(lines)).toMatchObject({ code: 2 })
    expect(await importList(lines, '--merge')).toMatchObject({ code: 0 })

    for (const { name } of lines) await upload(name, 'secret')
    expect(await newest('diary')).toMatchObject({ keep: 0, visibility: 'private' })
    expect(await newest('planted')).toMatchObject({ keep: 1, visibility: 'private' })
  })

  it('leaves no pin to be replaced by one of the same date', async () => {
    await importList(['a', 'b', 'c'].map((text) => ({ cid: cidText(`equal ${text}`), name: 'equal' })))
    expect(await alice.prune('equal', { keep: 1 })).toEqual([])
  })

  it('keeps the order of versions from a wrong clock, and the next version follows them', async () => {
    const lines = [3, 2, 1].map((version) => ({
      cid: cidText(`future ${version}`),
      name: 'future',
      version,
      timestamp: `210${version}-01-01T00:00:00Z`,
    }))
    await importList(lines)
    const next = await upload('future', 'now')
    expect(await cidsOf('future')).toEqual([next, ...lines.map(({ cid }) => cid)])
  })

  it.each(['an export', 'a backup'])('restores the settings from %s', async (kind) => {
    await using source = await startPeer()
    await source.run(['state', 'import', '--name', 'photos'], { stdin: listOfCids(600) })
    await source.add('root', 'name=photos&source=nas:/a&replication=1&visibility=private', { a: 'a' })
    await source.must(['pin', 'set', 'photos', '--keep', '999'])
    const file = `${source.directory}/list`
    await source.run(['state', 'export', file, ...(kind === 'an export' ? ['--pins-only'] : [])])

    await using target = await startPeer()
    for (const _ of ['first', 'again']) {
      const { code, stderr } = await target.run(['state', 'import', '--pins-only', file])
      expect(code, stderr).toBe(0)
    }
    await target.admin.pin(cidText('next'), { name: 'photos' })
    expect(await Array.fromAsync(target.admin.requests({ limit: 1 }))).toMatchObject([
      { version: 602, keep: 999, source: 'nas:/a', replicationFactorMax: 1, visibility: 'private' },
    ])
  })
})

describe('concurrent uploads to three peers', () => {
  it('get distinct numbers, and leave the newest versions', async () => {
    await using cluster = await startCluster(3)
    const [first] = cluster.peers
    await first.add('alice', 'name=busy&keep=3', { id: 'first' })

    const writers = Array.from({ length: 6 }, () => cluster.peers).flat()
    await Promise.all(writers.map((each, at) => each.add('alice', 'name=busy', { id: `${at}` })))

    const numbers = () => Array.fromAsync(first.client('alice').requests({ name: 'busy' }), ({ version }) => version)
    await expect.poll(numbers, PATIENT).toEqual([19, 18, 17])
  })
})

describe('a rename', () => {
  it('moves versions, settings, domains and the IPNS key', async () => {
    for (const text of ['one', 'two']) await upload('old', text, 'keep=2')
    await publish('old')
    const { publication } = await peer.admin.addPublication({ name: 'old', owner: 'alice' })
    const before = await versions('old')

    expect(await peer.run(['rename', 'old', 'new'], { user: 'alice' })).toMatchObject({ code: 0 })
    expect(await versions('new')).toMatchObject(
      before.map(({ cid, version, createdMs }) => ({ cid, version, createdMs })),
    )
    await expect.poll(() => visit('old'), PATIENT).toBe('two')

    await upload('old', 'secret')
    expect(await versions('old')).toMatchObject([{ version: 1, keep: 0, visibility: 'private' }])

    const cid = await upload('new', 'three')
    expect(await staying('new')).toHaveLength(2)
    await expect.poll(() => visit('old'), PATIENT).toBe('three')
    await expect
      .poll(() => Array.fromAsync(peer.admin.publications()), PATIENT)
      .toMatchObject([{ ipnsName: publication.ipnsName, name: 'new', value: `/ipfs/${cid}` }])
  })

  it('is refused for other users, and for a name that is in use', async () => {
    for (const name of ['mine', 'taken']) await upload(name, name)
    const cid = await upload('emptied', 'emptied')
    await publish('emptied')
    await alice.unpin(cid)

    for (const [user, query, status] of [
      ['ci', 'to=free', 403],
      ['bob', 'to=free', 404],
      ['bob', 'to=free&owner=alice', 403],
      ['alice', 'to=taken', 409],
      ['alice', 'to=emptied', 409],
      ['alice', 'to=', 400],
    ] as const) {
      expect(await peer.ask(user, `POST /names/rename?name=mine&${query}`), query).toMatchObject({ status })
    }
    expect(await versions('mine')).toHaveLength(1)
  })

  it('loses nothing when it is interrupted, and continues after a restart', async () => {
    await using own = await startPeer()
    await own.run(['state', 'import', '--name', 'a'], { stdin: listOfCids(450) })
    await own.must(['pin', 'set', 'a', '--keep', '999'])
    const { revision } = await own.admin.pin(cidText('newest'), { name: 'a', keep: 999 })
    const list = (name: string) => Array.fromAsync(own.admin.requests({ name }))

    const interrupt = new AbortController()
    const renaming = own.cluster.rename({ owner: '', name: 'a', to: 'b' }, { signal: interrupt.signal })
    await own.cluster.find([], { minRevision: revision + 1 })
    interrupt.abort()
    await Promise.allSettled([renaming])
    await own.restart()
    const [left, moved] = [await list('a'), await list('b')]
    expect([left.length + moved.length, left[0]?.keep, moved[0]?.keep]).toEqual([451, 999, 0])

    await expect(own.admin.pin(cidText('early'), { name: 'b' })).rejects.toThrow('pinset rename')
    await own.admin.rename('a', 'b')
    const all = await list('b')
    expect([all.length, all[0]?.keep, await list('a')]).toEqual([451, 999, []])
  })
})
