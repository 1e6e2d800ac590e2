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
import type { SnapshotMeta } from '@pinset/raft'
import { crc32 } from 'node:zlib'
import * as z from 'zod'

import { bytesEqual, toHex } from '../codec/fields.ts'
import { UpgradeRequiredError } from '../codec/limits.ts'
import { toRaftMembership } from '../codec/membership-codec.ts'
import { DIGEST_BYTES, StateDigest } from '../state/digests.ts'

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

type SnapshotChunk =
  | { readonly kind: 'rows'; readonly sequence: number; readonly rows: readonly Row[] }
  | { readonly kind: 'meta'; readonly sequence: number; readonly meta: StateMeta }

const table = field.id(TABLE_NAME)
const key = field.bytes({ max: SNAPSHOT_LIMITS.maxKeyBytes })
const row = z.object({ table, key, value: field.bytes({ max: SNAPSHOT_LIMITS.maxValueBytes }) })
const rows = createCodec(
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
  const payload = kind === 'rows' ? rows.encode(chunk) : stateMeta.encode(chunk.meta)
  const checksum = checksumOf(sequence, kind, payload)
  return chunkMessage.encode({ version: FORMAT_VERSION, sequence, kind, payload, checksum })
}

/**
 * @throws {UpgradeRequiredError} when the chunk has an unknown format.
 * @throws {CorruptError} when the chunk cannot be decoded, or its checksum is wrong.
 */
export function decodeChunk(bytes: Uint8Array): SnapshotChunk {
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
  if (kind === 'rows') return { kind, sequence, rows: rows.decode(payload).rows }
  return { kind, sequence, meta: stateMeta.decode(payload) }
}

function checksumOf(sequence: number, kind: SnapshotChunk['kind'], payload: Uint8Array): number {
  const prefix = Buffer.alloc(9)
  prefix.writeBigUInt64BE(BigInt(sequence))
  prefix[8] = chunkKind.encode(kind)
  return crc32(payload, crc32(prefix))
}

/** Where a broken transfer is resumed: after the last row of the last chunk that was received. */
const cursorMessage = createCodec(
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
 * @throws {CorruptError} the cursor is damaged.
 */
export function sequenceAfter(cursor: Uint8Array): number {
  return cursor.length === 0 ? 0 : cursorMessage.decode(cursor).sequence + 1
}

/** Compares rows by table, then by the bytes of the key. Negative when `a` comes first. */
export function compareRowKeys(a: RowKey, b: RowKey): number {
  return a.table === b.table ? Buffer.compare(a.key, b.key) : a.table < b.table ? -1 : 1
}

/**
 * The chunks of a state.
 *
 * @param resumeAfter - the receiver's cursor. Empty: send all chunks.
 * @throws {CorruptError} the cursor is damaged, or belongs to another snapshot.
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
  let rows: Row[] = []
  let bytes = 0
  for await (const read of snapshot.rows(cursor === null ? {} : { after: cursor })) {
    for (const row of read) {
      const rowBytes = row.table.length + row.key.length + row.value.length + 16 // Field numbers and lengths.
      if (rows.length > 0 && bytes + rowBytes > SNAPSHOT_LIMITS.cutChunkBytes) {
        yield encodeChunk({ kind: 'rows', sequence, rows })
        sequence += 1
        rows = []
        bytes = 0
      }
      rows.push(row)
      bytes += rowBytes
    }
  }
  if (rows.length > 0) {
    yield encodeChunk({ kind: 'rows', sequence, rows })
    sequence += 1
  }
  yield encodeChunk({ kind: 'meta', sequence, meta: snapshot.meta })
}

/**
 * Checks that the received chunks are exactly the offered state.
 *
 * The digest covers every row since the first chunk, even if the transfer was resumed. A refused chunk changes nothing:
 * the transfer can be resumed after the chunk before it.
 */
export class SnapshotVerifier {
  readonly #offered: SnapshotMeta | undefined
  readonly #digest = new StateDigest(new Uint8Array(DIGEST_BYTES))
  /** The number of the next chunk. */
  #next = 0
  #lastRow: RowKey | null = null
  #meta: StateMeta | null = null

  /** @param offered - missing for a backup, which may have any revision. */
  constructor(offered?: SnapshotMeta) {
    this.#offered = offered
  }

  /**
   * Check the next chunk. Returns its rows, which are none for the last chunk.
   *
   * @throws {UpgradeRequiredError} when the chunk has an unknown format.
   * @throws {CorruptError} when the chunk is damaged, or does not fit the earlier chunks.
   */
  accept(chunk: Uint8Array): readonly Row[] {
    const decoded = decodeChunk(chunk)
    const { sequence } = decoded
    if (sequence !== this.#next) throw new CorruptError(`snapshot chunk ${sequence}: chunk ${this.#next} was expected`)
    if (decoded.kind === 'meta') {
      this.#checkMeta(decoded.meta)
      // Do not count this chunk. A resumed transfer sends it again.
      this.#meta = decoded.meta
      return []
    }
    if (this.#meta !== null) throw new CorruptError(`snapshot chunk ${sequence}: rows after the meta data`)
    this.#lastRow = checkOrder(sequence, this.#lastRow, decoded.rows)
    this.#next += 1
    for (const row of decoded.rows) this.#digest.add(row)
    return decoded.rows
  }

  /** The transfer can be resumed here. Empty: from the beginning. */
  cursor(): Uint8Array {
    if (this.#lastRow === null || this.#offered === undefined) return new Uint8Array(0)
    const { table, key } = this.#lastRow
    return cursorMessage.encode({ snapshotId: this.#offered.id, sequence: this.#next - 1, table, key })
  }

  /**
   * Call this after the last chunk. Returns the meta data of the state.
   *
   * @throws {CorruptError} rows are missing or wrong.
   */
  finish(): StateMeta {
    const id = this.#offered?.id ?? 'in the backup'
    const meta = this.#meta
    if (meta === null) {
      throw new CorruptError(`the snapshot ${id} ended after ${this.#next} chunks of rows, without its meta data`)
    }
    const digest = this.#digest.bytes()
    if (!bytesEqual(digest, meta.digest)) {
      throw new CorruptError(
        `the rows of the snapshot ${id} have the digest ${toHex(digest)}, but ${toHex(meta.digest)} was announced`,
      )
    }
    return meta
  }

  #checkMeta(meta: StateMeta): void {
    if (this.#offered === undefined) return
    const { index, term, membership, membershipIndex } = this.#offered
    if (meta.appliedIndex !== index || meta.appliedTerm !== term) {
      throw new CorruptError(
        `snapshot meta: is of index ${meta.appliedIndex} and term ${meta.appliedTerm}, but ${index} of term ${term} was offered`,
      )
    }
    if (meta.membershipIndex !== membershipIndex || !bytesEqual(meta.membership, membership)) {
      throw new CorruptError(
        `snapshot meta.membership: is the one at index ${meta.membershipIndex}, but the one at ${membershipIndex} was offered`,
      )
    }
    if (membershipIndex > 0) toRaftMembership(membership)
  }
}

/** Checks that each row comes after the row before it. Returns the last row. */
function checkOrder(sequence: number, before: RowKey | null, rows: readonly Row[]): RowKey {
  let last = before
  for (const row of rows) {
    if (last !== null && compareRowKeys(last, row) >= 0) {
      throw new CorruptError(`snapshot chunk ${sequence}: a row of the table ${row.table} is out of order or twice`)
    }
    last = row
  }
  if (last === null || rows.length === 0) throw new CorruptError(`snapshot chunk ${sequence}: contains no row`)
  return last
}
