/** Names in the client, in `pinset versions` and in the metrics, with a real peer. */
import { createClient, NotFoundError } from '@pinset/client'
import { mkdir, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, describe, expect, it } from 'vitest'

import { jsonLines, startPeer, type UserName } from '../../../test/support/peers/index.ts'
import { against } from '../../cli/test/cli-fixture.ts'

const peer = await startPeer({ settings: { 'api.linkUrl': 'https://files.example.org/' } })
afterAll(() => peer.stop())
const as = (user: UserName) => createClient({ url: peer.urls.api, token: peer.tokens[user] })
const client = as('root')
const env = { PINSET_TOKEN: peer.tokens.root, HOME: peer.directory }
const pinset = (...argv: string[]) => against({ url: peer.urls.api })(argv, { env })

describe('the client', () => {
  it('reads by name, version and path', async () => {
    const { '': old, 'a.txt': file } = await peer.add('root', 'name=web', { 'a.txt': 'old' })
    await peer.add('root', 'name=web', { 'a.txt': 'new' })
    expect(await text(client.cat('web/a.txt'))).toBe('new')
    expect(await text(client.cat('web@1', { path: 'a.txt' }))).toBe('old')
    expect(await text(client.archive('web'))).toContain('a.txt')
    expect(await Array.fromAsync(client.list('web'))).toMatchObject([{ name: 'a.txt' }])
    const listed = await Array.fromAsync(client.statusAll({ cids: ['web@1'] }))
    const found = [
      (await client.get('web@1')).pin,
      await client.status('web@1'),
      await client.recover('web@1'),
      ...listed,
    ]
    expect(found.map(({ cid }) => cid.toString())).toEqual([old, old, old, old])
    expect((await client.pin('web@1/a.txt')).pin.cid.toString()).toBe(file)
    expect(await client.link('web/a.txt')).toMatch(/^https:\/\/files\.example\.org\/signed\/[\w-]+\/a\.txt$/u)
    for (const wrong of ['none', 'web@3', 'web/a.txt', '']) {
      await expect(client.get(wrong)).rejects.toThrow(NotFoundError)
    }
  })

  it('changes only the version that is named, and that of another owner only on request', async () => {
    await peer.add('alice', 'name=diary', { a: 'first' })
    const { '': cid } = await peer.add('alice', 'name=diary', { a: 'second' })
    await as('alice').pin('diary', { name: 'copy', visibility: 'private' })
    const publicNames = async () =>
      (await Array.fromAsync(client.requests({ cid }))).filter(({ visibility }) => visibility === 'public')
    expect(await text(client.cat('diary/a'))).toBe('second')
    await expect(client.unpin('diary@2')).rejects.toThrow('option owner')
    await expect(as('alice').unpin('diary')).rejects.toThrow('several versions')
    await client.setVisibility('diary', 'public', { owner: 'alice' })
    expect(await publicNames()).toMatchObject([{ name: 'diary' }])
    await client.unpin('diary@2', { owner: 'alice' })
    expect(await Array.fromAsync(client.requests({ cid }))).toMatchObject([{ name: 'copy' }])
  })
})

describe('an old file', () => {
  it('is in `pinset versions NAME/PATH`, and in the hint of a command that misses it', async () => {
    const versions = [{}, { 'd/a': 'one' }, { 'd/a': 'one' }, { 'd/a': 'three' }, {}]
    for (const [at, files] of versions.entries()) await peer.add('root', 'name=notes', { ...files, other: `${at}` })
    expect(jsonLines(await pinset('--json', 'versions', 'notes/d/a'))).toMatchObject([
      { version: 2, change: 'added', bytes: 3 },
      { version: 4, change: 'changed', bytes: 5 },
      { version: 5, change: 'removed' },
    ])
    for (const command of ['cat', 'get', 'ls', 'link']) {
      expect((await pinset(command, 'notes/d/a')).stderr).toContain('notes@4 has it; `pinset versions notes/d/a`')
    }
    expect((await pinset('cat', 'notes/never')).stderr).not.toContain('versions notes')
    expect((await pinset('versions', 'notes/never')).stderr).toContain('no version has')
  })
})

it('pinset_name_revision grows with each complete `add`, also if nothing has changed', async () => {
  const folder = join(peer.directory, 'nightly')
  await mkdir(folder)
  await writeFile(join(folder, 'a'), 'the same')
  const revision = async (): Promise<number> =>
    Number(
      /^pinset_name_revision\{name="nightly"\} (\d+)/mu.exec(
        (await peer.ask('reader', 'GET /metrics?names=nightly')).text,
      )?.[1],
    )
  expect(await revision()).toBe(0)
  await pinset('add', folder, '--wait')
  // The report of the size is a write too.
  await expect.poll(async () => (await client.get('nightly')).pin.bytes, { timeout: 15_000 }).toBeDefined()
  let last = await revision()
  for (let night = 0; night < 3; night += 1) {
    expect(JSON.stringify(await pinset('add', folder))).toContain('nothing has changed')
    expect(await revision()).toBeGreaterThan(last)
    last = await revision()
  }
  await peer.add('root', 'name=nightly&partial=true', { a: 'the same', b: 'more' })
  expect(await revision()).toBe(last)
  expect((await peer.ask('reader', 'GET /metrics')).text).not.toContain('pinset_name_revision')

  await utimes(join(folder, 'a'), 1000, 1000)
  await pinset('add', folder)
  expect(jsonLines(await pinset('--json', 'versions', 'nightly/a'))).toMatchObject([{ version: 1 }])
})
