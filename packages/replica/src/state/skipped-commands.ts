/**
 * Remembers which commands in the log had no effect, such as the second copy of a request. A watch reads the log, and
 * leaves these out. Only an entry with such a command gets a row, so the usual write pays nothing.
 *
 * The rows form a ring by the index of the entry. So the table has a limit, and needs no cleaning.
 */
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import { LOG_LIMITS } from '../codec/limits.ts'
import type { Key, Table } from '../state-machine.ts'

/** More than the log usually has entries. */
export const RING_SIZE = 65_536

const skippedRow = createCodec(
  'skipped row',
  pb.SkippedRow,
  z.object({ index: field.int(), positions: field.list(field.int(), LOG_LIMITS.maxBatchBytes) }),
)
/** state.proto describes the fields. */
export type SkippedRow = ValueOf<typeof skippedRow>

export const SKIPPED: Table<SkippedRow> = { name: 'replica-skipped', survivesRollback: true, ...skippedRow }

export function skippedKey(index: number): Key {
  return String(index % RING_SIZE)
}

/** The positions of the commands of an entry that had no effect. Undefined: a later entry has taken the row. */
export function findSkipped(row: SkippedRow | undefined, index: number): readonly number[] | undefined {
  if (row === undefined || row.index < index) return []
  return row.index === index ? row.positions : undefined
}
