/** A small question reads few rows of a large pinset. */
import { DEFAULT_PIN_OPTIONS, type PinRequest, type StateSnapshot } from '@pinset/interface'
import { FETCHING_STATUSES, UNFINISHED_STATUSES } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { AsyncLocalStorage } from 'node:async_hooks'
import { Readable } from 'node:stream'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'

import { cidOf, type InProcessPeer, json, startCluster, startPeer, until } from '../../../test/support/peers/index.ts'
import { hang, override, recordCalls } from '../../../test/support/peers/overrides.ts'
import { SnapshotView } from '../../consensus/src/snapshot-view.ts'
import { PinTracker } from '../../tracker/src/pin-tracker.ts'

const COMPLETE = 1500
const BEGIN_MS = Date.UTC(2026)
/** The database reads 256 rows at a time. */
const FEW_ROWS = 600

const peer = await startPeer()
afterAll(() => peer[Symbol.asyncDispose]())
const { admin, cluster } = peer

/** Has its content inside, so the pin is complete at once. */
const completeCid = (at: number): CID => CID.createV1(0x55, identity.digest(Buffer.from(String(100_000 + at))))
const absent = CID.createV1(0x70, (await cidOf('absent')).multihash).toV0()

async function pinAll(requests: readonly Partial<PinRequest>[]): Promise<void> {
  const whole = requests.map((request) => ({ ...DEFAULT_PIN_OPTIONS, owner: 'alice', ...request }))
  await Array.fromAsync(cluster.pinMany(Readable.from(whole)))
}

/** Counts the rows and index keys of the views that the APIs open. Work in the background does not count. */
function countRows(watchedCluster = cluster): { rows: number } {
  const read = { rows: 0 }
  const inApi = new AsyncLocalStorage<true>()
  async function* counted<Chunk extends readonly unknown[]>(chunks: AsyncIterable<Chunk>): AsyncGenerator<Chunk> {
    for await (const chunk of chunks) {
      read.rows += chunk.length
      yield chunk
    }
  }
  const watched = (snapshot: StateSnapshot): StateSnapshot => ({
    ...snapshot,
    rows: (range) => counted(snapshot.rows(range)),
    indexKeys: (range) => counted(snapshot.indexKeys(range)),
    getMany(keys) {
      read.rows += keys.length
      return snapshot.getMany(keys)
    },
  })

  override(watchedCluster, 'state', (state) => (options) => inApi.run(true, state, options))
  override(SnapshotView, 'open', (open) => (snapshot) => open(inApi.getStore() ? watched(snapshot) : snapshot))
  return read
}

const list = async (query: string): Promise<Record<string, unknown>> =>
  json(await peer.ask('alice', `GET /pins?${query}`, { api: 'pinningService' }))
const time = (ms: number): string => new Date(BEGIN_MS + ms).toISOString()

beforeAll(async () => {
  await pinAll(
    Array.from({ length: COMPLETE }, (_, at) => ({ cid: completeCid(at), bytes: 6, createdMs: BEGIN_MS + 1 + at })),
  )
  await pinAll([
    { cid: absent, name: 'absent', createdMs: BEGIN_MS + 2000 },
    { cid: completeCid(0), bytes: 6, name: 'site', createdMs: BEGIN_MS + 2001 },
    { cid: completeCid(COMPLETE), bytes: 6, name: 'site', createdMs: BEGIN_MS + 2002 },
    { cid: completeCid(COMPLETE), bytes: 6, name: 'copy', createdMs: BEGIN_MS + 2003 },
    { cid: completeCid(1), bytes: 6, name: 'site', owner: 'bob' },
    { cid: absent, owner: 'bob' },
  ])
  await until(async () => (await cluster.id()).pins?.byStatus.pinned === COMPLETE + 1)
})

describe('with many complete pins', () => {
  it.each([
    ['limit=10', COMPLETE + 3],
    ['status=queued,pinning,pinned,failed', COMPLETE + 4],
    ['status=queued,pinning,failed', 1],
    [`before=${time(1480)}`, 1479],
    [`before=${time(30)}`, 29],
    [`after=${time(20)}`, COMPLETE + 3 - 20],
    [`after=${time(20)}&before=${time(2002)}`, COMPLETE + 1 - 20],
    [`name=site&before=${time(2002)}`, 1],
  ])('the Pinning Service counts %s from few rows', async (query, count) => {
    const read = countRows()
    expect(await list(query)).toMatchObject({ count })
    expect(read.rows).toBeLessThan(FEW_ROWS)
  })

  it.each([
    ['root', 'holiday_photos'],
    ['alice', 'holiday_photos'],
    ['root', 'bafkreiaaaaaaaaa'],
  ] as const)('%s learns from few rows that %s is unknown', async (user, text) => {
    const read = countRows()
    expect((await peer.run(['status', text], { user })).stderr).toContain('no pin has the name or CID')
    expect(read.rows).toBeLessThan(FEW_ROWS)
  })

  it.each([absent, completeCid(700)].map(String))('each beginning of %s selects its pins', async (text) => {
    const select = (filters: Parameters<typeof admin.pins>[0]): Promise<string[]> =>
      Array.fromAsync(admin.pins(filters), ({ cid }) => cid.toString())
    const all = await select({})

    for (let length = 1; length <= text.length; length += 1) {
      const cidPrefix = text.slice(0, length)
      const wanted = all.filter((cid) => cid.startsWith(cidPrefix))
      expect(await select({ cidPrefix, limit: 3 })).toEqual(wanted.slice(0, 3))
      expect(await admin.countPins({ cidPrefix, after: text })).toBe(wanted.length - wanted.indexOf(text) - 1)
    }
  })

  it('the beginning of a CID selects no pin of another owner', async () => {
    expect(await peer.client('bob').countPins({ cidPrefix: 'bafk' })).toBe(1)
  })

  it.each([
    ['backup', 0],
    [String(completeCid(700)), 1],
  ])('a search for %s reads few pins without a name', async (search, found) => {
    const read = countRows()
    expect(await Array.fromAsync(admin.names({ search }))).toHaveLength(found)
    expect(read.rows).toBeLessThan(FEW_ROWS)
  })

  it('the first pins of an owner with most of the pinset come from few rows', async () => {
    const first = await Array.fromAsync(admin.pins({ limit: 10 }), ({ cid }) => String(cid))
    const read = countRows()
    expect(await Array.fromAsync(peer.client('alice').pins({ limit: 10 }), ({ cid }) => String(cid))).toEqual(first)
    expect(read.rows).toBeLessThan(FEW_ROWS)
  })

  it('the usage by name reads only the pins with a name', async () => {
    const read = countRows()
    expect(await Array.fromAsync(admin.usage('name'))).toEqual([
      { name: 'absent', owner: 'alice', pins: 1, bytes: 0, unknownSizes: 1 },
      { name: 'copy', owner: 'alice', pins: 1, bytes: 6, unknownSizes: 0 },
      { name: 'site', owner: 'alice', pins: 2, bytes: 12, unknownSizes: 0 },
      { name: 'site', owner: 'bob', pins: 1, bytes: 6, unknownSizes: 0 },
      { name: '', owner: 'alice', pins: COMPLETE, bytes: 6 * COMPLETE, unknownSizes: 0 },
      { name: '', owner: 'bob', pins: 1, bytes: 0, unknownSizes: 1 },
    ])
    expect(read.rows).toBeLessThan(20)
  })

  it('the counts of an owner read only the absent pin while nothing changes', async () => {
    const alice = peer.client('alice')
    const counts = { total: COMPLETE + 2, incomplete: 1, withoutCopy: 1 }
    expect(await alice.copies()).toMatchObject(counts)

    const asked = recordCalls(cluster, 'statusAll')
    expect(await alice.copies()).toMatchObject(counts)
    expect((await Array.fromAsync(alice.peers()))[0]?.pins?.byStatus.pinned).toBe(COMPLETE + 1)
    expect(asked.map(([filter]) => filter?.cids?.map(String))).toEqual([[String(absent)], [String(absent)]])
  })

  it('the counts of an owner list the unfinished pins again after a peer has lost a copy', async () => {
    const alice = peer.client('alice')
    await alice.copies()
    const asked = recordCalls(cluster, 'statusAll')

    override(cluster, 'peers', (peers) => {
      return async function* (options) {
        const pins = { byStatus: { pinned: COMPLETE, pin_queued: 2 }, arrivingBytes: 0 }
        for await (const info of peers(options)) yield { ...info, pins }
      }
    })
    await alice.copies()
    await alice.copies()
    expect(asked.map(([filter]) => filter?.statuses ?? filter?.cids?.length)).toEqual([UNFINISHED_STATUSES, 1])
  })

  it('the counts of an owner follow new and removed pins, and read no others', async () => {
    const alice = peer.client('alice')
    const cid = completeCid(COMPLETE + 1)
    await alice.copies()
    const read = countRows()
    const asked = recordCalls(cluster, 'statusAll')

    await pinAll([
      { cid, bytes: 6 },
      { cid, bytes: 6, owner: 'bob' },
    ])
    await peer.untilPinned(cid)
    expect(await alice.copies()).toMatchObject({ total: COMPLETE + 3, incomplete: 1 })

    await cluster.unpin(cid, { owner: 'alice' })
    expect(await alice.copies()).toMatchObject({ total: COMPLETE + 2, incomplete: 1 })
    await cluster.unpin(cid)

    expect(read.rows).toBeLessThan(50)
    expect(asked.filter(([filter]) => (filter?.cids ?? filter?.statuses) === undefined)).toEqual([])
  })

  it('the counts of an owner read each pin while a peer cannot list its unfinished pins', async () => {
    override(cluster, 'peers', (peers) => {
      return async function* (options) {
        for await (const { revision: _revision, ...info } of peers(options)) yield info
      }
    })
    const asked = recordCalls(cluster, 'statusAll')
    expect(await peer.client('alice').copies()).toMatchObject({ total: COMPLETE + 2, incomplete: 1 })
    expect(asked.flatMap(([filter]) => filter?.cids ?? [])).toHaveLength(COMPLETE + 2)
  })

  it('an owner finds the unfinished pin from few rows', async () => {
    const read = countRows()
    const infos = peer.client('alice').statusAll({ filter: ['error', 'pinning', 'queued'] })
    expect(await Array.fromAsync(infos, ({ cid }) => String(cid))).toEqual([String(absent)])
    expect(read.rows).toBeLessThan(20)
  })

  it('the count of the Pinning Service leaves out a replaced request', async () => {
    const [old] = await Array.fromAsync(admin.requests({ name: 'copy' }))
    const request = { body: JSON.stringify({ cid: String(absent) }), headers: { 'content-type': 'application/json' } }
    expect((await peer.ask('alice', `POST /pins/${old?.id}`, { ...request, api: 'pinningService' })).status).toBe(202)
    await peer.untilPinned(completeCid(COMPLETE)) // The peer queues a changed pin again.

    expect(await list('limit=1')).toMatchObject({ count: COMPLETE + 2 })
    expect(await list(`before=${time(1480)}`)).toMatchObject({ count: 1479 })
  })
})

describe('with many absent pins too', () => {
  const ABSENT = 1010

  beforeAll(async () => {
    const cids = await Promise.all(Array.from({ length: ABSENT }, (_, at) => cidOf(`${at}`)))
    await pinAll(cids.map((cid, at) => ({ cid, name: `photo ${at}`, owner: 'carol' })))
    await until(async () => (await Array.fromAsync(cluster.statusAll({ statuses: FETCHING_STATUSES }))).length > ABSENT)
  })

  it('the Pinning Service asks for the status of no complete pin beyond its page', async () => {
    const asked = recordCalls(cluster, 'statusAll')
    expect(await list(`before=${time(2000)}`)).toMatchObject({ count: COMPLETE })
    expect(asked.flatMap(([filter]) => filter?.cids ?? [])).toHaveLength(10)
  })

  it('the Pinning Service reads the unfinished pins again only after a change', async () => {
    const query = `limit=3&before=${time(1999)}`
    const asked = recordCalls(cluster, 'statusAll')
    // The peer may still write to the log by itself.
    await until(async () => {
      asked.length = 0
      expect(await list(query)).toMatchObject({ count: COMPLETE })
      return asked.length === 1 && asked[0]?.[0]?.cids?.length === 3
    })

    override(cluster, 'peers', (peers) => {
      return async function* (options) {
        const pins = { byStatus: { pinned: 1, pin_queued: ABSENT + 1 }, arrivingBytes: 0 }
        for await (const info of peers(options)) yield { ...info, pins }
      }
    })
    await list(query)
    expect(asked.filter(([filter]) => filter?.statuses !== undefined)).toHaveLength(1)
  })

  it('the Pinning Service reads no unfinished pins if any status fits', async () => {
    hang(cluster, 'peers')
    const read = countRows()
    expect(await list('status=queued,pinning,pinned,failed')).toMatchObject({ count: COMPLETE + 4 })
    expect(read.rows).toBeLessThan(FEW_ROWS)
  })

  it('the Pinning Service asks about each pin if a peer counts more unfinished pins than it lists', async () => {
    override(cluster, 'peers', (peers) => {
      return async function* (options) {
        const pins = { byStatus: { pin_queued: ABSENT + 100 }, arrivingBytes: 0 }
        for await (const info of peers(options)) yield { ...info, pins }
      }
    })
    const asked = recordCalls(cluster, 'statusAll')
    expect(await list(`before=${time(31)}`)).toMatchObject({ count: 30 })
    expect(asked.flatMap(([filter]) => filter?.cids ?? [])).toHaveLength(30 + 10)
  })

  it('the list of one owner reads no names of other owners', async () => {
    const read = countRows()
    expect(await Array.fromAsync(admin.requests({ owner: 'bob' }), ({ name }) => name)).toEqual(['site', ''])
    expect(read.rows).toBeLessThan(20)
  })
})

describe('with a peer that fails between two calls', () => {
  it('no unfinished pin of an owner counts as complete', async () => {
    await using other = await startPeer()
    const cids = [absent, ...Array.from({ length: 300 }, (_, at) => completeCid(at))]
    const requests = cids.map((cid) => ({ ...DEFAULT_PIN_OPTIONS, owner: 'alice', cid }))
    await Array.fromAsync(other.cluster.pinMany(Readable.from(requests)))
    await until(async () => (await other.cluster.copies()).incomplete === 1)

    using _ = vi.spyOn(PinTracker.prototype, 'unfinished').mockRejectedValue(new Error('the peer hangs'))
    expect((await other.client('alice').copies()).incomplete).toBeGreaterThan(0)

    const pinned = json(await other.ask('alice', 'GET /pins', { api: 'pinningService' }))
    expect(pinned['count']).toBeLessThan(cids.length)
  })
})

describe('with many versions of a name', () => {
  const VERSIONS = 700

  it('the list of names reads no pin of an old version if all requests have a name', async () => {
    await using other = await startPeer()
    const versions = Array.from({ length: VERSIONS }, (_, at) => ({ cid: completeCid(at), name: 'site' }))
    const requests = versions.map((version) => ({ ...DEFAULT_PIN_OPTIONS, ...version }))
    await Array.fromAsync(other.cluster.pinMany(Readable.from(requests)))

    const read = countRows(other.cluster)
    expect(await Array.fromAsync(other.admin.names({}))).toMatchObject([{ name: 'site', versions: VERSIONS }])
    expect(read.rows).toBeLessThan(VERSIONS + 20)

    await other.cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: absent })
    expect(await Array.fromAsync(other.admin.names({}), ({ name }) => name)).toEqual(['site', ''])
  })
})

describe('with a silent peer', () => {
  const PINS = 700

  it('the counts of an owner and of the Pinning Service read few rows after their first time', async () => {
    await using three = await startCluster(3)
    const [first, second, silent] = three.peers as readonly [InProcessPeer, InProcessPeer, InProcessPeer]
    const pinOn = async (holders: readonly InProcessPeer[], numbers: readonly number[]): Promise<void> => {
      const factors = { replicationFactorMin: holders.length, replicationFactorMax: holders.length }
      const options = { ...DEFAULT_PIN_OPTIONS, ...factors, userAllocations: holders.map(({ peerId }) => peerId) }
      const requests = numbers.map((at) => ({
        ...options,
        owner: 'alice',
        cid: completeCid(at),
        bytes: 6,
        createdMs: BEGIN_MS + at,
      }))
      await Array.fromAsync(first.cluster.pinMany(Readable.from(requests)))
      await until(async () => (await first.cluster.copies()).incomplete === 0)
    }
    const listPinned = async (): Promise<unknown> =>
      json(await first.ask('alice', 'GET /pins', { api: 'pinningService' }))['count']
    await pinOn(
      [first, silent],
      Array.from({ length: PINS }, (_, at) => at),
    )
    await pinOn([first, second], [PINS])
    await pinOn([silent], [PINS + 1])
    await silent.shutDown()
    await first.cluster.catchUp()

    const alice = first.client('alice')
    const counts = { total: PINS + 2, incomplete: PINS + 1, withoutCopy: 1, unreachable: 1 }
    expect(await alice.copies()).toMatchObject({ ...counts, silentPeers: [silent.peerId] })
    expect(await listPinned()).toBe(PINS + 1)

    await first.cluster.unpin(completeCid(PINS + 1))
    const read = countRows(first.cluster)
    const peers = await Array.fromAsync(alice.peers())
    const byStatus = ({ peerId }: InProcessPeer): unknown => peers.find(({ id }) => id === peerId)?.pins?.byStatus
    expect([first, second, silent].map(byStatus)).toEqual([
      { pinned: PINS + 1 },
      { pinned: 1, remote: PINS },
      undefined,
    ])
    expect(await listPinned()).toBe(PINS + 1)
    expect(read.rows).toBeLessThan(FEW_ROWS)
  })
})
