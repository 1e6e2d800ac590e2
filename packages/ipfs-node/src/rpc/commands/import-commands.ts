/** Commands that store many blocks: `add`, `dag/import`, and `pinset/import`, which Kubo does not have. */
import { type Block, blockLinks, checkHash, isBlockOf, readCar, storedLinks } from '@pinset/dag'
import { type AddEntry, type AddOptions, CAR_TYPE, HASH_NAMES } from '@pinset/interface'
import { entryOfPart } from '@pinset/ipfs-connector'
import { buildTree } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import type { Transfer } from '../../blockstore/block-store.ts'
import { NodeError, toError } from '../../errors.ts'
import type { IpfsNode } from '../../node.ts'
import type { Call, Command } from '../command.ts'
import { uploadedParts } from '../uploaded-parts.ts'
import { emitted, value, values } from './responses.ts'

const MAX_MISSING = 1000

export function importCommands(node: IpfsNode): Record<string, Command> {
  return {
    add: {
      options: {
        'cid-version': 'int',
        'raw-leaves': 'bool',
        chunker: 'string',
        trickle: 'bool',
        hash: 'string',
        'max-file-links': 'int',
        'max-directory-links': 'int',
        'max-hamt-fanout': 'int',
        'preserve-mtime': 'bool',
        'preserve-mode': 'bool',
        'wrap-with-directory': 'bool',
        'empty-dirs': 'bool',
        pin: 'bool',
        'pin-name': 'string',
        progress: 'bool',
        'only-hash': 'bool',
        silent: 'bool',
      },
      run: (call) => values(emitted((emit) => withTransfer(node, (transfer) => add(node, transfer, call, emit)))),
    },
    // The body is multipart, or one CAR file.
    'dag/import': {
      options: { 'pin-roots': 'bool', 'local-only': 'bool', stats: 'bool' },
      run: (call) => values(emitted((emit) => withTransfer(node, (transfer) => importDag(node, transfer, call, emit)))),
    },
    // As `dag/import`, but pins the last block if it has links. Fetches nothing: `Missing` names a block that this pin lacks.
    'pinset/import': {
      options: { name: 'string' },
      run: async (call) => value(await withTransfer(node, (transfer) => importAndPin(node, transfer, call))),
    },
  }
}

async function withTransfer<Result>(
  { store }: IpfsNode,
  work: (transfer: Transfer) => Promise<Result>,
): Promise<Result> {
  const transfer = store.begin()
  try {
    return await work(transfer)
  } finally {
    transfer.end()
  }
}

async function add(node: IpfsNode, transfer: Transfer, call: Call, emit: (line: unknown) => void): Promise<void> {
  const { options, signal } = call
  const onlyHash = options.bool('only-hash', false)
  const put = ({ cid, bytes }: Block): Promise<void> | undefined => (onlyHash ? undefined : transfer.put(cid, bytes))
  const onProgress = (Name: string, Bytes: number): void => emit({ Name, Bytes })
  const addOptions = { ...addOptionsOf(call), signal, ...(options.bool('progress', false) && { onProgress }) }
  async function* entries(): AsyncGenerator<AddEntry> {
    let count = 0
    for await (const part of uploadedParts(call)) {
      count += 1
      yield await entryOfPart(part.fileName ?? '', part, part.content)
    }
    if (count === 0) throw new NodeError("file argument 'path' is required")
  }
  for await (const { path, cid, dagBytes, isRoot } of buildTree(entries(), addOptions, put)) {
    if (isRoot && !onlyHash) {
      await transfer.flush()
      await node.store.sync()
      if (options.bool('pin', true))
        await node.pins.add(cid, { isRecursive: true, name: options.string('pin-name', ''), signal })
    }
    if (!options.bool('silent', false)) emit({ Name: path, Hash: call.formatCid(cid), Size: String(dagBytes) })
  }
}

function addOptionsOf({ options }: Call): AddOptions {
  const hashName = options.string('hash', 'sha2-256')
  const hash = HASH_NAMES.find((name) => name === hashName)
  if (hash === undefined)
    throw new NodeError(`unrecognized multihash function: ${hashName}; use ${HASH_NAMES.join(', ')}`)
  const cidVersion = options.int('cid-version', hash === 'sha2-256' ? 0 : 1)
  if (cidVersion !== 0 && cidVersion !== 1) throw new NodeError(`unknown CID version: ${cidVersion}`)
  return {
    hash,
    cidVersion,
    rawLeaves: options.has('raw-leaves') ? options.bool('raw-leaves', false) : undefined,
    chunker: options.string('chunker', 'default'),
    layout: options.bool('trickle', false) ? 'trickle' : 'balanced',
    maxFileLinks: options.int('max-file-links', 0) || undefined,
    maxDirectoryLinks: options.int('max-directory-links', 0),
    maxHamtFanout: options.int('max-hamt-fanout', 0) || undefined,
    preserveMtime: options.bool('preserve-mtime', false),
    preserveMode: options.bool('preserve-mode', false),
    wrapWithDirectory: options.bool('wrap-with-directory', false),
    emptyDirectories: options.bool('empty-dirs', true),
  }
}

async function importDag(node: IpfsNode, transfer: Transfer, call: Call, emit: (line: unknown) => void): Promise<void> {
  const { options, signal } = call
  const isLocal = options.bool('local-only', false)
  const isPinned = options.bool('pin-roots', !isLocal)
  if (isLocal && isPinned) throw new NodeError('local-only pins nothing; leave out local-only or pin-roots')
  const { roots, Stats } = await storeCars(transfer, call)
  await node.store.sync()
  for (const cid of isPinned ? roots : []) {
    let PinErrorMsg = ''
    try {
      const missing = await findMissing(node, transfer, cid)
      if (missing !== undefined)
        throw new NodeError(`the content is incomplete: block ${missing.toString()} is missing`)
      await node.pins.add(cid, { isRecursive: true, name: '', signal })
    } catch (err) {
      PinErrorMsg = toError(err).message
    }
    emit({ Root: { Cid: { '/': cid.toString() }, PinErrorMsg } })
  }
  if (options.bool('stats', false)) emit({ Stats })
}

async function importAndPin(node: IpfsNode, transfer: Transfer, call: Call): Promise<unknown> {
  const { last, Stats } = await storeCars(transfer, call)
  if (last === undefined || blockLinks(last.cid, last.bytes).length === 0) {
    await node.store.sync()
    return { Stats }
  }
  const pin = { cid: last.cid, isRecursive: true, name: call.options.string('name', '') }
  // A read or a failed sync may find new damage in the meantime.
  for (;;) {
    call.signal.throwIfAborted()
    const missing = await findMissing(node, transfer, pin.cid)
    if (missing !== undefined) return { Missing: missing.toString() }
    const [copy] = await node.pins.addPresent([pin])
    if (copy !== undefined) return { Stats }
  }
}

async function storeCars(
  transfer: Transfer,
  call: Call,
): Promise<{ readonly roots: readonly CID[]; readonly last: Block | undefined; readonly Stats: unknown }> {
  const roots = new Map<string, CID>()
  const Stats = { BlockCount: 0, BlockBytesCount: 0 }
  let last: Block | undefined
  // After an error, the client still gets its response over this connection.
  const body = { [Symbol.asyncIterator]: () => call.body.iterator({ destroyOnReturn: false }) }
  for await (const { content } of call.contentType.startsWith(CAR_TYPE) ? [{ content: body }] : uploadedParts(call)) {
    const car = await readCar(content)
    for (const root of car.roots) roots.set(root.toString(), root)
    for await (last of car.blocks) {
      const { cid, bytes } = last
      call.signal.throwIfAborted()
      checkHash(cid)
      if (!isBlockOf(cid, bytes)) throw new NodeError(`block ${cid.toString()} in the archive is damaged`)
      await transfer.put(cid, bytes)
      Stats.BlockCount += 1
      Stats.BlockBytesCount += bytes.byteLength
    }
  }
  await transfer.flush()
  return { roots: [...roots.values()], last, Stats }
}

/** A block of the DAG that the store lacks. @throws {Error} when a block cannot be decoded. */
async function findMissing({ store }: IpfsNode, transfer: Transfer, root: CID): Promise<CID | undefined> {
  for (;;) {
    const unusable = store.index.missing(root, MAX_MISSING)
    if (unusable.length === 0) return undefined
    // The index may know the bytes only with another codec.
    for (const cid of unusable) {
      checkHash(cid)
      const bytes = await store.get(cid)
      if (bytes === undefined) return cid
      storedLinks(cid, bytes)
      await transfer.put(cid, bytes)
    }
    await transfer.flush()
  }
}
