/** Runs one seed after another, in several processes, and counts the steps. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, statfsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

import { POOL_KINDS } from './pool/steps.ts'
import type { Job, SeedResult } from './seed-process.ts'
import { ALL_KINDS } from './steps.ts'

const COMPILE_CACHE = join(import.meta.dirname, '..', '..', '..', 'node_modules', '.cache', 'pinset-tests')
const MEMORY_DISK = '/dev/shm'
const MIN_FREE_BYTES = 1e9
/** With the default sizes, the garbage collector takes a sixth of the time. */
const HEAP_FLAGS = [
  '--min-semi-space-size=64',
  '--initial-old-space-size=800',
  '--external-memory-accounted-in-global-limit',
]

export interface CampaignOptions {
  /** All processes take their seeds from this iterator. */
  readonly seeds: IterableIterator<number>
  /** No further seed begins after so many steps. */
  readonly steps: number
  readonly jobs: number
  readonly shrinks: boolean
  /** The seeds are those of the pools. */
  readonly isPool?: boolean
  /** Further seeds begin after a failure. */
  readonly keepsGoing?: boolean
  readonly onSeed?: (result: SeedResult, steps: number) => void
}

export interface Campaign {
  readonly counts: Record<string, { accepted: number; refused: number; failed: number }>
  readonly failures: SeedResult[]
  steps: number
  /** The steps after which a pin was sharded. */
  shardedSteps: number
  /** The sum of `Taken.fullShare`. */
  fullShares: number
}

export async function runCampaign(options: CampaignOptions): Promise<Campaign> {
  const { seeds, steps, jobs, shrinks, isPool = false, keepsGoing = false, onSeed } = options
  const kinds = isPool ? POOL_KINDS : ALL_KINDS
  const counts = Object.fromEntries(kinds.map((kind) => [kind, { accepted: 0, refused: 0, failed: 0 }]))
  const campaign: Campaign = { counts, failures: [], steps: 0, shardedSteps: 0, fullShares: 0 }

  const work = async (): Promise<void> => {
    await using seedProcess = await startSeedProcess()
    for (const seed of seeds) {
      if (campaign.steps >= steps || (campaign.failures.length > 0 && !keepsGoing)) return

      const result = await seedProcess.run({ seed, isPool, shrinks })
      for (const { step, outcome, fullShare = 0 } of result.taken) {
        const count = counts[step.kind]
        if (count !== undefined) count[outcome] += 1
        campaign.fullShares += fullShare
      }
      campaign.steps += result.taken.length
      campaign.shardedSteps += result.taken.filter(({ hasShards }) => hasShards).length
      if (result.failure !== undefined) campaign.failures.push(result)
      onSeed?.(result, campaign.steps)
    }
  }

  // Each process must delete its files before an error ends the program.
  const working = Array.from({ length: jobs }, work)
  await Promise.allSettled(working)
  await Promise.all(working)
  return campaign
}

/** A kind of step that never succeeds tests nothing. */
export function findUntestedKinds({ counts }: Campaign): readonly string[] {
  return Object.keys(counts).filter((kind) => counts[kind]?.accepted === 0)
}

export function describeFailure(result: SeedResult): string {
  const { taken, failure, pins = [], disks } = result.shortest ?? result
  const steps = taken.map(({ step: { kind, ...choices }, outcome }, at) => {
    const options = Object.entries(choices).map(([name, value]) => `${name}=${String(value)}`)
    return `${String(at + 1).padStart(4)}. ${[kind, ...options].join(' ')}${outcome === 'refused' ? ' (refused)' : ''}`
  })

  return [
    ...steps,
    `Pins, the newest version first: ${pins.join(', ')}`,
    ...(disks === undefined ? [] : [`Disks: ${disks.join(', ')}`]),
    `Seed ${result.seed} fails after ${result.taken.length} steps (peers: ${result.peers}): ${failure}`,
    `Repeat it with: npm run campaign -- model ${result.isPool ? '--pools ' : ''}--seed ${result.seed} --steps 1`,
  ].join('\n')
}

/** The peers need a process of their own, because a run changes the clock. */
async function startSeedProcess(): Promise<AsyncDisposable & { run(job: Job): Promise<SeedResult> }> {
  const folder = await mkdtemp(join(chooseDisk(), 'pinset-model-'))
  const child = fork(join(import.meta.dirname, 'seed-process.ts'), {
    execArgv: ['-C', 'pinset-source', ...HEAP_FLAGS],
    env: { NODE_COMPILE_CACHE: COMPILE_CACHE, ...process.env, TMPDIR: folder },
  })
  const exited = once(child, 'exit')

  return {
    async run(job) {
      child.send(job)
      const [result] = await Promise.race([once(child, 'message'), exited.then(() => [])])
      if (result === undefined) throw new Error(`the process of the peers has ended during seed ${job.seed}`)
      return result as SeedResult
    },
    async [Symbol.asyncDispose]() {
      child.kill()
      await exited
      await rm(folder, { recursive: true, force: true })
    },
  }
}

/** No run cuts the power, so a real disk would only add the time of its syncs. */
function chooseDisk(): string {
  if (!existsSync(MEMORY_DISK)) return tmpdir()

  const { bavail, bsize } = statfsSync(MEMORY_DISK)
  return bavail * bsize >= MIN_FREE_BYTES ? MEMORY_DISK : tmpdir()
}
