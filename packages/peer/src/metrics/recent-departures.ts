import type { Departures } from '@pinset/interface'
import { waitBriefly } from '@pinset/resources'

/** A slow survey must not cost the other metrics. */
const WAIT_MS = 3_000

/** After a large loss, a survey takes longer than a scrape may. So it goes on, and later scrapes get its result. */
export class RecentDepartures {
  readonly #survey: () => Promise<Departures>
  #running: Promise<void> | undefined
  #last: { readonly term: number; readonly departures: Departures | undefined } | undefined

  constructor(survey: () => Promise<Departures>) {
    this.#survey = survey
  }

  /** The result of the last survey in this term of the leader. Undefined if it has failed, or none has ended. */
  async read(term: number, waitMs = WAIT_MS): Promise<Departures | undefined> {
    this.#running ??= this.#refresh(term)
    await waitBriefly(this.#running, waitMs)
    return this.#last?.term === term ? this.#last.departures : undefined
  }

  async #refresh(term: number): Promise<void> {
    this.#last = { term, departures: await this.#survey().catch(() => undefined) }
    this.#running = undefined
  }
}
