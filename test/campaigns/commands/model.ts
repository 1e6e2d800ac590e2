/** Sends random steps to real peers, and compares them with a model. See test/simulation/model/README.md. */
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'

import { describeFailure, findUntestedKinds, runCampaign } from '../../simulation/model/campaign.ts'

/** In a campaign of this length, each kind of step must succeed. */
const STEPS_FOR_ALL_KINDS = 5_000
/** Peers also wait, so a core has room for more than one process. */
const MAX_USUAL_JOBS = 2 * availableParallelism()
const STEPS_PER_USUAL_JOB = 2_000

const USAGE = `model [--pools] [--steps N] [--seed N] [--last-seed N] [--jobs N] [--no-shrink] [--keep-going]

  --pools       run pools of three to six almost full peers
  --steps N     run whole seeds until they have made so many steps (default ${STEPS_FOR_ALL_KINDS})
  --seed N      the first seed (default 1)
  --last-seed N run up to this seed, instead of --steps
  --jobs N      processes (default: up to two for each core)
  --no-shrink   after a failure, do not look for a shorter list of steps
  --keep-going  after a failure, go on with the next seeds

Exit code: 0 when all promises hold, 1 when one is broken, 2 when the arguments are wrong.`

const values = readArguments()
const lastSeed = values['last-seed'] === undefined ? Infinity : parseCount(values['last-seed'])
const steps = lastSeed === Infinity ? parseCount(values.steps) : Infinity
const usualJobs = Math.min(Math.ceil(steps / STEPS_PER_USUAL_JOB), MAX_USUAL_JOBS)

// Ctrl-C also ends the child processes. Then the campaign deletes their files, and fails.
process.once('SIGINT', () => console.error('interrupted'))

const campaign = await runCampaign({
  seeds: countUp(parseCount(values.seed), lastSeed),
  steps,
  jobs: values.jobs === undefined ? usualJobs : parseCount(values.jobs),
  shrinks: !values['no-shrink'],
  isPool: values.pools,
  keepsGoing: values['keep-going'],
  onSeed(result, sum) {
    console.log(`seed ${result.seed}: ${sum} steps in ${process.uptime().toFixed(0)} s`)
    // Somebody may stop a long run before its end.
    if (result.failure !== undefined) console.log(describeFailure(result))
  },
})

if (values.pools) {
  console.log(`The wanted copies filled ${((100 * campaign.fullShares) / campaign.steps).toFixed(0)} % on average.`)
}

const problems = campaign.failures.map(({ seed, failure }) => `Seed ${seed} fails: ${failure}`)
if (campaign.steps >= STEPS_FOR_ALL_KINDS) {
  console.table(campaign.counts, ['accepted', 'refused'])
  problems.push(...findUntestedKinds(campaign).map((kind) => `No step of the kind ${kind} has succeeded.`))
  if (campaign.shardedSteps === 0) problems.push('No pin was ever sharded.')
}

console.log(problems.length === 0 ? `All promises held in ${campaign.steps} steps.` : problems.join('\n\n'))
process.exitCode = problems.length === 0 ? 0 : 1

function readArguments() {
  const options = {
    steps: { type: 'string', default: String(STEPS_FOR_ALL_KINDS) },
    seed: { type: 'string', default: '1' },
    'last-seed': { type: 'string' },
    jobs: { type: 'string' },
    pools: { type: 'boolean', default: false },
    'keep-going': { type: 'boolean', default: false },
    'no-shrink': { type: 'boolean', default: false },
  } as const

  try {
    return parseArgs({ options }).values
  } catch {
    return exitWithUsage()
  }
}

function parseCount(text: string): number {
  return /^[1-9]\d{0,8}$/u.test(text) ? Number(text) : exitWithUsage()
}

function exitWithUsage(): never {
  if (process.argv.includes('--help')) {
    console.log(USAGE)
    process.exit(0)
  }

  console.error(USAGE)
  process.exit(2)
}

function* countUp(first: number, last: number): Generator<number> {
  for (let seed = first; seed <= last; seed++) yield seed
}
