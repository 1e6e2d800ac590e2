/**
 * The pins without a name that this cluster has taken over on the Kubo of this peer. Kubo cannot rename a pin without
 * removing it first, so this peer keeps a list on its disk.
 *
 * - An entry counts only for one cluster and one Kubo, and only while the pin has no name.
 * - If the list is lost, the pins stay on the Kubo.
 */
import type { AbortOptions } from '@pinset/interface'
import { cidFromBytes } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { createHash } from 'node:crypto'

import { type ListDirectory, StoredList } from './stored-list.ts'

const PREFIX_BYTES = 12
/** Not empty: see findings/classic-level-empty-values-keep-memory.sh. */
const NO_VALUE = Uint8Array.of(0)

export class AdoptedPins {
  readonly #list: StoredList
  readonly #scope: (options: AbortOptions) => Promise<string>

  /** @param scope - names the cluster and the Kubo. */
  constructor(directory: ListDirectory | undefined, scope: (options: AbortOptions) => Promise<string>) {
    this.#list = new StoredList(directory, 'adopted')
    this.#scope = scope
  }

  async close(): Promise<void> {
    await this.#list.close()
  }

  /** Records these pins as adopted, and resolves when the list is synced. */
  async add(cids: readonly CID[], options: AbortOptions): Promise<void> {
    if (cids.length === 0) return

    const keys = await this.#keys(cids, options)
    const store = await this.#list.open({ create: true })
    if (store === undefined) throw new Error('this connector has no directory for adopted pins')

    const puts = keys.map((key) => ({ kind: 'put' as const, key, value: NO_VALUE }))
    await store.batch(puts, { sync: true })
  }

  /** For each CID, whether its pin is adopted. Forgets the pins that were removed or got a name. */
  async has(cids: readonly CID[], areUnnamed: readonly boolean[], options: AbortOptions): Promise<readonly boolean[]> {
    const store = await this.#list.open({ create: false })
    const entries = (await store?.getMany(await this.#keys(cids, options))) ?? []
    await this.forget(cids.filter((_, at) => entries[at] !== undefined && areUnnamed[at] !== true))
    return cids.map((_, at) => entries[at] !== undefined && areUnnamed[at] === true)
  }

  /** Call this after the pins were removed. A later pin of these CIDs belongs to the user who makes it. */
  async forget(cids: readonly CID[]): Promise<void> {
    const store = cids.length === 0 ? undefined : await this.#list.open({ create: false })
    if (store === undefined) return
    const deletes = (await this.#keys(cids, {})).map((key) => ({ kind: 'delete' as const, key }))
    await store.batch(deletes, { sync: false })
  }

  /** All entries for the Kubo, in pages. */
  async *pages({ signal }: AbortOptions): AsyncGenerator<readonly CID[]> {
    const store = await this.#list.open({ create: false })
    if (store === undefined) return

    const gt = await this.#prefix({ signal })
    for await (const chunk of store.range({ gt, lt: Buffer.concat([gt, Uint8Array.of(0xff)]), signal })) {
      yield chunk.map(({ key }) => cidFromBytes(key.subarray(PREFIX_BYTES)))
    }
  }

  async #keys(cids: readonly CID[], options: AbortOptions): Promise<Uint8Array[]> {
    const prefix = await this.#prefix(options)
    return cids.map(({ bytes }) => Buffer.concat([prefix, bytes]))
  }

  async #prefix(options: AbortOptions): Promise<Uint8Array> {
    const scope = await this.#scope(options)
    return createHash('sha256').update(scope).digest().subarray(0, PREFIX_BYTES)
  }
}
