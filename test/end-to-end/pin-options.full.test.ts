import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { cidOf, SpawnedCluster, type SpawnedPeer } from '../support/processes/spawned-cluster.ts'

interface PinJson {
  readonly cid: string
  readonly name: string
  readonly mode: string
  readonly allocations: readonly string[]
  readonly expire_at: string
  readonly metadata: Readonly<Record<string, string>> | null
  readonly replication_factor_min: number
}

const NEVER = '0001-01-01T00:00:00Z'

/** Pins a CID that no node has. */
async function pinWithout(peer: SpawnedPeer, name: string, options = ''): Promise<string> {
  const cid = cidOf(`nobody has ${name}`)
  expect((await peer.fetch(`/pins/${cid}?${options}`, { method: 'POST' })).status).toBe(200)
  return cid
}

describe('options of pins when peers are killed (N=3)', () => {
  let cluster: SpawnedCluster
  let peer: SpawnedPeer

  beforeAll(async () => {
    cluster = await SpawnedCluster.of(3)
    peer = cluster.peer(1)
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  it('a pin has none of the options of the pins before it, on any peer, also after kill -9', async () => {
    await pinWithout(peer, 'options', 'name=x&meta-a=1&expire-in=1h&mode=direct&replication=1')
    const plain = await pinWithout(peer, 'no options')
    await pinWithout(peer, 'a mode', 'mode=recursive')
    const direct = await pinWithout(peer, 'another mode', 'mode=direct')
    const pins = async (): Promise<PinJson[]> => {
      await cluster.agree()
      const lists = await Promise.all(cluster.peers.map(async (each) => (await each.fetch('/allocations')).text()))
      expect(new Set(lists).size).toBe(1)
      return (lists[0] ?? '')
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line) as PinJson)
    }
    const before = await pins()
    const plainOptions = { name: '', metadata: null, expire_at: NEVER, mode: 'recursive', replication_factor_min: -1 }
    expect(before.find(({ cid }) => cid === plain)).toMatchObject(plainOptions)
    expect(before.find(({ cid }) => cid === direct)).toMatchObject({ ...plainOptions, mode: 'direct' })

    await Promise.all(cluster.peers.map((each) => each.kill()))
    await Promise.all(cluster.peers.map((each) => each.start()))
    await cluster.leader()
    expect(await pins()).toEqual(before)
  })

  it('a pin is refused when too few peers are there for its minimum, and else gets as many allocated peers as there are', async () => {
    const stopped = await cluster.leader()
    const others = cluster.peers.filter((each) => each !== stopped)
    await stopped.kill()
    const leader = await cluster.leader(others)
    const cid = cidOf('three copies')
    const post = (query: string): Promise<Response> => leader.fetch(`/pins/${cid}?${query}`, { method: 'POST' })
    const refusal = await post('replication=3')

    expect(refusal.status).toBe(409)
    expect(await refusal.text()).toMatch(
      new RegExp(`not enough peers to allocate ${cid}: .*${stopped.name}: no answer`, 'u'),
    )
    expect(await leader.pins()).not.toContain(cid)
    const { allocations } = (await (await post('replication-min=1&replication-max=3')).json()) as PinJson
    expect([...allocations].sort()).toEqual(others.map((each) => each.runFile.peerId).sort())
    await stopped.start()
    await cluster.agree()
  })
})
