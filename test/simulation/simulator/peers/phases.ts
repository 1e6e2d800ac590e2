/** The phases of a run of whole peers: faults, lasting faults if the run asks for them, and then recovery. */
import { Violation } from '../invariants/violation.ts'
import type { Service } from '../lasting/load.ts'
import { runLastingFaults } from '../lasting/phase.ts'
import type { Run, WorldName } from '../run.ts'
import { startFaults } from './faults.ts'
import { healAndWait } from './liveness.ts'
import { noise } from './noise.ts'
import { Operator } from './operator.ts'
import { startStranger } from './stranger.ts'
import { type Calls, startWorkload } from './workload.ts'
import type { World } from './world.ts'

interface Plan {
  readonly name: WorldName
  readonly events: number
  /** Starts the clients of the state machine. */
  readonly start: () => void
  /** For the load under lasting faults. */
  readonly service: Service
  /** The last checks, when the cluster has recovered. */
  readonly finish: () => Promise<void>
}

/** If a run has too few events, it ends after this number of ticks per event. */
const ticksPerEvent = 20

export async function runPhases(
  world: World,
  calls: Calls,
  { name, events, start, service, finish }: Plan,
): Promise<Run> {
  let violation: Violation | null = null
  let counted = { events: 0, ticks: 0 }
  try {
    await world.begin()
    startFaults(world, new Operator(world, calls))
    startStranger(world)
    startWorkload(world, calls)
    start()
    await world.until(() => world.events >= events || world.happenings >= events * ticksPerEvent)
    world.sweep()
    counted = { events: world.events, ticks: world.ticks }
    if (world.rounds.length > 0) await runLastingFaults(world, calls, service)
    await healAndWait(world, calls)
    await finish()
    world.sweep()
  } catch (error) {
    if (!(error instanceof Violation)) {
      throw error
    }
    violation = error
    counted = { events: Math.min(world.events, events), ticks: world.ticks }
    world.trace.line(world.now, 'end', `event ${world.events}: ${error.message}`)
    for (const peer of world.peers) {
      world.trace.line(world.now, peer.name, peer.describe())
    }
  }
  world.end()
  return {
    world: name,
    seed: world.seed,
    ...counted,
    happenings: world.happenings,
    virtualSeconds: world.now / 1e6,
    traceHash: world.trace.hash,
    coverage: world.coverage,
    occurrences: world.rhythms.occurrences,
    noise: noise.of(world.swarm),
    kinds: [...world.rhythms.kinds, ...noise.kinds],
    checkCosts: world.checker.costs.list(),
    violation,
  }
}
