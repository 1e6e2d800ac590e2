import type { PinMode } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { cidText, type InProcessCluster, type InProcessPeer, startCluster, until } from '../support/peers/index.ts'

interface PinJson {
  readonly cid: string
  readonly name: string
  readonly mode: string
  readonly allocations: readonly string[]
  readonly expire_at: string
  readonly metadata: Readonly<Record<string, string>> | null
  readonly replication_factor_min: number
}

let cluster: InProcessCluster
let peer: InProcessPeer
let other: InProcessPeer

/** Adds a file with this text, and returns its CID. */
async function add(text: string, ...flags: readonly string[]): Promise<string> {
  const file = join(await peer.writeFiles({ [text]: text }), text)
  return (await peer.must(['add', file, '--quieter', ...flags])).trim()
}

/** Pins a CID that no node has. */
async function pinWithout(name: string, options = ''): Promise<string> {
  const cid = await cidText(`nobody has ${name}`)
  expect((await peer.ask('root', `POST /pins/${cid}?${options}`)).status).toBe(200)
  return cid
}

async function pinOf(cid: string): Promise<PinJson> {
  return JSON.parse((await peer.ask('root', `GET /allocations/${cid}`)).text) as PinJson
}

async function listPins(): Promise<string[]> {
  return await Array.fromAsync(peer.admin.pins(), ({ cid }) => cid.toString())
}

async function readStatuses(cid: string): Promise<Record<string, string>> {
  const { peers } = await peer.cluster.status(CID.parse(cid))
  return Object.fromEntries(peers.map(({ peerId, status }) => [peerId, status]))
}

function findNodePin({ node }: InProcessPeer, cid: string): PinMode | undefined {
  const pin = node.pins.table.get(CID.parse(cid))
  return pin && (pin.isRecursive ? 'recursive' : 'direct')
}

const isOnIpfsNode = (each: InProcessPeer, cid: string): boolean => findNodePin(each, cid) === 'recursive'
const allocatedPeersOf = (cid: string): InProcessPeer[] => cluster.peers.filter((each) => isOnIpfsNode(each, cid))

describe('options of pins on three peers', () => {
  beforeAll(async () => {
    cluster = await startCluster(3)
    peer = cluster.peers[0]
    other = cluster.peers.at(1) as InProcessPeer
  })
  afterAll(() => cluster.stop())

  it('--wait ends when enough peers have the content, and after --wait-timeout the pin stays', async () => {
    const cid = await add('enough copies', '--no-pin')
    expect(await peer.run(['pin', 'add', cid, '--replication', '2', '--wait'])).toMatchObject({ code: 0 })
    expect(allocatedPeersOf(cid).length).toBeGreaterThanOrEqual(2)

    const missing = await cidText('nobody has this')
    expect(await peer.run(['pin', 'add', missing, '-r', '1', '--wait', '--wait-timeout', '100ms'])).toMatchObject({
      code: 62,
      // A busy peer may need more time for its first response.
      stderr: expect.stringMatching(
        /(?:pinned on 0 of 1 peers|its status is not known); it stays in the pinset/,
      ) as string,
    })
    expect(await listPins()).toContain(missing)
  })

  it('pin rm --wait ends when no IPFS node has the pin', async () => {
    const cid = await add('to be removed', '--wait')
    expect(allocatedPeersOf(cid)).toHaveLength(3)
    await peer.must(['pin', 'rm', cid, '--wait'])
    expect(allocatedPeersOf(cid)).toEqual([])
  })

  it('two of three peers keep a pin with --replication 2, and a peer named with --allocations is one of them', async () => {
    const cid = await add('two copies', '--replication', '2', '--allocations', 'p2', '--wait')
    const { allocations } = await pinOf(cid)

    expect(allocations).toHaveLength(2)
    expect(allocations).toContain(cluster.peers[2]?.peerId)
    const expected = Object.fromEntries(
      cluster.peers.map(({ peerId }) => [peerId, allocations.includes(peerId) ? 'pinned' : 'remote']),
    )
    // The peer that has received the file keeps its copy until the allocated peers have theirs.
    await until(async () => isDeepStrictEqual(await readStatuses(cid), expected))
    const allocatedPeers = allocatedPeersOf(cid).map((each) => each.peerId)
    expect(allocatedPeers.sort()).toEqual([...allocations].sort())
  })

  it('the default of the cluster holds for new pins only', async () => {
    const before = await pinWithout('a pin before the default')
    await other.must(['cluster', 'set', 'replication', '1..2'])
    const after = await pinWithout('a pin after the default')
    const everywhere = await pinWithout('a pin for all peers', 'replication=-1')
    await peer.must(['cluster', 'set', 'replication', 'all'])

    expect((await pinOf(after)).allocations).toHaveLength(2)
    for (const cid of [before, everywhere]) expect((await pinOf(cid)).allocations).toEqual([])
  })

  it('a lower replication factor removes the extra copies', async () => {
    const cid = await add('fewer copies', '--wait')
    await peer.must(['pin', 'set', cid, '--replication', '1'])
    const { allocations } = await pinOf(cid)

    await until(() => allocatedPeersOf(cid).length === 1)
    expect(allocatedPeersOf(cid).map((each) => each.peerId)).toEqual(allocations)
  })

  it('a pin with --expire-in goes from the pinset and from the IPFS nodes, with one log entry', async () => {
    const cid = await add('short life', '--wait')
    // Each new leader adds an entry, too. A term without a leader has none.
    const entries = async (): Promise<number> => {
      await peer.cluster.ready()
      const { commitIndex, term } = peer.cluster.clusterStatus()
      return commitIndex - term
    }
    const before = await entries()
    await peer.must(['pin', 'set', cid, '--expire-in', '2s'])

    await until(async () => !(await listPins()).includes(cid))
    expect(await entries()).toBeLessThanOrEqual(before + 2)
    await until(() => allocatedPeersOf(cid).length === 0)
  })

  it('pin update pins a new version like the old one, which stays; without the old one, nothing is pinned', async () => {
    const old = await add('version 1', '--name', 'site', '--metadata', 'a=1', '--replication', '1', '--wait')
    const next = await add('version 2', '--no-pin')
    const { stderr } = await peer.run(['pin', 'update', 'site', next, '--wait'])

    expect(stderr).toContain('still pinned; see `pinset status site@1`')
    const [before, after] = [await pinOf(old), await pinOf(next)]
    const { name, metadata, allocations, replication_factor_min } = before
    expect(after).toMatchObject({ name, metadata, allocations, replication_factor_min })

    const orphan = await cidText('new version of nothing')
    const response = await peer.ask('root', `POST /pins/${orphan}?pin-update=${await cidText('nothing')}`)
    expect(response.status).toBe(404)
    expect(await listPins()).not.toContain(orphan)
  })

  it('a direct pin can become recursive, but not the other way round', async () => {
    const cid = await add('first block', '--no-pin')
    await peer.must(['pin', 'add', cid, '--mode', 'direct', '--wait'])
    expect(findNodePin(peer, cid)).toBe('direct')
    expect(await peer.must(['status'])).toMatch(new RegExp(`${cid}\t3 of 3`))

    await peer.must(['pin', 'add', cid, '--wait'])
    expect(findNodePin(peer, cid)).toBe('recursive')
    expect(await peer.run(['pin', 'add', cid, '--mode', 'direct'])).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/unpin it first/) as string,
    })
  })

  it('a file below a CID can be pinned and unpinned by its path', async () => {
    const file = join(await peer.writeFiles({ 'cat.jpg': 'a cat' }), 'cat.jpg')
    const root = (await peer.must(['add', file, '--wrap-with-directory', '--quieter', '--no-pin'])).trim()
    const path = `${root}/cat.jpg`
    await other.must(['pin', 'add', path, '--name', 'cat', '--wait'])

    expect(await peer.must(['cat', 'cat'])).toBe('a cat')
    await peer.must(['pin', 'rm', `/ipfs/${path}`])
    expect((await peer.run(['cat', 'cat'])).stderr).toContain('no pin has the name or CID "cat"')
    expect((await peer.run(['pin', 'add', `${root}/dog.jpg`])).stderr).toMatch(/nothing was changed: .*pinset ls/)
  })

  it('recover restores a pin that somebody has removed from the IPFS node', async () => {
    const cid = await add('removed behind the back', '--wait')
    peer.node.pins.remove(CID.parse(cid))
    expect(isOnIpfsNode(peer, cid)).toBe(false)
    await other.must(['recover', cid])
    await until(() => isOnIpfsNode(peer, cid))
  })
})
