/** One check of a DAG on a Kubo: reads and hashes its blocks, follows their links, and repairs the damaged ones. */
import { CidSet } from '@pinset/dag'
import {
  type CompleteCopy,
  MAX_DAMAGED_LISTED,
  type PinMode,
  type PinProgress,
  type VerifyOptions,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'

import type { KuboBlocks } from './kubo-blocks.ts'

export interface VerificationInit extends VerifyOptions {
  /** Called for each damaged or missing block, before its repair. */
  readonly onDamage: (block: CID) => void
  /** Give up after this many bytes or blocks. Then the DAG counts as incomplete. @default no limit */
  readonly budget?: { readonly bytes: number; readonly blocks: number } | undefined
  readonly onProgress?: ((progress: PinProgress) => void) | undefined
}

/** Single blocks and DAGs have their own limit, so that the leaves of one large file do not evict all DAGs. */
const MAX_REMEMBERED = 50_000
const BATCH_BLOCKS = 8
/** After one block was not found, the next thousand should not take hours. */
const REPAIR_AFTER_LOSS_MS = 1_000

/** The results of the latest checks, in memory. They let a check resume, and skip the blocks that pins share. */
export class CheckedDags {
  readonly #blocks = new Map<string, CompleteCopy>()
  readonly #dags = new Map<string, CompleteCopy>()

  get(cid: CID, mode: PinMode): CompleteCopy | undefined {
    const key = keyOf(cid, mode)
    return this.#dags.get(key) ?? this.#blocks.get(key)
  }

  set(cid: CID, mode: PinMode, copy: CompleteCopy, hasLinks: boolean): void {
    const key = keyOf(cid, mode)
    const map = hasLinks ? this.#dags : this.#blocks
    map.delete(key)
    map.set(key, copy)
    if (map.size > MAX_REMEMBERED) map.delete(map.keys().next().value as string)
  }

  clear(): void {
    this.#blocks.clear()
    this.#dags.clear()
  }
}

export class KuboVerification {
  blocks = 0
  repaired = 0
  readonly lost: CID[] = []
  readonly #kubo: KuboBlocks
  readonly #checked: CheckedDags
  readonly #init: VerificationInit
  readonly #startMs = performance.now()
  readonly #incomplete = new Set<string>()
  #bytes = 0
  #repairTimeoutMs: number

  /** @param init - with a `repairTimeoutMs` of 0, the check repairs nothing, and ends at the first lost block. */
  constructor(kubo: KuboBlocks, checked: CheckedDags, init: VerificationInit) {
    this.#kubo = kubo
    this.#checked = checked
    this.#init = init
    this.#repairTimeoutMs = init.repairTimeoutMs
  }

  /** The sum of these DAGs. Undefined if a block is lost. */
  async run(roots: readonly CID[], mode: PinMode): Promise<CompleteCopy | undefined> {
    const seen = new CidSet()
    const distinct = roots.filter((cid) => seen.add(cid))
    let sum: CompleteCopy | undefined = { bytes: 0, checkedMs: Infinity }
    for (let at = 0; at < distinct.length; at += BATCH_BLOCKS) {
      if (this.#hasGivenUp) return undefined
      const checkedMs = Date.now()
      const due: CID[] = []
      for (const cid of distinct.slice(at, at + BATCH_BLOCKS)) {
        const known = this.#fresh(cid, mode)
        if (known === undefined && !this.#incomplete.has(keyOf(cid, mode))) due.push(cid)
        else sum = add(sum, known)
      }
      const blocks = await Promise.all(due.map(async (cid) => ({ cid, block: await this.#read(cid, mode) })))
      await this.#throttle()
      for (const { cid, block } of blocks) {
        const copy = block && add({ bytes: block.bytes, checkedMs }, await this.run(block.links, mode))
        if (copy === undefined) this.#incomplete.add(keyOf(cid, mode))
        else this.#checked.set(cid, mode, copy, block?.links.length !== 0)
        sum = add(sum, copy)
      }
    }
    return sum
  }

  get #hasGivenUp(): boolean {
    const { budget, repairTimeoutMs } = this.#init
    if (repairTimeoutMs === 0 && this.lost.length > 0) return true
    return budget !== undefined && (this.#bytes > budget.bytes || this.blocks > budget.blocks)
  }

  /** A time in the future comes from a clock that was wrong. */
  #fresh(cid: CID, mode: PinMode): CompleteCopy | undefined {
    const known = this.#checked.get(cid, mode)
    return known && known.checkedMs > this.#init.sinceMs && known.checkedMs <= Date.now() ? known : undefined
  }

  async #read(
    cid: CID,
    mode: PinMode,
  ): Promise<{ readonly bytes: number; readonly links: readonly CID[] } | undefined> {
    const { signal, onProgress } = this.#init
    const stored = await this.#kubo.read(cid, signal)
    const bytes = typeof stored === 'string' ? await this.#repair(cid, stored) : stored
    this.blocks += 1
    if (bytes === undefined) return undefined
    this.#bytes += bytes.byteLength
    onProgress?.({ blocks: this.blocks, bytes: this.#bytes })
    return { bytes: bytes.byteLength, links: mode === 'direct' ? [] : await this.#kubo.links(cid, bytes, signal) }
  }

  async #repair(cid: CID, fault: 'missing' | 'corrupt'): Promise<Uint8Array | undefined> {
    const { signal, onDamage } = this.#init
    const timeoutMs = this.#repairTimeoutMs
    onDamage(cid)
    const bytes = timeoutMs === 0 ? undefined : await this.#kubo.repair(cid, fault, { timeoutMs, signal })
    if (bytes !== undefined) this.repaired += 1
    else {
      this.#repairTimeoutMs = Math.min(timeoutMs, REPAIR_AFTER_LOSS_MS)
      if (this.lost.length < MAX_DAMAGED_LISTED) this.lost.push(cid)
    }
    return bytes
  }

  async #throttle(): Promise<void> {
    const { maxBytesPerSecond = Infinity, signal } = this.#init
    signal?.throwIfAborted()
    const earlyMs = (this.#bytes / maxBytesPerSecond) * 1000 - (performance.now() - this.#startMs)
    if (earlyMs > 0) await delay(earlyMs, undefined, { signal })
  }
}

function add(a: CompleteCopy | undefined, b: CompleteCopy | undefined): CompleteCopy | undefined {
  if (a === undefined || b === undefined) return undefined
  return { bytes: Math.min(a.bytes + b.bytes, Number.MAX_SAFE_INTEGER), checkedMs: Math.min(a.checkedMs, b.checkedMs) }
}

function keyOf({ bytes }: CID, mode: PinMode): string {
  return mode.charAt(0) + Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1')
}
