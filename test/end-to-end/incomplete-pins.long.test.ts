/**
 * Garbage collection keeps the stored blocks of pins that the IPFS node could not pin yet. The packs are the oracle.
 */
import type { Block } from '@pinset/dag'
import { join } from 'node:path'
import { expect, it } from 'vitest'

import { leaf, parent } from '../../packages/ipfs-connector/test/conformance/blocks.ts'
import { carOf } from '../../packages/ipfs-connector/test/samples.ts'
import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { packedBlocks, rot } from '../support/pack-files.ts'
import { SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

interface Folder {
  readonly root: Block
  readonly sound: readonly Block[]
  readonly lost: Block
}

function createFolders(count: number, fileBytes = 1000): Folder[] {
  return Array.from({ length: count }, () => {
    const sound = Array.from({ length: 9 }, () => leaf(fileBytes))
    const lost = leaf(fileBytes)
    return { root: parent(...sound, lost), sound, lost }
  })
}

async function post(peer: SpawnedPeer, path: string, body: string | FormData = ''): Promise<string> {
  const response = await peer.fetch(path, { method: 'POST', body })
  const text = await response.text()
  if (!response.ok || /"error":"[^"]/u.test(text)) {
    throw new Error(`${path}: ${response.status} ${text}`)
  }
  return text
}

async function store(peer: SpawnedPeer, blocks: readonly Block[]): Promise<void> {
  const body = new FormData()
  body.append('file', new Blob([new Uint8Array(carOf([], blocks))]), 'blocks.car')
  await post(peer, '/add?format=car&no-pin=true&stream-channels=false', body)
}

async function pin(peer: SpawnedPeer, roots: readonly Block[], query = ''): Promise<void> {
  await post(peer, `/pins?${query}`, roots.map(({ cid }) => cid.toString()).join('\n'))
}

async function collect(peer: SpawnedPeer): Promise<void> {
  await post(peer, '/ipfs/gc?local=true')
}

function countOnDisk(peer: SpawnedPeer, blocks: readonly Block[]): number {
  const sound = packedBlocks(join(peer.directory, 'ipfs')).filter(({ isSound }) => isSound)
  const cids = new Set(sound.map(({ cid }) => cid.toString()))
  return blocks.filter(({ cid }) => cids.has(cid.toString())).length
}

it('keeps the sound files that two peers have fetched from a damaged peer', async () => {
  await using cluster = await SpawnedCluster.of(1)
  const first = cluster.peer(1)
  // Smaller folders would share one fetch, which protects them all while it runs.
  const folders = createFolders(40, 8000)
  const roots = folders.map(({ root }) => root)
  const sound = folders.flatMap((folder) => folder.sound)
  await store(first, [...roots, ...sound, ...folders.map(({ lost }) => lost)])
  await pin(first, roots)
  await collect(first)

  for (const block of packedBlocks(join(first.directory, 'ipfs'))) {
    if (folders.some(({ lost }) => lost.cid.equals(block.cid))) rot(block)
  }
  const survivors = await Promise.all([cluster.add(), cluster.add()])
  await cluster.allVoters(3)
  await until('both have the sound files', async () => survivors.every((peer) => countOnDisk(peer, sound) === 360))
  await first.kill()
  await cluster.leader(survivors)

  for (const peer of survivors) {
    await collect(peer)
    expect(countOnDisk(peer, sound)).toBe(360)
  }
})

it('keeps 300 incomplete pins in a full store and after a crash, until they are removed', async () => {
  await using cluster = await SpawnedCluster.of(1)
  const peer = cluster.peer(1)
  const folders = createFolders(300)
  const roots = folders.map(({ root }) => root)
  const sound = folders.flatMap((folder) => folder.sound)
  await store(peer, [...roots, ...sound])
  await pin(peer, roots)

  await peer.kill()
  await peer.start({ PINSET_IPFS_STORAGE_MAX: '4MB' })
  await collect(peer)
  await expect(store(peer, [leaf(1.5e6)])).rejects.toThrow(/storage limit/u)
  expect(countOnDisk(peer, sound)).toBe(2700)

  await Promise.all(roots.map(({ cid }) => peer.fetch(`/pins/${cid.toString()}`, { method: 'DELETE' })))
  await until('the upload fits', () => store(peer, [leaf(1.5e6)]).then(() => true))
  await until('the files are deleted', () => collect(peer).then(() => countOnDisk(peer, sound) === 0))
})

it('keeps the sound files of a damaged pin whose rest does not fit, until another peer has all of it', async () => {
  await using cluster = await SpawnedCluster.of(1)
  const first = cluster.peer(1)
  const [{ sound }] = createFolders(1, 50_000) as [Folder]
  const lost = [leaf(900_000), leaf(900_000)]
  const root = parent(...sound, ...lost)
  await store(first, [root, ...sound, ...lost])
  await pin(first, [root])
  await until('the pin has a size', async () => {
    return (await (await first.fetch(`/allocations/${root.cid.toString()}`)).text()).includes('"bytes"')
  })

  for (const block of packedBlocks(join(first.directory, 'ipfs'))) {
    if (lost.some(({ cid }) => cid.equals(block.cid))) rot(block)
  }
  await first.cli('verify', '--content')
  const small = await cluster.add()
  await until('it has the sound files', async () => countOnDisk(small, sound) === 9)
  await small.stop()
  await store(first, lost.slice(0, 1))
  await small.start({ PINSET_IPFS_STORAGE_MAX: '1MB' })
  await until('the large block has arrived', async () => {
    const response = await small.fetch(`/pins/${root.cid.toString()}?local=true`)
    return /"bytes":9\d{5}\b|storage limit/u.test(await response.text())
  })
  // This write waits behind the earlier write, which does not fit.
  await store(small, [leaf(16)])
  await collect(small)
  expect(countOnDisk(small, sound)).toBe(9)

  await store(first, lost)
  await first.must('recover')
  await until('the files are deleted', () => collect(small).then(() => countOnDisk(small, sound) === 0))
})

it('keeps content that is pinned during the sweep', async () => {
  await using cluster = await SpawnedCluster.of(1)
  const peer = cluster.peer(1)
  const blocks = Array.from({ length: 20_000 }, () => leaf(16))
  await store(peer, blocks)
  const findStored = async (asked: readonly Block[]): Promise<Block[]> => {
    const body = JSON.stringify({ cids: asked.map(({ cid }) => cid.toString()) })
    const { has } = JSON.parse(await post(peer, '/ipfs/has', body)) as { has: boolean[] }
    return asked.filter((_, at) => has[at])
  }

  // Each list is spread over the whole store, so some of its blocks are just ahead of the sweep.
  const promised: Block[] = []
  const ended = new AbortController()
  const collecting = collect(peer).finally(() => ended.abort())
  for (let round = 0; round < 200 && !ended.signal.aborted; round += 1) {
    const list = blocks.filter((_, at) => at % 400 === round)
    await pin(peer, list)
    promised.push(...(await findStored(list)))
  }
  await collecting

  expect(promised.length).toBeGreaterThan(0)
  expect(countOnDisk(peer, promised)).toBe(promised.length)
})

it('keeps the content of a pin for another peer, until that peer has it', async () => {
  await using cluster = await SpawnedCluster.of(2)
  const [peer, holder] = [cluster.peer(1), cluster.peer(2)]
  const [{ root, sound, lost }] = createFolders(1) as [Folder]
  await store(peer, [root, ...sound])
  await pin(peer, [root], `replication=1&user-allocations=${holder.runFile.peerId}`)
  await collect(peer)
  expect(countOnDisk(peer, sound)).toBe(9)

  await store(holder, [lost])
  await until('the files are deleted', () => collect(peer).then(() => countOnDisk(peer, sound) === 0))
  expect(countOnDisk(holder, sound)).toBe(9)
})

it.skipIf(!hasKubo)('lets a Kubo collect while a pin waits for a block, and then continues the pin', async () => {
  await using kubo = await TestKubo.start()
  await using cluster = new SpawnedCluster()
  const peer = await cluster.add(['--ipfs', await kubo.url()])
  await cluster.leader()

  const [sound, late, garbage] = [leaf(), leaf(), leaf()]
  const root = parent(sound, late)
  const isFetching = async (): Promise<boolean> => (await kubo.call('bitswap/wantlist')).includes(late.cid.toString())
  await store(peer, [root, sound, garbage])
  await pin(peer, [root], 'visibility=public')
  await until('Kubo waits for the block', isFetching)

  const response = await peer.fetch('/ipfs/gc?local=true', { method: 'POST', signal: AbortSignal.timeout(15_000) })
  expect(await response.text()).toContain(garbage.cid.toString())
  expect(await kubo.call('refs/local')).toContain(sound.cid.toString())

  await until('Kubo waits for the block again', isFetching)

  // The import of a CAR file would not wake the waiting pin.
  const body = new FormData()
  body.append('file', new Blob([new Uint8Array(late.bytes)]))
  await fetch(new URL('/api/v0/block/put', await kubo.url()), { method: 'POST', body })
  await until('it is pinned', async () => Object.values(await peer.statuses(root.cid.toString())).includes('pinned'))
})
