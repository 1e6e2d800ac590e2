/** The entry point of the simulator of a second state machine. It has the faults and the operators of `peers`. */
import { runPhases } from '../peers/phases.ts'
import { Calls } from '../peers/workload.ts'
import type { Run } from '../run.ts'
import { Clients } from './clients.ts'
import { CounterWorld, type CounterWorldInit } from './world.ts'

export const defaultEvents = 2000

/** Events that must happen in at least one of a hundred seeds. */
export const required: readonly string[] = [
  'add: answered',
  'add: CommitOutcomeUnknownError',
  'add: RefusedError',
  'swap: answered',
  'read: answered',
  'command in the log twice',
  'crash, leader',
  'snapshot installed',
  'add-peer: answered',
  'remove-peer: answered',
]

export async function simulateCounters(seed: number, options: Omit<CounterWorldInit, 'seed'> = {}): Promise<Run> {
  const { events = defaultEvents } = options
  const world = new CounterWorld({ ...options, seed })
  const calls = new Calls(world)
  const clients = new Clients(world, calls)
  return await runPhases(world, calls, {
    name: 'counters',
    events,
    start: () => clients.start(),
    service: clients.service(),
    finish: () => clients.finish(),
  })
}
