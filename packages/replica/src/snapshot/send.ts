/**
 * Sends snapshots to followers that need entries from before the start of the log.
 *
 * The sender keeps one snapshot of the state open for each such follower, so that a broken transfer can be resumed.
 *
 * 1. The core calls `needed`. The sender opens a snapshot, and offers it with `snapshotOpened`.
 * 2. The core calls `send` if its log still continues this snapshot, or else `needed` again.
 * 3. The sender streams the chunks, and reports the end with `snapshotSent`.
 *
 * The core waits for each response. So a failure in any step ends in `snapshotSent` with `received: false`.
 *
 * A transfer goes on when this peer stops leading. This is safe, because a snapshot has only committed entries.
 */
import type { Logger, StateMeta, StateSnapshot } from '@pinset/interface'
import type { Input, InstallSnapshot, NodeId, RaftTransport, SnapshotMeta } from '@pinset/raft'

import type { Clock } from '../ports.ts'
import { encodeSnapshot, sequenceAfter } from './chunks.ts'

interface SnapshotSenderComponents {
  /** This peer. */
  readonly id: NodeId
  readonly openSnapshot: (to: NodeId) => Promise<StateSnapshot>
  readonly raftTransport: Pick<RaftTransport, 'sendSnapshot'>
  readonly clock: Clock
  readonly logger: Logger
  readonly input: (input: Input) => void
  /** Uniform in [0, 1). */
  readonly random: () => number
  /** How long a snapshot stays open without progress. */
  readonly resumeMs: number
}

interface OpenSnapshot {
  readonly snapshot: StateSnapshot
  readonly meta: SnapshotMeta
  /** Aborts the transfer. Null while there is none. */
  sending: AbortController | null
  /** The core was told about the snapshot, and has not sent it since. */
  offered: boolean
  /** The highest number of a chunk that any transfer has sent. -1 before the first chunk. */
  highestSent: number
  /** How much the follower has stored. */
  writtenBytes: number
  cancelExpiry: () => void
}

export class SnapshotSender {
  readonly #components: SnapshotSenderComponents
  readonly #open = new Map<NodeId, OpenSnapshot>()
  /** The followers for which a snapshot is being opened. `releaseAll` replaces the set. */
  #opening = new Set<NodeId>()
  readonly #running = new Set<Promise<void>>()
  #stopped = false

  constructor(components: SnapshotSenderComponents) {
    this.#components = components
  }

  /** The core needs a snapshot for this follower. */
  needed(to: NodeId): void {
    const open = this.#open.get(to)
    if (this.#stopped || this.#opening.has(to)) return

    // A transfer has broken off, or began in an earlier term. With the same snapshot, the follower keeps its rows.
    if (open !== undefined && !open.offered) {
      open.offered = true
      this.#components.input({ kind: 'snapshotOpened', to, snapshot: open.meta })
      return
    }

    // If the core was offered a snapshot and has not sent it, it needs a newer one.
    this.#release(to)
    this.#opening.add(to)
    this.#run(this.#openFor(to, this.#opening))
  }

  /** The core sends the snapshot that it was offered. */
  send(message: InstallSnapshot): void {
    const open = this.#open.get(message.to)
    if (this.#stopped || open?.meta.id !== message.snapshot.id) {
      this.#components.input({ kind: 'snapshotSent', to: message.to, received: false })
      return
    }

    open.offered = false
    if (open.sending !== null) return

    open.sending = new AbortController()
    this.#run(this.#transfer(message, open, open.sending.signal))
  }

  writtenBytesOf(to: NodeId): number | undefined {
    return this.#open.get(to)?.writtenBytes
  }

  /** The state of this peer was replaced, or must not be sent any more. */
  releaseAll(): void {
    this.#opening = new Set()
    for (const to of Array.from(this.#open.keys())) this.#release(to)
  }

  async stop(): Promise<void> {
    this.#stopped = true
    this.releaseAll()
    while (this.#running.size > 0) await Promise.all(this.#running)
  }

  async #openFor(to: NodeId, opening: Set<NodeId>): Promise<void> {
    const { input, logger, openSnapshot } = this.#components
    try {
      const snapshot = await openSnapshot(to)
      opening.delete(to)

      const isReleased = this.#opening !== opening
      if (isReleased) {
        await snapshot.close()
        this.#reportFailure(to)
        return
      }

      const { meta } = this.#keepOpen(to, snapshot)
      input({ kind: 'snapshotOpened', to, snapshot: meta })
    } catch (err) {
      opening.delete(to)
      logger.warn('a snapshot for a follower could not be opened', { to, err })
      this.#reportFailure(to)
    }
  }

  #keepOpen(to: NodeId, snapshot: StateSnapshot): OpenSnapshot {
    const { id, random } = this.#components
    const { appliedTerm, appliedIndex } = snapshot.meta

    // A follower resumes by this id. The random part keeps it from mixing the rows of two states at the same index.
    const nonce = Math.floor(random() * 2 ** 48).toString(36)
    const meta = toSnapshotMeta(snapshot.meta, `${id}-${appliedTerm}-${appliedIndex}-${nonce}`)

    const open: OpenSnapshot = {
      snapshot,
      meta,
      sending: null,
      offered: true,
      highestSent: -1,
      writtenBytes: 0,
      cancelExpiry: () => {},
    }
    this.#open.set(to, open)
    this.#closeLater(to, open)
    return open
  }

  async #transfer(message: InstallSnapshot, open: OpenSnapshot, signal: AbortSignal): Promise<void> {
    const { to, snapshot } = message
    const { input, logger, raftTransport } = this.#components
    logger.info('sending a snapshot', { to, index: snapshot.index, id: snapshot.id })

    try {
      const chunks = (resumeAfter: Uint8Array): AsyncGenerator<Uint8Array> => this.#chunks(to, open, resumeAfter)
      const onWritten = (bytes: number): void => {
        open.writtenBytes += bytes
      }
      const result = await raftTransport.sendSnapshot(message, chunks, { signal, onWritten })
      open.sending = null

      if (result.kind === 'received') {
        this.#release(to, open)
        input({ kind: 'snapshotSent', to, received: true })
        return
      }
      logger.warn('a follower refused a snapshot', { to, reason: result.reason })
    } catch (err) {
      open.sending = null
      logger.warn('a snapshot was not sent completely; the rest is sent when the follower is back', { to, err })
    }

    // The snapshot stays open for the next attempt.
    this.#reportFailure(to)
  }

  async *#chunks(to: NodeId, open: OpenSnapshot, resumeAfter: Uint8Array): AsyncGenerator<Uint8Array> {
    let sequence = sequenceAfter(resumeAfter)
    if (sequence === 0) open.writtenBytes = 0

    for await (const chunk of encodeSnapshot(open.snapshot, open.meta.id, resumeAfter)) {
      // A repeated chunk is no progress. Otherwise, a follower that always fails would keep the snapshot open for ever.
      if (sequence > open.highestSent) {
        open.highestSent = sequence
        this.#closeLater(to, open)
      }

      sequence += 1
      yield chunk
    }
  }

  /**
   * Reports the failure, unless the core has asked for a snapshot again: then it gets only the response to this new
   * request.
   */
  #reportFailure(to: NodeId): void {
    if (this.#opening.has(to) || this.#open.get(to)?.offered === true) return
    this.#components.input({ kind: 'snapshotSent', to, received: false })
  }

  /** Closes the snapshot if no new chunk is sent for `resumeMs`. */
  #closeLater(to: NodeId, open: OpenSnapshot): void {
    if (this.#open.get(to) !== open) return

    const { clock, resumeMs } = this.#components
    open.cancelExpiry()
    open.cancelExpiry = clock.setTimer(resumeMs, () => this.#release(to, open))
  }

  /** A late caller passes its own snapshot, so that it does not close a newer one. */
  #release(to: NodeId, open = this.#open.get(to)): void {
    if (open === undefined || this.#open.get(to) !== open) return

    this.#open.delete(to)
    open.cancelExpiry()
    open.sending?.abort(new DOMException('the snapshot was closed', 'AbortError'))

    const { logger } = this.#components
    this.#run(open.snapshot.close().catch((err: unknown) => logger.warn('a snapshot could not be closed', { err })))
  }

  /** `stop` waits for this work, so that nothing reads the storage afterwards. */
  #run(work: Promise<void>): void {
    this.#running.add(work)
    void work.finally(() => this.#running.delete(work))
  }
}

export function toSnapshotMeta(meta: StateMeta, id: string): SnapshotMeta {
  const { appliedIndex: index, appliedTerm: term, membership, membershipIndex } = meta
  return { id, term, index, membership, membershipIndex }
}
