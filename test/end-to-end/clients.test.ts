/** Programs that were written for IPFS Cluster use a cluster of three peers. They are unchanged. */
import { Cluster } from '@nftstorage/ipfs-cluster'
import { CID } from 'multiformats/cid'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { carOf } from '../../packages/ipfs-connector/test/samples.ts'
import { bytesOf, cidOf, SpawnedCluster, until } from '../support/processes/spawned-cluster.ts'

let cluster: SpawnedCluster

beforeAll(async () => {
  cluster = await SpawnedCluster.of(3)
})
afterAll(() => cluster[Symbol.asyncDispose]())

describe('@nftstorage/ipfs-cluster', () => {
  const names = (): string[] => [1, 2, 3].map((number) => cluster.peer(number).name)

  it('adds files, pins, asks for the status and unpins, also while one peer is down', async () => {
    const client = new Cluster(cluster.peer(1).runFile.api)
    expect(await client.version()).toMatch(/^\d+\.\d+\.\d+/)
    expect((await client.info()).peerName).toBe('peer-1')
    expect((await client.peerList()).map(({ peerName }) => peerName).sort()).toEqual(names())
    expect(await client.metricNames()).toContain('freespace')

    const file = new File([bytesOf('film', 300_000)], 'film.bin')
    const { cid } = await client.add(file, { name: 'film', metadata: { owner: 'alice' }, noCopy: false })
    expect(cid).toMatch(/^bafy/)
    const isPinned = async (peers: number): Promise<boolean> =>
      Object.values((await client.status(cid)).peerMap).filter(({ status }) => status === 'pinned').length === peers
    await until('the film is on all peers', () => isPinned(3))
    expect(await client.allocation(cid)).toMatchObject({ name: 'film', metadata: { owner: 'alice' } })
    const added = await client.addDirectory([file, new File(['a note'], 'note.txt')])
    expect(added.map(({ name }) => name)).toEqual(['film.bin', 'note.txt', ''])

    const { peerId } = cluster.peer(3).runFile
    await cluster.peer(3).kill()
    const { name, replicationFactorMin } = await client.pin(cidOf('later'), { name: 'later', replicationFactorMin: 1 })
    expect([name, replicationFactorMin]).toEqual(['later', 1])
    await client.unpin(cidOf('later'))
    await expect(client.allocation(cidOf('later'))).rejects.toThrow(/404/)
    const down = (await client.statusAll({ cids: [cid] }))[0]?.peerMap
    expect(
      Object.values(down ?? {})
        .map(({ status }) => status)
        .sort(),
    ).toEqual(['cluster_error', 'pinned', 'pinned'])
    await until('there is an alert', async () =>
      ((await (await cluster.peer(1).fetch('/health/alerts')).json()) as { peer: string }[]).some(
        ({ peer }) => peer === peerId,
      ),
    )
    await cluster.peer(3).start()
    await until('the film is on all peers again', () => isPinned(3))
  })
})

describe('the calls of ipfs-cluster-ctl', () => {
  const add = async (query: string, content: Blob): Promise<unknown> => {
    const body = new FormData()
    body.append('file', content, 'entry')
    return await (await cluster.peer(1).fetch(`/add?no-pin=true&${query}`, { method: 'POST', body })).json()
  }

  it('add a symbolic link, and get the sum of the blocks of a CAR file', async () => {
    // The CID and the size are those of `ipfs add` for a link to `bar`.
    const link = { name: 'entry', cid: 'QmUNgr2CveqHsxAMZXZWKpHa3reeEvznmwnasypm6mMat3', size: 9 }
    expect(await add('', new Blob(['bar'], { type: 'application/symlink' }))).toEqual(link)
    const block = { cid: CID.parse(cidOf('a block')), bytes: Buffer.from('a block') }
    const car = new Blob([new Uint8Array(carOf([block], [block]))])
    expect(await add('format=car', car)).toEqual({ name: 'entry', cid: cidOf('a block'), bytes: 7, size: 7 })
  })

  it('get all peers as the allocations of content for all peers', async () => {
    const body = new FormData()
    body.append('file', new Blob(['for all']), 'for-all')
    const added = await cluster.peer(1).fetch('/add', { method: 'POST', body })
    const { allocations = [] } = (await added.json()) as { allocations?: string[] }
    expect(allocations.toSorted()).toEqual(cluster.peers.map(({ runFile }) => runFile.peerId).toSorted())
  })

  it('get the length of the pin queue of each peer', async () => {
    const metric = { name: 'pinqueue', valid: true, value: expect.stringMatching(/^\d+$/u) as string }
    expect(await (await cluster.peer(1).fetch('/monitor/metrics/pinqueue')).json()).toMatchObject([
      metric,
      metric,
      metric,
    ])
  })

  it('get the status 400 for a name that is neither a key nor a domain', async () => {
    for (const method of ['POST', 'DELETE']) {
      expect((await cluster.peer(1).fetch('/pins/ipns/example', { method })).status).toBe(400)
    }
  })
})
