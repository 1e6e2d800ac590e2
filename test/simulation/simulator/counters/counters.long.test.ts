/**
 * A few seeds of the second state machine, and broken machines that its model must find. `.ci/run` checks more seeds.
 */
import { describe, expect, it } from 'vitest'

import { Coverage } from '../coverage.ts'
import { failureText } from '../run.ts'
import { counterMachine, type Outcome } from './machine.ts'
import { required, simulateCounters } from './simulate.ts'

async function runSeeds(seeds: readonly number[], events: number): Promise<Coverage> {
  const coverage = new Coverage()
  for (const seed of seeds) {
    const run = await simulateCounters(seed, { events })
    if (run.violation !== null) throw new Error(failureText(run, { events }), { cause: run.violation })
    coverage.add(run.coverage)
  }
  return coverage
}

/** Applies every tenth command so often. All peers make the same mistake, so only the model can tell. */
function applying(times: number): typeof counterMachine {
  const apply: typeof counterMachine.apply = (command, context) => {
    let outcome: Outcome = []
    for (let left = command.id % 10 === 0 ? times : 1; left > 0; left--) {
      outcome = counterMachine.apply(command, context)
    }
    return outcome
  }
  return { ...counterMachine, apply }
}

describe('simulateCounters', () => {
  it.each([1, 2, 3])('seed %i: every command counts once, and every member serves after the faults', async (seed) => {
    expect((await runSeeds([seed], 1000)).get('add: answered')).toBeGreaterThan(0)
  })

  it('seeds 4 to 30 have snapshots, changes of the membership and repeated commands', async () => {
    const coverage = await runSeeds(
      Array.from({ length: 27 }, (_, at) => 4 + at),
      2000,
    )
    expect(required.filter((what) => coverage.seeds(what) < 1)).toEqual([])
  })

  it.each([
    ['lost', 0],
    ['applied twice', 2],
  ])('finds a command that is %s', async (_, times) => {
    const { violation } = await simulateCounters(1, { machine: applying(times) })
    expect(violation?.rule).toBe('counters')
  })
})
