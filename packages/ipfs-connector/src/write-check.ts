/**
 * Knows whether an IPFS node can store blocks. Only a test write decides, so one failed or slow write causes no harm.
 * Tests run only from a failed write until the first test that passes, so a healthy disk can sleep.
 */
import { waitBriefly } from '@pinset/resources'

/** The size of a test write. Its bytes are random, because a disk may compress or deduplicate others. */
export const TEST_WRITE_BYTES = 1 << 20
/** A check waits this long for its test. A later check reports the result. */
const WAIT_MS = 500

export class WriteCheck {
  readonly #test: () => Promise<string | undefined>
  #isSuspected = false
  #isTesting = false
  #error: string | undefined

  /** @param test - resolves with the reason if its write fails. Rejects if it cannot tell, and is then repeated. */
  constructor(test: () => Promise<string | undefined>) {
    this.#test = test
  }

  /** Call this after a failed write. */
  suspect(): void {
    this.#isSuspected = true
  }

  /** Returns `IpfsState.writeError`. Never rejects. */
  async check(): Promise<string | undefined> {
    const isDue = this.#isSuspected || this.#error !== undefined
    if (isDue && !this.#isTesting) await waitBriefly(this.#runTest(), WAIT_MS)
    return this.#error
  }

  async #runTest(): Promise<void> {
    this.#isSuspected = false
    this.#isTesting = true
    try {
      this.#error = await this.#test()
    } catch {
      this.suspect()
    }
    this.#isTesting = false
  }
}
