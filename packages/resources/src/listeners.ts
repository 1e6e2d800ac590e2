/**
 * The listeners of one event. They are called synchronously, in the order in which they were added.
 *
 * As with the `EventEmitter` of Node.js, an error of a listener reaches the caller of `emit`, and a change of the
 * listeners during `emit` takes effect at the next call.
 */
export class Listeners<Args extends readonly unknown[] = []> {
  /** Replaced at each change, so that `emit` needs no copy. One function may have several registrations. */
  #registrations: readonly { readonly listener: (...args: Args) => void }[] = []

  get size(): number {
    return this.#registrations.length
  }

  /** @returns a function that removes the listener. */
  add(listener: (...args: Args) => void): () => void {
    const registration = { listener }
    this.#registrations = [...this.#registrations, registration]
    return () => {
      this.#registrations = this.#registrations.filter((each) => each !== registration)
    }
  }

  emit(...args: Args): void {
    for (const { listener } of this.#registrations) listener(...args)
  }
}
