/** Checks the blocks of a pin on a Kubo with `DagCheck`. Kubo has no index, so this process remembers the results. */
import { type CheckedStore, DagCheck, type DagCheckInit } from '@pinset/dag'
import type { CompleteCopy, IpfsVerification, PinMode, WantedPin } from '@pinset/interface'
import { cidKey } from '@pinset/model'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

import { type KuboBlocks, PARALLEL_CALLS } from './kubo-blocks.ts'

export interface VerificationInit extends Omit<DagCheckInit, 'batchBlocks'> {
  /** Called for each damaged or missing block, before its repair. */
  readonly onDamage: (block: CID) => void
}

/** Single blocks and DAGs have their own limit, so that the leaves of one large file do not evict all DAGs. */
const LIMIT = { maxSize: 50_000, sizeCalculation: () => 1 }

/** The results of the latest checks, in memory. They let a check resume, and skip the blocks that pins share. */
export class CheckedDags {
  readonly #blocks = new LRUCache<string, CompleteCopy>(LIMIT)
  readonly #dags = new LRUCache<string, CompleteCopy>(LIMIT)

  get(cid: CID, mode: PinMode): CompleteCopy | undefined {
    const key = mode.charAt(0) + cidKey(cid)
    return this.#dags.get(key) ?? this.#blocks.get(key)
  }

  set(cid: CID, mode: PinMode, copy: CompleteCopy, hasLinks: boolean): void {
    const cache = hasLinks ? this.#dags : this.#blocks
    cache.set(mode.charAt(0) + cidKey(cid), copy)
  }

  clear(): void {
    this.#blocks.clear()
    this.#dags.clear()
  }
}

/** Checks and repairs a pin, and returns the counts. `copy` is undefined if the DAG is incomplete. */
export async function verifyOnKubo(
  blocks: KuboBlocks,
  checked: CheckedDags,
  { cid: root, mode }: Omit<WantedPin, 'name'>,
  init: VerificationInit,
): Promise<IpfsVerification & { readonly copy: CompleteCopy | undefined }> {
  const { onDamage, signal } = init
  const corrupt = new WeakSet<CID>()
  const store: CheckedStore = {
    async read(cid) {
      const block = await blocks.read(cid, signal)
      if (typeof block !== 'string') return block
      if (block === 'corrupt') corrupt.add(cid)
      onDamage(cid)
      return undefined
    },
    repair: (cid, timeoutMs) => blocks.repair(cid, corrupt.has(cid) ? 'corrupt' : 'missing', { timeoutMs, signal }),
    links: (cid, bytes) => (mode === 'direct' ? [] : blocks.links(cid, bytes, signal)),
    recall: (cid) => checked.get(cid, mode),
    remember(dags) {
      for (const { cid, hasLinks, ...copy } of dags) checked.set(cid, mode, copy, hasLinks)
      return dags.map(() => true)
    },
  }

  const check = new DagCheck(store, { ...init, batchBlocks: PARALLEL_CALLS })
  const copy = await check.run([root])
  return { blocks: check.blocks, repaired: check.repaired, lost: check.lost, copy }
}
