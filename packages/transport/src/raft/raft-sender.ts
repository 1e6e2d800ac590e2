/**
 * Sends Raft messages to one peer, on one stream that stays open.
 *
 * Messages keep their order, except as `message-order.ts` says. If the stream breaks or the peer reads too slowly, all
 * waiting messages are dropped and `onUnreachable` is called. Raft then sends again what is needed.
 *
 * The stream goes from `idle` through `opening` to `open`. When the peer gets a better connection, the stream is
 * `ending` first. Otherwise messages on the new stream could overtake those on the old stream.
 */
import { NotAdmittedError, type PeerId } from '@pinset/interface'
import { backoffMs } from '@pinset/model'

import { KEEP_ALIVE_FRAME } from '../codec/raft-codec.ts'
import { greet } from '../handshake.ts'
import type { FrameOrder } from '../network/frame-pacer.ts'
import type { FrameStream } from '../network/frame-stream.ts'
import type { Connection } from '../network/network.ts'
import { createFrameStream, type ProtocolContext } from '../protocol-context.ts'

const BACKOFF = { firstMs: 50, maxMs: 1_000 }
const FAILURES_WORTH_A_WARNING = 4
/** The first keep-alive follows a message after this part of an election timeout. Heartbeats come more often. */
const FIRST_KEEP_ALIVE_ELECTION_TIMEOUTS = 0.4
/** The stream to a peer that is not a member ends after this many election timeouts without a message. */
const IDLE_ELECTION_TIMEOUTS = 4

/** One attempt to open the stream. A newer attempt replaces it, and then its result is ignored. */
interface Attempt {
  readonly abort: AbortController
  /** Null until the peer is connected. */
  connection: Connection | null
}

type State =
  | { readonly kind: 'idle' }
  | { readonly kind: 'opening'; readonly attempt: Attempt }
  | { readonly kind: 'open'; readonly frames: FrameStream; readonly connection: Connection }
  /** The next stream is opened after the other side has read the rest of this one. */
  | { readonly kind: 'ending'; readonly frames: FrameStream; readonly deadline: NodeJS.Timeout }

export class RaftSender {
  readonly #context: ProtocolContext
  readonly #peer: PeerId
  readonly #onUnreachable: () => void

  #state: State = { kind: 'idle' }
  /** Frames that wait until the stream is open. */
  #backlog: (readonly [Uint8Array, FrameOrder])[] = []
  #backlogBytes = 0
  /** The database of the other peer when the newest stream was opened. */
  #storageId: string | null = null
  /** The last connection report on the present stream. */
  #report: { readonly frame: Uint8Array; readonly sentMs: number } | null = null
  /** Failed attempts in a row. Each doubles the pause until `#notBeforeMs`. */
  #failures = 0
  #notBeforeMs = 0
  #lastMessageMs = performance.now()
  /** A keep-alive has followed the last message. So the other peer expects long pauses. */
  #isKeptAlive = false

  constructor(context: ProtocolContext, peer: PeerId, onUnreachable: () => void) {
    this.#context = context
    this.#peer = peer
    this.#onUnreachable = onUnreachable
  }

  /** Whether this object can be dropped without losing messages. */
  get isIdle(): boolean {
    return this.#state.kind === 'idle'
  }

  send(frame: Uint8Array, order: FrameOrder): void {
    this.#lastMessageMs = performance.now()
    this.#isKeptAlive = false

    if (this.#state.kind === 'open') {
      if (!this.#state.frames.send(frame, order)) this.#overflowed()
      return
    }

    if (this.#state.kind === 'idle') {
      // Do not collect messages during the pause after a failure. Raft will have newer ones by then.
      if (performance.now() < this.#notBeforeMs) {
        this.#onUnreachable()
        return
      }
      this.#open()
    }

    this.#addToBacklog(frame, order)
  }

  /** Moves the stream to the connection that the peer uses now. Null: the peer has lost its last connection. */
  connectionChanged(connection: Connection | null): void {
    if (connection === null) {
      this.#reset()
      return
    }

    if (this.#state.kind === 'open' && this.#state.connection !== connection) this.#end(this.#state.frames)

    // Earlier failures say nothing about this connection.
    this.#notBeforeMs = 0
    this.#failures = 0

    // An attempt on the old connection might hang until its time limit. An attempt that still dials gets the new one.
    const attempt = this.#state.kind === 'opening' ? this.#state.attempt : null
    if (attempt !== null && attempt.connection !== null && attempt.connection !== connection) {
      attempt.abort.abort(new Error('another connection is in use'))
      this.#open()
      return
    }

    this.wake()
  }

  /** Opens the stream to a connected member, even without a message. Its keep-alive frames show that this peer runs. */
  wake(): void {
    const { connections, stopping } = this.#context
    if (this.#state.kind !== 'idle' || stopping.aborted || performance.now() < this.#notBeforeMs) return

    if (connections.isWanted(this.#peer) && connections.inUse(this.#peer) !== null) this.#open()
  }

  /** Keeps the stream to a member alive, and ends other streams when they are idle. Call this often. */
  tick(nowMs: number, keepAliveMs: number): void {
    if (this.#state.kind !== 'open') {
      this.wake()
      return
    }

    const { frames, connection } = this.#state
    const { connections, electionTimeoutMs } = this.#context
    if (connections.isWanted(this.#peer)) {
      // A relay carries the reports of many members, so they are rarer there.
      if (connection.relay === null || nowMs - (this.#report?.sentMs ?? 0) >= keepAliveMs) this.#sendReport(frames)

      const pauseMs = this.#isKeptAlive ? keepAliveMs : FIRST_KEEP_ALIVE_ELECTION_TIMEOUTS * electionTimeoutMs
      if (nowMs - frames.lastSentMs >= pauseMs && frames.queuedBytes === 0) {
        this.#isKeptAlive = frames.send(KEEP_ALIVE_FRAME)
      }
    } else if (nowMs - this.#lastMessageMs > IDLE_ELECTION_TIMEOUTS * electionTimeoutMs) {
      this.#state = { kind: 'idle' }
      frames.finish()
    }
  }

  /** Tells the other peer which connections of this peer are not direct, if that has changed. */
  #sendReport(frames: FrameStream): void {
    const { own } = this.#context.mesh
    const isSent = this.#report !== null && Buffer.compare(this.#report.frame, own) === 0
    if (!isSent && frames.send(own, { isUrgent: true })) this.#report = { frame: own, sentMs: performance.now() }
  }

  #addToBacklog(frame: Uint8Array, order: FrameOrder): void {
    const { outboxBytes, outboxFrames } = this.#context.limits
    if (this.#backlogBytes + frame.byteLength > outboxBytes || this.#backlog.length >= outboxFrames) {
      this.#dropBacklog()
      this.#onUnreachable()
    } else {
      this.#backlog.push([frame, order])
      this.#backlogBytes += frame.byteLength
    }
  }

  #dropBacklog(): void {
    this.#backlog = []
    this.#backlogBytes = 0
  }

  /** Closes the stream after the other side has read everything. `#closed` then opens the next stream. */
  #end(frames: FrameStream): void {
    const deadline = setTimeout(
      () => frames.abort(new Error('the stream did not end in time')),
      this.#context.limits.spareConnectionMs,
    )
    this.#state = { kind: 'ending', frames, deadline }
    frames.finish()
  }

  #overflowed(): void {
    const { logger } = this.#context
    logger.warn('A peer reads its Raft messages too slowly; the waiting messages were dropped', { peer: this.#peer })
    this.#reset()
  }

  /** Aborts the stream, and drops the messages that wait in it. */
  #reset(): void {
    const state = this.#state
    if (state.kind !== 'open') return

    this.#state = { kind: 'idle' }
    state.frames.abort(new Error('the stream is replaced'))
    this.#onUnreachable()
  }

  #open(): void {
    const attempt: Attempt = { abort: new AbortController(), connection: null }
    this.#state = { kind: 'opening', attempt }
    this.#connect(attempt).catch((err: unknown) => this.#failed(attempt, err as Error))
  }

  async #connect(attempt: Attempt): Promise<void> {
    const { limits, connections, stopping } = this.#context
    const signal = AbortSignal.any([
      attempt.abort.signal,
      stopping,
      AbortSignal.timeout(limits.dialTimeoutMs + limits.handshakeMs),
    ])

    const connection = await connections.acquire(this.#peer, 'backoff')
    attempt.connection = connection

    const frames = createFrameStream(this.#context, 'raft', await connection.openStream('raft', signal), {
      maxQueuedBytes: limits.outboxBytes,
      onClose: (reason) => this.#closed(frames, reason),
    })
    const { other } = await greet(this.#context, { protocol: 'raft', frames, connection }, signal)
    if (!this.#isCurrent(attempt)) {
      frames.abort(new Error('the stream is not wanted any more'))
      return
    }

    // The other side sends no frames on this stream.
    frames.receive(
      () => frames.abort(new Error('an unexpected frame came back on a Raft stream')),
      () => frames.finish(),
    )
    if (!frames.isOpen) throw new Error('the stream was closed')

    this.#opened(frames, connection, other.hello.storageId)
  }

  #isCurrent(attempt: Attempt): boolean {
    return this.#state.kind === 'opening' && this.#state.attempt === attempt
  }

  #opened(frames: FrameStream, connection: Connection, storageId: string): void {
    const { connections, notices } = this.#context
    this.#state = { kind: 'open', frames, connection }
    this.#failures = 0
    notices.forget(this.#peer)

    this.#sendBacklog(frames, storageId)

    // The other peer may have restarted, and forgotten the last report.
    this.#report = null
    this.#sendReport(frames)

    // A better connection may have come during the handshake.
    if (connections.inUse(this.#peer) !== connection) this.#end(frames)
  }

  #sendBacklog(frames: FrameStream, storageId: string): void {
    const backlog = this.#backlog
    this.#dropBacklog()

    const hasNewDatabase = this.#storageId !== null && this.#storageId !== storageId
    this.#storageId = storageId
    if (hasNewDatabase) {
      // The messages were meant for the log of the old database.
      this.#onUnreachable()
      return
    }

    for (const [frame, order] of backlog) frames.send(frame, order)
  }

  #failed(attempt: Attempt, err: Error): void {
    if (!this.#isCurrent(attempt)) return

    this.#state = { kind: 'idle' }
    this.#notBeforeMs = performance.now() + backoffMs(this.#failures, BACKOFF)
    this.#failures++

    // Without a stream, nothing else would notice that the connection is dead.
    if (err.name === 'TimeoutError') attempt.connection?.close()

    this.#logFailure(err)
    this.#dropBacklog()
    this.#onUnreachable()
  }

  #logFailure(err: Error): void {
    const { logger, notices } = this.#context

    // A new member may not know yet that it was added, so warn only if the refusals continue.
    if (err instanceof NotAdmittedError && this.#failures >= FAILURES_WORTH_A_WARNING) {
      notices.warn(this.#peer, `raft out ${err.message}`, `A peer does not accept Raft messages: ${err.message}`)
    } else {
      logger.debug('A Raft stream could not be opened', { peer: this.#peer, err })
    }
  }

  #closed(frames: FrameStream, reason: Error | null): void {
    const state = this.#state
    const isPresentStream = (state.kind === 'open' || state.kind === 'ending') && state.frames === frames
    if (!isPresentStream) return

    this.#state = { kind: 'idle' }
    if (state.kind === 'ending') clearTimeout(state.deadline)

    // Only a planned end without an error shows that the other side has read everything.
    if (state.kind === 'open' || reason !== null) {
      this.#notBeforeMs = performance.now() + BACKOFF.firstMs
      this.#onUnreachable()
    }

    if (state.kind === 'ending' && this.#backlog.length > 0) this.#open()
    else this.wake()
  }
}
