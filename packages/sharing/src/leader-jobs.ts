/**
 * The leader runs a worker for each row of a table, so a slow server delays no other job.
 *
 * The results are not in the log. The other members copy them from the leader, so they outlast a change of the leader.
 */
import { type Logger, NO_PROBLEM, type PeerId, type Rpc, type RpcMethod, type Startable } from '@pinset/interface'
import { field } from '@pinset/protocol'
import type { Table } from '@pinset/replica'
import { Worker } from '@pinset/resources'
import * as z from 'zod'

import type { FeatureConsensus } from './feature.ts'

export const MAX_PROBLEM_CHARACTERS = 500
const MAX_RESULTS = 512
const ROUND_MS = 1_000

const NOT_SCHEDULED_MS = 0

const result = z.object({
  name: field.text({ max: 128 }),
  revision: field.int(),
  lastSuccessMs: field.int().nullable(),
  /** When the next round begins, in Unix milliseconds, or `NOT_SCHEDULED_MS`. */
  nextMs: field.int(),
  problem: field.note(3 * MAX_PROBLEM_CHARACTERS),
})

/** The response of the call with which members copy the results. */
export const jobResults = field.list(result, MAX_RESULTS)
type Result = z.output<typeof result>

/** By name. A new revision restarts the job, without a result. */
type Rows = ReadonlyMap<string, { readonly revision: number }>

export interface LeaderJobsComponents {
  readonly consensus: Pick<FeatureConsensus, 'all' | 'events' | 'leader' | 'status' | 'waitForSync'>
  readonly rpc: Rpc
  readonly logger: Logger
}

interface LeaderJobsInit {
  readonly self: PeerId
  readonly table: Table<{ readonly revision: number }>
  /** A call that only this table uses. */
  readonly results: RpcMethod<null, readonly Result[]>
  /** Called at the start of a job. The function does one round, and returns the pause before the next round. */
  readonly createRound: (name: string) => (signal: AbortSignal) => Promise<number>
  /** The pause before the first round of a job that an earlier leader may have run. Without it, there is no pause. */
  readonly takeOverMs?: (name: string) => number
}

export class LeaderJobs implements Startable {
  readonly #components: LeaderJobsComponents
  readonly #init: LeaderJobsInit
  readonly #worker: Worker
  readonly #results = new Map<string, Result>()
  readonly #jobs = new Map<string, { readonly revision: number; readonly worker: Worker }>()
  /** The rows of the last round. */
  #rows: Rows
  /** The rows that this peer found when it last became the leader. */
  #inherited: { readonly term: number; readonly rows: Rows } | undefined

  constructor(components: LeaderJobsComponents, init: LeaderJobsInit) {
    const { consensus, logger, rpc } = components
    const { table, results } = init
    this.#components = components
    this.#init = init
    this.#rows = consensus.all(table)

    const subscribe = (): (() => void)[] => [
      rpc.handle(results, async () => [...this.#results.values()]),
      consensus.events.on('leader:change', () => this.#worker.wake()),
      consensus.events.on('snapshot:install', () => this.#worker.wake()),
      consensus.events.on('entries:apply', () => {
        if (this.#rows !== consensus.all(table)) this.#worker.wake()
      }),
    ]
    const task = `keep the jobs of the table ${table.name}`
    this.#worker = new Worker({ task, logger, subscribe }, (signal) => this.#reconcile(signal))
  }

  async start(): Promise<void> {
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    await this.#worker.stop()
    await this.#setJobs(new Map())
  }

  /** Ends the pause of a job. Does nothing if this peer does not run the job. */
  wake(name: string): void {
    this.#jobs.get(name)?.worker.wake()
  }

  report(newest: Result): void {
    this.#results.set(newest.name, newest)
  }

  /** Returns the last result for this revision of a row. Before the first round, it has no success and no problem. */
  findResult({ name, revision }: Pick<Result, 'name' | 'revision'>): Result {
    const found = this.#results.get(name)
    return found?.revision === revision
      ? found
      : { name, revision, lastSuccessMs: null, nextMs: NOT_SCHEDULED_MS, problem: NO_PROBLEM }
  }

  /** Starts and stops jobs, or copies the results from the leader. Returns the pause before the next round. */
  async #reconcile(signal: AbortSignal): Promise<number> {
    const { consensus, rpc } = this.#components
    const { self, table, results } = this.#init
    if (consensus.leader() === self) await this.#takeOver(signal)

    this.#rows = consensus.all(table)
    const leader = consensus.leader()
    await this.#setJobs(leader === self ? this.#rows : new Map())

    for (const name of this.#results.keys()) {
      if (!this.#rows.has(name)) this.#results.delete(name)
    }
    if (this.#rows.size === 0) return Infinity

    if (leader !== null && leader !== self) {
      for (const each of await rpc.call(leader, results, null, { signal })) this.report(each)
    }
    return ROUND_MS
  }

  /** Once in each term, notes the rows that earlier leaders have committed. */
  async #takeOver(signal: AbortSignal): Promise<void> {
    const { consensus } = this.#components
    const { term } = consensus.status()
    if (this.#init.takeOverMs === undefined || this.#inherited?.term === term) return

    await this.#setJobs(new Map())
    await consensus.waitForSync({ signal })
    this.#inherited = { term, rows: consensus.all(this.#init.table) }
  }

  /** Afterwards, exactly these rows have a job. */
  async #setJobs(rows: Rows): Promise<void> {
    const { logger } = this.#components
    const { table, createRound, takeOverMs = () => 0 } = this.#init

    const ended = [...this.#jobs].filter(([name, { revision }]) => rows.get(name)?.revision !== revision)
    await Promise.all(ended.map(([name, { worker }]) => worker.stop().then(() => this.#jobs.delete(name))))

    for (const [name, { revision }] of rows) {
      if (this.#jobs.has(name)) continue

      const isInherited = this.#inherited?.rows.get(name)?.revision === revision
      const firstAfterMs = isInherited ? takeOverMs(name) : 0
      const task = `update the ${table.name} ${name}`
      const worker = new Worker({ task, logger, firstAfterMs }, createRound(name))
      this.#jobs.set(name, { revision, worker })
      await worker.start()
    }
  }
}
