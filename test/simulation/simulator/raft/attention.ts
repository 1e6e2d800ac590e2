/**
 * Decides when a process handles its events: at once, late if it is slow, or after a pause.
 *
 * A restarted process does not get events of its earlier run.
 */
import { interleaved, type Waiting } from '../backlog.ts'
import type { SimulatedNode } from './node.ts'
import type { World } from './world.ts'

const nothing = (): void => undefined
/** The longest delay of a slow process. */
const longestLag = 2_000_000

export class Attention {
  readonly #world: World
  readonly #node: SimulatedNode
  #paused = false
  #backlog: Waiting[] = []
  /** Until this time, the process is slow. Each event takes `slowMean` on average. */
  #slowUntil = 0
  #slowMean = 0
  /** When a slow process has handled all events so far. */
  #busyUntil = 0

  constructor(world: World, node: SimulatedNode) {
    this.#world = world
    this.#node = node
  }

  get paused(): boolean {
    return this.#paused
  }

  /** The virtual time at which the process has handled all events so far. */
  get busyUntil(): number {
    return this.#busyUntil
  }

  pause(): void {
    this.#paused = this.#node.running
  }

  resume(): void {
    if (this.#paused) {
      this.#paused = false
      const backlog = interleaved(this.#backlog, this.#node.random)
      this.#backlog = []
      for (const { run } of backlog) {
        run()
      }
    }
  }

  /** Make the process slow for some time. */
  slowDown(mean: number, duration: number): void {
    this.#slowMean = mean
    this.#slowUntil = this.#world.now + duration
  }

  /** Do this if that run of the process still lives, now or later; `gone` if it does not, or dies before. */
  when(run: number, action: () => void, source = 'own', gone: () => void = nothing): void {
    const { now } = this.#world
    if (!this.#node.running || (now >= this.#slowUntil && now >= this.#busyUntil)) {
      this.#act(run, action, source, gone)
      return
    }
    const cost = now < this.#slowUntil ? this.#node.random.exponential(this.#slowMean) : 0
    this.#busyUntil = Math.min(Math.max(this.#busyUntil, now) + cost, Math.max(this.#busyUntil, now + longestLag))
    this.#world.schedule(this.#busyUntil - now, () => this.#act(run, action, source, gone))
  }

  /** The process has died. */
  died(): void {
    const backlog = this.#backlog
    this.#paused = false
    this.#backlog = []
    this.#slowUntil = 0
    this.#busyUntil = 0
    for (const { gone } of backlog) {
      gone()
    }
  }

  #act(run: number, action: () => void, source: string, gone: () => void): void {
    const node = this.#node
    if (!node.running || node.run !== run) {
      gone()
    } else if (this.#paused) {
      this.#backlog.push({ source, run: () => this.#act(run, action, source, gone), gone })
    } else {
      action()
    }
  }
}
