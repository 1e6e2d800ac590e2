/** Where blocks are after pins come back, and after an upload for a named peer. `test/integration` has more cases. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { filesOnDisk, randomFiles } from '../support/peers/pool.ts'
import { SpawnedCluster, until } from '../support/processes/spawned-cluster.ts'

type Environment = Readonly<Record<string, string>>

const limit = (megabytes: number): Environment => ({ PINSET_IPFS_STORAGE_MAX: `${megabytes}MB` })

async function startPeers(cluster: SpawnedCluster, environments: readonly Environment[]): Promise<void> {
  for (const environment of environments) {
    const peer = await cluster.add()
    await peer.stop()
    await peer.start(environment)
  }
  await cluster.allVoters(environments.length)
}

function writeFolder(cluster: SpawnedCluster, name: string, count: number) {
  const [path, files] = [join(cluster.directory, name), randomFiles(count, 250_000)]
  mkdirSync(path)
  for (const [file, content] of Object.entries(files)) writeFileSync(join(path, file), content)
  return { name, path, files }
}

it('sharded pins come back on almost full disks, and no file moves or goes', { timeout: 240_000 }, async () => {
  await using cluster = new SpawnedCluster()
  await startPeers(cluster, [8, 8, 16, 16].map(limit))
  const peer = cluster.peer(1)
  const folders = [writeFolder(cluster, 'photos', 104), writeFolder(cluster, 'films', 56)]
  const readDisks = () => cluster.peers.map((each) => folders.map(({ files }) => filesOnDisk(each, files).join()))
  const flags = ['-Q', '--no-preserve', '--cid-version', '1', '--replication', '1', '--wait']
  const roots: string[] = []
  for (const { path } of folders) roots.push((await peer.must('add', ...flags, path)).trim())
  const backup = join(cluster.directory, 'pins.backup')
  await peer.must('state', 'export', backup)
  const before = readDisks()

  const undelete = folders.toReversed().map(({ name }) => ['undelete', name])
  for (const commands of [[['state', 'import', '--replace', '--yes', '--pins-only', backup]], undelete]) {
    for (const root of roots) await peer.fetch(`/pins/${root}`, { method: 'DELETE' })
    await until('the removed content counts as room', async () => {
      const sizes = (await (await peer.fetch('/peers')).text()).matchAll(/"reclaimable_bytes":(\d+)/gu)
      return Array.from(sizes).reduce((sum, [, bytes]) => sum + Number(bytes), 0) >= 40e6
    })

    for (const command of commands) await peer.must(...command)
    for (const root of roots) {
      await until('the pin has arrived, or has failed', async () =>
        Object.values(await peer.statuses(root)).some((status) => status === 'pinned' || status === 'pin_error'),
      )
    }
    expect(readDisks()).toEqual(before)
  }
})

it.skipIf(!hasKubo)('a private upload for a peer that is off reaches no Kubo', { timeout: 240_000 }, async () => {
  await using kubo = await TestKubo.start()
  await using cluster = new SpawnedCluster()
  await startPeers(cluster, [limit(10), {}, { PINSET_IPFS_API: await kubo.url() }])
  const peer = cluster.peer(1)
  const { path } = writeFolder(cluster, 'drafts', 48)
  const before = await kubo.run('refs', 'local')
  await cluster.peer(2).stop()
  await until('peer-2 is missed', async () => (await peer.cluster()).members.some(({ reachable }) => !reachable))

  const ran = await peer.cli('add', path, '--no-wait', '--private', '--replication', '1', '--allocations', 'peer-2')

  expect(await kubo.run('refs', 'local')).toHaveLength(before.length)
  expect(ran.stderr).toContain('Start peer-2')
})
