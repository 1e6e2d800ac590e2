/** Every value on disk is a record: a checksum (CRC-32C, 4 bytes) of the key and the payload, and then the payload. */
import { CorruptError, messageOf } from '@pinset/interface'
import { type MessageCodec } from '@pinset/protocol'

import { StorageFormatError } from '../errors.ts'
import { readUint32, toHex, writeUint32 } from './bytes.ts'
import { crc32c } from './crc32c.ts'

export const CHECKSUM_BYTES = 4

/** A new record. Write the whole payload into it, then call `addChecksum`. */
export function newRecord(payloadBytes: number): Uint8Array {
  return Buffer.allocUnsafe(CHECKSUM_BYTES + payloadBytes)
}

/** Writes the checksum into a record, and returns it. */
export function addChecksum(key: Uint8Array, record: Uint8Array): number {
  const checksum = crc32c(record, crc32c(key), CHECKSUM_BYTES)
  writeUint32(record, 0, checksum)
  return checksum
}

export function toRecord(key: Uint8Array, payload: Uint8Array): Uint8Array {
  const record = newRecord(payload.length)
  record.set(payload, CHECKSUM_BYTES)
  addChecksum(key, record)
  return record
}

/** The payload, or null if the checksum is wrong. */
export function payloadOf(key: Uint8Array, record: Uint8Array): Uint8Array | null {
  if (record.length < CHECKSUM_BYTES) return null
  if (crc32c(record, crc32c(key), CHECKSUM_BYTES) !== checksumOf(record)) return null
  return record.subarray(CHECKSUM_BYTES)
}

export function checksumOf(record: Uint8Array): number {
  return readUint32(record, 0)
}

/**
 * The payload.
 *
 * @throws {CorruptError} when the record is missing or damaged.
 */
export function mustReadPayload(
  key: Uint8Array,
  record: Uint8Array | undefined,
  what: string,
  path: string,
): Uint8Array {
  if (record === undefined) throw new CorruptError(`${what} is missing in ${path} (key ${toHex(key)})`)
  const payload = payloadOf(key, record)
  if (payload === null) throw new CorruptError(`${what} has a wrong checksum in ${path} (key ${toHex(key)})`)
  return payload
}

/**
 * Decodes the payload of a record whose checksum is right.
 *
 * @throws {StorageFormatError} when another release has written it. This is not damage, so the database must not
 *   be replaced.
 */
export function decodePayload<Value>(message: MessageCodec<Value>, payload: Uint8Array, path: string): Value {
  try {
    return message.decode(payload)
  } catch (err) {
    throw new StorageFormatError(`${path}: ${messageOf(err)}; another release has written it`, { cause: err })
  }
}
