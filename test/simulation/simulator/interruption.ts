/** Handles Ctrl-C: the first one asks for a clean end, the next one ends the program at once. */

export interface InterruptionInit {
  readonly now: () => number
  readonly endAtOnce: () => void
}

/** Without a terminal, one Ctrl-C arrives twice: from the process group, and from npm. */
const sameCtrlCMs = 1000

export class Interruption {
  readonly #init: InterruptionInit
  readonly #controller = new AbortController()
  #firstAt: number | null = null

  constructor(init: InterruptionInit) {
    this.#init = init
  }

  get signal(): AbortSignal {
    return this.#controller.signal
  }

  heard(): void {
    const now = this.#init.now()
    this.#firstAt ??= now
    if (now - this.#firstAt > sameCtrlCMs) {
      this.#init.endAtOnce() // The user does not want to wait for the tables.
    }
    this.#controller.abort()
  }
}
