/** The first record of each database says what is in the database, and in which version of the format. */
import { CorruptError } from '@pinset/interface'

import { StorageFormatError } from '../errors.ts'
import type { BatchOperation, KeyValueReader } from '../key-value.ts'
import { readUint32, writeUint32 } from './bytes.ts'
import { CHECKSUM_BYTES, addChecksum, newRecord, payloadOf } from './record.ts'

/** Increase this when an older release cannot read the new format. */
const FORMAT_VERSION = 1

const FORMAT_KEY = Uint8Array.of(0x00)

type DatabaseKind = 'pinset-log' | 'pinset-state'

export function formatOperation(kind: DatabaseKind, version = FORMAT_VERSION): BatchOperation {
  const name = new TextEncoder().encode(kind)
  const value = newRecord(4 + name.length)
  writeUint32(value, CHECKSUM_BYTES, version)
  value.set(name, CHECKSUM_BYTES + 4)
  addChecksum(FORMAT_KEY, value)
  return { kind: 'put', key: FORMAT_KEY, value }
}

/**
 * @throws {StorageFormatError} when the database has another kind, or a newer version.
 * @throws {CorruptError} when the record is damaged.
 */
export async function checkFormat(reader: KeyValueReader, kind: DatabaseKind, path: string): Promise<void> {
  const value = await reader.get(FORMAT_KEY)
  if (value === undefined) {
    throw new StorageFormatError(
      `${path} is not a ${kind} database, or is damaged: its format record is missing; nothing was changed`,
    )
  }

  const payload = payloadOf(FORMAT_KEY, value)
  if (payload === null || payload.length < 4) {
    throw new CorruptError(`format record of ${path} has a wrong checksum`)
  }

  const found = new TextDecoder().decode(payload.subarray(4))
  const version = readUint32(payload, 0)
  if (found !== kind) throw new StorageFormatError(`${path} holds a ${found} database where a ${kind} database belongs`)
  if (version > FORMAT_VERSION) {
    throw new StorageFormatError(
      `${path} has format version ${version}, this program reads up to ${FORMAT_VERSION}: upgrade it; nothing was changed`,
    )
  }
}
