/**
 * A peer stores a snapshot next to its present state. Without space for it, the peer could not even learn that pins
 * were removed. So blocks leave as much space free as the databases of the peer use.
 */
import { sumBy } from '@pinset/model'
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'

/** A large state has thousands of files, so a measurement is used for this time. */
const VALID_MS = 10_000

export class SnapshotReserve {
  readonly #blockDirectory: string
  readonly #stateDirectory: string | undefined
  #bytes = Promise.resolve(0)
  #validUntilMs = 0

  constructor(blockDirectory: string, stateDirectory: string | undefined) {
    this.#blockDirectory = blockDirectory
    this.#stateDirectory = stateDirectory
  }

  /** Returns the space to leave free, or 0 if the state is on another file system. */
  bytes(): Promise<number> {
    if (performance.now() >= this.#validUntilMs) {
      const before = this.#bytes
      this.#validUntilMs = performance.now() + VALID_MS
      this.#bytes = this.#measure().catch(() => before)
    }
    return this.#bytes
  }

  async #measure(): Promise<number> {
    const directory = this.#stateDirectory
    if (directory === undefined) return 0
    if ((await stat(directory)).dev !== (await stat(this.#blockDirectory)).dev) return 0

    const names = await readdir(directory, { recursive: true })
    // LevelDB deletes files at any time.
    const files = await Promise.all(names.map((name) => stat(join(directory, name)).catch(() => undefined)))
    return sumBy(files, (file) => file?.size ?? 0)
  }
}
