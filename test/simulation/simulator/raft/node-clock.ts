/**
 * The ticks of a node. Each node has its own speed, and its clock may jump.
 *
 * After a pause, a process normally gets only one tick, as in production.
 */
import type { SimulatedNode } from './node.ts'
import { tickInterval } from './swarm.ts'
import type { World } from './world.ts'

export class NodeClock {
  readonly #world: World
  readonly #node: SimulatedNode
  #chain = 0
  /** Ticks that the process has not handled yet. */
  #due = 0
  /** The clock has jumped back. */
  #standsStillUntil = 0

  constructor(world: World, node: SimulatedNode) {
    this.#world = world
    this.#node = node
  }

  /** Tick from now on. */
  begin(): void {
    const chain = ++this.#chain
    this.#due = 0
    this.#standsStillUntil = 0
    this.#world.schedule(this.#node.random.int(tickInterval), () => this.#schedule(chain))
  }

  /** Send several ticks at once. */
  jump(ticks: number): void {
    for (let i = 0; i < ticks; i++) {
      this.#tick()
    }
  }

  /** Send no ticks for some time. */
  standStill(duration: number): void {
    this.#standsStillUntil = this.#world.now + duration
  }

  #schedule(chain: number): void {
    const world = this.#world
    const node = this.#node
    const interval = tickInterval * (world.healed ? 1 : (world.swarm.clockFactors[node.ordinal] as number))
    world.schedule(interval, () => {
      if (this.#chain !== chain || !node.running) {
        return
      }
      if ((world.swarm.faults.tickFlood || this.#due === 0) && world.now >= this.#standsStillUntil) {
        this.#tick()
      }
      this.#schedule(chain)
    })
  }

  #tick(): void {
    const node = this.#node
    const chain = this.#chain
    this.#due++
    node.when(
      node.run,
      () => {
        if (this.#chain === chain) {
          this.#due--
        }
        node.input({ kind: 'tick' })
      },
      'clock',
    )
  }
}
