/**
 * A backup file has a signature, and then a gzip stream of the chunks of a snapshot. Each chunk comes after its length.
 */
import { rowsToPins } from '@pinset/consensus'
import { exportedRequests } from '@pinset/endpoints'
import { BACKUP_SIGNATURE, CorruptError, type ExportedRequest, isErrno, type StateSnapshot } from '@pinset/interface'
import { encodeBackup, SnapshotVerifier } from '@pinset/replica/internal'
import { FrameReader, pause } from '@pinset/resources'
import { pipeline } from 'node:stream'
import { createGunzip, createGzip } from 'node:zlib'

const LENGTH_BYTES = 3

/** The bytes of a backup file. Gives other work a turn after each chunk. */
export async function* writeBackupFile(snapshot: StateSnapshot, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
  async function* frames(): AsyncGenerator<Uint8Array> {
    for await (const chunk of encodeBackup(snapshot)) {
      signal?.throwIfAborted()
      const frame = Buffer.concat([Buffer.alloc(LENGTH_BYTES), chunk])
      frame.writeUIntBE(chunk.length, 0, LENGTH_BYTES)
      yield frame
      await pause()
    }
  }
  // Send nothing before the first chunk. Until then, an error can still get an HTTP response.
  const pending = [Buffer.from(BACKUP_SIGNATURE, 'latin1')]
  for await (const bytes of pipeline(frames(), createGzip(), () => {})) yield* [...pending.splice(0), bytes as Buffer]
}

/**
 * The chunks of the snapshot in a backup file.
 *
 * @throws {CorruptError}
 */
export async function* readBackupFile(file: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const toError = (problem: string): Error => new CorruptError(problem)
  async function* compressed(): AsyncGenerator<Uint8Array> {
    await using reader = new FrameReader(file, toError)
    const signature = await reader.bytes(BACKUP_SIGNATURE.length)
    if (signature.toString('latin1') !== BACKUP_SIGNATURE) throw toError('its first bytes are wrong')
    while (await reader.hasMore()) yield await reader.bytes(reader.readyBytes)
  }
  try {
    const bytes = pipeline(compressed(), createGunzip(), () => {})
    await using frames = new FrameReader(bytes, toError)
    while (await frames.hasMore()) {
      yield await frames.bytes((await frames.bytes(LENGTH_BYTES)).readUIntBE(0, LENGTH_BYTES))
    }
  } catch (error) {
    throw isErrno(error, 'Z_BUF_ERROR', 'Z_DATA_ERROR') ? toError((error as Error).message) : error
  }
}

/**
 * The pin requests in a backup file, in the order of their CIDs. Use them only if the end comes without an error.
 *
 * @throws {CorruptError}
 */
export async function* readBackupPins(file: AsyncIterable<Uint8Array>): AsyncGenerator<readonly ExportedRequest[]> {
  const verifier = new SnapshotVerifier()
  for await (const chunk of readBackupFile(file)) {
    const requests = rowsToPins(verifier.accept(chunk)).flatMap(exportedRequests)
    if (requests.length > 0) yield requests
  }
  verifier.finish()
}
