/**
 * Sends blocks to the IPFS node, and protects their roots with a temporary pin.
 *
 * The pin is on a new *wrapper* block that links to the roots. Nobody else has this block, so a pin of the same content keeps its name.
 */
import { type Block, carHeader, carSection, cidOf } from '@pinset/dag'
import {
  type AddEntry,
  CAR_TYPE,
  IncompleteDagError,
  type ImportStats,
  InvalidRequestError,
  IpfsError,
} from '@pinset/interface'
import { encodeUpload } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import type { RpcClient } from '../rpc-client.ts'

/** Kubo sends nothing while it reads a DAG. */
const READ_DAG_MS = 3_600_000
/** More roots get a chain of wrappers, so that no block is too large. */
const ROOTS_PER_WRAPPER = 10_000

export interface Import {
  /** CAR sections, without a header. */
  readonly sections: AsyncIterable<Uint8Array>
  /** Read after the last section. */
  readonly roots: () => readonly CID[]
  /** The sections have all blocks of the roots. */
  readonly isComplete: boolean
  readonly pinName: string
  readonly idleTimeoutMs: number
  readonly signal: AbortSignal
}

export interface Imported extends ImportStats {
  /** The block with the temporary pin. Undefined if there are no roots. */
  readonly wrapper: CID | undefined
}

interface ImportLine {
  readonly Root?: { readonly PinErrorMsg: string }
  readonly Stats?: { readonly BlockCount: number; readonly BlockBytesCount: number }
  /** Only from the built-in node. */
  readonly Missing?: string
}

/** The built-in node stores, checks and pins in one call. @throws {IncompleteDagError} */
export async function importToBuiltIn(rpc: RpcClient, upload: Import): Promise<Imported> {
  const { pinName, idleTimeoutMs, signal } = upload
  let wrappers: readonly Block[] = []
  async function* bytes(): AsyncGenerator<Uint8Array> {
    yield* withoutRoots(upload.sections)
    // The node pins the last block if it has links.
    const roots = upload.roots()
    wrappers = roots.length === 0 ? [jsonBlock([])] : wrappersOf(roots)
    yield* wrappers.flatMap((block) => carSection(block))
  }
  const body = { contentType: CAR_TYPE, bytes: bytes() }
  const stats = await statsOf(
    rpc,
    rpc.values('pinset/import', { query: { name: pinName }, body, idleTimeoutMs, signal }),
  )
  return { ...without(wrappers, stats), wrapper: upload.roots().length === 0 ? undefined : wrappers.at(-1)?.cid }
}

/**
 * With `pin-roots`, Kubo delays garbage collection until it has pinned the wrapper. But it would wait for a missing block without a limit. So a DAG
 * that may be incomplete is checked first. If a collection takes its blocks meanwhile, the upload fails.
 *
 * @throws {IncompleteDagError}
 */
export async function importToKubo(rpc: RpcClient, upload: Import): Promise<Imported> {
  const { pinName, isComplete, idleTimeoutMs, signal } = upload
  let wrappers: readonly Block[] = []
  async function* wrapperFile(root: CID): AsyncGenerator<Uint8Array> {
    yield* [carHeader([root]), ...wrappers.flatMap((block) => carSection(block))]
  }
  async function* files(): AsyncGenerator<AddEntry> {
    yield { path: 'blocks.car', content: withoutRoots(upload.sections) }
    wrappers = wrappersOf(upload.roots())
    const last = wrappers.at(-1)
    if (last !== undefined) yield { path: 'wrapper.car', content: wrapperFile(last.cid) }
  }
  const boundary = randomUUID()
  const lines = rpc.values<ImportLine>('dag/import', {
    query: { 'pin-roots': isComplete, stats: true },
    body: { contentType: `multipart/form-data; boundary=${boundary}`, bytes: encodeUpload(files(), boundary) },
    idleTimeoutMs,
    idleAfterBodyMs: isComplete ? READ_DAG_MS : idleTimeoutMs,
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
  return { ...without(wrappers, stats), wrapper }
}

/** Without `offline`, Kubo would wait for a missing block. @throws {IncompleteDagError} */
async function callOffline(
  rpc: RpcClient,
  command: string,
  query: Readonly<Record<string, string | boolean>>,
  signal: AbortSignal,
): Promise<void> {
  try {
    await rpc.value(command, { query: { ...query, offline: true }, idleTimeoutMs: READ_DAG_MS, signal })
  } catch (err) {
    const [, missing] = (err instanceof IpfsError && /could not find (\w+)/.exec(err.message)) || []
    throw missing === undefined ? err : incomplete(missing)
  }
}

async function statsOf(rpc: RpcClient, lines: AsyncIterable<ImportLine>): Promise<ImportStats> {
  let stats: ImportStats | undefined
  try {
    for await (const { Root, Stats, Missing } of lines) {
      if (Missing !== undefined) throw incomplete(Missing)
      if (Root?.PinErrorMsg) throw new IpfsError(`The IPFS node cannot pin the content: ${Root.PinErrorMsg}`)
      if (Stats !== undefined) stats = { blocks: Stats.BlockCount, blockBytes: Stats.BlockBytesCount }
    }
  } catch (cause) {
    const isBadBlock =
      cause instanceof IpfsError && /in the archive is damaged|mismatch in content integrity/.test(cause.message)
    throw isBadBlock
      ? new InvalidRequestError(`the CAR file is damaged; create it again. ${cause.message}`, { cause })
      : cause
  }
  if (stats === undefined) throw rpc.incomplete('dag/import')
  return stats
}

function incomplete(missing: string): IncompleteDagError {
  return new IncompleteDagError(
    `the content is incomplete: block ${missing} is missing. The other blocks are stored but not pinned; add a CAR file with the missing blocks and the same root`,
  )
}

async function* withoutRoots(sections: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield carHeader([])
  yield* sections
}

/** The last wrapper leads to all roots. */
function wrappersOf(roots: readonly CID[]): Block[] {
  const wrappers: Block[] = []
  for (let at = 0; at < roots.length; at += ROOTS_PER_WRAPPER) {
    const links = [...roots.slice(at, at + ROOTS_PER_WRAPPER), ...wrappers.slice(-1).map(({ cid }) => cid)]
    wrappers.push(jsonBlock([...links.map((cid) => ({ '/': cid.toString() })), randomUUID()]))
  }
  return wrappers
}

function jsonBlock(value: unknown): Block {
  const bytes = Buffer.from(JSON.stringify(value))
  return { cid: cidOf(bytes, 'dag-json', 'sha2-256', 1), bytes }
}

function without(wrappers: readonly Block[], { blocks, blockBytes }: ImportStats): ImportStats {
  return {
    blocks: blocks - wrappers.length,
    blockBytes: wrappers.reduce((rest, { bytes }) => rest - bytes.length, blockBytes),
  }
}
