/**
 * Sends Raft messages to one peer, on one stream that stays open.
 *
 * Messages keep their order. If the stream breaks or the peer reads too slowly, all waiting messages are dropped and
 * `onUnreachable` is called. Raft then sends again what is needed.
 */
import { NotAdmittedError, type PeerId } from '@pinset/interface'

import { KEEP_ALIVE_FRAME } from '../codec/raft-codec.ts'
import type { OwnReport } from '../connections/mesh.ts'
import { greet } from '../handshake.ts'
import type { FrameStream } from '../network/frame-stream.ts'
import type { Connection } from '../network/network.ts'
import { createFrameStream, type ProtocolContext } from '../protocol-context.ts'

const RETRY_MIN_MS = 50
const FAILURES_WORTH_A_WARNING = 4
const RETRY_MAX_MS = 1_000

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
  #backlog: Uint8Array[] = []
  #backlogBytes = 0
  /** The database of the other peer when the newest stream was opened. */
  #storageId: string | null = null
  /** The last connection report on the present stream. */
  #report: (OwnReport & { readonly sentMs: number }) | null = null
  #failures = 0
  #notBeforeMs = 0
  #lastMessageMs = performance.now()

  constructor(context: ProtocolContext, peer: PeerId, onUnreachable: () => void) {
    this.#context = context
    this.#peer = peer
    this.#onUnreachable = onUnreachable
  }

  /** Whether this object can be dropped without losing messages. */
  get isIdle(): boolean {
    return this.#state.kind === 'idle'
  }

  send(frame: Uint8Array): void {
    this.#lastMessageMs = performance.now()
    if (this.#state.kind === 'open') {
      if (this.#state.frames.send(frame)) return
      this.#context.logger.warn('A peer reads its Raft messages too slowly; the waiting messages were dropped', {
        peer: this.#peer,
      })
      this.#reset()
      return
    }
    if (this.#state.kind === 'idle') {
      if (performance.now() < this.#notBeforeMs) {
        this.#onUnreachable()
        return
      }
      this.#open()
    }
    this.#wait(frame)
  }

  /** The peer has another connection, or none. */
  connectionChanged(connection: Connection | null): void {
    if (connection === null) {
      this.#reset()
      return
    }
    if (this.#state.kind === 'open' && this.#state.connection !== connection) this.#end(this.#state.frames)
    this.#notBeforeMs = 0
    this.#failures = 0
    if (
      this.#state.kind === 'opening' &&
      this.#state.attempt.connection !== null &&
      this.#state.attempt.connection !== connection
    ) {
      this.#state.attempt.abort.abort(new Error('another connection is in use'))
      this.#open()
      return
    }
    this.wake()
  }

  /** Open the stream if the peer is a member and connected. */
  wake(): void {
    const { connections, stopping } = this.#context
    if (this.#state.kind !== 'idle' || stopping.aborted || performance.now() < this.#notBeforeMs) return
    if (connections.isWanted(this.#peer) && connections.inUse(this.#peer) !== null) this.#open()
  }

  /** Send a keep-alive frame if nothing else was sent. Called several times per election timeout. */
  tick(nowMs: number): void {
    if (this.#state.kind !== 'open') {
      this.wake()
      return
    }
    const { frames, connection } = this.#state
    const { electionTimeoutMs } = this.#context
    if (this.#context.connections.isWanted(this.#peer)) {
      const pauseMs = (connection.relay === null ? null : this.#report?.relayedPauseMs) ?? electionTimeoutMs / 4
      if (connection.relay === null || nowMs - (this.#report?.sentMs ?? 0) >= pauseMs) this.#sendReport(frames)
      if (nowMs - frames.lastSentMs >= pauseMs && frames.queuedBytes === 0) frames.send(KEEP_ALIVE_FRAME)
    } else if (nowMs - this.#lastMessageMs > 4 * electionTimeoutMs) {
      this.#state = { kind: 'idle' }
      frames.finish()
    }
  }

  #sendReport(frames: FrameStream): void {
    const { own } = this.#context.mesh
    const isSent = this.#report !== null && Buffer.compare(this.#report.frame, own.frame) === 0
    if (!isSent && frames.send(own.frame)) this.#report = { ...own, sentMs: performance.now() }
  }

  #wait(frame: Uint8Array): void {
    const { outboxBytes, outboxFrames } = this.#context.limits
    if (this.#backlogBytes + frame.byteLength > outboxBytes || this.#backlog.length >= outboxFrames) {
      this.#dropBacklog()
      this.#onUnreachable()
    } else {
      this.#backlog.push(frame)
      this.#backlogBytes += frame.byteLength
    }
  }

  #dropBacklog(): void {
    this.#backlog = []
    this.#backlogBytes = 0
  }

  /** Close the stream after the other side has read everything. Then open another one. */
  #end(frames: FrameStream): void {
    const deadline = setTimeout(
      () => frames.abort(new Error('the stream did not end in time')),
      this.#context.limits.spareConnectionMs,
    )
    this.#state = { kind: 'ending', frames, deadline }
    frames.finish()
  }

  /** Abort the stream, and drop the messages that wait in it. */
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
    const { limits, connections, notices, stopping } = this.#context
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
    const { other } = await greet(this.#context, { protocol: 'raft', frames, peer: this.#peer }, signal)
    if (this.#state.kind !== 'opening' || this.#state.attempt !== attempt) {
      frames.abort(new Error('the stream is not wanted any more'))
      return
    }
    // The other side sends no frames on this stream.
    frames.receive(
      () => frames.abort(new Error('an unexpected frame came back on a Raft stream')),
      () => frames.finish(),
    )
    if (!frames.isOpen) throw new Error('the stream was closed')
    this.#state = { kind: 'open', frames, connection }
    notices.forget(this.#peer)
    this.#failures = 0
    const { storageId } = other.hello
    const isAnother = this.#storageId !== null && this.#storageId !== storageId
    this.#storageId = storageId
    // The messages were meant for the log of the old database.
    const backlog = isAnother ? [] : this.#backlog
    this.#dropBacklog()
    if (isAnother) this.#onUnreachable()
    for (const frame of backlog) frames.send(frame)
    this.#report = null
    this.#sendReport(frames)
    if (connections.inUse(this.#peer) !== connection) this.#end(frames)
  }

  #failed(attempt: Attempt, err: Error): void {
    if (this.#state.kind !== 'opening' || this.#state.attempt !== attempt) return
    this.#state = { kind: 'idle' }
    this.#notBeforeMs = performance.now() + Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** Math.min(this.#failures, 10))
    this.#failures++
    // Without a stream, nothing else would notice that the connection is dead.
    if (err.name === 'TimeoutError') attempt.connection?.close()
    // A new member may not know yet that it was added, so warn only if the refusals continue.
    if (err instanceof NotAdmittedError && this.#failures >= FAILURES_WORTH_A_WARNING) {
      this.#context.notices.warn(
        this.#peer,
        `raft out ${err.message}`,
        `A peer does not accept Raft messages: ${err.message}`,
      )
    } else {
      this.#context.logger.debug('A Raft stream could not be opened', { peer: this.#peer, err })
    }
    this.#dropBacklog()
    this.#onUnreachable()
  }

  #closed(frames: FrameStream, reason: Error | null): void {
    const state = this.#state
    if ((state.kind !== 'open' && state.kind !== 'ending') || state.frames !== frames) return
    this.#state = { kind: 'idle' }
    if (state.kind === 'ending') clearTimeout(state.deadline)
    if (state.kind === 'open' || reason !== null) {
      this.#notBeforeMs = performance.now() + RETRY_MIN_MS
      this.#onUnreachable()
    }
    if (state.kind === 'ending' && this.#backlog.length > 0) this.#open()
    else this.wake()
  }
}
