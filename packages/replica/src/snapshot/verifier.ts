import { CorruptError, type Row, type RowKey, type StateMeta } from '@pinset/interface'
import type { SnapshotMeta } from '@pinset/raft'

import { bytesEqual, toHex } from '../codec/fields.ts'
import { toRaftMembership } from '../codec/membership-codec.ts'
import { DIGEST_BYTES, StateDigest } from '../state/digests.ts'
import { compareRowKeys, cursorMessage, decodeChunk } from './chunks.ts'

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
   * Checks the next chunk. Returns its rows, which are none for the last chunk.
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
   * @throws {CorruptError} when rows are missing or wrong.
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

  /** The log gets its position and its members from the offer. So the state must have the same ones. */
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

    // This throws if the core could not use the membership.
    if (membershipIndex > 0) toRaftMembership(membership)
  }
}

/** Returns the last row. The digest would count a repeated row twice, although the database keeps it once. */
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
