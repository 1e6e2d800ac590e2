/** The permanent disturbances of a run. Each kind can be switched off, to find out which of them a failure needs. */
import { millisecond } from './event-heap.ts'
import type { NetworkOptions } from './network.ts'

interface Kind<Swarm> {
  /** Whether this run has the disturbance. */
  readonly in: (swarm: Swarm) => boolean
  /** The same run without it. */
  readonly out: (swarm: Swarm) => Swarm
}

export class Noise<Swarm extends { readonly network: NetworkOptions }> {
  readonly #kinds: Readonly<Record<string, Kind<Swarm>>>

  /** @param others - the kinds of this world, besides those of the network. */
  constructor(others: Readonly<Record<string, Kind<Swarm>>>) {
    const network = (isIn: (network: NetworkOptions) => boolean, quiet: Partial<NetworkOptions>): Kind<Swarm> => ({
      in: (swarm) => isIn(swarm.network),
      out: (swarm) => ({ ...swarm, network: { ...swarm.network, ...quiet } }),
    })
    this.#kinds = {
      loss: network(({ loss }) => loss > 0, { loss: 0 }),
      duplication: network(({ duplicate }) => duplicate > 0, { duplicate: 0 }),
      reordering: network(({ reorder }) => reorder > 0, { reorder: 0 }),
      latency: network(({ delayMean }) => delayMean > millisecond, { delayMin: 100, delayMean: millisecond }),
      ...others,
    }
  }

  get kinds(): readonly string[] {
    return Object.keys(this.#kinds)
  }

  /** The kinds of disturbance in this run. */
  of(swarm: Swarm): string[] {
    return this.kinds.filter((kind) => this.#kinds[kind]?.in(swarm))
  }

  quieten(swarm: Swarm, without: ReadonlySet<string>): Swarm {
    return [...without].reduce((rest, kind) => this.#kinds[kind]?.out(rest) ?? rest, swarm)
  }
}
