/**
 * Sends blocks to a Kubo, and protects their roots with a lease.
 *
 * The lease is a pin on a new _wrapper_ block that links to the roots. Nobody else has this block, so a pin of the same
 * content keeps its name.
 */
import { type Block, carHeader, carSection, cidOf, RAW } from '@pinset/dag'
import {
  type AbortOptions,
  type AddEntry,
  type ImportStats,
  InvalidRequestError,
  IpfsError,
  type Lease,
  type ImportedBlocks,
  type BlockImport,
} from '@pinset/interface'
import { encodeUpload } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'
import { Readable } from 'node:stream'

import { importAndLease } from '../content/uploads.ts'
import { incompleteDag } from '../errors.ts'
import { findMissingBlock, repeatWithEmptyBlocks } from './kubo-empty-blocks.ts'
import type { KuboLeases } from './kubo-leases.ts'
import type { KuboPins } from './kubo-pins.ts'
import { KuboError, type RpcCall, type RpcClient } from './rpc-client.ts'

/** More roots get a chain of wrappers, so that no block is too large. */
const ROOTS_PER_WRAPPER = 10_000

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
 * @param options.isOneBlock - Kubo has no DAG to read, so a long silence means that the block is lost.
 * @throws {IncompleteDagError} when a block is missing, or a collection has deleted it meanwhile.
 * @throws {InvalidRequestError} when a block does not match its hash.
 */
export async function importToKubo(
  components: KuboUploadsComponents,
  upload: BlockImport,
  { isOneBlock = false } = {},
): Promise<ImportedBlocks> {
  const { rpc, pins, leases, stallMs: idleTimeoutMs } = components
  const { isComplete, signal } = upload
  const pinName = pins.leaseName()

  let wrappers: readonly Block[] = []
  async function* files(): AsyncGenerator<AddEntry> {
    yield { path: 'blocks.car', content: carFile([], upload.sections) }
    wrappers = wrappersOf(upload.roots())
    const last = wrappers.at(-1)
    const sections = wrappers.flatMap((block) => carSection(block))
    if (last !== undefined) yield { path: 'wrapper.car', content: carFile([last.cid], sections) }
  }

  const boundary = randomUUID()
  const lines = rpc.values<ImportLine>('dag/import', {
    query: { 'pin-roots': isComplete, stats: true },
    body: { contentType: `multipart/form-data; boundary=${boundary}`, bytes: encodeUpload(files(), boundary) },
    idleTimeoutMs,
    worksSilently: isComplete && !isOneBlock,
    signal,
  })
  const stats = await statsOf(rpc, lines)

  const wrapper = wrappers.at(-1)?.cid
  if (wrapper !== undefined) {
    const arg = wrapper.toString()
    if (!isComplete) await callOffline(rpc, 'dag/stat', { arg, progress: false }, signal)
    // The pin of `dag/import` has no name, so nobody would remove it.
    await callOffline(rpc, 'pin/add', { arg, name: pinName }, signal)
  }

  const blockBytes = wrappers.reduce((rest, { bytes }) => rest - bytes.length, stats.blockBytes)
  return { blocks: stats.blocks - wrappers.length, blockBytes, lease: wrapper && leases.add(wrapper, upload.roots()) }
}

/**
 * Runs `work` while a lease protects the first block of a CID, but not its links. Another pin must keep this block
 * until then.
 */
export async function protectBlock(
  components: KuboUploadsComponents,
  cid: CID,
  work: () => Promise<void>,
  { signal = new AbortController().signal }: AbortOptions,
): Promise<void> {
  let lease: Lease | undefined
  const roots = (): CID[] => [CID.createV1(RAW, cid.multihash)]
  await importAndLease(
    (upload) => importToKubo(components, upload, { isOneBlock: true }),
    { sections: Readable.from([]), roots, isComplete: true, signal },
    (each) => {
      lease = each
    },
  )

  try {
    await work()
  } catch (err) {
    lease?.abandon() // the block may have no other pin now
    throw err
  }
  await lease?.release()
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
    const isBadBlock = cause instanceof KuboError && /mismatch in content integrity/.test(cause.message)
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

/** The last wrapper leads to all roots. */
function wrappersOf(roots: readonly CID[]): Block[] {
  const wrappers: Block[] = []
  for (let at = 0; at < roots.length; at += ROOTS_PER_WRAPPER) {
    const links = [...roots.slice(at, at + ROOTS_PER_WRAPPER), ...wrappers.slice(-1).map(({ cid }) => cid)]
    const bytes = Buffer.from(JSON.stringify([...links.map((cid) => ({ '/': cid.toString() })), randomUUID()]))
    wrappers.push({ cid: cidOf(bytes, 'dag-json', 'sha2-256', 1), bytes })
  }
  return wrappers
}
