/** Tells from memory whether a CID may be in the list of removed pins, which has no index by CID. */
import type { ExtensionHost } from '@pinset/consensus/internal'
import type { AbortOptions, Consensus, Startable } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { crc32 } from 'node:zlib'
import { raceSignal } from 'race-signal'

import { readRemoved } from './removed-list.ts'

/** After this many new removals, the list is read again. It may have forgotten old ones. */
const MAX_ADDED = 200_000

export class RemovedCids implements Startable {
  readonly #consensus: Consensus & ExtensionHost
  /** Undefined until the first question, because a cluster without replication factors never asks. */
  #known: { readonly checksums: Set<number>; readonly reading: Promise<void>; added: number } | undefined
  #unsubscribe: (() => void) | undefined

  constructor(consensus: Consensus & ExtensionHost) {
    this.#consensus = consensus
  }

  async start(): Promise<void> {
    this.#unsubscribe = this.#consensus.followChanges({
      onChanges: (changes) => {
        for (const { cid, record, before } of changes) {
          const hasBecomeDirect = record?.pin.mode === 'direct' && before?.pin.mode === 'recursive'
          if (record === undefined || hasBecomeDirect) this.#add(cid)
        }
      },
      onReset: () => this.#forget(),
    })
  }

  async stop(): Promise<void> {
    this.#unsubscribe?.()
  }

  /** For each CID: false if the list certainly lacks it. */
  async mayContain(cids: readonly CID[], { signal }: AbortOptions): Promise<readonly boolean[]> {
    const checksums = this.#known?.checksums ?? new Set()
    this.#known ??= { checksums, reading: this.#read(checksums), added: 0 }

    await raceSignal(this.#known.reading, signal)
    return cids.map((cid) => checksums.has(checksumOf(cid)))
  }

  async #read(checksums: Set<number>): Promise<void> {
    try {
      for await (const { request } of readRemoved(this.#consensus, {})) checksums.add(checksumOf(request.cid))
    } catch (err) {
      this.#forget()
      throw err
    }
  }

  #add(cid: CID): void {
    if (this.#known === undefined) return

    this.#known.checksums.add(checksumOf(cid))
    this.#known.added += 1
    if (this.#known.added > MAX_ADDED) this.#forget()
  }

  #forget(): void {
    this.#known = undefined
  }
}

/** A signed integer needs no memory of its own in a `Set`. */
function checksumOf({ multihash }: CID): number {
  return crc32(multihash.bytes) - 2 ** 31
}
