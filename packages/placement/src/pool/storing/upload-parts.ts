/** Keeps the parts of running uploads on a Kubo, until their roots are protected. See `IpfsAddOptions.onPartLease`. */
import { type AddedEntry, IncompleteDagError, type Lease } from '@pinset/interface'
import { randomUUID } from 'node:crypto'

/** An explicit collection deletes the parts of an upload that has sent none for this time. */
const IDLE_MS = 600_000

export class UploadParts {
  readonly #abandonedMs: number
  /** By the id of the upload. */
  readonly #uploads = new Map<
    string,
    { readonly leases: Lease[]; readonly timer: NodeJS.Timeout; readonly lastMs: number }
  >()

  /** @param abandonedMs - an upload loses its leases if no part has come for this time. */
  constructor(abandonedMs: number) {
    this.#abandonedMs = abandonedMs
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#uploads.keys()].map((uploadId) => this.release(uploadId)))
  }

  keep(uploadId: string, lease: Lease): void {
    const upload = this.#uploads.get(uploadId) ?? {
      leases: [] as Lease[],
      timer: setTimeout(() => void this.release(uploadId), this.#abandonedMs).unref(),
    }

    upload.leases.push(lease)
    upload.timer.refresh()
    this.#uploads.set(uploadId, { ...upload, lastMs: performance.now() })
  }

  /** No quota counts the parts, so an operator must be able to free their space. */
  async releaseIdle(idleMs = IDLE_MS): Promise<void> {
    const idle = [...this.#uploads].filter(([, { lastMs }]) => performance.now() - lastMs >= idleMs)
    await Promise.all(idle.map(([uploadId]) => this.release(uploadId)))
  }

  /** Never rejects. */
  async release(uploadId: string): Promise<void> {
    const { leases = [], timer } = this.#uploads.get(uploadId) ?? {}
    this.#uploads.delete(uploadId)
    clearTimeout(timer)

    await Promise.all(leases.map((lease) => lease.release()))
  }

  /**
   * Runs one request of a client. The parts stay afterwards only if the client has more blocks to send.
   *
   * @param uploadId - undefined if the upload has only this request.
   */
  async *during(
    uploadId: string | undefined,
    request: (onPartLease: (lease: Lease) => void) => AsyncIterable<AddedEntry>,
  ): AsyncGenerator<AddedEntry> {
    const key = uploadId ?? randomUUID()
    let isLast = uploadId === undefined
    let hasEnded = false

    try {
      // Kubo may still finish an aborted request.
      for await (const entry of request((lease) => (hasEnded ? void lease.release() : this.keep(key, lease)))) {
        isLast = true
        yield entry
      }
    } catch (err) {
      isLast ||= !(err instanceof IncompleteDagError)
      throw err
    } finally {
      hasEnded = true
      if (isLast) await this.release(key)
    }
  }
}
