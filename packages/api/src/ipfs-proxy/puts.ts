/** The commands `block/put` and `dag/put`. Each part of the upload becomes one block. */
import {
  type Block,
  carHeader,
  carSection,
  cidOf,
  codecOf,
  convertBlock,
  MAX_BLOCK_BYTES,
  multihashOf,
  RAW,
} from '@pinset/dag'
import { type Cluster, IncompleteDagError, InvalidRequestError } from '@pinset/interface'
import { CID } from 'multiformats/cid'

import { bodyChunks, bodyParts, readWhole } from '../upload/body-chunks.ts'
import { createRootPinner } from '../upload/pin-roots.ts'
import { createQuotaMeter } from '../upload/quota.ts'
import { distinctBlocks } from './dags.ts'
import { type CommandCall, type CommandHandlers, valuesResponse } from './options.ts'
import { PathReader } from './path-reader.ts'

/** Values of the option `format` that are not names of codecs. */
const OLD_FORMATS = new Map([
  ['v0', 'dag-pb'],
  ['protobuf', 'dag-pb'],
  ['cbor', 'dag-cbor'],
])
const TOO_LARGE = `produced block is over ${MAX_BLOCK_BYTES} bytes: big blocks can't be exchanged with other peers`

/**
 * @param whole - the cluster with the pins of all owners. It stores the blocks, because the quota counts the body of
 *   the request already.
 */
export function createPutHandlers(whole: Cluster): CommandHandlers<'block/put' | 'dag/put'> {
  return {
    'block/put'(call) {
      const { format, cidCodec: given = 'raw', mhtype = 'sha2-256', mhlen = -1 } = call.query
      if (format !== undefined && given !== 'raw') {
        throw new InvalidRequestError('format is an old name of cid-codec; give only one')
      }
      const codec = format === undefined ? given : (OLD_FORMATS.get(format) ?? format)

      const toBlock = (bytes: Uint8Array): Block => {
        const cid = cidOf(bytes, codec, mhtype, format === 'v0' ? 0 : 1)
        return { cid: mhlen < 0 ? cid : withDigestLength({ cid, bytes }, mhlen), bytes }
      }
      const toLine = ({ cid, bytes }: Block): unknown => ({ Key: call.formatCid(cid), Size: bytes.byteLength })
      return valuesResponse(put(whole, call, toBlock, toLine), { heartbeat: true })
    },

    'dag/put'(call) {
      const { inputCodec: input = 'dag-json', storeCodec: store = 'dag-cbor', hash = 'sha2-256' } = call.query
      const toBlock = (given: Uint8Array): Block => {
        const bytes = convertBlock(given, { from: input, to: store, isLossless: true })
        return { cid: cidOf(bytes, store, hash, 1), bytes }
      }
      const toLine = ({ cid }: Block): unknown => ({ Cid: { '/': cid.toString() } })
      return valuesResponse(put(whole, call, toBlock, toLine), { heartbeat: true })
    },
  }
}

async function* put(
  whole: Cluster,
  call: CommandCall<'block/put'> | CommandCall<'dag/put'>,
  toBlock: (bytes: Uint8Array) => Block,
  toLine: (block: Block) => unknown,
): AsyncGenerator {
  const { cluster, query, owner, onlyOwner, signal } = call
  using meter = onlyOwner === undefined ? null : await createQuotaMeter(cluster, onlyOwner, { signal })
  const body = meter?.count(bodyChunks(call))
  const pinRoot = createRootPinner(call)

  // The root of a CAR file is protected from garbage collection until its pin is made.
  const store = async (block: Block): Promise<void> => {
    const isRoot = query.pin === true
    const content = Buffer.concat([
      carHeader(isRoot ? [block.cid] : []),
      ...carSection(isRoot ? block : asImportable(block)),
    ])
    const options = { format: 'car', signal } as const
    for await (const { cid } of whole.createImportStream([{ path: '', content }], options)) {
      await pinRoot({ cid, owner })
    }
  }

  for await (const part of bodyParts(call, body)) {
    const block = toBlock(await readWhole(part.body, MAX_BLOCK_BYTES, TOO_LARGE))
    await store(block).catch(async (error: unknown) => {
      if (!(error instanceof IncompleteDagError)) throw error
      await fetchLinks(whole, block, signal)
      await store(block)
    })
    yield toLine(block)
  }
}

/**
 * Kubo decodes each block of a CAR file, but `block/put` takes any bytes. Nodes find a block by its hash, whatever its
 * codec was.
 */
function asImportable(block: Block): Block {
  try {
    codecOf(block.cid.code).decode(block.bytes)
    return block
  } catch {
    return { ...block, cid: CID.createV1(RAW, block.cid.multihash) }
  }
}

/**
 * Gets the blocks that a new block links to. A garbage collection may have deleted the new block, so it is not read
 * from the node. The read of each block has its own time limit.
 */
async function fetchLinks({ content }: Cluster, root: Block, signal: AbortSignal): Promise<void> {
  using reader = new PathReader(content, signal)
  await reader.resolve(root.cid.toString())
  const getBlock = async (cid: CID): Promise<Uint8Array> => (cid === root.cid ? root.bytes : await reader.getBlock(cid))
  for await (const _ of distinctBlocks(getBlock, root.cid)) {
    // Reading a block makes the node fetch it.
  }
}

function withDigestLength({ cid, bytes }: Block, length: number): CID {
  const multihash = multihashOf(cid.multihash.code, bytes, length)
  if (multihash?.size !== length) {
    throw new InvalidRequestError(`the hash function has no digest of ${length} bytes; leave out mhlen`)
  }
  return CID.create(cid.version, cid.code, multihash)
}
