/**
 * When a name has changed last. Only 16-bit hashes are stored, so the tables have a fixed size. A collision causes only
 * a needless conflict.
 */
import type { OwnedName } from '@pinset/interface'
import { nameKey } from '@pinset/model'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { ApplyContext, Rows, Table } from '@pinset/replica'
import { logField } from '@pinset/replica/internal'
import { crc32 } from 'node:zlib'
import * as z from 'zod'

/** An import has only a few commands under way, so few lists fit between the read and the write of another client. */
const MAX_LISTS = 32
/** Only the removal of pins with many requests changes more names. */
const MAX_NAMES_IN_LIST = 1000

/** By hash: the last entry that has changed such a name. */
export const NAMES: Table<number> = {
  name: 'name',
  ...createCodec('name row', pb.NameRow, field.single('modifiedIndex', logField.index)),
}

const list = z.object({ index: logField.index, hashes: field.bytes({ max: 2 * MAX_NAMES_IN_LIST }) })
const listsRow = createCodec(
  'listed names',
  pb.ListedNames,
  z.object({ lists: field.list(list, MAX_LISTS), forgottenIndex: logField.index }),
)
type ListsRow = ValueOf<typeof listsRow>

/** Has one row, with the names of the latest lists. A write to `NAMES` for each line would slow imports down. */
export const LISTED_NAMES: Table<ListsRow> = { name: 'listed-names', encodeLater: true, ...listsRow }

export function hashName(name: OwnedName): number {
  return crc32(nameKey(name)) & 0xff_ff
}

export function readNameIndex(rows: Rows, name: OwnedName): number {
  return rows.get(NAMES, hashesToBytes([hashName(name)])) ?? 0
}

export function recordNameChange({ rows, index }: ApplyContext, name: OwnedName): void {
  rows.set(NAMES, hashesToBytes([hashName(name)]), index)
}

/** Whether a list may have changed the name after the revision `since`. */
export function hasListChanged(rows: Rows, name: OwnedName, since: number): boolean {
  const { lists, forgottenIndex } = readLists(rows)
  const wanted = hashesToBytes([hashName(name)])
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
  return rows.get(LISTED_NAMES, '') ?? { lists: [], forgottenIndex: 0 }
}

function hashesToBytes(hashes: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(2 * hashes.length)
  for (const [at, hash] of hashes.entries()) {
    bytes[2 * at] = hash >>> 8
    bytes[2 * at + 1] = hash
  }
  return bytes
}
