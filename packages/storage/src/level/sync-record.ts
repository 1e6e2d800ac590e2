/**
 * The file `SYNCED` has the number of an operation whose sync has ended. So a start can tell the loss of a confirmed
 * write from a write that a power cut has interrupted.
 *
 * The file is written a moment after the sync, and is not synced. It may be behind or missing, but is never ahead.
 */
import { constants, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

import { payloadOf, toRecord } from '../record/record.ts'

const NAME = 'SYNCED'
const KEY = Buffer.from(NAME)
/** Many syncs share one write of the file. */
const DELAY_MS = 100
/** Without truncation, a power cut leaves an older number instead of an empty file. */
const OVERWRITE = constants.O_WRONLY | constants.O_CREAT

/** The number of the last operation that is known to be synced. Undefined: the file is missing or damaged. */
export async function readSyncRecord(directory: string): Promise<number | undefined> {
  const content = await readFile(join(directory, NAME)).catch(() => null)
  const payload = content && payloadOf(KEY, content)
  return payload?.length === 8 ? Number(Buffer.from(payload).readBigUInt64LE()) : undefined
}

export class SyncRecord {
  readonly #path: string
  #sequence: number
  #timer: NodeJS.Timeout | undefined
  #writing: Promise<void> = Promise.resolve()

  /** @param sequence - the number of the last operation in the database. */
  constructor(directory: string, sequence: number) {
    this.#path = join(directory, NAME)
    this.#sequence = sequence
  }

  /** A batch with this many operations is on disk. */
  synced(operations: number): void {
    this.#sequence += operations
    this.#timer ??= setTimeout(() => this.#write(), DELAY_MS).unref()
  }

  async close(): Promise<void> {
    if (this.#timer !== undefined) this.#write()
    await this.#writing
  }

  #write(): void {
    clearTimeout(this.#timer)
    this.#writing = this.#writing.then(() => this.#writeNow())
  }

  async #writeNow(): Promise<void> {
    this.#timer = undefined
    const payload = Buffer.alloc(8)
    payload.writeBigUInt64LE(BigInt(this.#sequence))

    // After a failure, the file is only behind.
    await writeFile(this.#path, toRecord(KEY, payload), { flag: OVERWRITE }).catch(() => {})
  }
}
