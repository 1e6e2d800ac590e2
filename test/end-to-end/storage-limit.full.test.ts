import { randomBytes } from 'node:crypto'
import { statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { packFiles } from '../support/pack-files.ts'
import { inlineCidOf, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

function fileOf(cluster: SpawnedCluster, name: string, content: number | Uint8Array): string {
  const path = join(cluster.directory, name)
  writeFileSync(path, typeof content === 'number' ? randomBytes(content) : content)
  return path
}

interface Info {
  readonly status: string
  readonly error: string
  readonly attempt_count: number
}

async function infoOf(peer: SpawnedPeer, cid: string): Promise<Info> {
  const info = (await (await peer.fetch(`/pins/${cid}`)).json()) as { peer_map: Record<string, Info> }
  return info.peer_map[peer.runFile.peerId] ?? { status: '', error: '', attempt_count: 0 }
}

async function add(peer: SpawnedPeer, path: string, ...flags: string[]): Promise<string> {
  return (await peer.must('add', '--quieter', '--no-wait', path, ...flags)).trim()
}

const becomes = (peer: SpawnedPeer, cid: string, status: string): Promise<unknown> =>
  until(`${peer.name} reports ${status}`, async () => (await infoOf(peer, cid)).status === status, {
    timeoutMs: 30_000,
  })

it('the built-in node keeps its limit, and fetches a pin that does not fit only once', async () => {
  await using cluster = await SpawnedCluster.of(2)
  const [large, small] = [cluster.peer(1), cluster.peer(2)]
  await small.stop()
  await small.start({ PINSET_IPFS_STORAGE_MAX: '10MB' })
  await cluster.leader()
  const packs = (): string[] => packFiles(join(small.directory, 'ipfs'))

  const refused = await small.cli('add', fileOf(cluster, 'upload', 12e6))
  expect(refused.stderr).toMatch(/storage limit of 10\.0 MB.*ipfs\.storageMax/u)
  const film = await add(large, fileOf(cluster, 'film', 20e6))
  await becomes(small, film, 'pin_error')
  expect((await infoOf(small, film)).error).toMatch(/does not fit.*ipfs\.storageMax/u)

  // The declared size of this file is 40 MB, but all its chunks are equal.
  const zeros = await add(large, fileOf(cluster, 'zeros', new Uint8Array(40e6)))
  const note = await add(large, fileOf(cluster, 'note', 1e6), '--replication', '2')
  for (const cid of [zeros, note]) await becomes(small, cid, 'pinned')
  const before = packs()
  const attempts = (await infoOf(small, film)).attempt_count
  await until('the peer has looked again', async () => (await infoOf(small, film)).attempt_count > attempts)
  expect(packs()).toEqual(before)
  expect(before.reduce((sum, file) => sum + statSync(file).size, 0)).toBeLessThan(3e6)
  expect(small.log.match(/Cannot pin/gu)).toHaveLength(1)

  await small.stop()
  await small.start({ PINSET_IPFS_STORAGE_MAX: '50MB' })
  await becomes(small, film, 'pinned')
})

it('the built-in node makes no space by deleting removed content that was just pinned again', async () => {
  await using cluster = await SpawnedCluster.of(1)
  const peer = cluster.peer(1)
  await peer.stop()
  await peer.start({ PINSET_IPFS_STORAGE_MAX: '10MB' })
  await cluster.leader()
  const removed = await add(peer, fileOf(cluster, 'removed', 3e6))
  await add(peer, fileOf(cluster, 'other', 6e6))
  await peer.must('pin', 'rm', removed)
  await becomes(peer, removed, 'unpinned')

  // In a stream of pins, the tracker passes them on to the node only after a while.
  const pin = async (cid: string): Promise<unknown> =>
    await (await peer.fetch(`/pins/${cid}`, { method: 'POST' })).text()
  for (let n = 0; n < 40; n += 1) await pin(inlineCidOf(`pin ${n}`))
  const body = new FormData()
  body.append('file', new Blob([randomBytes(2e6)]), 'upload')
  await pin(removed)
  expect((await peer.fetch('/add', { method: 'POST', body })).status).toBe(507)
  await becomes(peer, removed, 'pinned')
})

it.skipIf(!hasKubo)("a Kubo keeps its own limit and Pinset's, also for pins of all peers", async () => {
  await using kubo = await TestKubo.start()
  await kubo.call('config?arg=Datastore.StorageMax&arg=4MB')
  await using cluster = await SpawnedCluster.of(1)
  const large = cluster.peer(1)
  const small = await cluster.add(['--join', (await large.must('invite')).trim(), '--ipfs', kubo.socket])
  await cluster.allVoters(2)

  const refused = await small.cli('add', fileOf(cluster, 'upload', 5e6))
  expect(refused.stderr).toMatch(/storage limit of 4\.0 MB.*Datastore\.StorageMax/u)
  const film = await add(large, fileOf(cluster, 'film', 20e6))
  await becomes(small, film, 'pin_error')
  expect((await infoOf(small, film)).error).toMatch(/does not fit.*Datastore\.StorageMax.*pinset ipfs gc/u)
  expect(await kubo.call('pin/ls?type=recursive&names=true')).not.toContain(film)

  await kubo.call('repo/gc')
  const zeros = await add(large, fileOf(cluster, 'zeros', new Uint8Array(40e6)))
  await becomes(small, zeros, 'pinned')

  await kubo.call('config?arg=Datastore.StorageMax&arg=1GB')
  await becomes(small, film, 'pinned')
  await small.stop()
  await small.start({ PINSET_IPFS_STORAGE_MAX: '10MB' })
  await cluster.leader()
  expect((await small.cli('add', fileOf(cluster, 'more', 1e6))).stderr).toMatch(/10\.0 MB.*ipfs\.storageMax/u)
  await becomes(small, film, 'pinned')
})
