/** People see a sharded pin as one pin, and are told what is missing. The tests share a cluster, and run in order. */
import { type ClusterEvent, SHARD_OWNER } from '@pinset/interface'
import { allocationsOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { salvagePins } from '../../packages/peer/src/offline/salvage.ts'
import { type InProcessPeer, startPeer, until } from '../support/peers/index.ts'
import { findShards, randomFiles, startPool } from '../support/peers/pool.ts'
import type { InProcessCluster } from '../support/peers/start.ts'

const MB = 1e6
const ON_TERMINAL = { user: 'alice', terminal: true, isOutputTerminal: true } as const

describe('a sharded pin', { timeout: 180_000 }, () => {
  const files = randomFiles(12, MB)
  let pool: InProcessCluster
  let peer: InProcessPeer
  let root: string
  let notes: string
  let firstRevision: number

  async function show(...argv: string[]): Promise<string> {
    const { stdout, stderr } = await peer.run(argv, ON_TERMINAL)
    return `${stdout}${stderr}`.replaceAll(/\s+/gu, ' ')
  }

  async function countRequests(status: string): Promise<number> {
    const headers = { authorization: `Bearer ${peer.tokens.alice}` }
    const response = await fetch(`${peer.urls.pinningService}/pins?status=${status}`, { headers })
    return ((await response.json()) as { count: number }).count
  }

  async function listHolders(cid: string): Promise<ReadonlySet<string>> {
    return new Set((await findShards(peer, cid)).flatMap((each) => allocationsOf(each)))
  }

  beforeAll(async () => {
    pool = await startPool([11, 11, 11])
    peer = pool.peers[0]
    firstRevision = peer.cluster.clusterStatus().appliedIndex
    notes = await show('add', '--name', 'data', '--replication', '1', '--wait', await peer.writeFiles(files))
    root = (await peer.client('alice').status('data')).cid.toString()
    await until(async () => (await peer.admin.copies()).incomplete === 0)
  }, 180_000)
  afterAll(() => pool.stop())

  it('is called sharded by each command that shows it', async () => {
    expect(notes).toContain('data is sharded')
    expect(notes).toContain('each shard is pinned on 1 of 1 peers')
    expect(await show('ls')).toContain('sharded')
    expect(await show('pin', 'ls')).toContain('sharded')
    expect(await show('pin', 'ls', 'data')).toContain('PEERS sharded')
    expect(await show('pin', 'set', 'data', '--replication', '1')).toContain('each of its shards')
    expect(await show('status')).toContain('1 pin: 1 complete')
    expect((await show('status', 'data')).match(/of its \d+ shard/gu)).toHaveLength((await listHolders(root)).size)
    expect(await show('status', 'data', '--local')).not.toContain('missing')
  })

  it('counts as one pin, whose bytes are spread over the peers', async () => {
    expect(await peer.admin.copies()).toMatchObject({ total: 1, isExact: true })
    expect(await peer.admin.verify()).toMatchObject({ pins: 1 })
    expect(await peer.cluster.metrics()).toContain('\npinset_pins 1\n')
    expect(await countRequests('pinned')).toBe(1)

    const usage = await Array.fromAsync(peer.client('alice').usage('peer'))
    expect(usage.reduce((sum, { bytes }) => sum + bytes, 0) / MB).toBeCloseTo(12, 1)

    const changes = peer.cluster.changes(firstRevision, peer.cluster.clusterStatus().appliedIndex) ?? []
    expect(new Set(changes.map((each) => each.kind === 'pin' && each.pin.cid.toString()))).toEqual(new Set([root]))
  })

  it('is verified and retried by its shards', async () => {
    const checks = await peer.cluster.verifyContent([CID.parse(root)])

    expect(checks.reduce((sum, { blocks }) => sum + blocks, 0)).toBeGreaterThan(12)
    expect(await peer.cluster.retry([CID.parse(root)])).toEqual([])
    expect(await show('recover', 'data')).toMatch(/(?<all>\d+) of \k<all> shards complete/u)
  })

  it('has only events with its own CID, and leaves the peers before the wait for its removal ends', async () => {
    const events: ClusterEvent[] = []
    const watching = (async () => {
      for await (const event of peer.admin.events()) {
        events.push(event)
        if (event.kind === 'unpin') return
      }
    })()
    await until(() => events.filter(({ kind }) => kind === 'missed').length >= 3)

    const body = new FormData()
    body.append('file', new Blob(Object.values(randomFiles(1, MB)).map((bytes) => new Uint8Array(bytes))), 'small')
    const init = { method: 'POST', body, headers: { authorization: `Bearer ${peer.tokens.root}` } }
    const response = await fetch(`${peer.urls.api}/add?shard=true&replication=2`, init)
    const { cid, allocations } = (await response.json()) as { cid: string; allocations: string[] }
    expect(new Set(allocations)).toEqual(await listHolders(cid))
    await until(() => events.some(({ kind }) => kind === 'shard'))
    await peer.untilPinned(cid)

    const cids = (await findShards(peer, cid)).map((shard) => shard.cid)
    await peer.must(['pin', 'rm', '--wait', cid])
    for await (const { peers } of peer.cluster.statusAll({ cids })) {
      expect(peers.filter(({ status }) => status !== 'unpinned' && status !== 'remote')).toEqual([])
    }

    await watching
    const named = events.flatMap((event) => ('cid' in event ? event.cid.toString() : []))
    expect(new Set(named.filter((each) => each !== root))).toEqual(new Set([cid]))
    expect(events.filter(({ kind }) => kind === 'pin')).toHaveLength(1)
  })

  it('is awaited by `pin add` while it does not fit, until all its shards have arrived', async () => {
    await using source = await startPeer()
    const { '': cid } = await source.add('root', 'visibility=public', randomFiles(12, MB))

    const argv = ['pin', 'add', cid, '--replication', '1', '--origin', source.urls.gateway, '--wait']
    expect((await peer.run(argv)).stderr).toContain('sharded, and each shard is pinned on 1 of 1 peers')

    expect(await peer.cluster.retry([CID.parse(cid)], { dryRun: true })).toEqual([])
    await peer.must(['pin', 'rm', '--wait', cid])
    await peer.cluster.collectGarbage()
  })

  describe('after the loss of too many machines', () => {
    let lost: InProcessPeer

    beforeAll(async () => {
      const holders = await listHolders(root)
      lost = pool.peers.findLast(({ peerId }) => holders.has(peerId)) as InProcessPeer
      await lost.shutDown()
      await until(() => {
        const { leader, members } = peer.cluster.clusterStatus()
        const running = members.flatMap(({ peerId, reachable }) => (reachable ? peerId : []))
        return !running.includes(lost.peerId) && running.some((peerId) => peerId === leader)
      })
    }, 60_000)

    it('names the missing files, and the other files stay readable', async () => {
      const { shards } = await peer.client('alice').status(root, { missingPaths: true })
      const target = join(await peer.writeFiles({}), 'copy')
      expect(await show('get', 'data', '-o', target, '--block-timeout', '6s')).toContain('not saved')

      const unsaved: string[] = []
      for (const [path, content] of Object.entries(files)) {
        if (!content.equals(await readFile(join(target, path)).catch(() => Buffer.of()))) unsaved.push(`/${path}`)
      }
      expect(unsaved.length).toBeLessThan(12)
      expect(shards?.missingPaths).toEqual(unsaved.sort())
      expect(await show('status', 'data')).toContain(`missing, wholly or in part: ${unsaved[0]}`)
    })

    it('names no file to users who may not read it', async () => {
      const { shards } = await peer.client('ci').status(root, { missingPaths: true })

      expect(shards?.missingBytes).toBeGreaterThan(0)
      expect(shards?.missingPaths).toBeUndefined()
      expect((await peer.client('bob').status(root, { missingPaths: true })).shards).toBeUndefined()
    })

    it('counts as one pin without a copy', async () => {
      const counts = { total: 1, incomplete: 1, withoutCopy: 1, unreachable: 1 }

      expect(await peer.admin.copies()).toMatchObject(counts)
      expect(await peer.client('alice').copies()).toMatchObject(counts)
      expect([await countRequests('pinned'), await countRequests('queued')]).toEqual([0, 1])
      expect(await peer.cluster.retry([CID.parse(root)], { dryRun: true })).toHaveLength(1)
    })

    it('is the only pin on the stopped disk, and keeps its peer in the cluster', async () => {
      const found = await salvagePins({ directory: lost.directory })

      expect(found?.pins.map(({ owner }) => owner)).not.toContain(SHARD_OWNER)
      await expect(Array.fromAsync(peer.cluster.rmPeer(lost.peerId))).rejects.toThrow('this pin: data of alice.')
    })

    it('also lacks a copy in the counts of an owner with many pins', async () => {
      const cids = Array.from({ length: 260 }, (_, n) => CID.createV1(0x55, identity.digest(Buffer.from(`${n}`))))
      await peer.must(['state', 'import', join(await peer.writeFiles({ list: cids.join('\n') }), 'list')], {
        user: 'alice',
      })
      await until(async () => (await peer.client('alice').copies()).unfinished === 0)

      expect(await peer.client('alice').copies()).toMatchObject({ total: 261, unreachable: 1 })
    })

    it('moves to the other peers before its peer is removed', async () => {
      await lost.start()
      await until(async () => (await peer.admin.copies()).incomplete === 0)

      await Array.fromAsync(peer.cluster.rmPeer(lost.peerId))

      expect(await listHolders(root)).not.toContain(lost.peerId)
      expect((await peer.admin.status(root)).shards?.missing).toEqual([])
    })
  })
})
