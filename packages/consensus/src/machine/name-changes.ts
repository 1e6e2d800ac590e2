/**
 * When a name has changed last, and which version is its newest. The keys are 16-bit hashes, so the tables have a fixed
 * size. A collision causes only a needless conflict, or a needless count of the versions.
 */
import { NO_REVISION, type OwnedName } from '@pinset/interface'
import { nameKey } from '@pinset/model'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { ApplyContext, Rows, Table } from '@pinset/replica'
import { logField, type TunedTable } from '@pinset/replica/internal'
import { crc32 } from 'node:zlib'
import * as z from 'zod'

import { optional } from '../codec/fields.ts'

/** An import has only a few commands under way, so few lists fit between the read and the write of another client. */
const MAX_LISTS = 32
/** Only the removal of pins with many requests changes more names. */
const MAX_NAMES_IN_LIST = 1000

const newestVersion = z.object({ cid: field.cid, createdMs: field.int(), similarSince: logField.index })
const nameRow = createCodec(
  'name row',
  pb.NameRow,
  z.object({ modifiedIndex: logField.index, newest: optional(newestVersion) }),
)
type NameRow = ValueOf<typeof nameRow>
export type NewestVersion = NonNullable<NameRow['newest']>

/** By `nameRowKey`. state.proto describes the fields. */
export const NAMES: Table<NameRow> = { name: 'name', ...nameRow }

const list = z.object({ index: logField.index, hashes: field.bytes({ max: 2 * MAX_NAMES_IN_LIST }) })
const listsRow = createCodec(
  'listed names',
  pb.ListedNames,
  z.object({ lists: field.list(list, MAX_LISTS), forgottenIndex: logField.index }),
)
type ListsRow = ValueOf<typeof listsRow>
const NO_LISTS: ListsRow = { lists: [], forgottenIndex: 0 }

/** Has one row, with the names of the latest lists. A write to `NAMES` for each line would slow imports down. */
export const LISTED_NAMES: TunedTable<ListsRow> = { name: 'listed-names', encodeLater: true, ...listsRow }

export function hashName(name: OwnedName): number {
  return crc32(nameKey(name)) & 0xff_ff
}

export function nameRowKey(name: OwnedName): Uint8Array {
  return hashesToBytes([hashName(name)])
}

export function readNameIndex(rows: Rows, name: OwnedName): number {
  return rows.get(NAMES, nameRowKey(name))?.modifiedIndex ?? NO_REVISION
}

export function readNewest(rows: Rows, name: OwnedName): NewestVersion | undefined {
  return rowsToNewest(name, rows.get(NAMES, nameRowKey(name)), readLists(rows))
}

/** The pointer of the row, unless a list may have changed the name afterwards, also in the same entry. */
export function rowsToNewest(name: OwnedName, row: NameRow | undefined, lists = NO_LISTS): NewestVersion | undefined {
  return row?.newest === undefined || isListed(lists, name, row.modifiedIndex - 1) ? undefined : row.newest
}

export function recordNameChange({ rows, index }: ApplyContext, name: OwnedName, newest?: NewestVersion): void {
  rows.set(NAMES, nameRowKey(name), { modifiedIndex: index, newest })
}

/** Whether a list may have changed the name after the revision `since`. */
export function hasListChanged(rows: Rows, name: OwnedName, since: number): boolean {
  return isListed(readLists(rows), name, since)
}

function isListed({ lists, forgottenIndex }: ListsRow, name: OwnedName, since: number): boolean {
  const wanted = nameRowKey(name)
  const hasName = (hashes: Uint8Array): boolean =>
    hashes.some((byte, at) => at % 2 === 0 && byte === wanted[0] && hashes[at + 1] === wanted[1])
  return forgottenIndex > since || lists.some(({ index, hashes }) => index > since && hasName(hashes))
}

export function recordListChange({ rows, index }: ApplyContext, hashes: readonly number[]): void {
  if (hashes.length > MAX_NAMES_IN_LIST) return rows.set(LISTED_NAMES, '', { lists: [], forgottenIndex: index })

  const before = readLists(rows)
  const lists = [...before.lists, { index, hashes: hashesToBytes(hashes) }]
  const forgotten = lists.length > MAX_LISTS ? lists.shift() : undefined
  rows.set(LISTED_NAMES, '', { lists, forgottenIndex: forgotten?.index ?? before.forgottenIndex })
}

function readLists(rows: Rows): ListsRow {
  return rows.get(LISTED_NAMES, '') ?? NO_LISTS
}

function hashesToBytes(hashes: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(2 * hashes.length)
  for (const [at, hash] of hashes.entries()) {
    bytes[2 * at] = hash >>> 8
    bytes[2 * at + 1] = hash
  }
  return bytes
}
