import { rowsToPins } from '@pinset/consensus/internal'
import { exportedRequests } from '@pinset/endpoints'
import type { ExportedRequest } from '@pinset/interface'
import { readBackupFile } from '@pinset/replica/internal'

/**
 * The pin requests in a backup file, in the order of their CIDs. Use them only if the end comes without an error.
 *
 * @throws {CorruptError} when the file is damaged or incomplete.
 */
export async function* readBackupPins(file: AsyncIterable<Uint8Array>): AsyncGenerator<readonly ExportedRequest[]> {
  for await (const part of readBackupFile(file)) {
    const requests = part.kind === 'rows' ? rowsToPins(part.rows).flatMap(exportedRequests) : []
    if (requests.length > 0) yield requests
  }
}
