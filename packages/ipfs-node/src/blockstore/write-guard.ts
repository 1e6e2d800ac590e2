/**
 * Stops all writes to the databases after a failed write.
 *
 * After a failure, the log of LevelDB is damaged. LevelDB would accept more writes and report success, but lose them at its next start. A restart
 * repairs the log.
 */
export class WriteGuard {
  readonly #onFailure: (err: unknown) => void
  #failure: { readonly err: unknown } | undefined

  /** @param onFailure - called once. The databases then have to be closed and opened again. */
  constructor(onFailure: (err: unknown) => void = () => {}) {
    this.#onFailure = onFailure
  }

  async write(work: () => Promise<void>): Promise<void> {
    this.#throwIfFailed()
    try {
      await work()
    } catch (err) {
      const isFull = err instanceof Error && /no space left|quota exceeded/i.test(err.message)
      const isFirst = this.#failure === undefined
      this.#failure ??= { err: isFull ? Object.assign(err, { code: 'ENOSPC' }) : err }
      if (isFirst) this.#onFailure(err)
    }
    this.#throwIfFailed() // this write may have waited behind the failed write
  }

  #throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure.err
  }
}
