import {
  DEFAULT_PIN_OPTIONS,
  NoLeaderError,
  PIN_MANY_LIMITS,
  RefusedError,
  type PeerId,
  type PinManyProgress,
  type PinRequest,
} from '@pinset/interface'
import { requestIdOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { describe, expect, it } from 'vitest'

import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import { pinMany } from '../src/lists/pin-many.ts'

function requestOf(number: number, changes: Partial<PinRequest> = {}): PinRequest {
  const digest = new Uint8Array(32)
  new DataView(digest.buffer).setUint32(0, number)
  return { ...DEFAULT_PIN_OPTIONS, cid: CID.createV1(0x55, createDigest(0x12, digest)), ...changes }
}

/** The request with the default factors of the cluster. */
function completed(request: PinRequest): PinRequest {
  return request.replicationFactorMax === 0
    ? { ...request, replicationFactorMin: -1, replicationFactorMax: -1 }
    : request
}

async function* listOf(requests: Iterable<PinRequest>, failure?: Error): AsyncGenerator<PinRequest> {
  yield* requests
  if (failure !== undefined) throw failure
}

/** Does not write an operation before the test says so. */
async function startSlow() {
  const consensus = await startConsensus()
  const operations: { pins: readonly PinRequest[]; respond: () => void; fail: (error: Error) => void }[] = []
  const logPins = consensus.logPins.bind(consensus)
  consensus.logPins = (pins, options) =>
    new Promise((resolve, reject) => {
      operations.push({ pins, respond: () => resolve(logPins(pins, options)), fail: reject })
    })

  /** Resolves when this number of operations was requested. */
  const asked = async (count: number): Promise<void> => {
    while (operations.length < count) await new Promise((turn) => setImmediate(turn))
  }
  return { consensus, operations, asked }
}

/** Returns a list that gets the size of each later operation. */
function recordSizes(consensus: SoloConsensus): readonly number[] {
  const sizes: number[] = []
  const logPins = consensus.logPins.bind(consensus)
  consensus.logPins = (pins, options) => {
    sizes.push(pins.length)
    return logPins(pins, options)
  }
  return sizes
}

async function reportsOf(progress: AsyncIterable<PinManyProgress>): Promise<{
  readonly reports: readonly PinManyProgress[]
  readonly error: unknown
}> {
  const reports: PinManyProgress[] = []
  try {
    for await (const report of progress) reports.push(report)
    return { reports, error: null }
  } catch (error) {
    return { reports, error }
  }
}

describe('pins that exist already', () => {
  it('stay as they are if the list does not say otherwise, unless they would expire', async () => {
    const consensus = await startConsensus()
    const expiring = requestOf(2, { name: 'film', metadata: { a: '1' }, expireAtMs: Date.UTC(9000, 1) })
    const [named, absent] = [requestOf(1, { name: 'photos' }), requestOf(3)]
    for (const request of [named, expiring]) await consensus.logPin(request)
    const bare = [named, expiring, absent].map(({ cid }) => ({ ...DEFAULT_PIN_OPTIONS, cid, onlyIfAbsent: true }))
    const { reports } = await reportsOf(pinMany(consensus, listOf(bare)))

    expect(reports.at(-1)?.recorded).toBe(3)
    expect((await consensus.allPins()).map(({ name, metadata, expireAtMs }) => [name, metadata, expireAtMs])).toEqual([
      ['photos', {}, null],
      ['film', { a: '1' }, null],
      ['', {}, null],
    ])
  })
})

describe('a list that is repeated', () => {
  it('writes only what is different', async () => {
    const consensus = await startConsensus()
    const sizes = recordSizes(consensus)
    await consensus.logPin(requestOf(1))
    const requests = [requestOf(1), requestOf(2, { metadata: { a: '1', b: '2' } }), requestOf(3, { name: 'film' })]
    const recordedAndChanged = async (list: readonly PinRequest[]): Promise<unknown> =>
      (await reportsOf(pinMany(consensus, listOf(list)))).reports.map(({ recorded, changed }) => [recorded, changed])

    expect(await recordedAndChanged(requests)).toEqual([[3, 2]])
    const everywhere = { replicationFactorMin: -1, replicationFactorMax: -1 }
    const same = [
      requestOf(1),
      requestOf(2, { metadata: { b: '2', a: '1' } }),
      requestOf(3, { name: 'film', ...everywhere }),
    ]
    expect(await recordedAndChanged(same)).toEqual([[3, 0]])
    expect(await recordedAndChanged([requestOf(3, { name: 'other' })])).toEqual([[1, 1]])
    expect(sizes).toEqual([2, 1])
  })

  it('leaves pins alone that somebody has changed meanwhile', async () => {
    const consensus = await startConsensus()
    const { revision } = await consensus.logPin(requestOf(1, { name: 'a' }))
    await consensus.logPin(requestOf(2, { name: 'b' }))
    const requests = [requestOf(1, { name: 'old' }), requestOf(2, { name: 'old' }), requestOf(3)]
    const { reports } = await reportsOf(pinMany(consensus, listOf(requests), { unchangedSince: revision }))

    expect(reports).toMatchObject([
      {
        recorded: 2,
        changed: 2,
        refused: [
          { request: requests[1], code: 'changed-meanwhile', reason: 'somebody else has changed this pin meanwhile' },
        ],
      },
    ])
    expect((await consensus.allPins()).map(({ name }) => name)).toEqual(['old', 'b', ''])
  })
})

describe('a peer that is behind', () => {
  it('does not overwrite a pin that it has not heard of', async () => {
    const consensus = await startConsensus()
    const old = await consensus.find([requestOf(1).cid, requestOf(2).cid])
    await consensus.logPin(requestOf(1, { metadata: { kept: 'yes' } }))

    let isBehind = true
    const find = consensus.find.bind(consensus)
    consensus.find = async (cids, options) => {
      if (options?.consistency === 'linearizable') isBehind = false
      return isBehind ? old : await find(cids, options)
    }

    const lines = [1, 2].map((number) => ({ ...requestOf(number), onlyIfAbsent: true }))
    const reports = await Array.fromAsync(pinMany(consensus, listOf(lines)))

    expect(reports.at(-1)).toMatchObject({ recorded: 2, changed: 1, refused: [] })
    expect((await find([requestOf(1).cid])).records[0]?.pin.metadata).toEqual({ kept: 'yes' })
  })

  it('pins again what was removed before the list came', async () => {
    const consensus = await startConsensus()
    const { cid } = requestOf(1)
    await consensus.logPin(requestOf(1))
    const old = await consensus.find([cid])
    await consensus.logUnpin(cid)

    let isBehind = true
    const find = consensus.find.bind(consensus)
    consensus.find = async (cids, options) => {
      if (options?.consistency === 'linearizable') isBehind = false
      return isBehind ? old : await find(cids, options)
    }

    await reportsOf(pinMany(consensus, listOf([requestOf(1)])))

    expect(await consensus.allPins()).toHaveLength(1)
  })
})

describe('a list that replaces the pinset', () => {
  const named = (number: number, name: string): PinRequest => requestOf(number, { name })
  const before = [named(1, 'same'), named(2, 'new'), ...Array.from({ length: 600 }, (_, n) => named(1000 + n, 'other'))]
  const list = [
    named(1, 'same'),
    { ...named(2, 'new'), metadata: { a: '1' } },
    named(3, 'added'),
    { ...named(3, 'added'), metadata: { twice: '1' } },
  ]

  async function pinned(): Promise<SoloConsensus> {
    const consensus = await startConsensus()
    await Promise.all(before.map((request) => consensus.logPin(request)))
    return consensus
  }

  it('unpins the others, and first says what would change', async () => {
    const consensus = await pinned()
    const sizes = recordSizes(consensus)
    const dry = await reportsOf(pinMany(consensus, listOf(list), { replace: true, dryRun: true }))
    const changes = dry.reports.flatMap((report) => report.changes ?? [])
    expect(changes.slice(0, 3).map(({ change, name }) => change + name)).toEqual(['+added', '~new', '-other'])
    expect(changes).toHaveLength(602)
    expect([await consensus.allPins(), sizes, consensus.openViews]).toMatchObject([before.map(completed), [], 0])

    const revision = dry.reports.at(-1)?.revision
    const { reports } = await reportsOf(pinMany(consensus, listOf(list), { replace: true, unchangedSince: revision }))
    expect(reports.at(-1)).toMatchObject({ recorded: 603, changed: 602, refused: [] })
    expect(await consensus.allPins()).toEqual(
      list.slice(0, 3).map((request) => expect.objectContaining(completed(request)) as unknown),
    )
  })

  it('shows what a list would change without replacing the pinset', async () => {
    const { reports } = await reportsOf(pinMany(await pinned(), listOf(list), { dryRun: true }))
    const changes = reports.flatMap((report) => report.changes ?? [])
    expect(changes.map(({ change, name }) => change + name)).toEqual(['+added', '~new'])
  })

  it('leaves what somebody has pinned or changed meanwhile', async () => {
    const consensus = await pinned()
    const { revision } = consensus
    await consensus.logPin(named(1000, 'changed'))
    await consensus.logPin(named(9, 'somebody else'))
    await reportsOf(pinMany(consensus, listOf(list), { replace: true, unchangedSince: revision }))
    expect((await consensus.allPins()).map(({ name }) => name).sort()).toEqual(
      ['added', 'changed', 'new', 'same', 'somebody else'].sort(),
    )
  })

  it.each([
    ['is empty', [], undefined, /no pins/],
    ['breaks off', list, new Error('the connection is gone'), /the connection is gone/],
    ['has a pin that is refused', [...list, named(4, 'a\nb')], undefined, /1 pin of the list could not be recorded/],
  ])('unpins nothing if the list %s', async (_what, requests, failure, message) => {
    const consensus = await pinned()
    const { error } = await reportsOf(pinMany(consensus, listOf(requests, failure), { replace: true }))
    expect((error as Error).message).toMatch(message)
    expect((await consensus.allPins()).length).toBeGreaterThanOrEqual(before.length)
  })
})

describe('pinMany()', () => {
  it('puts neighbours into one operation, within its limits', async () => {
    const consensus = await startConsensus()
    const sizes = recordSizes(consensus)
    const longName = { name: 'n'.repeat(255) }
    const requests = [
      ...Array.from({ length: PIN_MANY_LIMITS.maxPins + 1 }, (_, n) => requestOf(n, { metadata: { a: '1' } })),
      requestOf(1000, { metadata: { a: '2' } }),
      requestOf(1001, { mode: 'direct' }),
      requestOf(1002, { mode: 'direct', name: 'other name' }),
      ...Array.from({ length: 100 }, (_, n) => requestOf(2000 + n, longName)),
    ]
    const { reports, error } = await reportsOf(pinMany(consensus, listOf(requests)))

    expect(error).toBeNull()
    expect(sizes).toEqual([PIN_MANY_LIMITS.maxPins, 69, 35])
    expect(reports.at(-1)).toMatchObject({ recorded: requests.length, revision: consensus.revision, refused: [] })
    expect(await consensus.allPins()).toHaveLength(requests.length)
  })

  it('gives no pin the options of its neighbours', async () => {
    const consensus = await startConsensus()
    await consensus.logPin(requestOf(0))
    const allocatedPeer = '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo' as PeerId
    const changes: readonly Partial<PinRequest>[] = [
      { expireAtMs: Date.UTC(9000, 1) },
      { replicationFactorMin: 1, replicationFactorMax: 2 },
      { userAllocations: [allocatedPeer] },
      { origins: [`/ip4/10.0.0.1/tcp/4001/p2p/${allocatedPeer}`] },
      { pinUpdate: requestOf(0).cid },
      { metadata: { a: '1' } },
      { mode: 'direct' },
    ]
    const requests = changes.flatMap((change, n) => [requestOf(2 * n + 1, change), requestOf(2 * n + 2)])
    await reportsOf(pinMany(consensus, listOf(requests)))
    expect(await consensus.allPins()).toMatchObject([requestOf(0), ...requests].map(completed))
  })

  it('refuses pins that too few peers could hold, and records the others', async () => {
    const consensus = await startConsensus({
      allocate() {
        throw new RefusedError('not enough peers')
      },
    })
    const requests = [requestOf(1), requestOf(2, { replicationFactorMin: 5, replicationFactorMax: 5 }), requestOf(3)]
    const { reports, error } = await reportsOf(pinMany(consensus, listOf(requests)))

    expect(error).toBeNull()
    expect(reports.flatMap(({ refused }) => refused)).toEqual([{ request: requests[1], reason: 'not enough peers' }])
    expect(await consensus.allPins()).toHaveLength(2)
  })

  it('writes the requests for one CID in the order of the list, even in different groups', async () => {
    const { consensus, operations, asked } = await startSlow()
    const others = Array.from({ length: PIN_MANY_LIMITS.maxPins }, (_, n) => requestOf(100 + n))
    const named = (name: string): PinRequest => requestOf(1, { name })
    const done = reportsOf(
      pinMany(consensus, listOf([named('first'), named('first'), named('second'), ...others, named('third')])),
    )
    for (const count of [1, 2, 3]) {
      await asked(count)
      for (let turn = 0; turn < 10; turn += 1) await new Promise((next) => setImmediate(next))
      expect(operations).toHaveLength(count)
      operations[count - 1]?.respond()
    }

    expect((await done).reports.at(-1)?.recorded).toBe(others.length + 4)
    const { records } = await consensus.find([requestOf(1).cid])
    expect(records[0]?.requests.map(({ name }) => name)).toEqual(['first', 'second', 'third'])
  })

  it('needs no more operations if each CID has two owners', async () => {
    const consensus = await startConsensus()
    const sizes = recordSizes(consensus)
    const requests = Array.from({ length: 40 }, (_, n) => requestOf(n >> 1, { owner: n % 2 === 0 ? 'alice' : 'bob' }))
    await reportsOf(pinMany(consensus, listOf(requests)))
    expect(sizes).toEqual([20, 20])
  })

  it('writes a request after its successor, because the leader forgets a successor that does not exist', async () => {
    const { consensus, operations, asked } = await startSlow()
    const successor = { ...requestOf(2), owner: '', createdMs: 2 }
    const done = reportsOf(pinMany(consensus, listOf([requestOf(1, { successor: requestIdOf(successor) }), successor])))
    for (const [at, { cid }] of [successor, requestOf(1)].entries()) {
      await asked(at + 1)
      for (let turn = 0; turn < 10; turn += 1) await new Promise((next) => setImmediate(next))
      expect(operations.slice(at).map(({ pins }) => pins)).toMatchObject([[{ cid }]])
      operations[at]?.respond()
    }
    expect((await done).error).toBeNull()
  })

  it('refuses single pins with the reason, and records the others', async () => {
    const consensus = await startConsensus()
    const wrong = requestOf(2, { name: 'a\nb' })
    const { reports, error } = await reportsOf(pinMany(consensus, listOf([requestOf(1), wrong, requestOf(3)])))

    expect(error).toBeNull()
    expect(reports).toMatchObject([
      {
        recorded: 2,
        revision: consensus.revision,
        refused: [{ request: wrong, reason: expect.stringContaining('U+000A') }],
      },
    ])
  })

  it('reads more requests only when an operation is recorded', async () => {
    const { consensus, operations, asked } = await startSlow()
    let read = 0
    const requests = async function* (): AsyncGenerator<PinRequest> {
      for (; read < 100_000; read += 1) yield requestOf(read)
    }
    const progress = pinMany(consensus, requests())
    const first = progress.next()
    await asked(4)
    for (let turn = 0; turn < 10; turn += 1) await new Promise((next) => setImmediate(next))
    expect(read).toBe(5 * PIN_MANY_LIMITS.maxPins)
    operations[0]?.respond()

    expect(await first).toMatchObject({ value: { recorded: PIN_MANY_LIMITS.maxPins } })
    expect(read).toBe(5 * PIN_MANY_LIMITS.maxPins)
    await progress.return()
  })

  it('reports the recorded pins before it throws the error of the list', async () => {
    const failure = new Error('the disk is on fire')
    const requests = Array.from({ length: PIN_MANY_LIMITS.maxPins + 1 }, (_, n) => requestOf(n))
    const { reports, error } = await reportsOf(pinMany(await startConsensus(), listOf(requests, failure)))

    expect(error).toBe(failure)
    expect(reports.map(({ recorded }) => recorded)).toEqual([PIN_MANY_LIMITS.maxPins])
  })

  it('waits for the running operations when one fails, and then throws its error', async () => {
    const { consensus, operations, asked } = await startSlow()
    const requests = Array.from({ length: 10 * PIN_MANY_LIMITS.maxPins }, (_, n) => requestOf(n))
    const done = reportsOf(pinMany(consensus, listOf(requests)))
    await asked(4)
    const failure = new NoLeaderError('no leader')
    operations[1]?.fail(failure)
    for (const place of [0, 2, 3]) operations[place]?.respond()
    // The response to the first operation has made room for this one.
    await asked(5)
    operations[4]?.respond()
    const { reports, error } = await done

    expect(error).toBe(failure)
    expect(reports.at(-1)?.recorded).toBe(4 * PIN_MANY_LIMITS.maxPins)
    expect(operations).toHaveLength(5)
  })

  it('throws at once when nothing was recorded, so that the API can answer with the status of the error', async () => {
    const { consensus, operations, asked } = await startSlow()
    const reading = reportsOf(pinMany(consensus, listOf([requestOf(1)])))
    await asked(1)
    const failure = new NoLeaderError('no leader')
    operations[0]?.fail(failure)
    expect(await reading).toEqual({ reports: [], error: failure })
  })

  it('ends when its signal is aborted', async () => {
    const controller = new AbortController()
    const progress = pinMany(await startConsensus(), listOf([requestOf(1)]), { signal: controller.signal })
    controller.abort()

    expect(await reportsOf(progress)).toEqual({ reports: [], error: controller.signal.reason })
  })
})
