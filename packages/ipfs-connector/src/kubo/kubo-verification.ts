/** Checks the blocks of a pin on a Kubo with `DagCheck`. Kubo has no index, so this process remembers the results. */
import {
  type CheckedStore,
  DAG_PB,
  DagCheck,
  type DagCheckInit,
  dagKey,
  declaredSizes,
  findSharedDags,
  type ListLinks,
  RAW,
} from '@pinset/dag'
import {
  type CompleteCopy,
  type IpfsVerification,
  NEVER_CHECKED_MS,
  type PinMode,
  type VerifyOptions,
  type WantedPin,
} from '@pinset/interface'
import { cidKey } from '@pinset/model'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

import { type KuboBlocks, PARALLEL_CALLS } from './kubo-blocks.ts'

export interface VerificationInit extends Omit<DagCheckInit, 'batchBlocks' | 'skipped'>, Pick<VerifyOptions, 'bases'> {
  /** Called for each damaged or missing block, before its repair. */
  readonly onDamage: (block: CID) => void
  /** The first block, if the caller has just read and hashed it. */
  readonly rootBytes?: Uint8Array | undefined
}

/** Single blocks and DAGs have their own limit, so that the leaves of one large file do not evict all DAGs. */
const LIMIT = { maxSize: 50_000, sizeCalculation: () => 1 }
/** A chunk of 1 MiB with its headers. */
const MAX_LEAF_BYTES = (1 << 20) + 1024

/** The results of the latest checks, in memory. They let a check resume, and skip the blocks that pins share. */
export class CheckedDags {
  /** See `CheckedStore.reading`. */
  readonly reading = new Map<string, Promise<void>>()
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
  const { bases = [], onDamage, rootBytes, ...checkInit } = init
  const { signal } = checkInit
  const corrupt = new WeakSet<CID>()
  const store: CheckedStore = {
    reading: checked.reading,
    async read(cid) {
      const block = rootBytes !== undefined && cid.equals(root) ? rootBytes : await blocks.read(cid, signal)
      if (typeof block !== 'string') return block
      if (block === 'corrupt') corrupt.add(cid)
      onDamage(cid)
      return undefined
    },
    repair: (cid, timeoutMs) => blocks.repair(cid, corrupt.has(cid) ? 'corrupt' : 'missing', { timeoutMs, signal }),
    links: (cid, bytes) => (mode === 'direct' ? [] : blocks.links(cid, bytes, signal)),
    recall: (cid) => checked.get(cid, mode),
    remember(dags) {
      for (const { cid, hasLinks, ...copy } of dags) {
        // The size of a DAG is unknown if a skipped part of it was never checked.
        if (copy.checkedMs > NEVER_CHECKED_MS) checked.set(cid, mode, copy, hasLinks)
      }
      return dags.map(() => true)
    },
  }

  const skipped = await findSharedDags(root, bases, createLinkReader(blocks, signal), { signal })
  const check = new DagCheck(store, { ...checkInit, skipped, batchBlocks: PARALLEL_CALLS })
  const copy = await check.run([root])
  return { blocks: check.blocks, repaired: check.repaired, lost: check.lost, copy }
}

/** Kubo has to read a block to tell its links. So this leaves out the links of each block that may be a leaf. */
function createLinkReader(blocks: KuboBlocks, signal: AbortSignal | undefined): ListLinks {
  const possibleLeaves = new WeakSet<CID>()
  return async (cid) => {
    if (cid.code === RAW || possibleLeaves.has(cid)) return []
    const bytes = await blocks.read(cid, signal)
    if (typeof bytes === 'string') return []

    const links = await blocks.links(cid, bytes, signal)
    const sizes = readSizes(cid, bytes)
    for (const link of links) {
      if (link.code === DAG_PB && (sizes?.get(dagKey(link)) ?? 0) <= MAX_LEAF_BYTES) possibleLeaves.add(link)
    }
    return links
  }
}

function readSizes(cid: CID, bytes: Uint8Array): ReadonlyMap<string, number> | undefined {
  try {
    return cid.code === DAG_PB ? declaredSizes(bytes) : undefined
  } catch {
    // Kubo accepts some blocks that this peer cannot decode.
    return undefined
  }
}
