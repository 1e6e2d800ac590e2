/** Reads the pins of a backup. */
import { EXPORTED_REQUEST } from '@pinset/endpoints'
import { CorruptError } from '@pinset/interface'

import { CommandError } from '../command-error.ts'
import type { Context } from '../context.ts'
import type { ListFile } from './list-file.ts'

/** The pins of a backup, in the format of IPFS Cluster. */
export async function* backupToLines({ io }: Context, file: AsyncIterable<Uint8Array>): AsyncGenerator<string[]> {
  try {
    for await (const requests of (await io.loadPeer()).readBackupPins(file)) {
      yield requests.map((request) => JSON.stringify(EXPORTED_REQUEST.write(request)))
    }
  } catch (error) {
    explainDamage(error)
  }
}

export async function* listBackupPins(context: Context, file: ListFile): AsyncGenerator<Uint8Array> {
  for await (const lines of backupToLines(context, file.chunks())) yield Buffer.from(`${lines.join('\n')}\n`)
}

export function explainDamage(cause: unknown): never {
  if (!(cause instanceof CorruptError)) throw cause
  const advice = 'Copy it again, or take another one from the folder `backups` of any peer'
  throw new CommandError(`the backup is damaged (${cause.message}), so nothing has changed. ${advice}`, { cause })
}
