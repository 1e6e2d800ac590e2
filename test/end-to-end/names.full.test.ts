/** Names, versions and owners, as people type them. Each test has its own names and its own content. */
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import {
  pinset,
  type RunResult,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'

interface RequestJson {
  readonly cid: string
  readonly version: number
  readonly owner: string
  readonly created: string
}

let cluster: SpawnedCluster
let peer: SpawnedPeer

beforeAll(async () => {
  cluster = await SpawnedCluster.of(2)
  peer = cluster.peer(1)
})
afterAll(() => cluster[Symbol.asyncDispose]())

/**
 * Replaces the files of a folder.
 *
 * @returns its path.
 */
function folder(path: string, files: Readonly<Record<string, string>>): string {
  const root = join(cluster.directory, 'files', path)
  rmSync(root, { recursive: true, force: true })
  mkdirSync(root, { recursive: true })
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    writeFileSync(join(root, name), text)
  }
  return root
}

/**
 * Adds a folder with one file `f`.
 *
 * @returns its CID.
 */
async function add(path: string, text: string, ...flags: readonly string[]): Promise<string> {
  return (await peer.must('add', '-Q', '--no-preserve', folder(path, { f: `${path} ${text}` }), ...flags)).trim()
}

function linesOf<Line>(text: string): Line[] {
  return text.split('\n').flatMap((line) => (line === '' ? [] : (JSON.parse(line) as Line)))
}

/** The newest first, from the API. */
async function requests(name: string): Promise<RequestJson[]> {
  return linesOf(await (await peer.fetch(`/requests?name=${encodeURIComponent(name)}`)).text())
}

/** The cluster removes old versions a moment after it has verified the newest. */
async function untilVersions(name: string, ...numbers: readonly number[]): Promise<void> {
  const versions = async (): Promise<number[]> => (await requests(name)).map(({ version }) => version).toReversed()
  await expect.poll(versions, { timeout: 60_000, interval: 100 }).toEqual(numbers)
}

async function userNamed(name: string): Promise<{ token: string; cli: (...args: string[]) => Promise<RunResult> }> {
  const token = (await peer.must('users', 'add', name, '--scope', 'pin')).trim()
  const env = { PINSET_API: peer.runFile.api, PINSET_TOKEN: token, XDG_CACHE_HOME: join(cluster.directory, 'cache') }
  return { token, cli: (...args) => pinset(args, { env }) }
}

const failure = (code: number, text: string): object => ({ code, stderr: expect.stringContaining(text) })

describe('versions', () => {
  it('keep A after A, B, A and rm --keep 1', async () => {
    const [a, b] = [await add('site', 'A'), await add('site', 'B'), await add('site', 'A')]
    await peer.must('rm', 'site', '--keep=1', '--wait')
    await untilVersions('site', 3)

    expect(await peer.must('cat', 'site/f')).toBe('site A')
    const pins = await peer.pins()
    expect([pins.has(a), pins.has(b)]).toEqual([true, false])
  })

  it('never come from two folders, unless --new-source says so', async () => {
    const [work, home] = [folder('work/photos', { f: 'work' }), folder('home/photos', { f: 'home' })]
    expect(await peer.cli('add', work, home)).toMatchObject(failure(2, 'would both be versions of photos'))
    expect(await requests('photos')).toEqual([])

    await peer.must('add', work)
    expect(await peer.cli('add', home)).toMatchObject({ ...failure(2, '--new-source'), stdout: '' })
    await peer.must('add', home, '--name', 'home-photos')
    await peer.must('rm', 'photos', '--keep=1')
    expect([await peer.must('cat', 'photos/f'), await peer.must('cat', 'home-photos/f')]).toEqual(['work', 'home'])
    expect((await peer.cli('add', home, '--new-source')).stderr).toContain('this is version 2 of photos')
  })

  it('are not replaced by a folder whose disk is not mounted', async () => {
    await add('disk', 'a year of work', '--keep', '1')
    const empty = folder('disk', {})
    expect(await peer.cli('add', empty)).toMatchObject(failure(2, '--allow-empty'))
    await peer.must('rm', 'disk', '--keep=1')
    expect(await peer.must('cat', 'disk/f')).toBe('disk a year of work')

    await peer.must('add', empty, '--allow-empty')
    await untilVersions('disk', 2)
  })

  it('keep their order and dates through an export and an import', async () => {
    for (const number of [1, 2, 3, 4, 5, 6]) await add('report', `version ${number}`, '--no-wait')
    const before = await requests('report')
    const list = join(cluster.directory, 'list.ndjson')
    const lines = (await peer.must('state', 'export', '--pins-only')).split('\n')
    writeFileSync(list, `${lines.filter((line) => line.includes('"name":"report"')).join('\n')}\n`)
    const identity = ({ cid, version, created }: RequestJson): unknown => [cid, version, created]

    for (const removed of ['--keep=1', '--all']) {
      await peer.must('rm', 'report', removed, '--wait')
      await peer.must('state', 'import', '--merge', list)
      expect((await requests('report')).map(identity), removed).toEqual(before.map(identity))
    }
    await peer.must('rm', 'report', '--keep=1')
    await untilVersions('report', 6)
    expect(await peer.must('cat', 'report/f')).toBe('report version 6')
  })

  it('can be compared and restored, with the same result as diff -r', async () => {
    const [old, restored] = [join(cluster.directory, 'old'), join(cluster.directory, 'restored')]
    const notes = folder('notes', { same: 's', 'a/changed': '1', 'a/gone': 'g', 'b/c/deep': 'd' })
    cpSync(notes, old, { recursive: true })
    await peer.must('add', notes)
    await peer.must('add', folder('notes', { same: 's', 'a/changed': '2', 'a/new': 'n', 'b/c/deep': 'd' }))
    const diff = (other: string): string =>
      spawnSync('diff', ['-rq', old, other], { encoding: 'utf8', env: { ...process.env, LC_ALL: 'C' } }).stdout
    const expected = diff(notes)
      .replaceAll(/^Files \S+\/old\/(\S+) .*$/gmu, 'changed $1')
      .replaceAll(/^Only in \S+\/old\/(\S+): /gmu, 'removed $1/')
      .replaceAll(/^Only in \S+\/notes\/(\S+): /gmu, 'added   $1/')

    expect(expected.trimEnd().split('\n')).toHaveLength(3)
    expect(await peer.must('diff', 'notes')).toBe(expected)
    expect(linesOf(await peer.must('diff', 'notes@2/a/changed', 'notes@1/a/changed', '--json'))).toEqual([
      { change: 'changed', type: 'file', path: '' },
    ])
    expect(await peer.must('rollback', 'notes')).toContain(
      'notes@3 is the newest version, with the content of version 1',
    )
    await peer.must('get', 'notes', '-o', restored)
    expect(diff(restored)).toBe('')
    expect(await peer.must('cat', 'notes@2/a/new')).toBe('n')
  })

  it('let only one of two deployments move a name', async () => {
    const base = await add('shop', 'base', '--if-newest', 'none')
    await until('both peers know the name', async () => (await cluster.peer(2).pins()).has(base))
    const results = await Promise.all(
      cluster.peers.map((each) => {
        const build = folder(`${each.name}/shop`, { f: each.name })
        return each.cli('add', '-Q', build, '--new-source', '--if-newest', base)
      }),
    )

    const [winner, loser] = results.toSorted((a, b) => Number(a.code) - Number(b.code))
    expect(winner?.code).toBe(0)
    expect(loser).toMatchObject(failure(2, `an administrator has moved shop to ${winner?.stdout.trim()} (shop@2, `))
    await untilVersions('shop', 1, 2)
  })
})

describe('one CID with several requests', () => {
  it('has two names', async () => {
    const cid = await add('dist', '', '--name', 'production')
    await add('dist', '', '--name', 'preview')
    const names = linesOf<{ name: string; cid: string }>(await peer.must('ls', '--json'))
    expect(names.filter((line) => line.cid === cid).map(({ name }) => name)).toEqual(['preview', 'production'])

    expect((await peer.cli('rm', 'preview')).stderr).toContain('the content stays, because production@1 wants it')
    expect(await peer.must('cat', 'production/f')).toBe('dist ')
  })

  it('keeps its copies and its metadata after a weaker upload', async () => {
    const file = join(folder('contract', { 'contract.txt': 'signed' }), 'contract.txt')
    const cid = (await peer.must('add', '-Q', '--no-preserve', file, '--metadata', 'client=acme')).trim()
    const pin = async (): Promise<unknown> => await (await peer.fetch(`/allocations/${cid}`)).json()
    const strong = { replication_factor_min: -1, metadata: { client: 'acme' }, expire_at: '0001-01-01T00:00:00Z' }

    for (const name of ['', '&name=contract.txt']) {
      const body = new FormData()
      body.append('file', new Blob([readFileSync(file)]), 'contract.txt')
      const response = await peer.fetch(`/add?replication=1&expire-in=1h${name}`, { method: 'POST', body })
      expect([response.status, await response.text()]).toEqual([name ? 200 : 409, expect.stringContaining(cid)])
      expect(await pin()).toMatchObject(strong)
    }
    expect(await peer.cli('pin', 'add', cid, '--expire-in', '8h')).toMatchObject(failure(2, 'would have no effect'))
    const weaker = await peer.cli('pin', 'add', cid, '--name', 'shared', '--expire-in', '8h')
    expect(weaker.stderr).toContain('contract.txt@1 has the same content and still counts: it never expires')
    expect(await pin()).toMatchObject(strong)
  })

  it('does not lose its permanence without a warning', async () => {
    const cid = await add('archive', '')
    const { stderr } = await peer.cli('pin', 'add', cid, '--name', 'archive', '--expire-in', '8h')
    const undo = /archive@1 was permanent, and now expires at .*`pinset (.*)`/u.exec(stderr)?.[1] ?? stderr
    expect(await peer.must(...undo.split(' '))).toBe('archive@1 never expires\n')
  })
})

describe('owners', () => {
  it('have their own names, and cannot read or change the pins of others', async () => {
    const [alice, bob] = await Promise.all([userNamed('alice'), userNamed('bob')])
    const site = folder('alice/public', { f: 'alice' })
    const cid = (await alice.cli('add', '-Q', site, '--metadata', 'secret=1')).stdout.trim()
    const before = await requests('public')
    expect((await bob.cli('add', folder('bob/public', { f: 'bob' }))).stderr).toContain('version 1 of public')
    expect((await alice.cli('cat', 'public/f')).stdout).toBe('alice')

    const headers = { authorization: `Bearer ${bob.token}` }
    expect(await (await peer.fetch('/allocations', { headers })).text()).not.toMatch(new RegExp(`${cid}|secret`, 'u'))
    expect((await peer.fetch(`/pins/${cid}`, { method: 'DELETE', headers })).status).toBe(404)
    expect((await bob.cli('rm', 'public', '--keep=1')).code).toBe(0)
    expect((await bob.cli('pin', 'set', cid, '--expire-in', '1h')).code).toBe(2)
    await bob.cli('pin', 'add', cid, '--name', 'taken', '--replication', '1', '--expire-in', '1h')
    expect((await bob.cli('rm', cid)).code).toBe(0)
    expect((await requests('public')).filter(({ owner }) => owner === 'alice')).toEqual(before)

    expect(await peer.cli('cat', 'public/f')).toMatchObject(
      failure(1, 'belongs to alice, bob; choose one with --owner'),
    )
    expect(await peer.cli('rm', cid)).toMatchObject(failure(1, 'add --owner alice'))
    await peer.must('rm', 'public', '--owner', 'bob')
    expect(await peer.must('cat', 'public/f')).toBe('alice')
    expect(await peer.cli('rm', 'public')).toMatchObject(failure(1, 'add --owner alice'))
  })
})
