/**
 * Reads which tables a LevelDB database uses. The file CURRENT contains the name of the manifest, and the manifest
 * lists the tables.
 *
 * There may be other tables that a crash has left. LevelDB does not use them, so they are not checked.
 */
import { CorruptError, isErrno } from '@pinset/interface'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'

import { Cursor, MalformedError } from './encoding.ts'
import { findDamageOffset, readLogRecords } from './write-ahead-log.ts'

export interface LiveTable {
  readonly number: number
  readonly size: number
}

export interface Manifest {
  readonly tables: readonly LiveTable[]
  /** The number of the oldest write-ahead log that is not in a table yet. */
  readonly firstLog: number
  /** The number of the last operation before the last change of the manifest. */
  readonly lastSequence: number
}

type Counters = { firstLog: number; lastSequence: number }

/** @throws {CorruptError} when one of the two files is damaged. */
export async function readManifest(directory: string): Promise<Manifest> {
  const currentPath = join(directory, 'CURRENT')
  const current = await readFile(currentPath, 'latin1')
  const name = /^(MANIFEST-\d{6,})\n$/.exec(current)?.[1]
  if (name === undefined) throw new CorruptError(`${currentPath} is damaged: it names no manifest of LevelDB's`)

  const path = join(directory, name)
  const file = await readFile(path).catch((err: unknown) => {
    if (!isErrno(err, 'ENOENT')) throw err
    throw new CorruptError(`${path}, which CURRENT names, is missing`, { cause: err })
  })

  const offset = findDamageOffset(file)
  if (offset !== null) {
    throw new CorruptError(`LevelDB's manifest ${path} is damaged: a wrong checksum at byte ${offset}`)
  }

  try {
    return parseManifest(readLogRecords(file))
  } catch (err) {
    if (!(err instanceof MalformedError)) throw err
    throw new CorruptError(`LevelDB's manifest ${path} is damaged: ${err.message}`, { cause: err })
  }
}

/**
 * The manifest is a list of changes. Returns the result of all changes.
 *
 * @throws {MalformedError} when a change is cut off, or has an unknown field.
 */
export function parseManifest(edits: Iterable<Uint8Array>): Manifest {
  const tables = new Map<string, LiveTable>()
  const counters = { firstLog: 0, lastSequence: 0 }
  for (const edit of edits) applyEdit(edit, tables, counters)

  const byNumber = new Map([...tables.values()].map((table) => [table.number, table]))
  return { tables: [...byNumber.values()], ...counters }
}

/** @param tables - by level and number. */
function applyEdit(edit: Uint8Array, tables: Map<string, LiveTable>, counters: Counters): void {
  const cursor = new Cursor(edit)
  const added: (readonly [string, LiveTable])[] = []
  const bytes = (): Uint8Array => cursor.take(cursor.varint())

  while (!cursor.isAtEnd) {
    const tag = cursor.varint()
    switch (tag) {
      case 1: // comparator
        bytes()
        break
      case 2:
        counters.firstLog = cursor.varint()
        break
      case 4:
        counters.lastSequence = cursor.varint()
        break
      case 3: // next file
      case 9: // number of the write-ahead log before
        cursor.varint()
        break
      case 5: // where compaction goes on: level, key
        cursor.varint()
        bytes()
        break
      case 6: // deleted table: level, number
        tables.delete(`${cursor.varint()}/${cursor.varint()}`)
        break
      case 7: {
        // new table: level, number, size, lowest and highest key
        const [level, number, size] = [cursor.varint(), cursor.varint(), cursor.varint()]
        bytes()
        bytes()
        added.push([`${level}/${number}`, { number, size }])
        break
      }
      default:
        throw new MalformedError(`unknown field ${tag}`)
    }
  }

  for (const [key, table] of added) tables.set(key, table)
}
