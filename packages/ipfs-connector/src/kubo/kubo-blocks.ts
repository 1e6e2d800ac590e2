/**
 * Reads single blocks of a Kubo and checks their hashes, because Kubo sends what is on its disk.
 *
 * Kubo neither deletes nor overwrites a pinned block, except in `repo/verify`. That call reads the whole repository.
 */
import {
  type Block,
  checkHash,
  DagFrontier,
  findEmptyBlock,
  isBlockOf,
  RAW,
  storedLinks,
  writeBlockStream,
} from '@pinset/dag'
import {
  type DagStat,
  type HasOptions,
  messageOf,
  type PinMode,
  type StatOptions,
  type WantedPin,
} from '@pinset/interface'
import { parseCid, splitList } from '@pinset/model'
import { CID } from 'multiformats/cid'
import pLimit from 'p-limit'
import { raceSignal } from 'race-signal'

import { readDeclaredBytes, type SourceOptions } from '../content/node-content.ts'
import { supplyEmptyBlock } from './kubo-empty-blocks.ts'
import {
  HAS_NAN,
  IS_CORRUPT,
  IS_MISSING,
  IS_REFUSED,
  IS_TEMPORARY,
  IS_VERIFY_COMPLETE,
  MISSING_CID,
} from './kubo-error-texts.ts'
import { KuboError, type RpcClient } from './rpc-client.ts'

/** The bytes of a sound block, or why there are none. */
export type BlockRead = Uint8Array | 'missing' | 'corrupt'

interface DagStats {
  readonly DagStats?: readonly { readonly Cid: string; readonly Size?: number }[]
}

/** An error may quote a block. Its cause is at its end. */
const MAX_MATCHED_CHARACTERS = 8192
/** If `repo/verify` has left a corrupt block, wait this many times its duration before the next call. */
const PURGE_PAUSE = 10
/** Kubo needs one call for each CID. */
export const PARALLEL_CALLS = 8
/** The URL stays within the 8 kB that nginx accepts by default. */
const CIDS_PER_CALL = 64

export class KuboBlocks {
  readonly #rpc: RpcClient
  #purging: Promise<void> | undefined
  #purgeMs = 0
  #pausedUntilMs = 0

  constructor(rpc: RpcClient) {
    this.#rpc = rpc
  }

  /**
   * Returns the checked bytes of a block, or why there are none. By default, it never asks other nodes.
   *
   * @throws {IpfsError} when Kubo fails for a reason that says nothing about the block.
   */
  async read(cid: CID, signal: AbortSignal | undefined, { offline = true } = {}): Promise<BlockRead> {
    const call = { query: { arg: cid.toString(), offline }, worksSilently: !offline, signal }
    try {
      const bytes = Buffer.concat(await Array.fromAsync(this.#rpc.bytes('block/get', call)))
      return isBlockOf(cid, bytes) || !canHash(cid) ? bytes : 'corrupt'
    } catch (err) {
      if (IS_REFUSED.test(messageOf(err))) return 'missing'
      if (IS_MISSING.test(messageOf(err))) return (await supplyEmptyBlock(this.#rpc, cid, signal)) ?? 'missing'
      if (IS_CORRUPT.test(messageOf(err))) return 'corrupt'
      throw err
    }
  }

  /** A block stream. Unless it is offline, Kubo fetches the missing blocks. */
  stream(cids: readonly CID[], options: SourceOptions): AsyncIterable<Uint8Array> {
    const { offline, idleTimeoutMs, onDamaged } = options
    const read = async (cid: CID, signal: AbortSignal): Promise<Uint8Array | undefined> => {
      const chunks: Uint8Array[] = []
      const call = { query: { arg: cid.toString(), offline }, idleTimeoutMs, signal }
      try {
        for await (const chunk of this.#rpc.bytes('block/get', call)) chunks.push(chunk)
      } catch (err) {
        if (!(err instanceof KuboError)) throw err
        if (offline && IS_MISSING.test(err.message)) return undefined
      }

      const block = Buffer.concat(chunks)
      if (isBlockOf(cid, block)) return block
      onDamaged?.(cid)
      return undefined
    }
    return writeBlockStream(cids, read, options)
  }

  /** See `IpfsContent.has`. Kubo reads all blocks of a DAG, because even a pinned DAG may lack some. */
  async has(cids: readonly CID[], { blocks = false, signal }: HasOptions): Promise<readonly boolean[]> {
    return await pLimit(PARALLEL_CALLS).map(cids, async (cid) => {
      const query = { arg: cid.toString(), offline: true }
      try {
        await (blocks
          ? this.#rpc.value('block/stat', { query, signal })
          : this.#rpc.value('dag/stat', { query: { ...query, progress: false }, worksSilently: true, signal }))
        return true
      } catch (err) {
        // Kubo cannot find or decode a block.
        if (err instanceof KuboError) return false
        throw err
      }
    })
  }

  /** See `IpfsCopies.stat`. */
  async stat(cid: CID, { needs = 'root', signal }: StatOptions): Promise<DagStat> {
    // An upload asks about many large leaves, so their bytes stay in Kubo.
    if (cid.code === RAW && findEmptyBlock(cid) === undefined) {
      const call = { query: { arg: cid.toString(), offline: true }, signal }
      const found = await this.#rpc.value<{ readonly Size: number }>('block/stat', call).catch(missingIfRefused)
      return found === 'missing' ? { has: 'nothing' } : { has: 'all', estimatedBytes: found.Size, bytes: found.Size }
    }

    const block = await this.read(cid, signal).catch(missingIfRefused)
    if (typeof block === 'string') return { has: 'nothing' }

    const bytes = needs === 'completeness' || needs === 'size' ? await this.size(cid, 'recursive', signal) : undefined
    return { has: bytes === undefined ? 'root' : 'all', estimatedBytes: await readDeclaredBytes(cid, block), bytes }
  }

  /**
   * Leaves out the blocks that Kubo reports as missing. Unlike `block/stat`, `refs` takes many CIDs, and goes on after
   * an error.
   */
  async withoutMissing(cids: readonly CID[], signal: AbortSignal | undefined): Promise<readonly CID[]> {
    // Kubo finds a block by its hash. As a raw block, it has no links to list.
    const asked = cids.map(({ multihash }) => CID.createV1(RAW, multihash).toString())
    const missing = new Set<string | undefined>()

    for (const batch of splitList(asked, CIDS_PER_CALL)) {
      const call = { query: { arg: batch, offline: true }, signal }
      try {
        for await (const { Err } of this.#rpc.values<{ readonly Err: string }>('refs', call)) {
          missing.add(MISSING_CID.exec(Err)?.[1])
        }
      } catch (err) {
        // A denylist can fail the whole call. These blocks stay in the result.
        if (!(err instanceof KuboError)) throw err
      }
    }
    return cids.filter((_, at) => !missing.has(asked[at]))
  }

  /** The sizes of stored raw blocks, by CID, with one call for many. A call that fails gives no sizes. */
  async measureRaw(cids: readonly CID[], signal: AbortSignal | undefined): Promise<ReadonlyMap<string, number>> {
    const sizes = new Map<string, number>()
    for (const batch of splitList(cids, CIDS_PER_CALL)) {
      const query = { arg: batch.map(String), offline: true, progress: false }
      const found = await this.#rpc.value<DagStats>('dag/stat', { query, signal }).catch(missingIfRefused)
      if (found === 'missing') continue

      for (const { Cid, Size = 0 } of found.DagStats ?? []) sizes.set(Cid, Size)
    }
    return sizes
  }

  /** Whether the content itself keeps Kubo from pinning it offline. False if Kubo may succeed the next time. */
  async cannotPin({ cid, mode }: Omit<WantedPin, 'name'>, signal: AbortSignal | undefined): Promise<boolean> {
    const call = { query: { arg: cid.toString(), offline: true, progress: false }, worksSilently: true, signal }
    const fault = await this.#rpc.value('dag/stat', call).then(() => undefined, findFault)
    return fault === 'unusable' || (fault === 'incomplete' && mode === 'recursive')
  }

  /** Gets a block again from other nodes. Undefined if none has sent it in time. The pins stay. */
  async repair(
    cid: CID,
    fault: 'missing' | 'corrupt',
    { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal | undefined },
  ): Promise<Uint8Array | undefined> {
    if (fault === 'corrupt') {
      if (performance.now() < this.#pausedUntilMs) return undefined
      this.#purging ??= this.#purge().finally(() => {
        this.#purging = undefined
      })
      await raceSignal(this.#purging, signal)
    }

    const block = await this.fetch(cid, timeoutMs, signal)
    if (block === 'corrupt') this.#pausedUntilMs = performance.now() + this.#purgeMs * PURGE_PAUSE
    return typeof block === 'string' ? undefined : block
  }

  /** Like `read`, but Kubo asks other nodes for a missing block. Undefined if the block has not come in time. */
  async fetch(cid: CID, timeoutMs: number, signal: AbortSignal | undefined): Promise<BlockRead | undefined> {
    const timeout = AbortSignal.timeout(timeoutMs)
    try {
      return await this.read(cid, AbortSignal.any([timeout, ...(signal ? [signal] : [])]), { offline: false })
    } catch (err) {
      if (!timeout.aborted) throw err
    }

    // A read of Kubo 0.43 sometimes keeps waiting although its block has arrived.
    const stored = await this.read(cid, signal)
    return stored === 'missing' ? undefined : stored
  }

  /** The blocks that a block links to. Kubo decodes the codecs that Pinset does not know. */
  async links(cid: CID, bytes: Uint8Array, signal: AbortSignal | undefined): Promise<readonly CID[]> {
    try {
      return storedLinks(cid, bytes)
    } catch {
      const call = { query: { arg: cid.toString(), offline: true }, signal }
      const links: CID[] = []
      for await (const { Ref, Err } of this.#rpc.values<{ readonly Ref: string; readonly Err: string }>('refs', call)) {
        if (Err !== '') throw new KuboError(`The IPFS node says: ${Err}`)
        links.push(parseCid(Ref))
      }
      return links
    }
  }

  /**
   * The bytes of a stored block, or of the distinct blocks of its DAG. Undefined if a block is missing, corrupt or
   * unusable.
   */
  async size(cid: CID, mode: PinMode, signal: AbortSignal | undefined): Promise<number | undefined> {
    if (mode === 'direct') {
      const block = await this.read(cid, signal)
      return typeof block === 'string' ? undefined : block.byteLength
    }

    const call = { query: { arg: cid.toString(), offline: true, progress: true }, signal }
    let last: { readonly TotalSize?: number; readonly UniqueBlocks?: number } = {}
    try {
      for await (last of this.#rpc.values<typeof last>('dag/stat', call));
    } catch (err) {
      // Kubo divides by the size, and then cannot write the result as JSON.
      if (HAS_NAN.test(messageOf(err))) return 0
      if (findFault(err) !== undefined) return undefined
      throw err
    }

    // Only the last line has `UniqueBlocks`. A proxy may have dropped an error.
    return last.UniqueBlocks === undefined ? undefined : (last.TotalSize ?? 0)
  }

  /** The sound blocks that Kubo has of a pin, each once. Asks no other node. */
  async *stored({ cid: root, mode }: Omit<WantedPin, 'name'>, signal: AbortSignal | undefined): AsyncGenerator<Block> {
    const frontier = new DagFrontier(root)
    for (const cid of frontier) {
      const bytes = await this.read(cid, signal)
      if (typeof bytes === 'string') continue
      yield { cid, bytes }
      if (mode === 'direct') return

      const links = await this.links(cid, bytes, signal).catch((err: unknown) => {
        if (findFault(err) === undefined) throw err
        return [] // nobody can decode this block
      })
      frontier.add(links)
    }
  }

  /** Deletes all corrupt blocks, and tries briefly to fetch them. It has no signal, because it cannot resume. */
  async #purge(): Promise<void> {
    const startMs = performance.now()
    const call = { query: { heal: true, 'heal-timeout': '1s' } }
    try {
      for await (const _ of this.#rpc.bytes('repo/verify', call));
    } catch (err) {
      // Kubo ends with an error if it could not fetch some blocks.
      if (!IS_VERIFY_COMPLETE.test(messageOf(err))) throw err
    } finally {
      this.#purgeMs = performance.now() - startMs
    }
  }
}

/** What an error of `dag/stat` says about the DAG. `unusable`: Kubo refuses a CID, or cannot decode a block. */
function findFault(err: unknown): 'incomplete' | 'unusable' | undefined {
  if (!(err instanceof KuboError)) return undefined
  if (IS_MISSING.test(err.message) || IS_CORRUPT.test(err.message)) return 'incomplete'
  return IS_TEMPORARY.test(err.message.slice(-MAX_MATCHED_CHARACTERS)) ? undefined : 'unusable'
}

/** One block that Kubo cannot read must not fail the question about the others. */
function missingIfRefused(err: unknown): 'missing' {
  if (err instanceof KuboError) return 'missing'
  throw err
}

function canHash(cid: CID): boolean {
  try {
    checkHash(cid)
    return true
  } catch {
    return false
  }
}
