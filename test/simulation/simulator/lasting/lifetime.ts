import type { World } from '../peers/world.ts'

/** Owns the timers and the changes of a fault or a load. */
export class Lifetime {
  readonly #world: World
  readonly #cleanUps: (() => void)[] = []
  #hasEnded = false

  constructor(world: World) {
    this.#world = world
  }

  /** Runs the action after so many µs, unless the lifetime has ended. An error of the action ends the run. */
  later(delay: number, action: () => Promise<void> | void): void {
    this.#world.schedule(Math.ceil(delay), () => {
      if (!this.#hasEnded) action()?.catch((err: unknown) => this.#world.report(err))
    })
  }

  /** Runs the action now, and again after each pause. */
  repeat(pause: () => number, action: () => void): void {
    action()
    this.later(pause(), () => this.repeat(pause, action))
  }

  /** Sets a property until the end. */
  set<Target, Key extends keyof Target>(target: Target, key: Key, value: Target[Key]): void {
    const before = target[key]
    target[key] = value
    this.onEnd(() => {
      target[key] = before
    })
  }

  onEnd(cleanUp: () => void): void {
    this.#cleanUps.push(cleanUp)
  }

  end(): void {
    this.#hasEnded = true
    for (const cleanUp of this.#cleanUps.splice(0).toReversed()) cleanUp()
  }
}
