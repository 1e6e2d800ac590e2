/**
 * One snapshot stream, for either side.
 *
 * A side gives up if it hears nothing for `snapshotStallMs`. Therefore a side that is busy sends a `working` frame four
 * times as often. One step, such as writing a chunk, may take `snapshotStepMs`.
 */

import { Readable } from 'node:stream'

import { type SnapshotFrame, snapshotFrame } from '../codec/snapshot-codec.ts'
import { ENVELOPE_BYTES } from '../limits.ts'
import type { FrameStream } from '../network/frame-stream.ts'
import type { ByteStream } from '../network/network.ts'
import { createFrameStream, type ProtocolContext } from '../protocol-context.ts'

/** High, because all chunks of a window may be tiny. */
const MAX_WAITING_FRAMES = 65_536

const CHECKS_PER_STALL = 4

export class SnapshotChannel {
  readonly frames: FrameStream
  readonly #context: ProtocolContext
  readonly #inbox = new Readable({ objectMode: true, read() {} })
  readonly #taken: AsyncIterator<SnapshotFrame, void> = this.#inbox.iterator()
  /** Why no more frames will arrive. Those in the inbox can still be taken. */
  #ended: Error | undefined
  readonly #gone = Promise.withResolvers<never>()
  /** Checks in a row without a byte. A clock would also count the time in which this process was paused. */
  #silentChecks = 0
  /** Silence counts only while this side waits for a frame. */
  #waiting = false
  #watch: NodeJS.Timeout | undefined

  constructor(stream: ByteStream, context: ProtocolContext) {
    this.#context = context
    const { limits } = context
    this.#gone.promise.catch(() => undefined)

    this.frames = createFrameStream(context, 'snapshot', stream, {
      maxQueuedBytes: 2 * (limits.maxBodyBytes + ENVELOPE_BYTES),
      maxQueuedFrames: MAX_WAITING_FRAMES,
      onProgress: () => {
        this.#silentChecks = 0
      },
      onClose: (reason) => {
        clearInterval(this.#watch)
        const failure = reason ?? new Error('the other side closed the stream')
        this.#end(failure)
        this.#gone.reject(failure)
      },
    })
  }

  /** Reads frames after the handshake. */
  open(): void {
    const { maxBodyBytes, snapshotStallMs } = this.#context.limits
    this.frames.allowFrames(maxBodyBytes + ENVELOPE_BYTES)

    this.#silentChecks = 0
    this.#watch = setInterval(() => {
      this.#silentChecks += 1
      if (this.#waiting && this.#silentChecks > CHECKS_PER_STALL) {
        this.abort(new Error(`nothing was heard on the snapshot stream for ${snapshotStallMs} ms`))
      }
    }, snapshotStallMs / CHECKS_PER_STALL)

    this.frames.receive(
      (frame) => this.#received(frame),
      () => this.#end(new Error('the other side ended the snapshot stream')),
    )
  }

  send(frame: SnapshotFrame): void {
    if (!this.frames.send(snapshotFrame.encode(frame))) throw new Error('the snapshot stream takes no more')
  }

  /** @throws {Error} when the stream has ended, or the other side stays silent. */
  async take(): Promise<SnapshotFrame> {
    this.#waiting = true
    this.#silentChecks = 0

    try {
      const next = await this.#taken.next()
      if (next.done === true) throw this.#ended
      return next.value
    } finally {
      this.#waiting = false
    }
  }

  /** Waits for one step, and sends `working` frames meanwhile. */
  async working<Value>(step: Promise<Value>): Promise<Value> {
    step.catch(() => undefined)
    const { snapshotStallMs, snapshotStepMs } = this.#context.limits

    const deadline = Promise.withResolvers<never>()
    const startedMs = performance.now()
    const timer = setInterval(() => {
      if (performance.now() - startedMs > snapshotStepMs) {
        deadline.reject(new Error(`a step of the snapshot took longer than ${snapshotStepMs} ms`))
      } else {
        this.frames.send(snapshotFrame.encode({ kind: 'working' }))
      }
    }, snapshotStallMs / CHECKS_PER_STALL)

    try {
      return await Promise.race([step, deadline.promise, this.#gone.promise])
    } finally {
      clearInterval(timer)
    }
  }

  /** Tells the other side why the transfer failed. The other side then closes the stream. */
  fail(reason: Error): void {
    if (!this.frames.send(snapshotFrame.encode({ kind: 'failed', reason: reason.message }))) {
      this.abort(reason)
      return
    }

    // If the other side never closes the stream, the check for silence aborts it.
    this.frames.finish()
    this.#waiting = true
    this.#silentChecks = 0
  }

  abort(reason: Error): void {
    this.frames.abort(reason)
  }

  #received(bytes: Uint8Array): void {
    const frame = snapshotFrame.decode(bytes)
    if (frame.kind === 'working') return

    if (this.#inbox.readableLength >= MAX_WAITING_FRAMES) {
      throw new Error('the other side sends more frames than it may')
    }
    this.#inbox.push(frame)
  }

  #end(reason: Error): void {
    if (this.#ended === undefined) this.#inbox.push(null)
    this.#ended ??= reason
  }
}
