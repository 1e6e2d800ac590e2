import { CID } from 'multiformats/cid'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { cidOf, connectIpfsNode, findNodePin, TestCluster, type TestPeer, until } from './harness.ts'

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

async function pinOf(peer: TestPeer, cid: string): Promise<PinJson> {
  return (await (await peer.fetch(`/allocations/${cid}`)).json()) as PinJson
}

/** Pins a CID that no node has. */
async function pinWithout(peer: TestPeer, name: string, options = ''): Promise<string> {
  const cid = cidOf(`nobody has ${name}`)
  expect((await peer.fetch(`/pins/${cid}?${options}`, { method: 'POST' })).status).toBe(200)
  return cid
}

async function isOnIpfsNode(peer: TestPeer, cid: string): Promise<boolean> {
  return (await findNodePin(peer, cid)) === 'recursive'
}

describe('options of pins (N=3)', () => {
  let cluster: TestCluster
  let peer: TestPeer
  const idOf = (n: number): string => cluster.peer(n).runFile.peerId

  beforeAll(async () => {
    cluster = await TestCluster.of(3)
    peer = cluster.peer(1)
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  /**
   * Adds a file with this text.
   *
   * @returns its CID.
   */
  async function add(text: string, ...flags: readonly string[]): Promise<string> {
    const file = join(cluster.directory, text.replaceAll(' ', '-'))
    writeFileSync(file, text)
    return (await peer.must('add', file, '--quieter', ...flags)).trim()
  }

  /** The peers whose IPFS nodes have pinned this CID. */
  async function allocatedPeersOf(cid: string): Promise<TestPeer[]> {
    const found = await Promise.all(cluster.peers.map((each) => isOnIpfsNode(each, cid)))
    return cluster.peers.filter((_, at) => found[at])
  }

  it('--wait ends when enough peers have the content, and after --wait-timeout the pin stays', async () => {
    const cid = await add('enough copies', '--no-pin')
    expect(await peer.cli('pin', 'add', cid, '--replication', '2', '--wait')).toMatchObject({ code: 0 })
    expect((await allocatedPeersOf(cid)).length).toBeGreaterThanOrEqual(2)

    const missing = cidOf('nobody has this')
    expect(await peer.cli('pin', 'add', missing, '-r', '1', '--wait', '--wait-timeout', '100ms')).toMatchObject({
      code: 62,
      // A busy peer may need more time for its first response.
      stderr: expect.stringMatching(
        /(?:pinned on 0 of 1 peers|its status is not known); it stays in the pinset/,
      ) as string,
    })
    expect(await peer.pins()).toContain(missing)
  })

  it('pin rm --wait ends when no IPFS node has the pin', async () => {
    const cid = await add('to be removed', '--wait')
    expect(await allocatedPeersOf(cid)).toHaveLength(3)
    await peer.must('pin', 'rm', cid, '--wait')
    expect(await allocatedPeersOf(cid)).toEqual([])
  })

  it('two of three peers keep a pin with --replication 2, and a peer named with --allocations is one of them', async () => {
    const cid = await add('two copies', '--replication', '2', '--allocations', 'peer-3', '--wait')
    const { allocations } = await pinOf(peer, cid)

    expect(allocations).toHaveLength(2)
    expect(allocations).toContain(idOf(3))
    const expected = Object.fromEntries(
      [1, 2, 3].map((n) => [idOf(n), allocations.includes(idOf(n)) ? 'pinned' : 'remote']),
    )
    // The peer that has received the file keeps its copy until the allocated peers have theirs.
    await until('two peers have it, and the third does not need it', async () =>
      isDeepStrictEqual(await peer.statuses(cid), expected),
    )
    const allocatedPeers = (await allocatedPeersOf(cid)).map((each) => each.runFile.peerId)
    expect(allocatedPeers.sort()).toEqual([...allocations].sort())
  })

  it('the default of the cluster holds for new pins only', async () => {
    const before = await pinWithout(peer, 'a pin before the default')
    await cluster.peer(2).must('cluster', 'set', 'replication', '1..2')
    const after = await pinWithout(peer, 'a pin after the default')
    const everywhere = await pinWithout(peer, 'a pin for all peers', 'replication=-1')
    await peer.must('cluster', 'set', 'replication', 'all')

    expect((await pinOf(peer, after)).allocations).toHaveLength(2)
    for (const cid of [before, everywhere]) expect((await pinOf(peer, cid)).allocations).toEqual([])
  })

  it('a lower replication factor removes the extra copies', async () => {
    const cid = await add('fewer copies', '--wait')
    await peer.must('pin', 'set', cid, '--replication', '1')
    const { allocations } = await pinOf(peer, cid)

    await until('only one copy is left', async () => (await allocatedPeersOf(cid)).length === 1)
    expect((await allocatedPeersOf(cid)).map((each) => each.runFile.peerId)).toEqual(allocations)
  })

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

  it('a pin with --expire-in goes from the pinset and from the IPFS nodes, with one log entry', async () => {
    const cid = await add('short life', '--wait')
    // Each new leader adds an entry, too. A term without a leader has none.
    const entries = async (): Promise<number> => {
      const { commitIndex, term } = await cluster.agree()
      return commitIndex - term
    }
    const before = await entries()
    await peer.must('pin', 'set', cid, '--expire-in', '2s')

    await until('the pin has expired', async () => !(await peer.pins()).has(cid))
    expect(await entries()).toBeLessThanOrEqual(before + 2)
    await until('no IPFS node keeps it', async () => (await allocatedPeersOf(cid)).length === 0)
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

  it('pin update pins a new version like the old one, which stays; without the old one, nothing is pinned', async () => {
    const old = await add('version 1', '--name', 'site', '--metadata', 'a=1', '--replication', '1', '--wait')
    const next = await add('version 2', '--no-pin')
    const { stderr } = await peer.cli('pin', 'update', 'site', next, '--wait')

    expect(stderr).toContain('still pinned; see `pinset status site@1`')
    const [before, after] = [await pinOf(peer, old), await pinOf(peer, next)]
    const { name, metadata, allocations, replication_factor_min } = before
    expect(after).toMatchObject({ name, metadata, allocations, replication_factor_min })

    const orphan = cidOf('new version of nothing')
    const response = await peer.fetch(`/pins/${orphan}?pin-update=${cidOf('nothing')}`, { method: 'POST' })
    expect(response.status).toBe(404)
    expect(await peer.pins()).not.toContain(orphan)
  })

  it('a direct pin can become recursive, but not the other way round', async () => {
    const cid = await add('first block', '--no-pin')
    await peer.must('pin', 'add', cid, '--mode', 'direct', '--wait')
    expect(await findNodePin(peer, cid)).toBe('direct')
    expect(await peer.must('status')).toMatch(new RegExp(`${cid}\t3 of 3`))

    await peer.must('pin', 'add', cid, '--wait')
    expect(await findNodePin(peer, cid)).toBe('recursive')
    expect(await peer.cli('pin', 'add', cid, '--mode', 'direct')).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/unpin it first/) as string,
    })
  })

  it('a file below a CID can be pinned and unpinned by its path', async () => {
    const file = join(cluster.directory, 'cat.jpg')
    writeFileSync(file, 'a cat')
    const root = (await peer.must('add', file, '--wrap-with-directory', '--quieter', '--no-pin')).trim()
    const path = `${root}/cat.jpg`
    await cluster.peer(2).must('pin', 'add', path, '--name', 'cat', '--wait')

    expect(await peer.must('cat', 'cat')).toBe('a cat')
    await peer.must('pin', 'rm', `/ipfs/${path}`)
    expect((await peer.cli('cat', 'cat')).stderr).toContain('no pin has the name or CID "cat"')
    expect((await peer.cli('pin', 'add', `${root}/dog.jpg`)).stderr).toMatch(/nothing was changed: .*pinset ls/)
  })

  it('recover restores a pin that somebody has removed from the IPFS node', async () => {
    const cid = await add('removed behind the back', '--wait')
    await (await connectIpfsNode(peer)).unpin([CID.parse(cid)])
    expect(await isOnIpfsNode(peer, cid)).toBe(false)
    await cluster.peer(2).must('recover', cid)
    await until('the pin is back', () => isOnIpfsNode(peer, cid))
  })
})
