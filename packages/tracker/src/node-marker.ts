import { isErrno } from '@pinset/interface'
import { access, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

/**
 * Remembers whether the IPFS node has ever responded. Until then, this peer has no copies, so it can be removed
 * although nobody can list the pins of its node. The marker is a file of its own, because the table of copies may be
 * lost.
 */
export class NodeMarker {
  #hasResponded = false
  #hasFile = true
  #writing: Promise<void> | undefined
  readonly #path: string

  constructor(directory: string) {
    this.#path = join(directory, 'node-has-responded')
  }

  /** True before `open`, and if the marker cannot be read. */
  get mayHaveCopies(): boolean {
    return this.#hasResponded || this.#hasFile
  }

  async open(): Promise<void> {
    await access(this.#path).catch((error: unknown) => {
      this.#hasFile = !isErrno(error, 'ENOENT')
    })
  }

  async close(): Promise<void> {
    await this.#writing
  }

  /** Call this after each response of the node. The next call repeats a failed write. */
  noteResponse(): void {
    this.#hasResponded = true
    if (this.#hasFile) return

    this.#writing ??= writeFile(this.#path, '', { flush: true, mode: 0o600 }).catch(() => {
      this.#writing = undefined
    })
  }
}
