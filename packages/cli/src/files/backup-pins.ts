/** Reads the pins of a backup. */
import { EXPORTED_REQUEST } from '@pinset/endpoints'
import { CorruptError } from '@pinset/interface'

import { CommandError } from '../command-error.ts'
import type { Context } from '../context.ts'
import type { ListFile } from './list-file.ts'

/**
 * Yields the pins of a backup in batches of lines, in the format of IPFS Cluster.
 *
 * @throws {CommandError} when the backup is damaged, perhaps only after its last pin.
 */
export async function* backupToLines({ io }: Context, file: AsyncIterable<Uint8Array>): AsyncGenerator<string[]> {
  try {
    for await (const requests of (await io.loadPeer()).readBackupPins(file)) {
      yield requests.map((request) => JSON.stringify(EXPORTED_REQUEST.write(request)))
    }
  } catch (error) {
    explainDamage(error)
  }
}

/** Yields the lines of `backupToLines` as the bytes of a list, and throws the same errors. */
export async function* listBackupPins(context: Context, file: ListFile): AsyncGenerator<Uint8Array> {
  for await (const lines of backupToLines(context, file.chunks())) yield Buffer.from(`${lines.join('\n')}\n`)
}

/** Throws the error again. A `CorruptError` becomes a `CommandError` that says where other backups are. */
export function explainDamage(cause: unknown): never {
  if (!(cause instanceof CorruptError)) throw cause
  const advice = 'Copy it again, or take another one from the folder `backups` of any peer'
  throw new CommandError(`the backup is damaged (${cause.message}), so nothing has changed. ${advice}`, { cause })
}
