/** `block/*` and `dag/put`. */
import { type Block, MAX_BLOCK_BYTES, type Codec, cidOf, codecOf } from '@pinset/dag'
import type { CID } from 'multiformats/cid'

import { NodeError, toError } from '../../errors.ts'
import type { IpfsNode } from '../../node.ts'
import { type Call, type Command, readerOf } from '../command.ts'
import { uploadedParts } from '../uploaded-parts.ts'
import { mapped, once, value, values } from './responses.ts'

const JSON_CODEC = 'dag-json'
/** Values of the option `format` that are not names of codecs. */
const OLD_FORMATS = new Map([
  ['v0', 'dag-pb'],
  ['protobuf', 'dag-pb'],
  ['cbor', 'dag-cbor'],
])
const CID_ARGUMENT = { name: 'cid', count: 'one' } as const

export function blockCommands(node: IpfsNode): Record<string, Command> {
  return {
    'block/get': {
      argument: CID_ARGUMENT,
      run: async (call) => {
        const { bytes } = await getBlock(node, call)
        return { kind: 'bytes', type: 'application/vnd.ipld.raw', bytes: once(bytes) }
      },
    },
    'block/stat': {
      argument: CID_ARGUMENT,
      run: async (call) => {
        const { cid, bytes } = await getBlock(node, call)
        return value({ Key: call.formatCid(cid), Size: bytes.byteLength })
      },
    },
    'block/put': {
      options: { 'cid-codec': 'string', format: 'string', mhtype: 'string', pin: 'bool' },
      fixed: { mhlen: '-1' },
      run: (call) => {
        const { options } = call
        const [format, given] = [options.string('format', ''), options.string('cid-codec', 'raw')]
        if (format !== '' && given !== 'raw') throw new NodeError('format is an old name of cid-codec; give only one')
        const codec = OLD_FORMATS.get(format) ?? (format || given)
        const hash = options.string('mhtype', 'sha2-256')
        const stored = putBlocks(node, call, (bytes) => ({
          cid: cidOf(bytes, codec, hash, format === 'v0' ? 0 : 1),
          bytes,
        }))
        return values(mapped(stored, ({ cid, size }) => ({ Key: call.formatCid(cid), Size: size })))
      },
    },
    'dag/put': {
      options: { 'store-codec': 'string', 'input-codec': 'string', hash: 'string', pin: 'bool' },
      run: (call) => {
        const input = codecOf(call.options.string('input-codec', JSON_CODEC))
        const store = codecOf(call.options.string('store-codec', 'dag-cbor'))
        const stored = putBlocks(node, call, (given) => {
          const bytes = convert(given, input, store)
          return { cid: cidOf(bytes, store.name, call.options.string('hash', 'sha2-256'), 1), bytes }
        })
        return values(mapped(stored, ({ cid }) => ({ Cid: { '/': cid.toString() } })))
      },
    },
  }
}

async function getBlock(node: IpfsNode, call: Call): Promise<Block> {
  const reader = readerOf(node, call)
  const { cid } = await reader.locate(call.args[0] ?? '')
  return { cid, bytes: await reader.getBlock(cid) }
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

/** Stores each part of the upload as one block. */
async function* putBlocks(
  node: IpfsNode,
  call: Call,
  blockOf: (bytes: Uint8Array) => Block,
): AsyncGenerator<{ readonly cid: CID; readonly size: number }> {
  const { options, signal } = call
  const transfer = node.store.begin()
  try {
    for await (const { content } of uploadedParts(call)) {
      const { cid, bytes } = blockOf(await readBlock(content))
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
