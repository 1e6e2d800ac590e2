/** The pins of this node, in LevelDB. A write resolves when it is on disk. */
import type { ClassicLevel } from 'classic-level'
import { CID } from 'multiformats/cid'

import { WriteGuard } from '../blockstore/write-guard.ts'

export interface Pin {
  readonly cid: CID
  readonly isRecursive: boolean
  readonly name: string
}

interface Row {
  readonly recursive: boolean
  readonly name: string
}

const PREFIX = 'pin/'
/** `0` is the character after `/`, so this key is the end of the range. */
const PREFIX_END = 'pin0'

export class PinTable {
  readonly #db: ClassicLevel<string, unknown>
  readonly #guard: WriteGuard

  constructor(db: ClassicLevel<string, unknown>, guard = new WriteGuard()) {
    this.#db = db
    this.#guard = guard
  }

  async get(cid: CID): Promise<Pin | undefined> {
    const row = (await this.#db.get(PREFIX + cid.toString())) as Row | undefined
    return row === undefined ? undefined : { cid, isRecursive: row.recursive, name: row.name }
  }

  async put({ cid, isRecursive, name }: Pin): Promise<void> {
    const row: Row = { recursive: isRecursive, name }
    await this.#guard.write(() => this.#db.put(PREFIX + cid.toString(), row, { sync: true }))
  }

  async delete(cid: CID): Promise<void> {
    await this.#guard.write(() => this.#db.del(PREFIX + cid.toString(), { sync: true }))
  }

  /** All pins at the time of the call. */
  async *list(): AsyncGenerator<Pin> {
    for await (const [key, value] of this.#db.iterator({ gte: PREFIX, lt: PREFIX_END })) {
      const row = value as Row
      yield { cid: CID.parse(key.slice(PREFIX.length)), isRecursive: row.recursive, name: row.name }
    }
  }
}
