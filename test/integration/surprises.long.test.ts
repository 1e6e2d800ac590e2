/** Commands say when they do something that a person may not expect, and their advice fits the kind of node. */
import { type LogFields, silentLogger } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { cidText, OTHER_PEER_IDS, startPeer } from '../support/peers/index.ts'

const peer = await startPeer()
afterAll(peer.stop)

describe('a command', { timeout: 60_000 }, () => {
  it('names the metadata that a new pin of an old version lacks', async () => {
    const { '': old } = await peer.add('root', 'name=report&meta-day=1', { text: 'one' })
    await peer.add('root', 'name=report', { text: 'two' })
    const pinAgain = async (...flags: string[]): Promise<string> =>
      (await peer.run(['pin', 'add', old, '--name', 'report', ...flags])).stderr

    expect(await pinAgain()).toContain('repeat the command with --metadata day=1')
    expect(await pinAgain('--metadata', 'day=1')).not.toContain('metadata')
  })

  it.each([
    ['a pin without a name', ''],
    ['an old version', 'minutes'],
  ])('warns if an expiry replaces %s that was permanent', async (what, oldName) => {
    const { '': cid } = await peer.add('root', `name=${oldName}`, { text: what })
    await peer.add('root', `name=${oldName}`, { text: `after ${what}` })

    const { stderr } = await peer.run(['pin', 'add', cid, '--name', oldName || 'shared', '--expire-in', '1h'])
    const undo = /was permanent, and now expires at .*`pinset (.*)`/u.exec(stderr)?.[1] ?? stderr
    await peer.must(undo.split(' '))
    expect((await peer.cluster.find([CID.parse(cid)])).records[0]?.pin.expireAtMs).toBeNull()
  })

  it('warns if an expiry for a path replaces a permanent pin without a name', async () => {
    const { '': folder, file = '' } = await peer.add('root', 'name=parent', { file: 'below a path' })
    await peer.must(['pin', 'add', file])

    const { stderr } = await peer.run(['pin', 'add', `${folder}/file`, '--name', 'part', '--expire-in', '1h'])
    expect(stderr).toContain('the pin of this CID was permanent, and now expires')
  })

  it('says that a name has replaced a pin without a name', async () => {
    const { '': cid } = await peer.add('root', 'name=', { text: 'everywhere' })
    const pinAs = async (...flags: string[]): Promise<string> =>
      (await peer.run(['pin', 'add', cid, '--name', ...flags])).stderr

    expect(await pinAs('same')).not.toContain('replaces')
    expect(await pinAs('fewer', '--replication', '1')).toContain('fewer@1 replaces the pin without a name')
  })

  it('says that a name hides a path in another name, and how to read this path', async () => {
    const { '': folder } = await peer.add('root', 'name=photos', { 'notes.txt': 'in the folder' })
    await peer.must(['add', join(await peer.writeFiles({ own: 'its own' }), 'own'), '--name', 'photos/notes.txt'])

    const { stdout, stderr } = await peer.run(['cat', 'photos/notes.txt'])
    expect([stdout, stderr]).toEqual(['its own', expect.stringContaining(`write ${folder}/notes.txt`)])
    expect(await peer.must(['cat', `${folder}/notes.txt`])).toBe('in the folder')
  })

  it('names --no-preserve if most files of a version have only new dates', async () => {
    const paths = Array.from({ length: 50 }, (_, at) => `file${at}`)
    const addRelease = async (year: number, text: string): Promise<string> => {
      const folder = await peer.writeFiles(Object.fromEntries(paths.map((path) => [path, text + path])))
      for (const path of paths) await utimes(join(folder, path), new Date(year, 0), new Date(year, 0))
      return (await peer.run(['add', folder, '--name', 'release', '--new-source'], { terminal: true })).stderr
    }

    await addRelease(2020, 'old')
    expect(await addRelease(2021, 'new')).not.toContain('--no-preserve')
    expect(await addRelease(2022, 'new')).toContain('--no-preserve')
  })
})

describe.skipIf(!hasKubo)('a peer with a Kubo', { timeout: 120_000 }, () => {
  it('says how to get the content of its former built-in node, and this works', async () => {
    const warnings: [string, (LogFields | undefined)?][] = []
    await using kubo = await TestKubo.start()
    await using own = await startPeer({ logger: { ...silentLogger, warn: (...line) => void warnings.push(line) } })
    const { '': cid } = await own.add('root', 'name=thesis', { text: 'the only copy' })
    await own.untilPinned(cid)

    await own.restart({ settings: { 'ipfs.api': kubo.socket } })

    const readError = async (): Promise<string | undefined> =>
      (await own.cluster.status(CID.parse(cid))).peers[0]?.error
    await expect.poll(readError, { timeout: 60_000 }).toContain('pinset state import-blocks')
    const [, fields] = warnings.find(([message]) => message.includes('pinset state import-blocks PATH')) ?? []

    await own.must(['state', 'import-blocks', String(fields?.['path'])])
    await own.untilPinned(cid)
    expect(await own.must(['cat', 'thesis/text'])).toBe('the only copy')
  })

  it('advises to publish a private pin only if no origin is asked', async () => {
    await using kubo = await TestKubo.start()
    await using own = await startPeer({ settings: { 'ipfs.api': kubo.socket } })
    const pinFrom = async (origin: string): Promise<string> =>
      (await own.run(['pin', 'add', '--private', '--origin', origin, await cidText(origin)])).stderr

    expect(await pinFrom(`/ip4/127.0.0.1/tcp/1/p2p/${OTHER_PEER_IDS[0]}`)).not.toContain('--public')
    expect(await pinFrom('http://127.0.0.1:1')).toContain('no peer asks a gateway for a private pin')
  })
})
