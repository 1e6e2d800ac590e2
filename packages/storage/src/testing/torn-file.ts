/** Builds the write-ahead log that a power cut leaves if unsynced sectors arrive out of order. */
import type { BatchOperation } from '../key-value.ts'
import { storedChecksumOf } from '../level/encoding.ts'
import { BLOCK_BYTES, HEADER_BYTES, SECTOR_BYTES } from '../level/write-ahead-log.ts'

const TYPES = { full: 1, first: 2, middle: 3, last: 4 }

/** The file has one synced record with `syncedBytes`, and then one record for each batch. */
export function createTornFile(
  syncedBytes: number,
  batches: readonly (readonly BatchOperation[])[],
  hasArrived: () => boolean,
): Uint8Array {
  const synced = append(Buffer.alloc(0), Buffer.alloc(syncedBytes, 0xff))
  const file = batches.reduce((before, batch) => append(before, toBytes(batch)), synced)

  for (let at = synced.length - (synced.length % SECTOR_BYTES); at < file.length; at += SECTOR_BYTES) {
    if (!hasArrived()) file.fill(0, Math.max(at, synced.length), Math.min(at + SECTOR_BYTES, file.length))
  }
  return file
}

function toBytes(batch: readonly BatchOperation[]): Buffer {
  return Buffer.concat(batch.flatMap((each) => (each.kind === 'put' ? [each.key, each.value] : [each.key])))
}

function append(file: Buffer, data: Buffer, isFirst = true): Buffer {
  const blockRest = BLOCK_BYTES - (file.length % BLOCK_BYTES)
  if (blockRest < HEADER_BYTES) return append(Buffer.concat([file, Buffer.alloc(blockRest)]), data, isFirst)

  const part = data.subarray(0, blockRest - HEADER_BYTES)
  const isLast = part.length === data.length
  const [ending, continued] = isFirst ? [TYPES.full, TYPES.first] : [TYPES.last, TYPES.middle]
  const record = Buffer.concat([Buffer.alloc(HEADER_BYTES), part])
  record.writeUInt16LE(part.length, 4)
  record.writeUInt8(isLast ? ending : continued, 6)
  record.writeUInt32LE(storedChecksumOf(record, 6, record.length))

  const longer = Buffer.concat([file, record])
  return isLast ? longer : append(longer, data.subarray(part.length), false)
}
