/**
 * Sends blocks to a Kubo, and protects their roots with a lease.
 *
 * The lease is a pin on a new _wrapper_ block that links to the roots. Nobody else has this block, so a pin of the same
 * content keeps its name. A part of an upload has no complete DAG, so its lease links to each block as a raw block.
 */
import { carHeader } from '@pinset/dag'
import {
  type AddEntry,
  type ImportStats,
  InvalidRequestError,
  IpfsError,
  type Lease,
  type ImportedBlocks,
  type BlockImport,
} from '@pinset/interface'
import { encodeUpload } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import { incompleteDag } from '../errors.ts'
import { findMissingBlock, repeatWithEmptyBlocks } from './kubo-empty-blocks.ts'
import { HAS_WRONG_HASH } from './kubo-error-texts.ts'
import type { KuboLeases } from './kubo-leases.ts'
import type { KuboPins } from './kubo-pins.ts'
import { KuboError, type RpcCall, type RpcClient } from './rpc-client.ts'
import { wrapBlocks, Wrappers } from './wrappers.ts'

export interface KuboUploadsComponents {
  readonly rpc: RpcClient
  readonly pins: KuboPins
  readonly leases: KuboLeases
  readonly stallMs: number
}

interface ImportLine {
  readonly Root?: { readonly PinErrorMsg: string }
  readonly Stats?: { readonly BlockCount: number; readonly BlockBytesCount: number }
}

/**
 * Stores the blocks, and returns their number, their size and the lease of their roots.
 *
 * With `pin-roots`, Kubo delays garbage collection until it has pinned the wrapper. But it would wait for a missing
 * block without a limit. So a DAG that may be incomplete is checked first.
 *
 * @param onPartLease - see `IpfsAddOptions.onPartLease`.
 * @throws {IncompleteDagError} when a block is missing, or a collection has deleted it meanwhile.
 * @throws {InvalidRequestError} when a block does not match its hash.
 */
export async function importToKubo(
  components: KuboUploadsComponents,
  upload: BlockImport,
  onPartLease?: (lease: Lease) => void,
): Promise<ImportedBlocks> {
  const { rpc, pins, leases, stallMs: idleTimeoutMs } = components
  const { isComplete, signal } = upload
  const pinName = pins.leaseName()

  const pinsAtOnce = isComplete || onPartLease !== undefined
  const [ofBlocks, ofRoots] = [new Wrappers(), new Wrappers()]
  const isPart = (): boolean => !isComplete || upload.roots().length === 0

  async function* files(): AsyncGenerator<AddEntry> {
    const sections = onPartLease === undefined ? upload.sections : wrapBlocks(upload.sections, ofBlocks)
    yield { path: 'blocks.car', content: carFile([], sections) }

    ofRoots.add(upload.roots())
    const wrappers = [...ofRoots.flush(), ...(isPart() ? ofBlocks.flush() : [])]
    const pinned = (isPart() ? ofBlocks : ofRoots).last
    if (wrappers.length > 0 || pinned !== undefined) {
      yield { path: 'wrapper.car', content: carFile(pinned === undefined ? [] : [pinned], wrappers) }
    }
  }

  const boundary = randomUUID()
  const lines = rpc.values<ImportLine>('dag/import', {
    query: { 'pin-roots': pinsAtOnce, stats: true },
    body: { contentType: `multipart/form-data; boundary=${boundary}`, bytes: encodeUpload(files(), boundary) },
    idleTimeoutMs,
    worksSilently: pinsAtOnce,
    signal,
  })
  const stats = await statsOf(rpc, lines)

  // The pin of `dag/import` has no name, so nobody would remove it.
  const lease = async (wrapper: CID, roots: readonly CID[]): Promise<Lease> => {
    await callOffline(rpc, 'pin/add', { arg: wrapper.toString(), name: pinName }, signal)
    return leases.add(wrapper, roots)
  }
  if (isPart() && ofBlocks.last !== undefined) onPartLease?.(await lease(ofBlocks.last, []))
  if (!isComplete && ofRoots.last !== undefined) {
    await callOffline(rpc, 'dag/stat', { arg: ofRoots.last.toString(), progress: false }, signal)
  }

  return {
    blocks: stats.blocks - ofBlocks.blocks - ofRoots.blocks,
    blockBytes: stats.blockBytes - ofBlocks.bytes - ofRoots.bytes,
    lease: ofRoots.last && (await lease(ofRoots.last, upload.roots())),
  }
}

/**
 * Without `offline`, Kubo would wait for a missing block.
 *
 * @throws {IncompleteDagError} when Kubo lacks a block.
 */
async function callOffline(
  rpc: RpcClient,
  command: string,
  query: RpcCall['query'],
  signal: AbortSignal,
): Promise<void> {
  const call = { query: { ...query, offline: true }, worksSilently: true, signal }
  try {
    await repeatWithEmptyBlocks(rpc, () => rpc.value(command, call), signal)
  } catch (err) {
    const missing = findMissingBlock(err)
    throw missing === undefined ? err : incompleteDag(missing)
  }
}

async function statsOf(rpc: RpcClient, lines: AsyncIterable<ImportLine>): Promise<ImportStats> {
  let stats: ImportStats | undefined
  try {
    for await (const { Root, Stats } of lines) {
      if (Root?.PinErrorMsg) throw new IpfsError(`The IPFS node cannot pin the content: ${Root.PinErrorMsg}`)
      if (Stats !== undefined) stats = { blocks: Stats.BlockCount, blockBytes: Stats.BlockBytesCount }
    }
  } catch (cause) {
    const isBadBlock = cause instanceof KuboError && HAS_WRONG_HASH.test(cause.message)
    throw isBadBlock
      ? new InvalidRequestError(`the CAR file is damaged; create it again. ${cause.message}`, { cause })
      : cause
  }

  if (stats === undefined) throw rpc.incomplete('dag/import')
  return stats
}

async function* carFile(roots: CID[], sections: AsyncIterable<Uint8Array> | Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield carHeader(roots)
  yield* sections
}
