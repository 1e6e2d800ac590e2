/** A common interface for all worlds. Each world is loaded only when it is needed. */
import type { Run, RunOptions, WorldName } from './run.ts'

export const worldNames: readonly WorldName[] = ['raft', 'peers', 'counters']

export interface LoadedWorld {
  readonly defaultEvents: number
  /** Events that must happen in at least one of a hundred seeds. */
  readonly required: readonly string[]
  /**
   * A violation is part of the result. Any other error means that the simulator itself, or the code under test, has
   * failed.
   */
  readonly run: (seed: number, options: RunOptions) => Promise<Run>
}

export async function loadWorld(name: WorldName): Promise<LoadedWorld> {
  if (name === 'raft') {
    const { defaultEvents, simulate } = await import('./raft/simulate.ts')
    const { required } = await import('./raft/required.ts')
    return { defaultEvents, required, run: async (seed, options) => simulate(seed, options) }
  }
  if (name === 'counters') {
    const { defaultEvents, required, simulateCounters } = await import('./counters/simulate.ts')
    return { defaultEvents, required, run: simulateCounters }
  }
  const { defaultEvents, simulatePeers } = await import('./peers/simulate.ts')
  const { required } = await import('./peers/required.ts')
  return { defaultEvents, required, run: simulatePeers }
}
