/**
 * The chunks in which a state is sent to another peer.
 *
 * Chunks are numbered from 0, without gaps, and have a checksum. The last chunk contains the meta data of the state;
 * all others contain rows.
 */
import {
  CorruptError,
  MAX_KEY_BYTES,
  MAX_ROW_BYTES,
  type Row,
  type RowKey,
  type StateMeta,
  type StateSnapshot,
  TABLE_NAME,
} from '@pinset/interface'
import { createCodec, field, pb, skipUnknownFields, stateMeta } from '@pinset/protocol'
import { crc32 } from 'node:zlib'
import * as z from 'zod'

import { UpgradeRequiredError } from '../codec/limits.ts'

export const SNAPSHOT_LIMITS = Object.freeze({
  /** A quarter of a network frame. */
  maxChunkBytes: 256 * 1024,
  /** The next row begins a new chunk when the chunk would become larger than this. */
  cutChunkBytes: 128 * 1024,
  maxKeyBytes: MAX_KEY_BYTES,
  maxValueBytes: MAX_ROW_BYTES,
  maxSnapshotIdBytes: 512,
})

const FORMAT_VERSION = 1
/** For the field numbers and the lengths of one row. */
const ROW_OVERHEAD_BYTES = 16

type SnapshotChunk =
  | { readonly kind: 'rows'; readonly sequence: number; readonly rows: readonly Row[] }
  | { readonly kind: 'meta'; readonly sequence: number; readonly meta: StateMeta }

const table = field.id(TABLE_NAME)
const key = field.bytes({ max: SNAPSHOT_LIMITS.maxKeyBytes })
const row = z.object({ table, key, value: field.bytes({ max: SNAPSHOT_LIMITS.maxValueBytes }) })
const rowsMessage = createCodec(
  'snapshot',
  pb.SnapshotRows,
  z.object({ rows: field.list(row, SNAPSHOT_LIMITS.maxChunkBytes) }),
)

const chunkKind = field.word(pb.SnapshotChunk.Kind)
const header = z.object({ version: field.int() })
const maxChunk = { maxBytes: SNAPSHOT_LIMITS.maxChunkBytes }
const versionOnly = createCodec('snapshot chunk', skipUnknownFields(pb.SnapshotChunkHeader), header, maxChunk)
const chunkMessage = createCodec(
  'snapshot chunk',
  pb.SnapshotChunk,
  header.extend({ sequence: field.int(), kind: chunkKind, payload: field.bytes(), checksum: field.int() }),
  maxChunk,
)

export function encodeChunk(chunk: SnapshotChunk): Uint8Array {
  const { sequence, kind } = chunk
  const payload = kind === 'rows' ? rowsMessage.encode(chunk) : stateMeta.encode(chunk.meta)
  const checksum = checksumOf(sequence, kind, payload)
  return chunkMessage.encode({ version: FORMAT_VERSION, sequence, kind, payload, checksum })
}

/**
 * @throws {UpgradeRequiredError} when the chunk has an unknown format.
 * @throws {CorruptError} when the chunk cannot be decoded, or its checksum is wrong.
 */
export function decodeChunk(bytes: Uint8Array): SnapshotChunk {
  // The version comes first, because the fields of a newer format would look like damage.
  const { version } = versionOnly.decode(bytes)
  if (version !== FORMAT_VERSION) {
    throw new UpgradeRequiredError(
      `the snapshot has the format ${version}, but this peer knows only the format ${FORMAT_VERSION}; upgrade the older peer`,
    )
  }

  const { sequence, kind, payload, checksum } = chunkMessage.decode(bytes)
  if (checksumOf(sequence, kind, payload) !== checksum) {
    throw new CorruptError(`snapshot chunk ${sequence}: the checksum does not match`)
  }

  if (kind === 'rows') return { kind, sequence, rows: rowsMessage.decode(payload).rows }
  return { kind, sequence, meta: stateMeta.decode(payload) }
}

/** Covers the number and the kind too, so that a damaged header cannot give good rows a wrong place. */
function checksumOf(sequence: number, kind: SnapshotChunk['kind'], payload: Uint8Array): number {
  const prefix = Buffer.alloc(9)
  prefix.writeBigUInt64BE(BigInt(sequence))
  prefix[8] = chunkKind.encode(kind)
  return crc32(payload, crc32(prefix))
}

/** Where a broken transfer is resumed: after the last row of the last chunk that was received. */
export const cursorMessage = createCodec(
  'snapshot cursor',
  pb.SnapshotCursor,
  z.object({
    snapshotId: field.text({ min: 1, max: SNAPSHOT_LIMITS.maxSnapshotIdBytes }),
    sequence: field.int(),
    table,
    key,
  }),
)

/**
 * The number of the chunk that follows the receiver's cursor.
 *
 * @throws {CorruptError} when the cursor is damaged.
 */
export function sequenceAfter(cursor: Uint8Array): number {
  return cursor.length === 0 ? 0 : cursorMessage.decode(cursor).sequence + 1
}

/** Compares rows by table, then by the bytes of the key. Negative when `a` comes first. */
export function compareRowKeys(a: RowKey, b: RowKey): number {
  if (a.table === b.table) return Buffer.compare(a.key, b.key)
  return a.table < b.table ? -1 : 1
}

/**
 * The chunks of a state.
 *
 * @param resumeAfter - the receiver's cursor. Empty: send all chunks.
 * @throws {CorruptError} when the cursor is damaged, or belongs to another snapshot.
 */
export async function* encodeSnapshot(
  snapshot: Pick<StateSnapshot, 'meta' | 'rows'>,
  snapshotId: string,
  resumeAfter: Uint8Array,
): AsyncGenerator<Uint8Array> {
  const cursor = resumeAfter.length === 0 ? null : cursorMessage.decode(resumeAfter)
  if (cursor !== null && cursor.snapshotId !== snapshotId) {
    throw new CorruptError(
      `snapshot cursor.snapshotId: ${cursor.snapshotId}, but ${snapshotId} is being sent; start from the beginning`,
    )
  }

  let sequence = sequenceAfter(resumeAfter)
  for await (const rows of cutIntoChunks(snapshot.rows(cursor === null ? {} : { after: cursor }))) {
    yield encodeChunk({ kind: 'rows', sequence, rows })
    sequence += 1
  }

  // The meta data comes last. So a receiver that has it knows that no rows follow.
  yield encodeChunk({ kind: 'meta', sequence, meta: snapshot.meta })
}

/** The cuts depend only on the rows, not on how the disk returns them. So a resumed transfer has the same chunks. */
async function* cutIntoChunks(reads: AsyncIterable<readonly Row[]>): AsyncGenerator<readonly Row[]> {
  let rows: Row[] = []
  let bytes = 0

  for await (const read of reads) {
    for (const row of read) {
      const rowBytes = row.table.length + row.key.length + row.value.length + ROW_OVERHEAD_BYTES
      if (rows.length > 0 && bytes + rowBytes > SNAPSHOT_LIMITS.cutChunkBytes) {
        yield rows
        rows = []
        bytes = 0
      }

      rows.push(row)
      bytes += rowBytes
    }
  }

  if (rows.length > 0) yield rows
}
