/** `NAME@VERSION`, owners, and the commands that list, change and remove versions. */
import { DEFAULT_PIN_OPTIONS, type PinRequest, type VersionOptions } from '@pinset/interface'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest'

import { cidOf, jsonLines, type Ran, until } from '../../../test/support/peers/index.ts'
import { recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { against, withoutTimes } from './cli-fixture.ts'
import { TestWindow } from './terminal.ts'

const shared = await shareCluster()
const { cluster, records } = shared
const pinset = async (argv: readonly string[]): Promise<Ran> => {
  const { code, stdout, stderr } = await against(shared)(argv)
  return { code, stdout: withoutTimes(stdout), stderr: withoutTimes(stderr) }
}
const inWindow = (line: string): Promise<string> =>
  new TestWindow({ columns: 200, env: { PINSET_API: shared.url } }).run(line).then(withoutTimes)

// A replaced version stays until its successor is complete, so the tests can see it wait.
beforeEach(shared.stallPins)

/**
 * Adds a version that is a file with this text.
 *
 * @returns its CID.
 */
async function version(
  name: string,
  text: string,
  options: Partial<PinRequest> & VersionOptions = {},
): Promise<string> {
  const cid = await shared.storeText(text)
  await cluster.addVersion({ visibility: 'private', ...options, cid, name })
  return cid.toString()
}

/** Such as `alice/site@2`, from the rows of the cluster. */
async function stored(isSelected: (request: PinRequest) => boolean = () => true): Promise<string[]> {
  return [...(await records()).values()]
    .flatMap(({ requests }) => requests.filter(isSelected))
    .map(({ owner, name, version: number }) => `${owner && `${owner}/`}${name}@${number}`)
    .sort()
}

const failure = (code: number, text: string): object => ({ code, stderr: expect.stringContaining(text) })

describe('NAME@VERSION', () => {
  it('names a version in every command, and a name alone means the newest', async () => {
    const [old, newest] = [await version('site', 'old'), await version('site', 'new')]
    expect(await pinset(['cat', 'site'])).toEqual({
      code: 0,
      stdout: 'new',
      stderr: 'the newest of 2 versions is site@2, added YYYY-MM-DD hh:mm:ss\n',
    })
    expect(await pinset(['cat', 'site@1'])).toEqual({ code: 0, stdout: 'old', stderr: '' })
    for (const command of [['status'], ['recover'], ['pin', 'ls'], ['ls']]) {
      expect((await pinset([...command, 'site@1'])).stdout, command.join()).toContain(old)
      expect((await pinset([...command, 'site'])).stdout, command.join()).toContain(newest)
    }
    expect(await (await fetch((await pinset(['link', 'site@1'])).stdout)).text()).toBe('old')
    const verified = recordCalls(cluster, 'verifyContent')
    await pinset(['verify', 'site@1'])
    expect(verified.map(([cids]) => cids.join())).toEqual([old])
    expect(await pinset(['cat', 'site@3'])).toMatchObject(failure(1, 'no version 3; `pinset versions site` lists'))
  })

  it('leaves names with @ and / usable', async () => {
    for (const text of ['first', 'second']) await version('a', text)
    for (const name of ['a@1', 'me@example.org', 'b@1/c']) await version(name, name)
    const expected = { 'a@1': 'a@1', 'a@01': 'first', 'a@1@1': 'a@1', 'me@example.org@1': 'me@example.org' }
    for (const [typed, text] of Object.entries({ ...expected, 'b@1/c': 'b@1/c', 'a@2/': 'second' })) {
      expect((await pinset(['cat', typed])).stdout, typed).toBe(text)
    }
  })

  it('warns about a partial version', async () => {
    await version('photos', 'all')
    await version('photos', 'some', { isPartial: true })
    expect((await pinset(['cat', 'photos'])).stderr).toMatch(/photos@2 is partial: .* complete version is photos@1\n/u)
  })
})

describe('owners', () => {
  it('cannot change what a name of the administrators means', async () => {
    await version('site', 'ours')
    for (const name of ['site', 'site@1', 'site/']) await version(name, 'theirs', { owner: 'bob' })
    for (const typed of ['site', 'site@1', 'site/']) expect((await pinset(['cat', typed])).stdout).toBe('ours')
    expect((await pinset(['cat', 'site', '--owner', 'bob'])).stdout).toBe('theirs')
    expect((await pinset(['cat', 'site', '--owner', 'local'])).stdout).toBe('ours')
  })

  it('need --owner for every change by an administrator', async () => {
    const [old, cid] = [await version('site', '1', { owner: 'bob' }), await version('site', '2', { owner: 'bob' })]
    expect((await pinset(['cat', 'site'])).stderr).toContain('site@2 of bob')
    const changes = ['rm site@1', 'rm site --keep 1', `rm ${cid}`, 'rollback site', `pin update site ${old}`]
    for (const line of [...changes, 'pin set site --public', `pin set ${cid} --public`]) {
      expect(await pinset(line.split(' ')), line).toMatchObject(failure(1, 'belongs to bob; add --owner bob'))
    }
    expect(await stored()).toEqual(['bob/site@1', 'bob/site@2'])

    await pinset(['rollback', 'site', '--owner', 'bob'])
    await pinset(['rm', 'site@1', '--owner', 'bob'])
    expect(await stored()).toEqual(['bob/site@2', 'bob/site@3'])
  })

  it('keep their pins after rm CID, unless it has --all', async () => {
    const cid = await version('theirs', 'x', { owner: 'bob' })
    await version('ours', 'x')
    expect((await pinset(['rm', cid, '--wait'])).stderr).toBe('the content stays, because theirs@1 of bob wants it\n')
    expect(await stored()).toEqual(['bob/theirs@1'])
    await pinset(['rm', cid, '--all'])
    expect(await stored()).toEqual([])
  })
})

describe('rm', () => {
  it('removes several versions only with --all', async () => {
    for (const text of ['1', '2', '3']) await version('photos', text)
    expect((await pinset(['rm', 'photos'])).stderr).toMatch(
      /photos has 3 versions; `pinset versions photos`.*--keep or --all/u,
    )
    await pinset(['rm', 'photos@2'])
    expect(await stored()).toEqual(['photos@1', 'photos@3'])
    await pinset(['rm', 'photos', '--all'])
    expect(await stored()).toEqual([])
  })

  it('--keep leaves the old versions to the cluster, and says so', async () => {
    for (const text of ['1', '2', '3']) await version('photos', text)
    expect((await pinset(['rm', 'photos', '--keep', '3'])).stderr).toBe('photos has no older versions to remove\n')
    expect(await pinset(['rm', 'photos@2', '--keep=1'])).toMatchObject(failure(1, 'a name, without a version'))
    const ran = await pinset(['rm', 'photos', '--keep', '2', '--wait', '--wait-timeout', '1ms'])
    expect(ran).toMatchObject(failure(62, '1 old version stays until'))
    expect(await stored(({ successor }) => successor !== undefined)).toEqual(['photos@1'])
  })

  it('prints a command that brings the pin back, with its owner and its options', async () => {
    const options = { owner: 'bob', replicationFactorMin: 1, replicationFactorMax: 2, visibility: 'private' } as const
    const cid = await version('site', '1', options)
    await version('site', '2', options)
    const screen = await inWindow('pinset rm site@1 --owner bob')
    const [, undo = ''] = /^removed site@1; to bring it back:\s`(.*)`$/u.exec(screen) ?? []
    await inWindow(undo)
    expect((await records()).get(cid)?.requests, screen).toMatchObject([{ ...options, name: 'site' }])
  })

  it('prints a command that brings back a partial version as it was', async () => {
    const cid = await version('site', '1', { keep: 5, isPartial: true })
    await version('site', '2', { replicationFactorMin: 1, replicationFactorMax: 1 })
    await inWindow(/`(.*)`$/u.exec(await inWindow('pinset rm site@1'))?.[1] ?? '')
    const expected = { version: 1, isPartial: true, replicationFactorMax: -1 }
    expect((await records()).get(cid)?.requests).toMatchObject([expected])
  })
})

describe('get', () => {
  it('does not mix a numbered version into the folder that has its name', async () => {
    for (const text of ['old', 'new']) await version('site', text)
    const directory = mkdtempSync(join(tmpdir(), 'pinset-names-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    expect(await pinset(['get', 'site@1', 'site', '-o', `${directory}/`])).toMatchObject({ code: 0 })
    expect(['site@1', 'site'].map((name) => readFileSync(join(directory, name), 'utf8'))).toEqual(['old', 'new'])
  })
})

describe('status', () => {
  it('tells pins with the same name apart on a terminal', async () => {
    for (const text of ['A', 'B', 'A']) await version('site', text)
    await version('site', 'C', { owner: 'bob' })
    await version('notes', 'D')
    await until(async () => (await Array.fromAsync(cluster.statusAll())).length === 4)
    const names = (await inWindow('pinset status')).split('\n').map((row) => row.split('  ')[0])
    expect(names.slice(1, -1)).toEqual(['notes', 'site@1 of bob', 'site@2', 'site@3'])
  })
})

describe('ls and versions', () => {
  it('show each name with its versions and its size, and the owners if there are several', async () => {
    await version('site', '1', { bytes: 1000 })
    const cid = await version('site', '2', { bytes: 2000 })
    await version('preview', '2')
    const table = async (line: string): Promise<string[]> =>
      (await inWindow(line)).split('\n').map((row) => row.replace(/baf\w+/u, 'CID').replaceAll(/ +/gu, ' '))
    expect(await table('pinset ls')).toEqual([
      'NAME VERSIONS SIZE CID PEERS ADDED',
      'preview 1 2.0 kB CID all YYYY-MM-DD hh:mm:ss',
      'site 2 2.0 kB CID all YYYY-MM-DD hh:mm:ss',
    ])
    await version('site', '1', { isPartial: true, keep: 5, source: 'nas:/srv/site', isNewSource: true })
    expect(await table('pinset versions site')).toEqual([
      'VERSION ADDED SIZE CID',
      '1 YYYY-MM-DD hh:mm:ss 1.0 kB CID',
      '2 YYYY-MM-DD hh:mm:ss 2.0 kB CID',
      '3 YYYY-MM-DD hh:mm:ss 1.0 kB CID partial, same as 1',
      'site comes from nas:/srv/site, and keeps 5 versions',
    ])

    await version('site', '2', { owner: 'bob' })
    expect((await table('pinset ls'))[0]).toMatch(/^NAME OWNER .* PARTIAL$/u)
    expect((await pinset(['ls', '--owner', 'bob'])).stdout).toBe(`bob\tsite\t${cid}\t1\t2000\tYYYY-MM-DD hh:mm:ss\n`)
    expect(jsonLines(await pinset(['ls', '--json'])).map(({ versions }) => versions)).toEqual([1, 3, 1])
    expect(jsonLines(await pinset(['versions', 'site', '--json'])).map(({ bytes }) => bytes)).toEqual([
      1000, 2000, 1000,
    ])
  })
})

describe('rollback and pin update', () => {
  it('go back to the version before, or to the given one', async () => {
    for (const text of ['1', '2', '3']) await version('site', text)
    expect((await pinset(['rollback', 'site'])).stdout).toBe(
      'site@4 is the newest version, with the content of version 2\n',
    )
    expect(jsonLines(await pinset(['rollback', 'site', '1', '--json']))).toMatchObject([{ version: 5 }])
    expect((await pinset(['rollback', 'site@1'])).stdout).toMatch(/^nothing has changed: site@5/u)
    expect((await pinset(['cat', 'site'])).stdout).toBe('1')
  })

  it('say who has moved the name, if --if-newest does not match', async () => {
    const known = await version('site', '1', { owner: 'bob' })
    const moved = await version('site', '2', { owner: 'bob', source: 'ci:/build' })
    const message = `bob has moved site to ${moved} (site@2, YYYY-MM-DD hh:mm:ss UTC, source ci:/build)`
    for (const command of [
      ['rollback', 'site'],
      ['pin', 'update', 'site', (await cidOf('3')).toString()],
    ]) {
      const line = [...command, '--owner', 'bob', '--if-newest']
      const before = await stored()
      expect(await pinset([...line, known])).toMatchObject(failure(2, message))
      expect(await pinset([...line, 'none'])).toMatchObject(failure(2, `use --if-newest ${moved}`))
      expect(await stored()).toEqual(before)
    }
    expect((await pinset(['rollback', 'site', '--owner', 'bob', '--if-newest', moved])).code).toBe(0)
  })
})

describe('pin add and pin set', () => {
  it('name the stronger pin, and a command that changes it', async () => {
    const cid = await cidOf('x')
    await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid, name: 'site', owner: 'bob', visibility: 'public' })
    const { code, stderr } = await pinset(['pin', 'add', cid.toString(), '-r', '1', '--expire-in', '2d', '--private'])
    const change = 'pin set --replication 1 --expire-in 2d --private --owner bob site@1'
    expect(stderr).toBe(
      `site@1 of bob has the same content and still counts: it is kept on all peers, and it never expires, and it is public\n` +
        `pinset: ${cid.toString()} is still public, because site@1 of bob is public and has the same content; to change that: \`pinset pin set --private --owner bob site@1\`\n`,
    )
    expect(code).toBe(2)
    expect((await pinset(change.split(' '))).stderr).toContain('site@1 was permanent, and now expires')
    expect((await records()).get(cid.toString())?.pin).toMatchObject({ replicationFactorMax: 1, visibility: 'private' })
  })

  it('change the newest version, and all versions only with --all', async () => {
    for (const text of ['1', '2', '3']) await version('site', text, { visibility: 'public' })
    const stillPublic = (): Promise<string[]> => stored(({ visibility }) => visibility === 'public')
    expect((await pinset(['pin', 'set', 'site', '--private'])).stderr).toContain('2 other versions are still public')
    expect(await stillPublic()).toEqual(['site@1', 'site@2'])
    await pinset(['pin', 'set', 'site', '--private', '--all'])
    expect(await stillPublic()).toEqual([])

    expect((await pinset(['pin', 'set', 'site', '--keep', '2'])).stdout).toBe('site keeps 2 versions\n')
    expect(await stored(({ successor }) => successor !== undefined)).toEqual(['site@1'])
    expect(await pinset(['pin', 'set', 'site'])).toMatchObject(failure(1, 'add an option to change'))
  })
})
