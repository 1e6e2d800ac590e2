/** This build opens what each release has stored. If a test fails, change the program, and not the fixture. */
import { createPinsetMachine } from '@pinset/consensus/internal'
import { type Logger, silentLogger } from '@pinset/interface'
import { salvageBackup, VERSION } from '@pinset/peer'
import { createReadStream, globSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { tokenToInvitation } from '../../../packages/peer/src/auth/invitation-text.ts'
import { EXTENSIONS } from '../../../packages/peer/src/extensions.ts'
import { REPLICA_TABLES } from '../../../packages/replica/src/state/replica-tables.ts'
import { RELEASED_VERSION } from '../../../scripts/formats/records.ts'
import { type InProcessPeer, LOCAL_TOKEN, readPinset, startPeer, until } from '../../support/peers/index.ts'
import { findShards, findWrongFiles } from '../../support/peers/pool.ts'
import { AS_SHARDS } from './fill-peer.ts'
import {
  countByTable,
  createEmptyPeer,
  expandFiles,
  type Expected,
  extractArchive,
  hashFormats,
  pathsOf,
  readFormats,
  readRows,
} from './fixture.ts'
import { CLUSTER_SECRET, deriveKey, PASSWORD, writeKeyFiles } from './keys.ts'

const RELEASES = globSync('*/expected.json', { cwd: import.meta.dirname }).map((path) => dirname(path))
const WAIT = { timeout: 50_000 }

/** Only the library fills these tables: in a rollback, and for the idempotency keys of `propose`. */
const LIBRARY_TABLES = [
  'replica-staged',
  'replica-staged-count',
  'replica-idempotency',
  'replica-expiry',
  'replica-expiry-queue',
]
/** Only a peer with a Kubo writes it. */
const KUBO_TABLE = 'kubos'

describe('the fixtures', () => {
  it('include this release', () => {
    expect(RELEASES, 'run `npm run task -- fixtures`').toContain(VERSION)
  })
})

describe.each(RELEASES)('release %s', { timeout: 180_000 }, (release) => {
  const paths = pathsOf(release)
  const expected = JSON.parse(readFileSync(paths.expected, 'utf8')) as Expected

  async function copyPeer(logger?: Logger): Promise<InProcessPeer> {
    const peer = await createEmptyPeer(logger)
    await extractArchive(paths.data, peer.directory)
    await writeKeyFiles(peer.directory)
    return peer
  }

  /** Leaves all changes only in the log. */
  async function rewindState({ directory }: InProcessPeer): Promise<void> {
    await removeFiles(directory, ['consensus/state-*'])
    await extractArchive(paths.firstState, directory)
  }

  it.runIf(expected.formatVersion <= RELEASED_VERSION)('has the same records of its formats as at its release', () => {
    expect(hashFormats(expected.formatVersion)).toBe(expected.formatsHash)
  })

  it('has a row in each of its tables', async () => {
    const tables = readFormats(expected.formatVersion).flatMap((line) => /^table (\S+)/u.exec(line)?.[1] ?? [])
    const counts = countByTable(await readRows(createReadStream(paths.backup)))

    expect(counts).toEqual(expected.rowsByTable)
    expect([...Object.keys(counts), ...LIBRARY_TABLES, KUBO_TABLE].sort(), 'add a step to fill-peer.ts').toEqual(
      tables.sort(),
    )
  })

  it('has rows that this build decodes, and encodes to the same bytes', async () => {
    const tables = [...REPLICA_TABLES, ...createPinsetMachine({ extensions: EXTENSIONS }).tables]

    for (const row of await readRows(createReadStream(paths.backup))) {
      const table = tables.find(({ name }) => name === row.table)
      expect(Buffer.from(table?.encode(table.decode(row.value, row.key)) ?? []), row.table).toEqual(
        Buffer.from(row.value),
      )
    }
  })

  it('has a log from which this build computes the same rows', async () => {
    await using peer = await copyPeer()
    const rows = await readRows(createReadStream(paths.backup))
    expect(await readRows(salvageBackup(peer))).toEqual(rows)

    await rewindState(peer)
    expect(await readRows(salvageBackup(peer))).toEqual(rows)
  })

  it('has an invitation that this build reads', () => {
    const { text, addresses } = expected.invitation
    expect(tokenToInvitation(text)).toMatchObject({ addresses, secret: CLUSTER_SECRET })
  })

  it('has a data directory that starts without a repair, has everything, and takes writes', async () => {
    const warnings: string[] = []
    const warn = (message: string): void => void warnings.push(message)
    await using peer = await copyPeer({ ...silentLogger, warn, error: warn })
    await peer.start()
    // The peer was off for years, and says so.
    expect(warnings.filter((message) => !message.includes('clock'))).toEqual([])

    await expectState(peer, expected)
    await expectContent(peer, expected)
    await expectPublicList(peer, expected)
    expect(peer.cluster.invitations.list()).toMatchObject([{ name: expected.invitation.name }])

    const { name, cid, files } = expected.removed
    await peer.must(['undelete', name])
    expect(await findWrongFiles(peer, cid, files)).toEqual([])
    await expectWrites(peer, expected)
  })

  it('has a log and packs from which a peer rebuilds its other databases', async () => {
    await using peer = await copyPeer()
    await rewindState(peer)
    await removeFiles(peer.directory, ['tracker', 'ipfs/blocks/index.sqlite*'])
    await peer.start()

    await expectState(peer, expected)
    await expectContent(peer, expected)
  })

  it('has a backup and a disk that restore the cluster', async () => {
    await using old = await copyPeer()
    const backup = readFileSync(paths.backup)
    await using peer = await startPeer({ backup, localToken: LOCAL_TOKEN, tokens: { root: LOCAL_TOKEN } })
    await expectState(peer, expected)

    await peer.admin.unpin(expected.unfinished.cid)
    await peer.must(['state', 'import-blocks', old.directory])
    await peer.admin.resume()
    await expectContent(peer, expected)
    await expectWrites(peer, expected)
  })
})

async function removeFiles(directory: string, patterns: readonly string[]): Promise<void> {
  for (const name of globSync(patterns, { cwd: directory })) await rm(join(directory, name), { recursive: true })
}

async function expectState(peer: InProcessPeer, expected: Expected): Promise<void> {
  const { admin, cluster } = peer
  const { uploads, sharded, site, denied, removed, unfinished, quota } = expected

  for (const { owner, name, version, cid, visibility } of [...uploads, sharded, site, denied]) {
    const versions = await Array.fromAsync(admin.requests({ owner, name }))
    expect(versions.find((each) => String(each.cid) === cid)).toMatchObject({ version, visibility })
  }
  expect((await admin.get(unfinished.cid)).pin).toMatchObject(unfinished.options)
  expect(await listShards(peer, sharded.cid)).toEqual(sharded.shards)
  expect(await Array.fromAsync(admin.removed({ name: removed.name }), ({ cid }) => String(cid))).toEqual([removed.cid])

  expect(cluster.users.list()).toMatchObject(expected.users)
  expect(await Array.fromAsync(admin.users({ name: quota.name }))).toMatchObject([quota])
  peer.tokens.alice = (await cluster.users.tokenOfPassword('alice', PASSWORD)) ?? ''
  expect(await peer.client('alice').me()).toMatchObject({ name: 'alice' })

  expect(await Array.fromAsync(admin.denyRules())).toEqual([{ rule: `/ipfs/${denied.cid}` }])
  expect(await Array.fromAsync(admin.domains())).toMatchObject([{ domain: site.domain, name: site.name }])
  expect(await Array.fromAsync(admin.follows())).toMatchObject([expected.follow])
  expect(await admin.exportKey(site.ipnsName)).toBe(deriveKey('site'))
}

async function expectContent(
  peer: InProcessPeer,
  { uploads, sharded, site, denied, signedUrl }: Expected,
): Promise<void> {
  for (const upload of [...uploads, sharded, site]) {
    await peer.untilPinned(upload.cid)
    expect(await findWrongFiles(peer, upload.cid, expandFiles(upload))).toEqual([])
  }

  const visitSite = () => peer.visit('/', { headers: { host: site.domain } })
  await expect.poll(visitSite, WAIT).toMatchObject({ status: 200, text: site.files['index.html'] })
  expect(await peer.visit(signedUrl.path)).toMatchObject({ status: 200, text: signedUrl.text })
  expect((await peer.visit(`/ipfs/${denied.cid}/`)).status).toBe(410)
  for (const { cid } of [...uploads, sharded]) expect((await peer.visit(`/ipfs/${cid}/`)).status).toBe(404)
}

/** A volunteer builds a list again, and accepts it only if it gets the same root. */
async function expectPublicList(peer: InProcessPeer, { publicList, site }: Expected): Promise<void> {
  // The stored record has expired.
  await peer.admin.addPublication({ isList: true })
  await until(async () => (await peer.visit(`/ipns/${publicList.ipnsName}?format=ipns-record`)).status === 200)

  await using volunteer = await startPeer()
  const source = `${peer.urls.gateway}/ipns/${publicList.ipnsName}`
  await volunteer.admin.addFollow({ name: 'old', source, everyMs: 1000 })
  await until(async () => (await readPinset(volunteer.cluster)).has(site.cid))

  expect(await Array.fromAsync(peer.admin.publications())).toContainEqual(expect.objectContaining(publicList))
}

/** The next version of a sharded pin reads the lists of the old shards, to use them again. */
async function expectWrites(peer: InProcessPeer, { sharded }: Expected): Promise<void> {
  const { name, version, shards } = sharded
  const files = expandFiles({ ...sharded, files: { '0': 'N', ...sharded.files } })
  const { '': cid } = await peer.add('root', `name=${name}&${AS_SHARDS}`, files)
  await peer.untilPinned(cid)
  await peer.restart()

  expect(await Array.fromAsync(peer.admin.requests({ name }))).toMatchObject([{ version: version + 1 }, { version }])
  expect(await listShards(peer, cid)).toEqual(expect.arrayContaining([...shards]))
  expect(await findWrongFiles(peer, cid, files)).toEqual([])
}

async function listShards(peer: InProcessPeer, root: string): Promise<string[]> {
  return (await findShards(peer, root)).map(({ cid }) => String(cid))
}
