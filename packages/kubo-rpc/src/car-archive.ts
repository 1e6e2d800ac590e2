/** Changes CAR files before they are sent to the IPFS node. */
import { CarBlockIterator, CarBufferWriter } from '@ipld/car'
import { InvalidRequestError, messageOf } from '@pinset/interface'
import { varint } from 'multiformats'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { createHash, randomUUID } from 'node:crypto'

const DAG_JSON = 0x0129
const SHA2_256 = 0x12
const MAX_HEADER_BYTES = 1024

export interface CarArchive {
  readonly root: CID
  /** A new block that links to the root. No other archive has this block. */
  readonly wrapper: CID
  /** The same archive, but with `wrapper` as its root. */
  readonly bytes: AsyncIterable<Uint8Array>
}

/** Reads the header. @throws {InvalidRequestError} when it is not a CAR file, or does not have exactly one root. */
export async function openCar(path: string, content: AsyncIterable<Uint8Array>): Promise<CarArchive> {
  const reading = { hasFailed: false }
  const explained = (cause: unknown): unknown =>
    reading.hasFailed
      ? cause // an error of the source, not of the archive
      : new InvalidRequestError(`${path} is not a CAR file, or is damaged: ${messageOf(cause)}`, { cause })
  try {
    const blocks = await CarBlockIterator.fromIterable(watched(content, reading))
    const [root, ...others] = await blocks.getRoots()
    if (root === undefined || others.length > 0)
      throw new Error(`it has ${others.length + Number(root !== undefined)} roots, and must have one`)
    const wrapper = linkTo(root)
    return { root, wrapper: wrapper.cid, bytes: encode(wrapper, blocks, explained) }
  } catch (cause) {
    throw explained(cause)
  }
}

interface Block {
  readonly cid: CID
  readonly bytes: Uint8Array
}

function linkTo(root: CID): Block {
  const bytes = Buffer.from(JSON.stringify([{ '/': root.toString() }, randomUUID()]))
  const digest = Digest.create(SHA2_256, createHash('sha256').update(bytes).digest())
  return { cid: CID.createV1(DAG_JSON, digest), bytes }
}

async function* encode(
  wrapper: Block,
  blocks: AsyncIterable<Block>,
  explained: (cause: unknown) => unknown,
): AsyncGenerator<Uint8Array> {
  const start = CarBufferWriter.createWriter(new ArrayBuffer(MAX_HEADER_BYTES), { roots: [wrapper.cid] })
  start.write(wrapper)
  yield start.close({ resize: true })
  try {
    for await (const { cid, bytes } of blocks) {
      const length = cid.bytes.byteLength + bytes.byteLength
      const head = new Uint8Array(varint.encodingLength(length))
      yield Buffer.concat([varint.encodeTo(length, head), cid.bytes, bytes])
    }
  } catch (cause) {
    throw explained(cause)
  }
}

async function* watched<Item>(items: AsyncIterable<Item>, reading: { hasFailed: boolean }): AsyncGenerator<Item> {
  try {
    yield* items
  } catch (err) {
    reading.hasFailed = true
    throw err
  }
}
