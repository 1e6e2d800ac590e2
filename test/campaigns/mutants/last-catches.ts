/**
 * Remembers which test has caught each mutant. The next run tries this test alone first, which takes a few seconds
 * instead of a whole file.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

export interface Catch {
  /** The name of the catcher. */
  readonly catcher: string
  /** The title of the test. A simulator has none. */
  readonly title: string | undefined
}

export class LastCatches {
  readonly #path: string
  readonly #byMutant: Record<string, Catch>

  /** @param root - of the repository. */
  constructor(root: string) {
    this.#path = join(root, 'node_modules', '.cache', 'pinset-mutants.json')
    try {
      this.#byMutant = JSON.parse(readFileSync(this.#path, 'utf8')) as Record<string, Catch>
    } catch {
      this.#byMutant = {}
    }
  }

  get(id: string): Catch | undefined {
    return this.#byMutant[id]
  }

  set(id: string, found: Catch): void {
    this.#byMutant[id] = found
    mkdirSync(dirname(this.#path), { recursive: true })
    writeFileSync(this.#path, JSON.stringify(this.#byMutant))
  }
}
