/**
 * The options and the result of a run, for all worlds: `raft` is the Raft core alone (`raft/simulate.ts`), `peers` are
 * whole peers (`peers/simulate.ts`), and `counters` are whole peers with a second state machine
 * (`counters/simulate.ts`).
 */
import type { CheckCost } from './check-costs.ts'
import type { Coverage } from './coverage.ts'
import type { Violation } from './invariants/violation.ts'
import type { Ordinals } from './ordinals.ts'
import type { Occurrence } from './rhythm.ts'

export type WorldName = 'raft' | 'peers' | 'counters'

export interface RunOptions {
  /** Number of events before the faults end. */
  readonly events?: number
  /** Adds the phase with lasting faults (`lasting/phase.ts`). The world `raft` does not have it. */
  readonly lasting?: boolean
  /** Called with every line of the trace. */
  readonly print?: (line: string) => void
  /** Events that are left out. All other events stay the same. */
  readonly skip?: Ordinals
  /** Kinds of events and of disturbances that are left out. */
  readonly without?: ReadonlySet<string>
}

export interface Run {
  readonly world: WorldName
  readonly seed: number
  /** Number of events before the faults ended. */
  readonly events: number
  readonly ticks: number
  /** Number of all inputs and faults, including those after the faults ended. */
  readonly happenings: number
  readonly virtualSeconds: number
  /** The same for equal runs. */
  readonly traceHash: string
  readonly coverage: Coverage
  /** The faults and operations that have happened, in order. */
  readonly occurrences: readonly Occurrence[]
  /** The kinds of disturbance in this seed (message loss, slow connections, …). `without` can switch them off. */
  readonly noise: readonly string[]
  /** All kinds of events and disturbances in this world. `without` accepts these names. */
  readonly kinds: readonly string[]
  readonly checkCosts: readonly CheckCost[]
  readonly violation: Violation | null
}

/** The command that repeats this run. */
export function replayCommand(world: WorldName, seed: number, options: RunOptions): string {
  const { events, lasting, skip, without } = options
  return [
    `npm run campaign -- simulate --world ${world} --seed ${seed}`,
    ...(events === undefined ? [] : [`--events ${events}`]),
    ...(lasting === true ? ['--lasting'] : []),
    ...(without === undefined || without.size === 0 ? [] : [`--without ${[...without].join(',')}`]),
    ...(skip === undefined || skip.isEmpty ? [] : [`--skip ${skip.toString()}`]),
  ].join(' ')
}

/** The output for a failed run: the broken rule, and the command that repeats the run. */
export function failureText(run: Run, options: RunOptions): string {
  const { world, seed, happenings, violation } = run
  return [
    `${world}, seed ${seed}, after ${happenings} inputs and faults: ${violation?.message}`,
    `replay: ${replayCommand(world, seed, options)} --trace`,
  ].join('\n')
}
