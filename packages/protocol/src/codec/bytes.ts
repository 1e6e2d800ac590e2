/** Reads and writes the parts of a protobuf message: varints, texts, and parts that begin with their length. */
import { refusal } from './refusal.ts'

/** Messages of up to this size share one buffer. */
const SHARED_BYTES = 32 * 1024
const MAX_SHORT_TEXT = 12

const utf8Encoder = new TextEncoder()
const utf8Decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Reads one message. Never reads beyond the end of the open part. */
export class Reader {
  readonly bytes: Uint8Array
  at = 0
  end: number

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
    this.end = bytes.length
  }

  /** Reads a varint. Numbers above the safe integers are rounded, and stay above them. */
  number(): number {
    if (this.at >= this.end) throw refusal('the message ends too early')
    const byte = this.bytes[this.at++] as number
    return byte < 128 ? byte : this.#longNumber(byte & 127)
  }

  #longNumber(lowest: number): number {
    let value = lowest
    let scale = 128
    for (let count = 1; count < 10; count++) {
      if (this.at >= this.end) throw refusal('the message ends too early')
      const byte = this.bytes[this.at++] as number
      value += (byte & 127) * scale
      if (byte < 128) return value
      scale *= 128
    }
    throw refusal('a number has more than 10 bytes')
  }

  /** Skips this number of bytes. @returns the position of the first skipped byte. */
  skip(length: number): number {
    const start = this.at
    if (length > this.end - start) throw refusal('the message ends too early')
    this.at = start + length
    return start
  }

  /** Opens the part that begins here with its length. @returns the end of the outer part, for `close`. */
  open(): number {
    const { end } = this
    const start = this.skip(this.number())
    this.end = this.at
    this.at = start
    return end
  }

  close(end: number): void {
    this.end = end
  }

  /** A view of the message, not a copy. */
  view(): Uint8Array {
    const start = this.skip(this.number())
    return this.bytes.subarray(start, this.at)
  }

  /** Reads a text of this number of bytes. */
  text(length: number): string {
    const start = this.skip(length)
    const { bytes } = this
    let text = ''
    // Short texts are faster without the decoder.
    if (length <= MAX_SHORT_TEXT) {
      let at = start
      for (; at < this.at; at++) {
        const byte = bytes[at] as number
        if (byte > 127) break
        text += String.fromCharCode(byte)
      }
      if (at === this.at) return text
    }
    try {
      return utf8Decoder.decode(bytes.subarray(start, this.at))
    } catch {
      throw refusal('not a UTF-8 text')
    }
  }
}

/** Writes a message from its end to its beginning, because the length of a part must be known before it is written in front of the part. */
export class Writer {
  #bytes = new Uint8Array(SHARED_BYTES)
  #at = SHARED_BYTES
  /** The end of the current message. */
  #end = SHARED_BYTES

  /** The number of bytes written of this message. */
  get length(): number {
    return this.#end - this.#at
  }

  begin(): void {
    this.#end = this.#at
  }

  /** Returns the message. Small messages are views of a shared buffer, whose used part is never written again. */
  finish(): Uint8Array<ArrayBuffer> {
    const bytes = this.#bytes
    if (bytes.length === SHARED_BYTES) return bytes.subarray(this.#at, this.#end)
    const message = bytes.slice(this.#at, this.#end)
    this.#bytes = new Uint8Array(SHARED_BYTES)
    this.#at = SHARED_BYTES
    return message
  }

  byte(value: number): void {
    if (this.#at === 0) this.#grow(1)
    this.#bytes[--this.#at] = value
  }

  /** Writes a varint. */
  number(value: number): void {
    if (value < 128) {
      this.byte(value)
      return
    }
    let length = 1
    for (let rest = value; rest >= 128; rest = Math.floor(rest / 128)) length++
    if (this.#at < length) this.#grow(length)
    this.#at -= length
    let rest = value
    const last = this.#at + length - 1
    for (let at = this.#at; at < last; at++) {
      this.#bytes[at] = (rest % 128) | 128
      rest = Math.floor(rest / 128)
    }
    this.#bytes[last] = rest
  }

  /** Writes bytes with their length in front. */
  part(value: Uint8Array): void {
    const { length } = value
    if (this.#at < length) this.#grow(length)
    this.#at -= length
    this.#bytes.set(value, this.#at)
    this.number(length)
  }

  /** Writes a text with its length in front. @returns that length. */
  text(value: string): number {
    const { length } = value
    if (this.#at < length) this.#grow(length)
    const start = this.#at - length
    for (let at = 0; at < length; at++) {
      const code = value.charCodeAt(at)
      if (code > 127) {
        const encoded = utf8Encoder.encode(value)
        this.part(encoded)
        return encoded.length
      }
      this.#bytes[start + at] = code
    }
    this.#at = start
    this.number(length)
    return length
  }

  /** Continues in a new buffer with space for this number of bytes more. */
  #grow(length: number): void {
    const written = this.length
    const size = written + length <= SHARED_BYTES / 2 ? SHARED_BYTES : 2 * (written + length)
    const bytes = new Uint8Array(size)
    bytes.set(this.#bytes.subarray(this.#at, this.#end), size - written)
    this.#bytes = bytes
    this.#end = size
    this.#at = size - written
  }
}
