/**
 * The backup file of a rollback that is under way. Its pieces are ordinary rows. So they survive a crash and a
 * compaction of the log, and a member that catches up with a snapshot gets them too.
 */
import type { StateSnapshot } from '@pinset/interface'
import { createCodec, field, pb } from '@pinset/protocol'

import type { DecodedEntry, RollbackStep } from '../codec/entry-codec.ts'
import type { Rows, Table } from '../state-machine.ts'

/** The digest needs the bytes of each deleted row. So one entry deletes only a few. */
const PIECES_PER_DISCARD = 16

/** By their numbers, from 0. */
export const STAGED_PIECES: Table<Uint8Array> = {
  name: 'replica-staged',
  encode: (piece) => new Uint8Array(piece),
  decode: (bytes) => new Uint8Array(bytes),
}

/** Has one row with an empty key, or none if nothing is staged. */
export const STAGED_COUNT: Table<number> = {
  name: 'replica-staged-count',
  inMemory: true,
  ...createCodec('staged count', pb.StagedCountRow, field.single('pieces', field.int({ min: 1 }))),
}

/**
 * Whether this entry replaces the state by the staged backup. The leader's check of the backup holds only for its term,
 * because another leader may change the pieces.
 */
export function isRollback({ entry, content }: DecodedEntry<unknown>): boolean {
  const step = content.kind === 'operations' ? content.rollback : undefined
  return step?.kind === 'switch' && step.term === entry.term
}

/** Applies the steps before the switch. `snapshot/apply-rollback.ts` applies the switch. */
export function changeStagedBackup(rows: Rows, step: RollbackStep): void {
  const count = rows.get(STAGED_COUNT, '') ?? 0

  if (step.kind === 'stage') {
    rows.set(STAGED_PIECES, pieceKey(count), step.piece)
    rows.set(STAGED_COUNT, '', count + 1)
  }

  if (step.kind === 'discard') {
    const left = Math.max(0, count - PIECES_PER_DISCARD)
    for (let number = left; number < count; number++) rows.set(STAGED_PIECES, pieceKey(number), undefined)
    rows.set(STAGED_COUNT, '', left === 0 ? undefined : left)
  }
}

export async function* readStagedBackup(snapshot: StateSnapshot): AsyncGenerator<Uint8Array> {
  for await (const rows of snapshot.rows({ table: STAGED_PIECES.name })) {
    for (const { value } of rows) yield value
  }
}

/** Big endian, so that the rows are in the order of their numbers. */
function pieceKey(number: number): Uint8Array {
  const key = Buffer.alloc(4)
  key.writeUInt32BE(number)
  return key
}
