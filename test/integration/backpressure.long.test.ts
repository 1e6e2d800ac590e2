/** Writers wait for real peers that fall behind. */
import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { Readable } from 'node:stream'
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'

import { THROTTLE_DEFAULTS, WriteThrottle } from '../../packages/catalog/src/writes/write-throttle.ts'
import { MemberReports } from '../../packages/members/src/reports/member-reports.ts'
import { TRACKER_DEFAULTS } from '../../packages/tracker/src/context.ts'
import {
  blocksToCar,
  cidOf,
  type InProcessCluster,
  type InProcessPeer,
  startCluster,
  until,
} from '../support/peers/index.ts'
import { override } from '../support/peers/overrides.ts'

const HOUR_MS = 3_600_000
const { maxBacklog, pinsPerCheck } = THROTTLE_DEFAULTS

describe('a writer', () => {
  let peers: InProcessCluster['peers']
  let pins = 0

  beforeAll(async () => {
    // No pause and no batch ends by itself, however slow the machine is.
    const [{ maxPauseMs }, { firstSliceMs }] = [THROTTLE_DEFAULTS, TRACKER_DEFAULTS]
    THROTTLE_DEFAULTS.maxPauseMs = HOUR_MS
    TRACKER_DEFAULTS.firstSliceMs = HOUR_MS
    await using stack = new AsyncDisposableStack()
    stack.defer(() => {
      THROTTLE_DEFAULTS.maxPauseMs = maxPauseMs
      TRACKER_DEFAULTS.firstSliceMs = firstSliceMs
    })

    peers = stack.use(await startCluster(3)).peers
    const owned = stack.move()
    return () => owned.disposeAsync()
  })

  /** Pins enough new CIDs for one check of the voters. */
  async function pinList(writer: InProcessPeer, content: 'stored' | 'absent'): Promise<void> {
    const texts = Array.from({ length: pinsPerCheck }, (_, at) => `file ${pins + at}`)
    pins += texts.length
    const blocks = await Promise.all(texts.map(async (text) => ({ cid: await cidOf(text), bytes: Buffer.from(text) })))
    if (content === 'stored') await writer.addCar('root', 'no-pin=true', blocksToCar([], blocks))

    const requests = blocks.map(({ cid }) => ({ ...DEFAULT_PIN_OPTIONS, cid }))
    await Array.fromAsync(writer.cluster.pinMany(Readable.from(requests)))
  }

  /** Counts the writes that had to wait, and the requests with which the throttle asks for a backlog. */
  function watchThrottle(): { readonly pauses: () => number; readonly checks: () => number } {
    const admit = vi.spyOn(WriteThrottle.prototype, 'admit')
    const ask = vi.spyOn(MemberReports.prototype, 'ask')
    onTestFinished(() => [admit, ask].forEach((spy) => spy.mockRestore()))

    return {
      pauses: () => admit.mock.results.filter(({ value }) => value !== undefined).length,
      checks: () => ask.mock.calls.filter(([, options]) => options?.timeoutMs === HOUR_MS / 2).length / peers.length,
    }
  }

  it('waits while the other peers have many pins to fetch, and goes on when they have caught up', async () => {
    const { pauses, checks } = watchThrottle()
    const line = Promise.withResolvers<void>()
    onTestFinished(() => line.resolve())
    for (const { node } of peers.slice(1)) {
      override(node.pins, 'addMany', (addMany) => async (wanted, options) => {
        await line.promise
        return await addMany(wanted, options)
      })
    }

    let hasEnded = false
    const write = async (): Promise<void> => {
      while (pauses() === 0) await pinList(peers[0], 'stored')
      hasEnded = true
    }
    const writing = write()
    await until(() => pauses() > 0)
    expect(pins).toBeGreaterThan(maxBacklog)

    const checksAtPause = checks()
    await until(() => checks() >= checksAtPause + 3)
    expect(hasEnded).toBe(false)
    expect((await peers[0].cluster.copies()).total).toBeLessThan(pins)

    line.resolve()
    await writing
    await until(async () => (await peers[0].cluster.copies()).incomplete === 0)
    expect(await peers[0].cluster.copies()).toMatchObject({ total: pins })
  })

  it('does not wait for pins that nobody has', async () => {
    // The first peer may still have a pause from the other test.
    const [first, writer = first] = peers
    const { pauses, checks } = watchThrottle()
    for (let absent = 0; absent < 2 * maxBacklog; absent += pinsPerCheck) await pinList(writer, 'absent')
    for (const { cluster } of peers) {
      await until(async () => ((await cluster.id()).pins?.byStatus.pin_error ?? 0) > maxBacklog)
    }

    const checksWithAll = checks()
    while (checks() < checksWithAll + 2) await pinList(writer, 'absent')
    // The first of these checks has had its responses now.
    await pinList(writer, 'absent')
    expect(pauses()).toBe(0)
  })
})
