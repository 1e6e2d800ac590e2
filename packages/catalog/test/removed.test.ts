/** The limits of the list of removed requests. `test/integration/removed.long.test.ts` has its rules. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { pinOf } from '../../members/test/support/samples.ts'
import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import { forgetRemovals, listRemoved } from '../src/removed/removed-list.ts'
import { BATCHES, MAX_BYTES_PER_OWNER, QUEUES, REMOVED_EXTENSION } from '../src/removed/removed-table.ts'

const DAY_MS = 86_400_000
const start = (): Promise<SoloConsensus> => startConsensus({ extensions: [REMOVED_EXTENSION] })
const createNames = (count: number): string[] => Array.from({ length: count }, (_, at) => `pin ${at}`)
const listNames = (consensus: SoloConsensus, owner?: string): Promise<string[]> =>
  Array.fromAsync(listRemoved(consensus, { owner }), ({ name }) => name)

async function pinAndRemove(consensus: SoloConsensus, owner: string, names: string[], metadata = {}): Promise<void> {
  const pins = names.map((name) => ({ ...pinOf(name), name, owner, metadata }))
  await consensus.putAll(pins)
  await consensus.logUnpins(pins.map(({ cid }) => cid))
}

describe('removed requests', () => {
  it('share a row if one command removes them', async () => {
    const consensus = await start()
    await pinAndRemove(consensus, '', createNames(100))

    expect(await listNames(consensus)).toEqual(createNames(100).toReversed())
    expect((await consensus.range(BATCHES)).rows).toHaveLength(1)
  })

  it('are listed for 7 days, and leave no row behind', async () => {
    const nowMs = Date.now()
    const consensus = await start()
    vi.useFakeTimers({ toFake: ['Date'], now: nowMs })
    onTestFinished(() => void vi.useRealTimers())
    for (const owner of ['', 'alice']) await pinAndRemove(consensus, owner, ['old'])
    vi.setSystemTime(nowMs + 2000)
    await pinAndRemove(consensus, 'alice', ['young'])

    consensus.time = () => ({ passedMs: nowMs + 1000 + 7 * DAY_MS, latestMs: Infinity })
    expect(await listNames(consensus)).toEqual(['young'])
    await forgetRemovals(consensus, nowMs + 1000)
    expect((await consensus.range(BATCHES)).rows).toHaveLength(1)

    await forgetRemovals(consensus, nowMs + DAY_MS)
    expect([(await consensus.range(BATCHES)).rows, (await consensus.range(QUEUES)).rows]).toEqual([[], []])
  })

  it('push out only the oldest requests of the same owner', async () => {
    const consensus = await start()
    const metadata = Object.fromEntries(createNames(12).map((key) => [key, 'x'.repeat(1000)]))
    for (const owner of ['alice', 'bob']) await pinAndRemove(consensus, owner, ['first'])
    const left = createNames(1500)
    while (left.length > 0) await pinAndRemove(consensus, 'bob', left.splice(0, 100), metadata)

    const names = await listNames(consensus, 'bob')
    expect((names.length * 12_000) / MAX_BYTES_PER_OWNER).toBeCloseTo(1, 1)
    expect(names).not.toContain('first')
    expect(await listNames(consensus, 'alice')).toEqual(['first'])
  })
})
