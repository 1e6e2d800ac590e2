/** A database in which this peer keeps facts about its Kubo. A damaged database is replaced with an empty one. */
import { type AbortOptions, CorruptError } from '@pinset/interface'

import { stopped } from '../errors.ts'

/** The directory for the lists. This is a part of `KeyValueEnvironment` of `@pinset/storage`. */
export interface ListDirectory {
  list(name: string): Promise<readonly string[] | null>
  open(name: string, options: { readonly create: boolean }): Promise<ListStore>
  remove(name: string): Promise<void>
}

interface ListStore {
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>
  range(range: AbortOptions & { gt: Uint8Array; lt: Uint8Array }): AsyncIterable<readonly { key: Uint8Array }[]>
  batch(operations: readonly Operation[], options: { readonly sync: boolean }): Promise<void>
  close(): Promise<void>
}

type Operation = { kind: 'put'; key: Uint8Array; value: Uint8Array } | { kind: 'delete'; key: Uint8Array }

export class StoredList {
  readonly #directory: ListDirectory | undefined
  readonly #name: string
  /** Resolves with undefined until the first write. */
  #store: Promise<ListStore | undefined> | undefined
  #isClosed = false

  constructor(directory: ListDirectory | undefined, name: string) {
    this.#directory = directory
    this.#name = name
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await (await this.#store?.catch(() => undefined))?.close()
  }

  /** One attempt runs at a time. After a failure, the next call tries again. */
  async open({ create }: { readonly create: boolean }): Promise<ListStore | undefined> {
    const directory = this.#directory
    if (this.#isClosed) throw stopped()
    if (directory === undefined) return undefined

    const openIfPresent = async (): Promise<ListStore | undefined> =>
      (await directory.list(this.#name)) === null ? undefined : await openOrReplace(directory, this.#name)
    this.#store = this.#store?.catch(openIfPresent) ?? openIfPresent()
    if (create) this.#store = this.#store.then((store) => store ?? openOrReplace(directory, this.#name))
    return await this.#store
  }
}

async function openOrReplace(directory: ListDirectory, name: string): Promise<ListStore> {
  try {
    return await directory.open(name, { create: false })
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ERR_DATABASE_MISSING'
    if (!(isMissing || error instanceof CorruptError)) throw error
    await directory.remove(name)
    return await directory.open(name, { create: true })
  }
}
