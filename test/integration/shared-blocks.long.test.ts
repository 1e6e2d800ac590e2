/** The quota of a follow counts a block once, however many of its pins contain the block. */
import { CID } from 'multiformats/cid'
import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { type InProcessPeer, readPinset, startPeer, until } from '../support/peers/index.ts'
import { override } from '../support/peers/overrides.ts'

const SHARED_BYTES = 500_000
const WAIT = { timeout: 25_000, interval: 250 }

describe('six versions that share most blocks', { timeout: 120_000 }, () => {
  const versions: string[] = []
  let source: InProcessPeer
  let listUrl: string

  beforeAll(async () => {
    source = await startPeer()
    const shared = randomBytes(SHARED_BYTES)
    for (let version = 1; version <= 6; version += 1) {
      const cids = await source.add('root', 'name=maps&visibility=public', { shared, own: randomBytes(1000) })
      versions.push(cids[''])
    }

    const { ipnsName } = (await source.admin.addPublication({ isList: true })).publication
    await until(async () => (await source.visit(`/routing/v1/ipns/${ipnsName}`)).status === 200)
    listUrl = `${source.urls.gateway}/ipns/${ipnsName}`
  }, 60_000)
  afterAll(() => source.stop())

  async function countCopies({ cluster }: InProcessPeer): Promise<number> {
    const pins = await readPinset(cluster)
    return versions.filter((cid) => pins.get(cid)?.pin.bytes !== undefined).length
  }

  /** In multiples of the shared file. */
  async function readUsage({ cluster }: InProcessPeer): Promise<number> {
    await using view = await cluster.state()
    return Math.round((await view.usage('follow:maps')).bytes / SHARED_BYTES)
  }

  it.each([
    ['finds no blocks', 'no reachable copy', (): undefined => undefined],
    ['fails', 'too many blocks', (): undefined => expect.unreachable('too many blocks')],
  ])('stay while the measurement of a volunteer %s', async (_, reason, measure) => {
    await using peer = await startPeer()
    const follow = { source: listUrl, name: 'maps', everyMs: 1000 }
    await peer.admin.addFollow({ ...follow, maxBytes: 2.5 * SHARED_BYTES })
    await until(async () => (await countCopies(peer)) === 6 && (await readUsage(peer)) === 1)

    // Only a measurement reads the sizes of blocks in this way.
    const isMeasurement = (sql: string): boolean => sql.includes('iif(pack IS NULL, 0, length) AS bytes')
    const { db } = peer.node.store
    override(
      db,
      'get',
      (real) =>
        (sql, ...values) =>
          isMeasurement(sql) ? measure() : real(sql, ...values),
    )
    override(
      db,
      'all',
      (real) =>
        (sql, ...values) =>
          isMeasurement(sql) ? [] : real(sql, ...values),
    )

    const changedMs = Date.now()
    const readFollow = async () => (await Array.fromAsync(peer.admin.follows()))[0]
    await peer.admin.addFollow({ ...follow, maxBytes: 2.4 * SHARED_BYTES })
    await expect.poll(async () => (await readFollow())?.lastSuccessMs ?? 0, WAIT).toBeGreaterThan(changedMs + 1000)
    expect([await countCopies(peer), await readUsage(peer)]).toEqual([6, 1])
    expect((await readFollow())?.problem).toContain(reason)
  })

  it.each(['a volunteer', 'a box'])('all fit into the quota of %s', async (kind) => {
    await using peer = await startPeer()
    const from = kind === 'a box' ? { source: source.urls.api, token: source.tokens.reader } : { source: listUrl }
    const follow = { ...from, name: 'maps', everyMs: 1000 }

    await peer.admin.addFollow({ ...follow, maxBytes: 2.5 * SHARED_BYTES })
    await expect.poll(() => countCopies(peer), WAIT).toBe(6)
    await expect.poll(() => readUsage(peer), WAIT).toBe(1)

    // A changed follow begins like a new leader.
    const changedMs = Date.now()
    await peer.admin.addFollow({ ...follow, maxBytes: 1.1 * SHARED_BYTES })
    await until(async () => ((await Array.fromAsync(peer.admin.follows()))[0]?.lastSuccessMs ?? 0) > changedMs + 1000)
    expect(await countCopies(peer)).toBe(6)

    // Nobody measures the pins any more, but the last version still has the shared file.
    await peer.must(['unfollow', 'maps'])
    for (const cid of versions.slice(1)) await peer.cluster.unpin(CID.parse(cid), { owner: 'follow:maps' })
    expect(await readUsage(peer)).toBe(1)
  })
})
