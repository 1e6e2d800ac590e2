/**
 * A small JSON file in the data directory that a peer can do without. So a damaged file counts as missing, and a failed
 * write is only logged.
 */
import type { Logger } from '@pinset/interface'

import type { KeyValueEnvironment } from './key-value.ts'

export interface StateFileComponents {
  readonly environment: Pick<KeyValueEnvironment, 'readFile' | 'writeFile'>
  readonly logger: Logger
}

export class StateFile {
  readonly #components: StateFileComponents
  readonly #name: string
  #writing = Promise.resolve()
  /** The text that waits for the running write. */
  #next: string | null = null

  constructor(components: StateFileComponents, name: string) {
    this.#components = components
    this.#name = name
  }

  /** @param parse - throws if the content is wrong. */
  async read<Value>(parse: (json: unknown) => Value): Promise<Value | undefined> {
    try {
      const content = await this.#components.environment.readFile(this.#name)
      return content === null ? undefined : parse(JSON.parse(new TextDecoder().decode(content)))
    } catch (err) {
      this.#components.logger.debug(`The file ${this.#name} cannot be read`, { err })
      return undefined
    }
  }

  /** Resolves when this value or a later one is written, or has failed. */
  write(value: unknown): Promise<void> {
    const { environment, logger } = this.#components
    const writeNext = async (): Promise<void> => {
      const content = new TextEncoder().encode(`${this.#next}\n`)
      this.#next = null
      await environment.writeFile(this.#name, content)
    }
    const onError = (err: unknown): void => logger.debug(`The file ${this.#name} cannot be written`, { err })

    // If a write waits already, it takes this newer value.
    if (this.#next === null) this.#writing = this.#writing.then(writeNext).catch(onError)
    this.#next = JSON.stringify(value)
    return this.#writing
  }
}
