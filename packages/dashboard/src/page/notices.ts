/** Short messages about what the person has just done. */
import { signal } from '@preact/signals'

import { type Part } from './session.ts'
import { reasonOf } from './text.ts'

interface Notice {
  readonly text: string
  readonly action?: { readonly label: string; run(): void }
  /** Called when the message is gone and the person has not chosen the action. */
  readonly onEnd?: () => void
}

/** Long enough to read the message and to undo. */
const SHOWN_MS = 12_000

class Notices {
  readonly current = signal<Notice>()
  #timer: ReturnType<typeof setTimeout> | undefined

  show(text: string, options: Omit<Notice, 'text'> = {}): void {
    this.close()
    this.current.value = { ...options, text }
    this.resume()
  }

  /**
   * Shows the message when the work is done, or else the reason of its failure.
   *
   * @returns false if it has failed.
   */
  async report(work: Promise<unknown>, message: string): Promise<boolean> {
    try {
      await work
      this.show(message)
      return true
    } catch (error) {
      this.show(reasonOf(error))
      return false
    }
  }

  /** The message stays while the person points at it. */
  pause(): void {
    clearTimeout(this.#timer)
  }

  resume(): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.close(), SHOWN_MS)
  }

  /** The person has chosen the action. */
  act(): void {
    this.#take()?.action?.run()
  }

  close(): void {
    this.#take()?.onEnd?.()
  }

  #take(): Notice | undefined {
    clearTimeout(this.#timer)
    const notice = this.current.value
    this.current.value = undefined
    return notice
  }
}

export const notices: Part<Notices> = new Notices()
