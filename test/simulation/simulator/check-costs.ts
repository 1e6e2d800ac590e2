/**
 * Measures the time of the invariants. It measures only one call in some hundreds, so that measuring costs almost
 * nothing.
 *
 * It uses real time, but nothing in a run depends on it.
 */

/** A prime number, so that no check is always skipped because of a regular pattern of calls. */
const sampleEvery = 257

/** No check takes this long. The thread must have been interrupted, so the sample is ignored. */
const interruptedMs = 2

export interface CheckCost {
  readonly name: string
  readonly samples: number
  /** The estimated time of all calls. */
  readonly milliseconds: number
}

export class CheckCosts {
  readonly #costs = new Map<string, { samples: number; milliseconds: number }>()
  #calls = 0

  /** @returns the argument for `end`. */
  begin(): number {
    return ++this.#calls % sampleEvery === 0 ? performance.now() : 0
  }

  end(name: string, began: number): void {
    if (began !== 0) {
      const taken = performance.now() - began
      if (taken < interruptedMs) {
        this.#add(name, 1, taken)
      }
    }
  }

  add(costs: readonly CheckCost[]): void {
    for (const { name, samples, milliseconds } of costs) {
      this.#add(name, samples, milliseconds / sampleEvery)
    }
  }

  /** The most expensive checks first. */
  list(): CheckCost[] {
    return [...this.#costs]
      .map(([name, { samples, milliseconds }]) => ({ name, samples, milliseconds: milliseconds * sampleEvery }))
      .sort((a, b) => b.milliseconds - a.milliseconds)
  }

  #add(name: string, samples: number, milliseconds: number): void {
    const cost = this.#costs.get(name) ?? { samples: 0, milliseconds: 0 }
    cost.samples += samples
    cost.milliseconds += milliseconds
    this.#costs.set(name, cost)
  }
}
