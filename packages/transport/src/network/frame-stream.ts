/**
 * Sends and receives frames on a stream of bytes. Each frame follows its length, which is a varint.
 *
 * - All frames of one turn of the event loop are sent together.
 * - Each received frame is a copy. So a small frame does not keep a large network buffer in memory.
 * - A frame that is longer than allowed is refused before its bytes are stored.
 */
import { CorruptError } from '@pinset/interface'
import { addAbortListener } from 'node:events'
import { Uint8ArrayList } from 'uint8arraylist'

import { type FrameOrder, FramePacer, PING_FRAME } from './frame-pacer.ts'
import type { ByteStream } from './network.ts'
import type { SendWindowGroup } from './send-window.ts'
import type { ProtocolTraffic } from './traffic.ts'

export interface FrameStreamInit {
  /** The longest frame that may arrive. `allowFrames` changes this limit. */
  readonly maxFrameBytes: number
  readonly maxSendBytes: number
  /** How much may wait to be sent. `send` refuses more. */
  readonly maxQueuedBytes: number
  readonly maxQueuedFrames: number
  readonly traffic: ProtocolTraffic
  /** Called whenever bytes are sent or received, even if they are only a part of a frame. */
  readonly onProgress?: () => void
  /** Aborts the stream. */
  readonly stopping: AbortSignal
  /** Called once, when the stream is closed. The reason is null if both sides had finished. */
  readonly onClose: (reason: Error | null) => void
}

/** Parts, pings and pongs that may wait beside the frames. No window needs so many. */
const MAX_PACING_FRAMES = 8192

type FrameListener = (frame: Uint8Array) => void

export class FrameStream {
  readonly #stream: ByteStream
  readonly #init: FrameStreamInit
  #pacer: FramePacer | undefined

  // sending
  #waiting: Uint8Array[] = []
  /** Frames that were joined to be sent, and how many of their bytes have been sent. */
  #joined: Uint8Array = new Uint8Array(0)
  #sentBytes = 0
  /** Not sent yet, including the length of each frame. */
  #queuedBytes = 0
  #blocked = false
  #flushing: NodeJS.Immediate | null = null
  #finishing = false
  #writeEnded = false
  #lastSentMs = performance.now()

  // receiving
  #maxFrameBytes: number
  /** The received bytes that no frame has taken yet. */
  #unread = new Uint8ArrayList()
  #reading = false
  #delivering = false
  #onFrame: FrameListener | null = null
  #onEnd: (() => void) | null = null
  #remoteEnded = false
  #endDelivered = false

  #closed: { readonly reason: Error | null } | null = null
  /** Ends the wait of `next`. */
  #onClose: (() => void) | null = null
  readonly #isConstructed: boolean = false
  readonly #onStop = (): void => this.abort(this.#init.stopping.reason as Error)

  constructor(stream: ByteStream, init: FrameStreamInit) {
    this.#stream = stream
    this.#init = init
    this.#maxFrameBytes = init.maxFrameBytes
    init.stopping.addEventListener('abort', this.#onStop)

    // Nothing is read before `next` or `receive`.
    stream.pause()
    stream.attach({
      onData: (bytes) => this.#received(bytes),
      onDrain: () => {
        this.#blocked = false
        this.#flush()
      },
      onEnd: () => {
        this.#remoteEnded = true
        this.#pacer?.stop()
        this.#deliver()
      },
      onClose: (reason) => this.#close(reason),
    })
    this.#isConstructed = true
  }

  get isOpen(): boolean {
    return this.#closed === null && !this.#finishing
  }

  get queuedBytes(): number {
    return this.#queuedBytes + (this.#pacer?.queuedBytes ?? 0)
  }

  get lastSentMs(): number {
    return this.#lastSentMs
  }

  /**
   * Queues a frame.
   *
   * @returns false if the queue is full or the stream is closed; the frame is then not sent.
   */
  send(frame: Uint8Array, order?: FrameOrder): boolean {
    if (!this.isOpen || !this.#hasRoomFor(frame)) return false

    if (this.#pacer === undefined) this.#write(frame)
    else this.#pacer.send(frame, order)
    return true
  }

  /** From now on, frames leave no faster than the line carries them. The other side must call this too. */
  pace(windowGroup: SendWindowGroup): void {
    this.#pacer = new FramePacer(windowGroup, (frame) => this.#write(frame))
  }

  /** Changes the limit for received frames. */
  allowFrames(maxFrameBytes: number): void {
    this.#maxFrameBytes = maxFrameBytes
  }

  /** Reads one frame, then pauses. Make one call at a time. Rejects if the signal is aborted or the stream ends. */
  async next(signal: AbortSignal): Promise<Uint8Array> {
    signal.throwIfAborted()

    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>()
    const end = (frame?: Uint8Array): void => {
      this.#pauseReading()
      this.#onEnd = null
      this.#onClose = null
      if (frame !== undefined) resolve(frame)
      else reject(signal.reason ?? this.#closed?.reason ?? new Error('the stream was closed'))
    }

    using _ = addAbortListener(signal, () => end())
    this.#onClose = end
    if (this.#closed === null) this.receive(end, end)
    else end()
    return await promise
  }

  /** Passes all further frames to `onFrame`. If `onFrame` throws, the stream is aborted. */
  receive(onFrame: FrameListener, onEnd: () => void): void {
    this.#onFrame = onFrame
    this.#onEnd = onEnd
    this.#reading = true
    this.#deliver()
    if (this.#reading && this.#closed === null) this.#stream.resume()
  }

  #pauseReading(): void {
    if (!this.#reading) return
    this.#reading = false
    if (this.#closed === null && !this.#remoteEnded) this.#stream.pause()
  }

  /** Stops writing once the queue is empty. Reading continues. */
  finish(): void {
    this.#finishing = true
    this.#flush()
  }

  abort(reason: Error): void {
    if (this.#closed !== null) return
    this.#stream.abort(reason)
    this.#close(reason)
  }

  #hasRoomFor(frame: Uint8Array): boolean {
    const { maxQueuedBytes, maxQueuedFrames } = this.#init
    const pacer = this.#pacer
    if (this.#waiting.length + (pacer?.queuedFrames ?? 0) >= maxQueuedFrames) return false
    if (this.queuedBytes + prefixedBytes(frame) <= maxQueuedBytes) return true

    // An empty queue takes a frame of any size. Otherwise a long frame could never be sent.
    if (pacer === undefined) return this.#waiting.length === 0
    return pacer.queuedFrames === 0 && this.#queuedBytes <= maxQueuedBytes
  }

  #write(frame: Uint8Array): void {
    if (this.#writeEnded || this.#closed !== null) return

    this.#waiting.push(frame)
    this.#queuedBytes += prefixedBytes(frame)
    this.#flushing ??= setImmediate(() => {
      this.#flushing = null
      this.#flush()
    })
  }

  #flush(): void {
    while (!this.#blocked && this.#closed === null && this.#queuedBytes > 0) {
      const bytes = this.#takeSend()
      this.#lastSentMs = performance.now()
      try {
        if (!this.#stream.send(bytes)) this.#blocked = true // until `onDrain`
        this.#init.traffic.sent.add(bytes.byteLength)
        this.#init.onProgress?.()
      } catch (err) {
        this.abort(err as Error)
        return
      }
    }

    const isAllSent = this.#closed === null && this.queuedBytes === 0
    if (isAllSent && this.#finishing && !this.#writeEnded) {
      this.#writeEnded = true
      this.#stream.finish()
    }
  }

  /** @returns as many whole frames as fit into one send, or a part of a longer frame. */
  #takeSend(): Uint8Array {
    const limit = this.#init.maxSendBytes
    if (this.#sentBytes === this.#joined.byteLength) {
      let bytes = 0
      let fitting = 0
      for (const frame of this.#waiting) {
        bytes += prefixedBytes(frame)
        if (bytes > limit) break
        fitting += 1

        // The other side decrypts a send only as a whole. So further bytes would delay its pong.
        if (frame === PING_FRAME) break
      }
      this.#joined = join(this.#waiting.splice(0, Math.max(1, fitting)))
      this.#sentBytes = 0
    }

    const part = this.#joined.subarray(this.#sentBytes, this.#sentBytes + limit)
    this.#sentBytes += part.byteLength
    this.#queuedBytes -= part.byteLength
    return part
  }

  #received(bytes: Uint8Array): void {
    if (this.#closed !== null || bytes.byteLength === 0) return

    this.#unread.append(bytes)
    this.#init.traffic.received.add(bytes.byteLength)
    this.#init.onProgress?.()
    this.#deliver()
  }

  /** Not re-entrant, because a listener may pause, resume or close the stream. */
  #deliver(): void {
    if (this.#delivering) return

    this.#delivering = true
    try {
      while (this.#reading && this.#closed === null) {
        const frame = this.#takeFrame()
        if (frame === null) break
        this.#pass(frame)
      }
    } catch (err) {
      this.abort(err as Error)
    } finally {
      this.#delivering = false
    }

    // A reader that has paused may still have frames to take, so the end waits for it.
    const isAllDelivered = this.#reading && this.#closed === null
    if (isAllDelivered && this.#remoteEnded && !this.#endDelivered) {
      this.#endDelivered = true
      if (this.#unread.length > 0) this.abort(new CorruptError('the stream ended inside a frame'))
      else this.#onEnd?.()
    }
  }

  #pass(received: Uint8Array): void {
    const frame = this.#pacer === undefined ? received : this.#pacer.receive(received, this.#maxFrameBytes)
    if (this.#waiting.length > this.#init.maxQueuedFrames + MAX_PACING_FRAMES) {
      throw new Error('the other side sends pings, but reads no pongs')
    }

    if (frame !== undefined) this.#onFrame?.(frame)
  }

  /**
   * @returns null until a whole frame has arrived.
   * @throws {CorruptError} when its length is malformed or over the limit.
   */
  #takeFrame(): Uint8Array | null {
    let length = 0
    let lengthBytes = 0
    for (;;) {
      if (lengthBytes >= this.#unread.length) return null
      if (lengthBytes === 5) throw new CorruptError('a frame opens with a length of more than 5 bytes')

      const byte = this.#unread.get(lengthBytes)
      length += (byte & 127) * 2 ** (7 * lengthBytes)
      lengthBytes += 1
      if (byte < 128) break
    }

    if (length > this.#maxFrameBytes) {
      throw new CorruptError(`a frame of ${length} bytes is over the limit of ${this.#maxFrameBytes}`)
    }
    const end = lengthBytes + length
    if (this.#unread.length < end) return null

    const frame = new Uint8Array(length)
    let copied = 0
    for (const part of this.#unread.sublist(lengthBytes, end)) {
      frame.set(part, copied)
      copied += part.byteLength
    }
    this.#unread.consume(end)
    return frame
  }

  #close(reason: Error | null): void {
    if (this.#closed !== null) return
    this.#closed = { reason }
    this.#init.stopping.removeEventListener('abort', this.#onStop)

    this.#reading = false
    if (this.#flushing !== null) clearImmediate(this.#flushing)
    this.#pacer?.stop()
    this.#waiting = []
    this.#queuedBytes = 0
    this.#unread = new Uint8ArrayList()

    this.#onClose?.()

    // A stream may be closed from the start. Its owner needs this object before it can handle that.
    if (this.#isConstructed) this.#init.onClose(reason)
    else queueMicrotask(() => this.#init.onClose(reason))
  }
}

/** The size of a frame together with its length. */
function prefixedBytes({ byteLength }: Uint8Array): number {
  let bytes = byteLength + 1
  for (let rest = byteLength; rest > 127; rest = Math.floor(rest / 128)) bytes++
  return bytes
}

/** Puts the length before each frame, and joins the frames. */
function join(frames: readonly Uint8Array[]): Uint8Array {
  const all = new Uint8Array(frames.reduce((bytes, frame) => bytes + prefixedBytes(frame), 0))
  let offset = 0
  for (const frame of frames) {
    let rest = frame.byteLength
    for (; rest > 127; rest = Math.floor(rest / 128)) all[offset++] = (rest % 128) | 128
    all[offset++] = rest

    all.set(frame, offset)
    offset += frame.byteLength
  }
  return all
}
