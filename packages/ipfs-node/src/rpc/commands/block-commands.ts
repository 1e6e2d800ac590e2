/** `block/*` and `dag/*`. */
import { exportDag, MAX_BLOCK_BYTES, type Codec, cidOf, codecOf } from '@pinset/dag'
import type { CID } from 'multiformats/cid'

import { NodeError, toError } from '../../errors.ts'
import type { IpfsNode } from '../../node.ts'
import { Reader } from '../../unixfs/reader.ts'
import type { Call, Command } from '../command.ts'
import { uploadedParts } from '../uploaded-parts.ts'
import { mapped, once, value, values } from './responses.ts'

const JSON_CODEC = 'dag-json'
const CID_ARGUMENT = { name: 'cid', count: 'one' } as const

export function blockCommands(node: IpfsNode): Record<string, Command> {
  return {
    'block/get': {
      argument: CID_ARGUMENT,
      options: { offline: 'bool' },
      run: async (call) => {
        const { bytes } = await getBlock(node, call)
        return { kind: 'bytes', type: 'application/vnd.ipld.raw', bytes: once(bytes) }
      },
    },
    'block/stat': {
      argument: CID_ARGUMENT,
      options: { offline: 'bool' },
      run: async (call) => {
        const { cid, bytes } = await getBlock(node, call)
        return value({ Key: cid.toString(), Size: bytes.byteLength })
      },
    },
    'block/put': {
      options: { 'cid-codec': 'string', mhtype: 'string', pin: 'bool' },
      fixed: { 'allow-big-block': 'false', mhlen: '-1' },
      run: (call) => {
        const codec = call.options.string('cid-codec', 'raw')
        const stored = putBlocks(node, call, call.options.string('mhtype', 'sha2-256'), (bytes) => ({ codec, bytes }))
        return values(mapped(stored, ({ cid, size }) => ({ Key: cid.toString(), Size: size })))
      },
    },
    'dag/get': {
      argument: { name: 'ref', count: 'one' },
      options: { 'output-codec': 'string' },
      run: async (call) => {
        const output = codecOf(call.options.string('output-codec', JSON_CODEC))
        const { cid, bytes } = await getBlock(node, call)
        return { kind: 'bytes', type: 'text/plain', bytes: once(convert(bytes, codecOf(cid.code), output)) }
      },
    },
    'dag/put': {
      options: { 'store-codec': 'string', 'input-codec': 'string', hash: 'string', pin: 'bool' },
      fixed: { 'allow-big-block': 'false' },
      run: (call) => {
        const input = codecOf(call.options.string('input-codec', JSON_CODEC))
        const store = codecOf(call.options.string('store-codec', 'dag-cbor'))
        const blockOf = (bytes: Uint8Array): { codec: string; bytes: Uint8Array } => ({
          codec: store.name,
          bytes: convert(bytes, input, store),
        })
        const stored = putBlocks(node, call, call.options.string('hash', 'sha2-256'), blockOf)
        return values(mapped(stored, ({ cid }) => ({ Cid: { '/': cid.toString() } })))
      },
    },
    'dag/export': {
      argument: { name: 'root', count: 'one' },
      options: { progress: 'bool' },
      run: (call) => ({ kind: 'bytes', type: 'application/vnd.ipld.car', bytes: exportPath(node, call) }),
    },
  }
}

async function getBlock(
  node: IpfsNode,
  { args: [path = ''], options, signal }: Call,
): Promise<{ readonly cid: CID; readonly bytes: Uint8Array }> {
  const reader = new Reader(node, signal)
  const cid = await reader.resolve(path)
  if (!options.bool('offline', false)) return { cid, bytes: await reader.getBlock(cid) }
  const bytes = await node.store.get(cid)
  if (bytes === undefined) throw new NodeError(`block was not found locally (offline): ${cid.toString()}`)
  return { cid, bytes }
}

async function readBlock(content: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of content) {
    size += chunk.byteLength
    if (size > MAX_BLOCK_BYTES)
      throw new NodeError(
        `produced block is over ${MAX_BLOCK_BYTES} bytes: big blocks can't be exchanged with other peers`,
      )
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

/** Stores each part of the upload as one block. @param blockOf - the codec and the bytes of the block. */
async function* putBlocks(
  node: IpfsNode,
  call: Call,
  hash: string,
  blockOf: (bytes: Uint8Array) => { readonly codec: string; readonly bytes: Uint8Array },
): AsyncGenerator<{ readonly cid: CID; readonly size: number }> {
  const { options, signal } = call
  const transfer = node.store.begin()
  try {
    for await (const { content } of uploadedParts(call)) {
      const { codec, bytes } = blockOf(await readBlock(content))
      const cid = cidOf(bytes, codec, hash, 1)
      await transfer.put(cid, bytes)
      await transfer.flush()
      await node.store.sync()
      if (options.bool('pin', false)) await node.pins.add(cid, { isRecursive: true, name: '', signal })
      yield { cid, size: bytes.byteLength }
    }
  } finally {
    transfer.end()
  }
}

function convert(bytes: Uint8Array, from: Codec, to: Codec): Uint8Array {
  try {
    return to.encode(from.decode(bytes))
  } catch (cause) {
    throw new NodeError(`this is not ${from.name}, or it cannot be stored as ${to.name}: ${toError(cause).message}`, {
      cause,
    })
  }
}

async function* exportPath(node: IpfsNode, { args: [path = ''], signal }: Call): AsyncGenerator<Uint8Array> {
  const reader = new Reader(node, signal)
  yield* exportDag(reader.getBlock, await reader.resolve(path))
}
