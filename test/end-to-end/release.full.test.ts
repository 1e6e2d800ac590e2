/** Nothing is released before its successor is verified. The pack files on disk are the judge. */
import { unpinAll } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { packedBlocks, rot } from '../support/pack-files.ts'
import {
  callProxy,
  cidOf,
  connectIpfsNode,
  findNodePin,
  login,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'

const CHUNK_BYTES = 1 << 18

/** Adds a file of two chunks. */
async function addFile(peer: SpawnedPeer, ...flags: string[]): Promise<{ cid: string; chunks: [Buffer, Buffer] }> {
  const path = join(peer.directory, '..', 'file')
  const chunks: [Buffer, Buffer] = [randomBytes(CHUNK_BYTES), randomBytes(CHUNK_BYTES)]
  writeFileSync(path, Buffer.concat(chunks))
  return {
    cid: (await peer.must('add', path, '--quieter', '--chunker', `size-${CHUNK_BYTES}`, ...flags)).trim(),
    chunks,
  }
}

function blocksWith(peer: SpawnedPeer, chunk: Buffer): ReturnType<typeof packedBlocks> {
  return packedBlocks(join(peer.directory, 'ipfs')).filter(({ bytes, isSound }) => isSound && bytes.includes(chunk))
}

async function collect(peer: SpawnedPeer): Promise<void> {
  await until('a collection runs', async () => (await connectIpfsNode(peer)).collectGarbage())
}

/** Gives a CID of `cidOf` its content, on one node only. */
async function provide(peer: SpawnedPeer, text: string): Promise<void> {
  const body = new FormData()
  body.append('file', new Blob([text]))
  expect(
    (await fetch(`${peer.runFile.ipfsProxy}/api/v0/block/put`, { method: 'POST', body, headers: login(peer) })).ok,
  ).toBe(true)
  await peer.must('recover', cidOf(text))
}

describe('three peers', () => {
  let cluster: SpawnedCluster
  beforeAll(async () => {
    cluster = await SpawnedCluster.of(3)
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  it('keep an old version until the new one has arrived, also after a change of the leader', async () => {
    const peer = cluster.peer(1)
    const service = async (path: string, cid: string): Promise<string> => {
      const headers = { ...login(peer), 'content-type': 'application/json' }
      const init = { method: 'POST', headers, body: JSON.stringify({ cid }) }
      const response = await fetch(`${peer.runFile.pinningService}/pins${path}`, init)
      return ((await response.json()) as { requestid: string }).requestid
    }
    const olds = ['command', 'proxy', 'service'].map((way) => cidOf(`old ${way}`))
    const [command = '', proxy = '', request = ''] = olds
    await peer.must('pin', 'add', command, '--name', 'site', '--no-status')
    await peer.must('pin', 'add', proxy, '--no-status')
    const first = await service('', request)
    for (const way of ['command', 'proxy', 'service']) await provide(peer, `old ${way}`)

    await peer.must('pin', 'update', 'site', cidOf('new command'), '--no-status')
    const { stderr } = await peer.cli('rm', 'site', '--keep=1')
    const update = `${peer.runFile.ipfsProxy}/api/v0/pin/update?arg=${proxy}&arg=${cidOf('new proxy')}`
    expect((await fetch(update, { method: 'POST', headers: login(peer) })).ok).toBe(true)
    await service(`/${await service(`/${first}`, cidOf('never arrives'))}`, cidOf('new service'))
    expect([...(await peer.pins())]).toEqual(expect.arrayContaining(olds))
    expect(stderr).toContain('1 old version stays until')

    const leader = await cluster.leader()
    await leader.kill()
    await leader.start()
    await cluster.leader()
    await collect(peer)
    for (const way of ['command', 'proxy', 'service']) {
      expect(blocksWith(peer, Buffer.from(`old ${way}`)), way).toHaveLength(1)
      await provide(peer, `new ${way}`)
    }
    await until('the old versions are gone', async () => (await peer.pins()).size === 3)
    expect(await peer.pins()).toEqual(new Set(['command', 'proxy', 'service'].map((way) => cidOf(`new ${way}`))))
  })

  it('refuse a successor of which they keep only the first block', async () => {
    const peer = cluster.peer(1)
    const [old, next] = [cidOf('whole version'), cidOf('direct version')]
    await peer.must('pin', 'add', old, '--no-status')
    await peer.must('pin', 'add', next, '--mode', 'direct', '--no-status')
    expect((await peer.cli('rm', old, '--successor', next, '--no-status')).stderr).toContain('only the first block')
    await peer.must('rm', old, next, '--no-status')
  })

  it('repair a rotten copy before it becomes the only one', async () => {
    const [one, two] = [cluster.peer(1), cluster.peer(2)]
    const { cid, chunks } = await addFile(one, '--wait')
    blocksWith(two, chunks[0]).forEach(rot)
    await one.must('pin', 'set', cid, '--replication', '1', '--allocations', 'peer-2')
    await until('a peer lets go', async () => Object.values(await one.statuses(cid)).includes('remote'))
    expect(blocksWith(two, chunks[0])).toHaveLength(1)
    await one.must('rm', cid, '--no-status')
  })

  it('keep damaged copies until the allocated peer is whole again', async () => {
    const [one, two, three] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]
    const { cid, chunks } = await addFile(one, '--wait')
    const [first, second] = chunks
    const rotten = blocksWith(three, second)
    // Only the first peer has the first chunk, and nobody has the second one.
    for (const peer of [two, three]) blocksWith(peer, first).forEach(rot)
    for (const peer of cluster.peers) blocksWith(peer, second).forEach(rot)
    await unpinAll(await connectIpfsNode(one), [CID.parse(cid)]) // as after a rebuild of its index
    await one.must('pin', 'set', cid, '--replication', '1', '--allocations', 'peer-3')
    await until('the first peer waits', () => findNodePin(one, cid), {
      timeoutMs: 15_000,
    })
    await collect(one)
    expect(blocksWith(one, first)).toHaveLength(1)

    const path = join(cluster.directory, 'file')
    // `add` sends a stored block only if the node has found its damage, and a read finds it.
    for (const { cid: block } of rotten) {
      await callProxy(three, `block/get?arg=${block.toString()}&offline=true`).catch(() => {})
    }
    const flags = ['--chunker', `size-${CHUNK_BYTES}`, '--replication', '1', '--allocations', 'peer-3']
    await until('the file is added again', () => three.must('add', path, ...flags))
    await until('the first peer lets go', async () => (await one.statuses(cid))[one.runFile.peerId] === 'remote')
    for (const chunk of chunks) expect(blocksWith(three, chunk)).toHaveLength(1)
    await one.must('rm', cid, '--no-status')
  })
})

it('a peer leaves only when the copies of the others are verified', async () => {
  await using cluster = await SpawnedCluster.of(2)
  const [leaving, staying] = [await cluster.follower(), await cluster.leader()]
  const { chunks } = await addFile(leaving, '--wait')
  blocksWith(staying, chunks[0]).forEach(rot)
  await leaving.must('leave')
  expect(blocksWith(staying, chunks[0])).toHaveLength(1)
})

it('a peer that cannot fetch is replaced, and a rebalance survives its leader', async () => {
  await using cluster = new SpawnedCluster()
  // The IPFS nodes of the first and the last peer do not listen on TCP, so they cannot connect to each other.
  for (const isDeaf of [true, false, true]) {
    await cluster.add(undefined, ({ directory }) => {
      const path = join(directory, 'config.json')
      const config = JSON.parse(readFileSync(path, 'utf8')) as Record<string, object>
      const ipfs = {
        ...config['ipfs'],
        ...(isDeaf && { listen: [`/unix/${encodeURIComponent(join(directory, 'swarm'))}`] }),
      }
      writeFileSync(path, JSON.stringify({ ...config, ipfs, cluster: { ...config['cluster'], repinAfter: '3s' } }))
    })
  }
  await cluster.allVoters(3)
  const [one, two, three] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]
  const allocations = async (cid: string, peer = one): Promise<string[]> =>
    ((await (await peer.fetch(`/allocations/${cid}`)).json()) as { allocations: string[] }).allocations
  const pair = ['--replication', '2', '--allocations', 'peer-1,peer-3']
  await one.must('pin', 'add', cidOf('nobody has it'), '--no-status', ...pair)
  await one.must('pin', 'add', cidOf('only on the first peer'), '--no-status', ...pair)
  await provide(one, 'only on the first peer')
  await until('the second peer has a copy', async () => blocksWith(two, Buffer.from('only on the first')).length > 0, {
    timeoutMs: 40_000,
  })
  expect(await allocations(cidOf('nobody has it'))).toContain(three.runFile.peerId)
  expect(JSON.parse(await one.must('rebalance', '--dry-run', '--json'))).toMatchObject({ pins: 0 })

  // A higher maximum adds no copies by itself.
  const cid = cidOf('wants more copies')
  await one.must('pin', 'add', cid, '--replication', '1', '--no-status')
  await one.must('pin', 'add', cid, '--rmin', '1', '--rmax', '3', '--no-status')
  const leader = await cluster.leader()
  expect((await leader.fetch('/rebalance', { method: 'POST' })).ok).toBe(true)
  await leader.kill()
  const next = await cluster.leader(cluster.peers.filter((peer) => peer !== leader))
  await until('the moves are known', async () => (await allocations(cid, next)).length === 3, { timeoutMs: 10_000 })
})
