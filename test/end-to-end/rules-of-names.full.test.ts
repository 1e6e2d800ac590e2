/**
 * Every API follows the same rules of names. The web page uses the client. Each test has its own names and its own
 * content.
 */
import { createClient, type ListedRequest, type PinsetClient } from '@pinset/client'
import { carHeader, carSection, cidOf } from '@pinset/dag'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { pinset, type RunResult, SpawnedCluster, type SpawnedPeer } from '../support/processes/spawned-cluster.ts'

let cluster: SpawnedCluster
let peer: SpawnedPeer
let client: PinsetClient
const tokens = { admin: '', ci: '', alice: '', bob: '' }

beforeAll(async () => {
  cluster = await SpawnedCluster.of(2)
  peer = cluster.peer(1)
  tokens.admin = readFileSync(join(peer.directory, 'local.token'), 'utf8').trim()
  client = createClient({ url: peer.runFile.api, token: tokens.admin })
  tokens.ci = (await client.addUser({ name: 'ci', scope: 'add', owner: '', expireAtMs: null })).token
  for (const name of ['alice', 'bob'] as const) {
    tokens[name] = (await client.addUser({ name, scope: 'pin', expireAtMs: null })).token
  }
})
afterAll(() => cluster[Symbol.asyncDispose]())

const blockOf = (text: string) => ({ cid: cidOf(Buffer.from(text), 'raw', 'sha2-256', 1), bytes: Buffer.from(text) })
const cidText = (text: string): string => blockOf(text).cid.toString()
const carOf = (roots: readonly CID[], ...blocks: ReturnType<typeof blockOf>[]): Buffer<ArrayBuffer> =>
  Buffer.concat([carHeader(roots), ...blocks.flatMap((block) => carSection(block))])

interface Post {
  readonly api?: 'api' | 'ipfsProxy' | 'pinningService'
  readonly user?: keyof typeof tokens
  readonly body?: string | FormData
  readonly headers?: Record<string, string>
}

/** @throws {Error} with the message of the peer. */
async function post(path: string, { api = 'api', user = 'admin', body, headers }: Post = {}): Promise<string> {
  const init = { method: 'POST', body: body ?? null, headers: { authorization: `Bearer ${tokens[user]}`, ...headers } }
  const response = await fetch(`${peer.runFile[api]}${path}`, init)
  const text = await response.text()
  if (!response.ok) throw new Error(text)
  return text
}

function form(...contents: readonly (string | Buffer<ArrayBuffer>)[]): FormData {
  const body = new FormData()
  for (const [at, content] of contents.entries()) body.append('file', new Blob([content]), `file-${at}`)
  return body
}

/** The newest first. */
const versions = (name: string): Promise<ListedRequest[]> => Readable.from(client.requests({ name })).toArray()
const cidsOf = async (name: string): Promise<string[]> => (await versions(name)).map(({ cid }) => cid.toString())

let importedYear = 2000
/** An import restores versions, so their dates give the order. */
function importPin(text: string, name: string): Promise<unknown> {
  importedYear += 1
  const timestamp = `${importedYear}-01-01T00:00:00Z`
  return post('/pins?merge=true', { body: `${JSON.stringify({ cid: cidText(text), name, timestamp })}\n` })
}

/**
 * Pins the CID of this text, with no other option than the name. `test/integration/name-settings.long.test.ts` has more
 * APIs.
 */
const BY_CID: Record<string, (text: string, name: string) => Promise<unknown>> = {
  'REST pins': (text, name) => post(`/pins/${cidText(text)}?name=${name}`),
  import: importPin,
}

/** Uploads a file for each text. */
const UPLOADS: Record<string, (texts: readonly string[], name: string) => Promise<unknown>> = {
  'REST add': (texts, name) => post(`/add?cid-version=1&name=${name}`, { body: form(...texts) }),
  'REST add of CAR files': (texts, name) => {
    const files = texts.map(blockOf).map((block) => carOf([block.cid], block))
    return post(`/add?format=car&name=${name}`, { body: form(...files) })
  },
  'proxy add': (texts, name) =>
    post(`/api/v0/add?cid-version=1&pin-name=${name}`, { api: 'ipfsProxy', body: form(...texts) }),
  'client add': async (texts, name) => {
    const files = texts.map((text, at) => ({ path: `file-${at}`, content: Buffer.from(text) }))
    await client.add(files, { cidVersion: 1, pin: { name } })
  },
}

const uploadOne = Object.entries(UPLOADS).map(
  ([api, upload]) => [api, (text: string, name: string) => upload([text], name)] as const,
)

describe.each([['import', importPin] as const, ...uploadOne])('%s', (_api, pin) => {
  it('leaves A after A, B, A', async () => {
    const name = randomUUID()
    for (const text of 'ABA') await pin(`${name} ${text}`, name)
    expect((await cidsOf(name)).slice(0, 2)).toEqual([cidText(`${name} A`), cidText(`${name} B`)])
  })

  it.skipIf(pin === importPin)('leaves A if an upload was the first A, and keeps this version', async () => {
    const name = randomUUID()
    await UPLOADS['REST add']?.([`${name} A`], name)
    const [first] = await versions(name)
    for (const text of 'BA') await pin(`${name} ${text}`, name)
    expect(await versions(name)).toMatchObject([{ cid: first?.cid }, {}, { id: first?.id, version: 1 }])
  })
})

describe.each(Object.entries(BY_CID))('%s', (_api, pin) => {
  it.each(['the same name', 'another name', 'no name'])('keeps the copies of pinned content, with %s', async (kind) => {
    const name = randomUUID()
    await post(`/add?cid-version=1&name=${name}&replication=1`, { body: form(name) })
    const before = (await client.get(cidText(name))).pin
    await pin(name, { 'the same name': name, 'another name': `${name}-2` }[kind] ?? '')

    const { replicationFactorMax, placement } = (await client.get(cidText(name))).pin
    expect({ replicationFactorMax, placement }).toEqual({ replicationFactorMax: 1, placement: before.placement })
  })
})

describe('the peer', () => {
  it('refuses a version from another source, unless the upload says so', async () => {
    const add = (text: string, query: string) => post(`/add?name=photos&${query}`, { body: form(text) })
    await add('work', 'source=nas:/jobs/photos')
    await expect(add('home', 'source=nas:/home/photos')).rejects.toThrow('comes from nas:/jobs/photos')
    await add('home', 'source=nas:/home/photos&new-source=true')
    expect(await versions('photos')).toHaveLength(2)
  })

  it('does not collect versions for a client that pins all CIDs of a name again and again', async () => {
    const clients = [client, createClient({ url: cluster.peer(2).runFile.api })]
    for (const [at, text] of 'ABCABCABCC'.split('').entries()) {
      await clients[at % 2]?.pin(cidText(text), { name: 'label' })
    }
    expect(await cidsOf('label')).toEqual(['C', 'B', 'A'].map(cidText))
  })
})

describe('blocks of a CAR file that no root links to', () => {
  const [leaf, other] = [blockOf('leaf'), blockOf('other')]
  const bytes = Buffer.from(JSON.stringify([{ '/': leaf.cid.toString() }]))
  const root = { cid: cidOf(bytes, 'dag-json', 'sha2-256', 1), bytes }
  const car = carOf([root.cid], leaf, other, root, leaf)

  it('are counted by every API', async () => {
    const path = join(cluster.directory, 'extra.car')
    writeFileSync(path, car)
    expect(await peer.cli('add', '-Q', '--format', 'car', path)).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('1 block is not kept'),
    })
    expect(JSON.parse(await post('/add?format=car', { body: form(car) }))).toMatchObject({ dropped_blocks: 1 })
    expect(await client.addCar([car])).toMatchObject([{ droppedBlocks: 1 }])
    expect(JSON.parse(await post('/api/v0/dag/import', { api: 'ipfsProxy', body: form(car) }))).toMatchObject({
      DroppedBlocks: 1,
    })
  })
})

describe('--private', () => {
  const as = (user: keyof typeof tokens, ...argv: string[]): Promise<RunResult> =>
    pinset(argv, {
      env: { PINSET_API: peer.runFile.api, PINSET_TOKEN: tokens[user], XDG_CACHE_HOME: cluster.directory },
    })

  it('fails while another owner keeps the content public, and names nothing of this owner', async () => {
    const path = join(cluster.directory, 'diary')
    writeFileSync(path, 'diary')
    const add = ['add', path, '--raw-leaves', '--cid-version', '1', '--private']
    expect(await as('alice', ...add)).toMatchObject({ code: 0 })
    await post(`/pins/${cidText('diary')}?name=stolen&visibility=public`, { user: 'bob' })

    const set = ['pin', 'set', 'diary', '--private']
    for (const argv of [set, add, ['pin', 'add', cidText('diary'), '--private']]) {
      const { code, stdout, stderr } = await as('alice', ...argv)
      expect([code, stderr]).toEqual([2, expect.stringContaining('another owner')])
      expect(stdout + stderr).not.toMatch(/is private|bob|stolen/u)
    }
    await client.unpin(cidText('diary'), { owner: 'bob' })
    expect(await as('alice', ...set)).toMatchObject({ code: 0, stdout: expect.stringContaining('is private') })
  })

  it('fails while a public folder contains the file, also if only another peer has the folder', async () => {
    const folder = join(cluster.directory, 'album')
    mkdirSync(folder)
    writeFileSync(join(folder, 'photo'), 'photo')
    const second = cluster.peer(2)
    const flags = ['--raw-leaves', '--cid-version', '1', '--replication', '1', '--allocations', second.name]
    const album = (await second.must('add', '-Q', folder, '--public', ...flags)).trim()
    for (const user of ['alice', 'admin'] as const) {
      await post(`/pins/${cidText('photo')}?name=photo&visibility=private`, { user })
    }
    await expect
      .poll(() => client.visibility(cidText('photo')), { timeout: 60_000 })
      .toMatchObject({ visibility: 'public' })

    const set = ['pin', 'set', 'photo', '--private']
    expect(await as('admin', ...set)).toMatchObject({ code: 2, stderr: expect.stringContaining('album@1') })
    const { code, stderr } = await as('alice', ...set)
    expect([code, stderr]).toEqual([2, expect.stringContaining('contains it')])
    expect(stderr).not.toMatch(new RegExp(`album|${album}`, 'u'))
    await second.must('pin', 'set', 'album', '--private')
    expect(await as('alice', ...set)).toMatchObject({ code: 0 })
    await expect.poll(() => client.visibility(cidText('photo')), { timeout: 60_000 }).toEqual({ visibility: 'private' })
  })

  it('is not the only option that another owner overrules: pin set prints the real number of copies', async () => {
    for (const user of ['alice', 'bob'] as const) await post(`/pins/${cidText('shared')}?name=shared`, { user })
    expect((await as('alice', 'pin', 'set', 'shared', '--replication', '1')).stdout).toBe(
      'shared@1 asks for 1 peer, but another pin keeps the content on all peers\n',
    )
  })
})
