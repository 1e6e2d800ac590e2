/**
 * Sends the frames of one stream no faster than the line carries them. It has no I/O, so the simulator runs it too.
 *
 * Frames wait here while the `SendWindow` is full, and a long frame leaves in parts. So an urgent frame can overtake
 * the data. After every few kilobytes, the sender writes a ping, and the pong acknowledges the bytes before it. So a
 * stream with little data costs almost no further packets.
 *
 * The first byte of a frame tells its kind. No protobuf message begins with a byte below 8.
 */
import { CorruptError } from '@pinset/interface'

import { type SendWindowGroup, MIN_WRITE_BYTES, SendWindow } from './send-window.ts'

const KIND = { ping: 0, pong: 1, part: 2, lastPart: 3 } as const
export const PING_FRAME = Uint8Array.of(KIND.ping)
const PONG_FRAME = Uint8Array.of(KIND.pong)

/**
 * In election timeouts. It is short, because frames share their connection with heartbeats. So each packet that a full
 * queue drops holds the heartbeats up.
 */
const TARGET_DELAY = 0.1
/** At 1 Mbit/s, they add a tenth of a second to the queue. */
const GROWTH_BYTES = 12 << 10
/** With few pongs, each one would acknowledge so much that the connection seems faster than it is. */
const PINGS_PER_WINDOW = 8

/** How a frame relates to the frames that wait. By default, it queues behind them. */
export interface FrameOrder {
  /** The frame overtakes them, and ignores the window. It must be small. */
  readonly isUrgent?: boolean
  /** If this number is higher than before, the waiting frames are obsolete, and are dropped. */
  readonly generation?: number
}

export class FramePacer {
  readonly #window: SendWindow
  readonly #write: (frame: Uint8Array) => void

  // sending
  readonly #queue: Uint8Array[] = []
  #queuedBytes = 0
  /** How much of the first frame has left in parts. */
  #offset = 0
  #generation = 0
  #bytesSincePing = 0
  /** The bytes that each expected pong acknowledges, oldest first. */
  readonly #pings: number[] = []
  #isStopped = false

  // receiving
  #parts: Uint8Array[] = []
  #partsBytes = 0

  constructor(windowGroup: SendWindowGroup, write: (frame: Uint8Array) => void) {
    this.#window = new SendWindow(windowGroup, {
      targetDelayMs: TARGET_DELAY * windowGroup.electionTimeoutMs,
      growthBytes: GROWTH_BYTES,
      isLate: windowGroup.sending.size > 0,
    })
    this.#write = write
  }

  get queuedBytes(): number {
    return this.#queuedBytes
  }

  /** The frames that have not begun to leave. */
  get queuedFrames(): number {
    return this.#queue.length - (this.#offset > 0 ? 1 : 0)
  }

  send(frame: Uint8Array, { isUrgent = false, generation = 0 }: FrameOrder = {}): void {
    if (generation > this.#generation) {
      this.#generation = generation
      // The receiver needs the end of a frame that has begun.
      for (const dropped of this.#queue.splice(this.#offset > 0 ? 1 : 0)) this.#queuedBytes -= dropped.length
    }

    if (isUrgent) {
      this.#write(frame)
      return
    }

    this.#queue.push(frame)
    this.#queuedBytes += frame.length
    this.#pump()
  }

  /**
   * Takes a frame from the other side.
   *
   * @returns a frame as it was given to `send`, if one is complete now.
   * @throws {CorruptError} when parts add up to more than `maxBytes`, a part is too short, or a pong has no ping.
   */
  receive(frame: Uint8Array, maxBytes: number): Uint8Array | undefined {
    const kind = frame[0]
    if (kind === KIND.part || kind === KIND.lastPart) {
      return this.#receivePart(frame.subarray(1), kind === KIND.lastPart, maxBytes)
    }

    if (kind === KIND.ping) this.#write(PONG_FRAME)
    else if (kind === KIND.pong) this.#receivePong()
    else return frame
    return undefined
  }

  /** No pong can come any more. So all frames are written at once from now on. */
  stop(): void {
    this.#isStopped = true
    this.#window.close()
    this.#pump()
  }

  #pump(): void {
    for (let frame = this.#queue[0]; frame !== undefined; frame = this.#queue[0]) {
      const windowBytes = this.#isStopped ? Infinity : this.#window.sizeBytes
      if (this.#window.bytesInFlight >= windowBytes) return

      const stepBytes = Math.max(MIN_WRITE_BYTES, Math.floor(windowBytes / PINGS_PER_WINDOW))
      this.#writeNext(frame, stepBytes)
      if (this.#bytesSincePing >= stepBytes) this.#ping()
    }
  }

  /** Writes the first frame of the queue, or its next part. */
  #writeNext(frame: Uint8Array, maxBytes: number): void {
    const start = this.#offset
    const end = Math.min(frame.length, start + maxBytes)
    const isLast = end === frame.length

    if (isLast) this.#queue.shift()
    this.#offset = isLast ? 0 : end
    this.#queuedBytes -= end - start
    this.#bytesSincePing += end - start

    if (start === 0 && isLast) this.#write(frame)
    else this.#write(Buffer.concat([Uint8Array.of(isLast ? KIND.lastPart : KIND.part), frame.subarray(start, end)]))
  }

  #ping(): void {
    this.#pings.push(this.#bytesSincePing)
    this.#window.sent(this.#bytesSincePing)
    this.#bytesSincePing = 0
    this.#write(PING_FRAME)
  }

  #receivePong(): void {
    const bytes = this.#pings.shift()
    if (bytes === undefined) throw new CorruptError('a pong came without a ping')

    this.#window.acknowledged(bytes)
    this.#pump()
  }

  #receivePart(part: Uint8Array, isLast: boolean, maxBytes: number): Uint8Array | undefined {
    // This limits the number of parts.
    if (!isLast && part.length < MIN_WRITE_BYTES) throw new CorruptError(`a part of ${part.length} bytes is too short`)

    this.#parts.push(part)
    this.#partsBytes += part.length
    if (this.#partsBytes > maxBytes) throw new CorruptError(`the parts of a frame are over the limit of ${maxBytes}`)
    if (!isLast) return undefined

    const frame = new Uint8Array(this.#partsBytes)
    let at = 0
    for (const each of this.#parts) {
      frame.set(each, at)
      at += each.length
    }
    this.#parts = []
    this.#partsBytes = 0
    return frame
  }
}
