/** Typed events. Listeners are called synchronously; an error of one listener does not reach the others. */
import type { Emitter } from '@pinset/interface'
import { Listeners } from '@pinset/resources'

export class SyncEmitter<Events> implements Emitter<Events> {
  readonly #listeners = new Map<keyof Events, Listeners<[event: unknown]>>()
  readonly #onError: (err: unknown) => void

  constructor(onError: (err: unknown) => void) {
    this.#onError = onError
  }

  on<Name extends keyof Events>(name: Name, listener: (event: Events[Name]) => void): () => void {
    const listeners = this.#listeners.get(name) ?? new Listeners()
    this.#listeners.set(name, listeners)
    return listeners.add((event) => {
      try {
        listener(event as Events[Name])
      } catch (err) {
        this.#onError(err)
      }
    })
  }

  emit<Name extends keyof Events>(name: Name, event: Events[Name]): void {
    this.#listeners.get(name)?.emit(event)
  }

  hasListeners(name: keyof Events): boolean {
    return (this.#listeners.get(name)?.size ?? 0) > 0
  }
}
