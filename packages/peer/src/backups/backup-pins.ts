import { createPinsetMachine, rowsToPins, rowsToSettings } from '@pinset/consensus/internal'
import { exportedRequests } from '@pinset/endpoints'
import type { ExportedRequest, NameSettings, Row } from '@pinset/interface'
import { nameKey } from '@pinset/model'
import { checkBackup, readBackupFile } from '@pinset/replica/internal'

import { EXTENSIONS } from '../extensions.ts'

/**
 * The pin requests in a backup file, in the order of their CIDs. Use them only if the end comes without an error.
 *
 * @throws {CorruptError} when the file is damaged or incomplete.
 */
export async function* readBackupPins(file: AsyncIterable<Uint8Array>): AsyncGenerator<readonly ExportedRequest[]> {
  const settings = new Map<string, NameSettings>()
  for await (const part of readBackupFile(file)) {
    if (part.kind !== 'rows') continue

    for (const row of rowsToSettings(part.rows)) settings.set(nameKey(row), row.settings)
    const requests = rowsToPins(part.rows).flatMap((record) => exportedRequests(record, settings))
    if (requests.length > 0) yield requests
  }
}

/**
 * Checks a backup file as a restore does, but writes nothing.
 *
 * @returns the number of its pin requests.
 * @throws the errors of `checkBackup`.
 */
export async function checkBackupFile(file: AsyncIterable<Uint8Array>): Promise<number> {
  let pins = 0
  const countPins = async (rows: readonly Row[]): Promise<void> => {
    pins += rowsToPins(rows).flatMap((record) => exportedRequests(record, new Map())).length
  }

  await checkBackup(file, createPinsetMachine({ extensions: EXTENSIONS }), { copyTo: { write: countPins } })
  return pins
}
