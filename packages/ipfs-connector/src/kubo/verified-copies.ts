/**
 * The pins of a Kubo whose blocks this peer has hashed. With this list, a restart does not read all content again.
 *
 * A lost entry only costs another check, so new entries are written in batches, without a sync. But an old entry could
 * hide damage, so each removal is synced, and a list that has failed to remove an entry is not used until the next
 * start. After that start, the tracker's `PinToCheck.isDamaged` removes the entry.
 */
import type { CompleteCopy, Logger, PinMode } from '@pinset/interface'
import { cidKey } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import { type ListDirectory, StoredList } from './stored-list.ts'

export interface VerifiedCopy {
  readonly mode: PinMode
  readonly copy: CompleteCopy
}

/** The id of the Kubo, the mode, `bytes` and `checkedMs`. Any other text counts as no entry. */
const ENTRY = /^(\S+) (recursive|direct) (\d+) (\d+)$/u

/** Calls take effect in their order, and never reject. */
export class VerifiedCopies {
  /** Entries count only for this Kubo. */
  nodeId: string | undefined
  readonly #list: StoredList
  readonly #logger: Logger
  readonly #inOrder = pLimit(1)
  /** The entries for the next `flush`, by `cidKey`. */
  readonly #unwritten = new Map<string, { readonly key: Uint8Array; readonly value: Uint8Array }>()
  #isTrusted = true
  #hasWarned = false

  constructor(directory: ListDirectory | undefined, logger: Logger) {
    this.#list = new StoredList(directory, 'verified')
    this.#logger = logger
  }

  async close(): Promise<void> {
    this.#hasWarned = true
    await this.flush()
    await this.#run(() => this.#list.close())
  }

  async get(cids: readonly CID[]): Promise<readonly (VerifiedCopy | undefined)[]> {
    const unwritten = cids.map((cid) => this.#unwritten.get(cidKey(cid))?.value)
    const values = await this.#run(async () => {
      if (!this.#isTrusted) return []

      const store = await this.#list.open({ create: false })
      const written = await store?.getMany(cids.map(({ bytes }) => bytes))
      return unwritten.map((value, at) => value ?? written?.[at])
    })

    return cids.map((_, at) => {
      const [, nodeId, mode, bytes, checkedMs] = ENTRY.exec(Buffer.from(values?.[at] ?? []).toString()) ?? []
      if (nodeId === undefined || nodeId !== this.nodeId) return undefined
      return { mode: mode as PinMode, copy: { bytes: Number(bytes), checkedMs: Number(checkedMs) } }
    })
  }

  /** The entry counts at once, but survives a crash only after `flush`. */
  set(cid: CID, { mode, copy }: VerifiedCopy): void {
    if (this.nodeId === undefined) return

    const value = Buffer.from(`${this.nodeId} ${mode} ${copy.bytes} ${copy.checkedMs}`)
    this.#unwritten.set(cidKey(cid), { key: cid.bytes, value })
  }

  /** Writes the new entries. */
  async flush(): Promise<void> {
    const puts = Array.from(this.#unwritten.values(), (entry) => ({ kind: 'put' as const, ...entry }))
    this.#unwritten.clear()
    if (puts.length === 0) return

    await this.#run(async () => {
      const store = await this.#list.open({ create: true })
      await store?.batch(puts, { sync: false })
    })
  }

  /** Resolves when the earlier calls have ended. */
  async settled(): Promise<void> {
    await this.#inOrder(() => {})
  }

  async forget(cids: readonly CID[]): Promise<void> {
    if (cids.length === 0) return

    for (const cid of cids) this.#unwritten.delete(cidKey(cid))
    await this.#run(async () => {
      try {
        const store = await this.#list.open({ create: false })
        const keys = cids.map(({ bytes }) => bytes)
        const values = (await store?.getMany(keys)) ?? []
        const deletes = keys.flatMap((key, at) => (values[at] === undefined ? [] : { kind: 'delete' as const, key }))
        if (deletes.length > 0) await store?.batch(deletes, { sync: true })
      } catch (err) {
        this.#isTrusted = false
        throw err
      }
    })
  }

  async #run<Result>(step: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await this.#inOrder(step)
    } catch (err) {
      if (!this.#hasWarned) {
        this.#logger.warn('Cannot record which copies were checked; check the disk, and restart this peer', { err })
      }
      this.#hasWarned = true
      return undefined
    }
  }
}
