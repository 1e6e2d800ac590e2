/**
 * A process that sends requests. It first prepares all of them and reports that it is ready. Only then does the
 * measurement begin.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { readFileSync } from 'node:fs'

import { type Figures, type Requests, runCallers } from './callers.ts'
import type { Content } from './pins.ts'

/** The kind of requests in a run. */
export interface Work {
  /** Reads are linearizable. */
  readonly kind: 'pin' | 'read' | 'etcd put' | 'etcd read'
  readonly port: number
  readonly content?: Content
  readonly isPublic?: boolean | undefined
}

export interface Run {
  readonly work: Work
  readonly callers: number
  readonly seconds: number
  /** Number of prepared requests. There must be more than the peers can answer. */
  readonly requests: number
  /** The number of the first pin or key. Reads begin with 0. */
  readonly first: number
}

export interface Measured extends Figures {
  /** CPU time of the measured processes per request, in µs. */
  readonly cpuMicroseconds: number
  /** The end of the run, as in `performance.now()`. */
  readonly endMs: number
}

/** The unit of CPU time in the Linux kernel. */
const TICKS_PER_SECOND = 100

export class LoadProcess {
  readonly #child: ChildProcess

  constructor(program: string, ...args: readonly string[]) {
    this.#child = fork(new URL(program, import.meta.url), args, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
  }

  get pid(): number {
    return this.#child.pid ?? Number.NaN
  }

  /**
   * Waits for the next message.
   *
   * @throws when the process has ended.
   */
  next<Message>(): Promise<Message> {
    return new Promise((resolve, reject) => {
      const ended = (code: number | null): void => reject(new Error(`a process of the benchmark ended with ${code}`))
      this.#child.once('exit', ended)
      this.#child.once('message', (message) => {
        this.#child.off('exit', ended)
        resolve(message as Message)
      })
    })
  }

  /** @param pids - the processes whose CPU time is measured. */
  async measure(run: Run, pids: readonly number[]): Promise<Measured> {
    const prepared = this.next()
    this.#child.send(run)
    await prepared
    const before = cpuSeconds(pids)
    const done = this.next<Figures>()
    this.#child.send('go')
    const figures = await done
    return {
      ...figures,
      endMs: performance.now(),
      cpuMicroseconds: ((cpuSeconds(pids) - before) * 1e6) / figures.responded,
    }
  }

  stop(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#child.exitCode !== null || this.#child.signalCode !== null) return resolve()
      this.#child.once('exit', () => resolve())
      this.#child.kill()
    })
  }
}

/** Runs in the separate process: carries out the runs that the benchmark requests. */
export function serveRuns<Request>(
  prepare: (run: Run) => Promise<Requests<Request> & { readonly end?: () => void }>,
): void {
  let go = async (): Promise<void> => {}
  const respond = async (message: Run | 'go'): Promise<void> => {
    if (message === 'go') return await go()
    const requests = await prepare(message)
    go = async () => {
      const figures = await runCallers(message.callers, message.seconds, requests)
      requests.end?.()
      process.send?.(figures)
    }
    process.send?.('prepared')
  }
  process.on('message', (message: Run | 'go') => void respond(message))
}

/** User and system time, see proc_pid_stat(5). NaN without /proc. */
function cpuSeconds(pids: readonly number[]): number {
  let ticks = 0
  for (const pid of pids) {
    try {
      const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? []
      ticks += Number(fields[11]) + Number(fields[12])
    } catch {
      return Number.NaN
    }
  }
  return ticks / TICKS_PER_SECOND
}
