/** A caller names a write with a key, so that it can repeat the write. */
import { InvalidRequestError } from '@pinset/interface'
import { field } from '@pinset/protocol'
import { randomUUID } from 'node:crypto'

export interface Idempotency {
  readonly key: Uint8Array
  /** SHA-256 of the caller's request. It differs when the key is used for another request. */
  readonly fingerprint: Uint8Array
}

const KEY_TEXT = /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/i

/** A UUID of version 7. Its first 48 bits are the client's time in milliseconds. */
export const idempotencyKey = field
  .bytes({ min: 16, max: 16 })
  .refine((key) => (key[6] ?? 0) >>> 4 === 7 && (key[8] ?? 0) >>> 6 === 2, 'not a UUID of version 7')

/** @throws {InvalidRequestError} when the text is not a UUIDv7. */
export function parseIdempotencyKey(text: string): Uint8Array {
  if (!KEY_TEXT.test(text)) {
    throw new InvalidRequestError(
      `the idempotency key ${JSON.stringify(text.slice(0, 64))} is not a UUID of version 7; make a new key for each request, and send the same key when you retry`,
    )
  }
  return Uint8Array.from(Buffer.from(text.replaceAll('-', ''), 'hex'))
}

/** The client's time, in Unix milliseconds. */
export function idempotencyKeyTimeMs(key: Uint8Array): number {
  return Buffer.from(key.buffer, key.byteOffset, 6).readUIntBE(0, 6)
}

/** A new key for one write and its repetitions: a UUID of version 7, which contains the present time. */
export function createIdempotencyKey(): string {
  const time = Date.now().toString(16).padStart(12, '0')
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`
}
