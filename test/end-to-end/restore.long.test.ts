/** All machines are lost. One backup and one old disk are left. */
import { createClient, type PinsetClient } from '@pinset/client'
import { execFileSync } from 'node:child_process'
import { cpSync, readFileSync, rmSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { packedBlocks, rot } from '../support/pack-files.ts'
import { expectAccessible, hasBrowser, launchBrowser } from '../support/processes/browser.ts'
import { SpawnedCluster, SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

const connect = ({ directory, runFile }: SpawnedPeer, token?: string): PinsetClient =>
  createClient({ url: runFile.api, token: token ?? readFileSync(join(directory, 'local.token'), 'utf8').trim() })

function visit({ runFile }: SpawnedPeer): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { headers: { host: 'site.test' }, agent: false }
    get(`${runFile.gateway}/`, options, (response) => resolve(text(response))).on('error', reject)
  })
}

const untilCopies = (peer: SpawnedPeer, cid: string, copies: number): Promise<unknown> =>
  until(`${cid} has ${copies} copies`, async () => {
    const statuses = Object.values(await peer.statuses(cid))
    return statuses.filter((status) => status === 'pinned').length === copies
  })

async function restore(cluster: SpawnedCluster, backup: string): Promise<SpawnedPeer> {
  const peer = new SpawnedPeer('restored', cluster.directoryOf('restored'))
  cluster.peers.push(peer)
  await peer.must('init', ...peer.host.initArguments)
  await peer.must('cluster', 'restore', '--force', backup)
  await peer.start()
  return peer
}

it('old tokens work, the site is served again, and its copies spread to a new machine (N=2)', async () => {
  await using lost = await SpawnedCluster.of(2)
  const old = lost.peer(1)
  await old.must('cluster', 'set', 'replication', '2')
  const deploy = async (content: string, name = 'site'): Promise<string> => {
    const added = await connect(old).add([{ path: 'dist/index.html', content }], { pin: { name } })
    const cid = String(added.at(-1)?.cid)
    await untilCopies(old, cid, 2)
    return cid
  }
  const findSequence = (peer: SpawnedPeer, cid: string): Promise<bigint> =>
    until('the version is signed', async () => {
      const [publication] = await Array.fromAsync(connect(peer).publications())
      return publication?.value.includes(cid) === true && BigInt(publication.sequence)
    })
  const [diary, first, site] = [await deploy('private', 'diary'), await deploy('one'), await deploy('two')]
  await old.must('publish', 'site', '--domain', 'site.test')
  await old.must('publish', 'site', '--ipns')
  const token = (await old.must('users', 'add', 'reader', '--scope', 'read')).trim()
  const link = new URL(await connect(old).link(diary, { path: 'index.html' })).pathname
  const listVersions = async (peer: SpawnedPeer): Promise<unknown> =>
    await Array.fromAsync(connect(peer, token).requests(), ({ id, version, createdMs }) => [id, version, createdMs])
  const versions = await listVersions(old)
  await findSequence(old, site)
  const backup = join(lost.directory, 'pinset.backup')
  await old.must('state', 'export', backup)
  const lostSequence = await findSequence(old, await deploy('after the backup'))
  for (const peer of lost.peers) await peer.stop()
  rmSync(lost.peer(2).directory, { recursive: true })

  await using cluster = new SpawnedCluster()
  const peer = await restore(cluster, backup)
  expect(await listVersions(peer)).toEqual(versions)
  await expect(connect(peer, `${token}x`).me()).rejects.toThrow(/token/u)

  // A copy of the disk has a bad block, and has lost its index.
  const damaged = cluster.directoryOf('damaged')
  cpSync(join(old.directory, 'ipfs', 'blocks'), join(damaged, 'blocks'), { recursive: true })
  for (const block of packedBlocks(damaged).slice(0, 1)) rot(block)
  rmSync(join(damaged, 'blocks', 'index.sqlite'))
  const partly = await peer.cli('state', 'import-blocks', damaged)
  expect(partly).toMatchObject({ code: 2, stderr: expect.stringContaining('cannot copy 1 pin') as string })

  const listing = (): string => execFileSync('ls', ['-lRA', '--full-time', old.directory]).toString()
  const before = listing()
  await peer.must('state', 'import-blocks', old.directory)
  await peer.must('cluster', 'resume')
  await peer.must('publish', 'site', '--ipns')
  await until('the record is newer than the lost one', async () => (await findSequence(peer, site)) > lostSequence)
  await peer.must('ipfs', 'gc')
  await old.must('state', 'export', backup)
  expect(await old.must('cluster', 'restore', '--dry-run', backup)).toContain('4 pins')
  expect(listing()).toBe(before)
  await until('the site is served', async () => (await visit(peer)) === 'two')
  expect(await (await fetch(`${peer.runFile.gateway}${link}`)).text()).toBe('private')
  expect((await fetch(`${peer.runFile.gateway}/ipfs/${diary}/`)).status).toBe(404)

  const second = await cluster.add()
  await cluster.allVoters(2)
  for (const cid of [diary, first, site]) await untilCopies(second, cid, 2)
  expect(await listVersions(second)).toEqual(versions)
  await peer.kill()
  await peer.start()
  await cluster.agree()
  await until('the new machine serves the site', async () => (await visit(second)) === 'two')
})

it.skipIf(!hasKubo)('the content comes back from an old Kubo (N=1)', async () => {
  await using kubo = await TestKubo.start()
  await using lost = new SpawnedCluster()
  const old = await lost.add(['--ipfs', await kubo.url()])
  const [added] = await connect(old).add([{ path: 'note', content: 'text' }], { pin: { name: 'note' } })
  await untilCopies(old, String(added?.cid), 1)
  await old.stop()
  const backup = join(lost.directory, 'pinset.backup')
  await old.must('state', 'export', backup)

  await using cluster = new SpawnedCluster()
  const peer = await restore(cluster, backup)
  await peer.must('state', 'import-blocks', await kubo.url())
  expect(await peer.must('cat', 'note')).toBe('text')
})

it.skipIf(!hasBrowser)('each view of the web page shows the hold (N=1)', async () => {
  await using lost = await SpawnedCluster.of(1)
  const old = lost.peer(1)
  await connect(old).add([{ path: 'dist/index.html', content: 'home' }], { pin: { name: 'site' } })
  await old.must('publish', 'site', '--domain', 'site.test')
  await old.stop()
  const backup = join(lost.directory, 'pinset.backup')
  await old.must('state', 'export', backup)

  await using cluster = new SpawnedCluster()
  const peer = await restore(cluster, backup)
  await peer.must('state', 'import-blocks', old.directory)

  await using browser = await launchBrowser()
  const page = await browser.newPage()
  const hold = page.getByRole('heading', { name: 'The cluster is on hold' })
  await page.goto(peer.signInUrl)
  await page.getByRole('heading', { name: 'Sites and links are off' }).waitFor()

  await page.getByRole('link', { name: 'site', exact: true }).click()
  await page.getByText('lets it serve version 1').waitFor()
  await hold.waitFor()
  await expectAccessible(page)

  await peer.must('cluster', 'resume')
  await hold.waitFor({ state: 'detached' })
})
