/** The calls that read and store blocks. */
import {
  checkHash,
  findEmptyBlock,
  IDENTITY,
  isBlockOf,
  isLeaf,
  readCar,
  storedLinks,
  writeBlockStream,
} from '@pinset/dag'
import { type ImportStats, IncompleteDagError, InvalidRequestError } from '@pinset/interface'
import { type CallRequest, type FileRange, incompleteDag } from '@pinset/ipfs-connector'
import { splitList } from '@pinset/model'
import { allocate, LARGE_BYTES, release } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { Session } from '../bitswap/wants.ts'
import type { BlockProvenance } from '../blockstore/block-index.ts'
import type { BlockStore, Transfer } from '../blockstore/block-store.ts'
import type { Location } from '../blockstore/pack-files.ts'
import type { IpfsNode } from '../node.ts'
import type { Call, Handlers } from './call-server.ts'

const MAX_MISSING = 1000
/** For a smaller block, a second read of the pack would cost about as much as it saves. */
const MIN_DIRECT_BYTES = 128 << 10
/** A function cannot take any number of arguments. */
const ROOTS_PER_TRANSFER = 10_000

/**
 * The leases of uploads. They are only in memory, because the node deletes nothing after a start until the peer has
 * made its pins.
 */
export class Leases {
  readonly #node: IpfsNode
  readonly #transfersByLease = new Map<string, readonly Transfer[]>()

  constructor(node: IpfsNode) {
    this.#node = node
  }

  add(lease: string, roots: readonly CID[]): void {
    const transfers = splitList(roots, ROOTS_PER_TRANSFER).map((part) => this.#node.store.begin(...part))
    if (roots.length > 0) this.#transfersByLease.set(lease, transfers)
  }

  release(lease: string): void {
    for (const transfer of this.#transfersByLease.get(lease) ?? []) transfer[Symbol.dispose]()
    if (this.#transfersByLease.delete(lease)) this.#node.garbage.pinRemoved()
  }

  releaseAll(): void {
    for (const lease of this.#transfersByLease.keys()) this.release(lease)
  }
}

export function createBlockHandlers(
  node: IpfsNode,
  leases: Leases,
): Handlers<'has' | 'checkBlocks' | 'readBlocks' | 'importBlocks' | 'release'> {
  const { store } = node
  return {
    has: ({ cids, blocks }) => cids.map((cid) => (blocks ? store.size(cid) !== undefined : store.isComplete(cid))),
    checkBlocks: ({ cids, sinceMs }) => store.checkBlocks(cids, sinceMs),
    async readBlocks(request, call) {
      const ranges = request.mode === 'direct' ? await findLargeBlocks(store, request.cids) : undefined
      if (ranges === undefined) await sendBlocks(node, request, call)
      return ranges
    },
    release(request) {
      for (const lease of request.leases) leases.release(lease)
    },
    async importBlocks({ lease, expectedBytes, isForeign = false, mayReclaim = true }, call) {
      // The upload may wait for space, and a collection takes longer in a larger store.
      call.report(() => (node.garbage.isCollecting ? {} : undefined))
      if (expectedBytes !== undefined) await store.space.admitUpload(expectedBytes)

      using transfer = store.begin()
      if (expectedBytes !== undefined) transfer.expect(expectedBytes)
      if (!mayReclaim) transfer.makeTentative()

      try {
        let roots: readonly CID[] = []
        const car = call.read((found) => {
          roots = found
        })
        const stats = await storeCar(store, transfer, car, isForeign ? 'foreign' : 'uploaded')
        leases.add(lease, roots)
        // A read or a failed sync may find new damage in the meantime.
        do {
          for (const root of roots) await checkComplete(store, transfer, root, call.signal)
          await store.sync()
          // Until this commit, a failed change of somebody else would undo the rows of this upload.
          store.db.transaction(() => {})
          call.signal.throwIfAborted()
        } while (!roots.every((root) => store.isComplete(root)))

        if (roots.length === 0) transfer.keepAsPart()
        return stats
      } catch (err) {
        // Other members or a later request may have the missing blocks.
        if (err instanceof IncompleteDagError) transfer.keepAsPart()
        leases.release(lease)
        throw err
      }
    },
  }
}

/** Undefined unless all blocks are in packs, and the first one is large. So small files pay for only one lookup. */
async function findLargeBlocks(store: BlockStore, cids: readonly CID[]): Promise<FileRange[] | undefined> {
  const locations: Location[] = []
  for (const { multihash } of cids) {
    const location = multihash.code === IDENTITY ? undefined : store.index.location(multihash.bytes)
    if (location === undefined) return undefined
    if (locations.length === 0 && location.length < MIN_DIRECT_BYTES) return undefined
    locations.push(location)
  }

  return await store.disk.fileRanges(locations)
}

/** Fetched blocks are safe from garbage collection until the call ends. */
async function sendBlocks(node: IpfsNode, request: CallRequest<'readBlocks'>, call: Call): Promise<void> {
  const { store, bitswap } = node
  const { cids, waitMs, offline, onlyMembers, mode } = request
  using transfer = beginRead(store)
  const session = new Session(onlyMembers ? 'upload' : undefined)

  // The signal ends only the wait for other nodes, so a slow disk does not look like a missing block.
  const read = async (cid: CID, signal: AbortSignal): Promise<Uint8Array | undefined> => {
    const size = store.size(cid)
    const bytes =
      size === undefined ? undefined : await store.readUnchecked(cid, size < LARGE_BYTES ? undefined : allocate(size))
    if (bytes !== undefined && (mode !== 'checked' || isBlockOf(cid, bytes))) return bytes

    // This read records the damage.
    const stored = await store.get(cid)
    if (stored !== undefined || offline) return stored
    return await bitswap.get(cid, { transfer, session, signal })
  }

  for await (const chunk of writeBlockStream(cids, read, { waitMs, signal: call.signal })) await call.write(chunk)
}

/**
 * A read never makes the disk almost full, because this would end other leases. Only blocks with links may use the rest
 * of the free space: they show that the blocks below them are public.
 */
function beginRead(store: BlockStore): Transfer {
  const transfer = store.begin()
  transfer.makeOptional()

  let bytesUntilAlmostFull: Promise<number> | undefined
  let fetchedBytes = 0
  const put: Transfer['put'] = async (cid, bytes) => {
    bytesUntilAlmostFull ??= store.space.bytesUntilAlmostFull().catch(() => 0)
    fetchedBytes += bytes.byteLength
    if (!isLeaf(cid, bytes) || fetchedBytes <= (await bytesUntilAlmostFull)) await transfer.put(cid, bytes)
  }
  return { ...transfer, put }
}

async function storeCar(
  store: BlockStore,
  transfer: Transfer,
  car: AsyncIterable<Uint8Array>,
  provenance: BlockProvenance,
): Promise<ImportStats> {
  const stats = { blocks: 0, blockBytes: 0 }
  for await (const { cid, bytes } of (await readCar(car)).blocks) {
    checkHash(cid)
    if (!isBlockOf(cid, bytes)) {
      throw new InvalidRequestError(
        `the CAR file is damaged; create it again. Block ${cid.toString()} has another hash`,
      )
    }

    stats.blocks += 1
    stats.blockBytes += bytes.byteLength
    // `put` replaces a stored block only if its damage is known.
    if (store.size(cid) !== undefined) await store.checkBlocks([cid])
    await transfer.put(cid, bytes, provenance)
    if (bytes.byteLength < LARGE_BYTES) continue

    transfer.flush().then(
      () => release(bytes),
      () => {}, // the next call throws the same error
    )
  }
  await transfer.flush()
  return stats
}

/**
 * Fetches nothing.
 *
 * @throws {IncompleteDagError} when the store lacks a block.
 * @throws {Error} when a block cannot be decoded.
 */
async function checkComplete(store: BlockStore, transfer: Transfer, root: CID, signal: AbortSignal): Promise<void> {
  while (!store.isComplete(root)) {
    signal.throwIfAborted()
    const unusable = store.index.missing(root, MAX_MISSING)
    if (unusable.length === 0) {
      store.db.discard(new Error(`${root.toString()} counts as incomplete, but no block is missing`))
    }

    // The index may know the bytes only with another codec.
    for (const cid of unusable) {
      checkHash(cid)
      const bytes = (await store.get(cid)) ?? findEmptyBlock(cid)
      if (bytes === undefined) throw incompleteDag(cid.toString())
      storedLinks(cid, bytes)
      await transfer.put(cid, bytes)
    }
    await transfer.flush()
  }
}
