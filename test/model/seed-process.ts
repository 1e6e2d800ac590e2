/** The child process of a campaign. It runs each seed that it gets. */
import { type Run, runSteps } from './run.ts'
import { shrink } from './shrink.ts'
import { countPeers, generateSteps } from './steps.ts'

const STEPS_PER_SEED = 400
/** A busy machine must not cause a failure. A search for a shorter list expects failures, so it waits less. */
const TIMEOUT_MS = { first: 30_000, shrinking: 3_000 }
const MAX_SHRINK_MS = 300_000

export interface Job {
  readonly seed: number
  readonly shrinks: boolean
}

export interface SeedResult extends Run {
  readonly seed: number
  readonly peers: number
  readonly shortest?: Run
}

async function runSeed({ seed, shrinks }: Job): Promise<SeedResult> {
  const peers = countPeers(seed)
  const run = await runSteps(generateSteps(seed, STEPS_PER_SEED), { peers, timeoutMs: TIMEOUT_MS.first })
  if (run.failure === undefined || !shrinks) return { ...run, seed, peers }

  console.error(`Seed ${seed} fails: ${run.failure}\nLooking for a shorter list of steps…`)
  const shortest = await shrink(run, { peers, timeoutMs: TIMEOUT_MS.shrinking }, AbortSignal.timeout(MAX_SHRINK_MS))
  return { ...run, seed, peers, shortest }
}

process.on('message', (job: Job) => void runSeed(job).then((result) => process.send?.(result)))
process.on('disconnect', () => process.exit())
