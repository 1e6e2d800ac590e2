/**
 * Shows progress in the last line of a terminal.
 *
 * The line is removed before any other output, and drawn again below it. It never fills the window, because terminals
 * treat the right margin differently. The cursor waits at the beginning of the line, so that the `^C` of the terminal
 * overwrites the line.
 */
import type { Io } from '../io.ts'
import { visible } from './format.ts'
import { cut } from './table.ts'

const CLEAR = '\r\u001b[K'

export class ProgressLine {
  readonly #terminal: Io['stderr']
  #text: string | undefined

  constructor(terminal: Io['stderr']) {
    this.#terminal = terminal
  }

  /** Whether the output is a terminal. Otherwise `show` does nothing. */
  get isShown(): boolean {
    return this.#terminal.isTTY === true
  }

  show(text: string): void {
    if (!this.isShown) return
    this.#text = text
    this.#draw()
  }

  remove(): void {
    this.#clear()
    this.#text = undefined
  }

  /** Prints something above the line. */
  above<Result>(print: () => Result): Result {
    this.#clear()
    const result = print()
    this.#draw()
    return result
  }

  #clear(): void {
    if (this.#text !== undefined) this.#terminal.write(CLEAR)
  }

  #draw(): void {
    if (this.#text === undefined) return

    const text = cut(visible(this.#text), (this.#terminal.columns || 80) - 1)
    this.#terminal.write(`${CLEAR}${text}\r`)
  }
}
