/** The probes, the status and the metrics agree on which machine may go. */
import { isAllocatedTo } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { describe, expect, it, vi } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { cidOf, type InProcessPeer, send, startCluster, until } from '../support/peers/index.ts'
import { findShards, randomFiles, startPool } from '../support/peers/pool.ts'

const probe = async (peer: InProcessPeer, path: string): Promise<number> =>
  (await send(`${peer.urls.api}${path}`)).status
const untilYes = (peer: InProcessPeer, path: string): Promise<void> =>
  until(async () => (await probe(peer, path)) === 200)

/** Asks all peers, because only the leader counts copies. */
function untilMetric(peers: readonly InProcessPeer[], line: string): Promise<void> {
  return until(async () => {
    const texts = await Promise.all(peers.map((peer) => peer.cluster.metrics()))
    return texts.join().includes(`\n${line}\n`)
  })
}

describe('a departure', { timeout: 180_000 }, () => {
  it('is allowed in a new cluster, and under steady uploads with an absent pin', async () => {
    await using cluster = await startCluster(3)
    const [peer] = cluster.peers
    await untilYes(peer, '/may-go?any=true')
    const absent = await cidOf('absent')
    expect((await peer.ask('root', `POST /pins/${absent.toString()}?replication=1`)).status).toBe(200)

    const done = new AbortController()
    let count = 0
    const write = async (): Promise<void> => {
      while (!done.signal.aborted) {
        count += 1
        await peer.add('root', '', { file: String(count) })
      }
    }
    const writers = Promise.all([write(), write()])
    await until(() => count > 10)
    await untilYes(peer, '/may-go?any=true').finally(() => done.abort())
    await writers

    await until(async () => (await peer.must(['cluster', 'status'])).includes('copies  2 machines may fail without'))
    expect(await peer.admin.departures()).toMatchObject({ hasUnreachablePins: false, tolerates: { votes: 1 } })
    await untilMetric(cluster.peers, 'pinset_disk_failures_tolerated 2')
  })

  it('is refused for the only copy of an upload, and not for its remains after the loss', async () => {
    const slow = { 'cluster.uploadBytesPerSecond': 100_000, 'api.requireLogin': true }
    await using cluster = await startCluster([{}, {}, {}, slow])
    const [first, , , last] = cluster.peers as [InProcessPeer, InProcessPeer, InProcessPeer, InProcessPeer]
    await last.add('root', 'name=photos', randomFiles(100, 50_000))

    const [stranger, operator] = await Promise.all([send(`${last.urls.api}/may-go`), last.ask('root', 'GET /may-go')])
    expect([stranger.status, stranger.text.includes('p3')]).toEqual([503, false])
    expect(operator.text).toContain('p3 must stay: some pins may have no other copy')
    expect(await probe(first, '/may-go?any=true')).toBe(503)
    await untilYes(first, '/may-go')

    await last.shutDown()
    await expect(first.must(['peers', 'rm', 'p3'])).rejects.toThrow('only copy of this pin: photos')
    await first.must(['peers', 'rm', '--force', 'p3'])
    await untilYes(first, '/may-go?any=true')
    await until(async () => (await first.must(['cluster', 'status'])).includes('some pins have no reachable copy'))
    await untilMetric(cluster.peers.slice(0, 3), 'pinset_has_unreachable_pins 1')
  })

  it.skipIf(!hasKubo)('is refused for an unverified source, and right after the loss of the other node', async () => {
    await using kubo = await TestKubo.start()
    await using cluster = await startCluster([{}, {}, { 'ipfs.api': kubo.socket }])
    const [first, second, last] = cluster.peers as [InProcessPeer, InProcessPeer, InProcessPeer]
    const judge = async ({ peerId }: InProcessPeer): Promise<string | undefined> =>
      (await first.admin.departures()).members.find((each) => each.peerId === peerId)?.verdict
    const { '': root } = await first.add('root', `replication=2&user-allocations=${first.peerId},${second.peerId}`, {
      a: 'a',
    })
    await first.untilPinned(root)
    await untilYes(first, '/may-go?any=true')

    first.breakWrites()
    const cid = await kubo.add('only on the Kubo', 'pin=true')
    await first.ask('root', `POST /pins/${cid}?replication=1&user-allocations=${first.peerId}`)
    expect(await judge(last)).toBe('last-copy')
    await first.must(['pin', 'rm', cid, '--wait'])
    first.healWrites()

    await untilYes(first, '/may-go')
    using _ = vi.spyOn(second.node.store.disk, 'readError', 'get').mockReturnValue('reads hang')
    expect(await judge(first)).toBe('last-copy')
  })

  it.skipIf(!hasKubo)('holds up `peers rm` of an unverified source, until another peer has the content', async () => {
    await using kubo = await TestKubo.start()
    await using cluster = await startCluster([{}, { 'ipfs.api': kubo.socket }])
    const [first, source] = cluster.peers as [InProcessPeer, InProcessPeer]
    first.breakWrites()
    const cid = await kubo.add('only on the Kubo', 'pin=true')
    await first.ask('root', `POST /pins/${cid}?replication=1&user-allocations=${first.peerId}`)

    for await (const { problem } of first.cluster.rmPeer(source.peerId)) {
      if (problem?.includes('p1 must stay: some pins may have no other copy') === true) first.healWrites()
    }

    expect(first.node.store.isComplete(CID.parse(cid))).toBe(true)
  })

  it('is refused for the only copy of a shard', async () => {
    await using pool = await startPool([11, 11, 11])
    const [peer] = pool.peers
    await peer.must(['add', '--replication', '1', '--wait', await peer.writeFiles(randomFiles(12, 1e6))])
    await until(async () => (await peer.admin.copies()).incomplete === 0)

    const { members, tolerates } = await peer.admin.departures()
    expect(tolerates.copies).toBe(0)
    const holders = peer.cluster.clusterStatus().members.filter(({ allocatedPins }) => allocatedPins > 0)
    for (const { peerId } of holders) {
      expect(members).toContainEqual(expect.objectContaining({ peerId, verdict: 'last-copy' }))
    }
  })

  it('by force leaves pins incomplete while the others lack room', async () => {
    await using pool = await startPool([4, 4, 4])
    const [peer, , lost] = pool.peers as [InProcessPeer, InProcessPeer, InProcessPeer]
    const folder = await peer.writeFiles(randomFiles(45, 100_000))
    const root = (await peer.must(['add', '-Q', '--name', 'photos', '--replication', '2', '--wait', folder])).trim()
    const { '': notes } = await peer.add('root', 'name=notes&replication=3', { a: 'a' })
    await peer.must(['status', '--wait'])

    await lost.shutDown()
    await peer.must(['invite'])
    expect((await peer.run(['peers', 'rm', '--force', 'p2'])).stderr).toContain('invitations without a name')

    const { shards } = await peer.admin.status(root)
    const whole = (await findShards(peer, root)).filter((shard) => !isAllocatedTo(shard, lost.peerId))
    expect.soft(shards?.complete).toBeLessThanOrEqual(whole.length)
    expect.soft(await Array.fromAsync(peer.admin.statusAll({ filter: ['cluster_error'] }))).not.toEqual([])
    expect.soft((await peer.admin.status(notes)).peers.at(-1)).toMatchObject({ errorCode: 'ERR_PEER_REMOVED' })
    expect.soft(await peer.admin.copies()).toMatchObject({ incomplete: 2, hasRemovedHolder: true })
    expect.soft((await peer.ask('root', 'GET /may-go?any=true')).text).toContain('may have no other copy')

    // The leader moves the shards that fit. Meanwhile, the status may show too few copies, but never too many.
    await until(async () => {
      const list = await peer.must(['status'])
      expect(list).toMatch(/notes.*\t2 of 3\t.*\nphotos.*\t[01] of 2\t/u)
      return /photos.*\t1 of 2\t.*a removed peer/u.test(list)
    })
    await until(async () => {
      const { code, stderr } = await peer.run(['status', '--wait', '--wait-timeout', '1s'])
      expect(code).toBe(62)
      return stderr.includes('copies of a removed peer')
    })
  })

  it('of a needed voter is refused with a remedy, before any pin moves', async () => {
    await using cluster = await startCluster(3)
    const [first, second, third] = cluster.peers as [InProcessPeer, InProcessPeer, InProcessPeer]
    const { '': cid } = await first.add('root', 'replication=-1', { file: 'on all peers' })
    await first.untilPinned(cid)
    await third.shutDown()
    await until(() => first.cluster.clusterStatus().quorum.reachable === 2)

    await expect(first.admin.rmPeer(second.peerId)[Symbol.asyncIterator]().next()).rejects.toMatchObject({
      message: expect.stringContaining('--force'),
      remedy: { option: 'force', fact: expect.not.stringContaining('--force') },
    })
  })

  it('is refused if it would end the quorum, and a peer serves without a quorum', async () => {
    await using cluster = await startCluster(3)
    const [first, second, third] = cluster.peers as [InProcessPeer, InProcessPeer, InProcessPeer]
    const { '': site } = await first.add('root', 'visibility=public', { 'index.html': 'home' })
    await first.untilPinned(site)

    await third.shutDown()
    expect((await first.ask('root', 'GET /may-go')).text).toContain('p0 must stay: the other voters would be too few')

    await second.shutDown()
    await until(() => first.cluster.clusterStatus().leader === null)
    const statuses = await Promise.all(['/ready', '/may-go', '/serving'].map((path) => probe(first, path)))
    expect(statuses).toEqual([503, 503, 200])
    expect((await first.visit(`/ipfs/${site}/`)).text).toBe('home')
  })
})
