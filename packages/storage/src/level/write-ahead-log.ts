/**
 * Checks LevelDB's write-ahead logs before LevelDB reads them.
 *
 * LevelDB skips damaged records without an error, so one changed byte can undo the writes of the last seconds. But a
 * crash is no damage: it leaves a file that ends inside a record, or with zeros. If sectors arrive out of order,
 * it leaves holes in the unsynced batches. See docs/decisions/storage.md.
 */
import { CorruptError } from '@pinset/interface'

import type { OpenOptions } from '../key-value.ts'
import { storedChecksumOf } from './encoding.ts'

export const BLOCK_BYTES = 32 * 1024
export const HEADER_BYTES = 7
/** A record is full, or it is the first, a middle or the last part of a longer one. */
const MAX_TYPE = 4
const FULL = 1
const FIRST = 2
const LAST = 4
/** If the last bytes are zeros, the system has made the file longer before it has written the data. */
const ZERO_TAIL_BYTES = 16

/** A disk writes this many bytes completely or not at all. Larger sectors are multiples of it. */
export const SECTOR_BYTES = 512

/**
 * Where to cut a file, so that LevelDB finds no damage. Null: the file can stay as it is.
 *
 * @throws {CorruptError} when the file is damaged, and must not be cut.
 */
export function findTruncationOffset(file: Uint8Array, batches: OpenOptions['batches'], path: string): number | null {
  const offset = findDamageOffset(file)
  if (offset === null || batches === 'replayable') return offset
  if (batches === 'synced' && lacksSector(file, offset) && !hasLaterBatch(file, offset)) return offset

  throw new CorruptError(`LevelDB's write-ahead log ${path} is damaged: a wrong checksum at byte ${offset}`)
}

/** LevelDB numbers all operations. A batch begins with the number of its first operation and with their count. */
export function sequenceOf(batch: Uint8Array): { readonly begin: number; readonly end: number } {
  const view = new DataView(batch.buffer, batch.byteOffset, batch.byteLength)
  const begin = Number(view.getBigUint64(0, true))
  return { begin, end: begin + view.getUint32(8, true) }
}

/** Where the first damaged record begins. Null if there is no damage, except the end that a crash can leave. */
export function findDamageOffset(file: Uint8Array): number | null {
  for (const { at, end, blockEnd } of locateRecords(file)) {
    if (end !== null) continue
    if (isZero(file, at, blockEnd) && !hasRecordAfter(file, blockEnd)) return null
    return isTornTail(file, at, blockEnd) ? null : at
  }
  return null
}

/** The complete records of a file without damage. LevelDB's manifest has the same format. */
export function* readLogRecords(file: Uint8Array): Generator<Uint8Array, void, void> {
  let fragments: Uint8Array[] = []
  for (const { at, end } of locateRecords(file)) {
    if (end === null) return
    const type = file[at + 6] ?? 0
    if (type === FULL || type === FIRST) fragments = []
    fragments.push(file.subarray(at + HEADER_BYTES, end))
    if (type === FULL || type === LAST) yield Buffer.concat(fragments)
  }
}

/** Where each record begins and ends. Stops after the first invalid record, whose `end` is null. */
function* locateRecords(file: Uint8Array): Generator<{ at: number; end: number | null; blockEnd: number }> {
  for (let at: number | null = 0; at !== null && at < file.length;) {
    const nextBlock: number = at - (at % BLOCK_BYTES) + BLOCK_BYTES
    // The rest of a block is padding if no header fits into it.
    if (nextBlock - at < HEADER_BYTES) {
      at = nextBlock
      continue
    }

    const blockEnd = Math.min(file.length, nextBlock)
    const end: number | null = recordEnd(file, at, blockEnd)
    yield { at, end, blockEnd }
    at = end
  }
}

/** The end of the record that begins at `at`; null if there is no valid record. */
function recordEnd(file: Uint8Array, at: number, blockEnd: number): number | null {
  if (at + HEADER_BYTES > blockEnd) return null
  const length = lengthAt(file, at)
  return isRecord(file, at, length, blockEnd) ? at + HEADER_BYTES + length : null
}

function isRecord(file: Uint8Array, at: number, length: number, blockEnd: number): boolean {
  const type = file[at + 6] ?? 0
  const end = at + HEADER_BYTES + length
  if (type < 1 || type > MAX_TYPE || end > blockEnd) return false

  const stored =
    ((file[at] ?? 0) | ((file[at + 1] ?? 0) << 8) | ((file[at + 2] ?? 0) << 16) | ((file[at + 3] ?? 0) << 24)) >>> 0
  return storedChecksumOf(file, at + 6, end) === stored
}

/** Whether this is the end of a file after a crash. */
function isTornTail(file: Uint8Array, at: number, blockEnd: number): boolean {
  // A crash leaves no valid record after the torn one.
  if (blockEnd < file.length && hasRecordAfter(file, blockEnd)) return false
  for (let next = at + 1; next + HEADER_BYTES < blockEnd; next++) {
    if (recordEnd(file, next, blockEnd) !== null) return false
  }

  const length = lengthAt(file, at)
  const isShort = at + HEADER_BYTES + length > file.length || at + HEADER_BYTES > file.length
  // This is not the end of a crash, but a complete last record with a damaged length.
  if (isShort && file.length - at > HEADER_BYTES && isRecord(file, at, file.length - at - HEADER_BYTES, blockEnd)) {
    return false
  }
  return isShort || isZero(file, Math.max(at, file.length - ZERO_TAIL_BYTES), file.length)
}

/** Whether a sector of the record at `at` was never written. Its part of the record then has only zeros. */
function lacksSector(file: Uint8Array, at: number): boolean {
  const end = Math.min(file.length, at + HEADER_BYTES + lengthAt(file, at))
  for (let sector = at - (at % SECTOR_BYTES); sector < end; sector += SECTOR_BYTES) {
    if (isZero(file, Math.max(at, sector), Math.min(file.length, sector + SECTOR_BYTES))) return true
  }
  return false
}

/** Whether another batch begins after the record at `at`. A batch is written only after the sync of the last one. */
function hasLaterBatch(file: Uint8Array, at: number): boolean {
  for (let next = at + 1; next + HEADER_BYTES <= file.length; next++) {
    const type = file[next + 6]
    const blockEnd = Math.min(file.length, next - (next % BLOCK_BYTES) + BLOCK_BYTES)
    if ((type === FULL || type === FIRST) && recordEnd(file, next, blockEnd) !== null) return true
  }
  return false
}

function lengthAt(file: Uint8Array, at: number): number {
  return (file[at + 4] ?? 0) | ((file[at + 5] ?? 0) << 8)
}

function hasRecordAfter(file: Uint8Array, from: number): boolean {
  for (let at = from; at < file.length; at += BLOCK_BYTES) {
    if (recordEnd(file, at, Math.min(file.length, at + BLOCK_BYTES)) !== null) return true
  }
  return false
}

function isZero(file: Uint8Array, from: number, to: number): boolean {
  for (let at = from; at < to; at++) {
    if (file[at] !== 0) return false
  }
  return true
}
