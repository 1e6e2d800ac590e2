import { type ClusterVisibility, silentLogger } from '@pinset/interface'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { SYSTEM_CLOCK } from '../../resources/src/worker.ts'
import type { Verdict } from '../src/privacy/private-content.ts'
import { decideUndecidedPins } from '../src/privacy/undecided-pins.ts'
import { pinOf } from './fakes/samples.ts'
import { startConsensus } from './solo-consensus.ts'

const PINS = 2500
const ROUND_MS = 2_000

interface Leader {
  /** What the members say about every pin. */
  verdict: Verdict
  /** Runs the next round, and returns the CIDs that it has asked about. */
  round(): Promise<readonly string[]>
}

async function startLeader(): Promise<Leader> {
  const consensus = await startConsensus()
  for (let first = 0; first < PINS; first += 500) {
    await consensus.putAll(Array.from({ length: 500 }, (_, at) => pinOf(`${first + at}`, { visibility: 'undecided' })))
  }

  const asked: string[] = []
  const task = decideUndecidedPins({
    consensus,
    cluster: {} as ClusterVisibility,
    privateContent: {
      async checkAgain(records) {
        asked.push(...records.map(({ pin }) => pin.cid.toString()))
        return records.map(() => leader.verdict)
      },
    },
    logger: silentLogger,
  })

  const leading = new AbortController()
  let running: Promise<void> | undefined
  let resume = (): void => {
    running = task({ term: 1, signal: leading.signal })
  }
  let paused = Promise.withResolvers<void>()
  // A round takes no time on this clock, so the only timer is the pause after it.
  const now = vi.spyOn(SYSTEM_CLOCK, 'nowMs').mockReturnValue(0)
  const timer = vi.spyOn(SYSTEM_CLOCK, 'setTimer').mockImplementation((_, callback) => {
    resume = callback
    paused.resolve()
    return () => {}
  })
  onTestFinished(async () => {
    leading.abort()
    await running
    now.mockRestore()
    timer.mockRestore()
  })

  const leader: Leader = {
    verdict: 'undecided',
    async round() {
      paused = Promise.withResolvers()
      resume()
      await paused.promise
      expect(timer.mock.lastCall?.[0]).toBe(ROUND_MS)
      return asked.splice(0)
    },
  }
  return leader
}

describe('decideUndecidedPins', () => {
  it('asks about a part of the pins in each round while the doubt lasts, and reaches all of them', async () => {
    const leader = await startLeader()
    const rounds = [await leader.round(), await leader.round(), await leader.round()]

    expect(rounds.map(({ length }) => length)).toEqual([1024, 1024, PINS - 2048])
    expect(new Set(rounds.flat()).size).toBe(PINS)
    expect(await leader.round()).toEqual(rounds[0])
  })

  it('decides all pins in two rounds after the doubt has ended', async () => {
    const leader = await startLeader()
    await leader.round()

    leader.verdict = 'foreign'
    expect(await leader.round()).toHaveLength(PINS - 1024)
    expect(await leader.round()).toHaveLength(1024)
    expect(await leader.round()).toEqual([])
  })
})
