/**
 * Decodes UnixFS blocks: https://specs.ipfs.tech/unixfs/.
 *
 * `@ipld/dag-pb` turns names into text, which changes names that are not UTF-8. Here they stay bytes.
 */
import { DAG_PB, RAW } from '@pinset/dag'
import { cidFromBytes, sumBy } from '@pinset/model'
import type { CID } from 'multiformats/cid'

/** The content is not a valid file or directory, or not the kind that the caller needs. */
export class UnixfsError extends Error {
  override readonly name = 'UnixfsError'
  readonly code = 'ERR_IPFS'
}

/** An entry of a directory. */
export interface Link {
  readonly name: Buffer
  readonly cid: CID
  /** The bytes of all blocks below the link. Nothing proves this number. */
  readonly dagBytes: number
}

/** A part of a file, with the number of bytes of its content. */
export interface FilePart {
  readonly cid: CID
  readonly bytes: number
}

interface Common {
  /** Undefined if the block has no permissions. */
  readonly mode: number | undefined
  /** Unix seconds, with a fraction. Undefined if the block has no date. */
  readonly mtimeSeconds: number | undefined
  /** The exact fraction of `mtimeSeconds`, which has too few digits for it. */
  readonly mtimeNanoseconds?: number | undefined
  /** The bytes of this block and of all blocks below it, as its links tell them. */
  readonly dagBytes: number
  /** The size of this block. */
  readonly blockBytes: number
}

/** The content is `data`, followed by the parts. `bytes` is its size. */
export interface FileNode extends Common {
  readonly kind: 'file'
  readonly data: Uint8Array
  readonly parts: readonly FilePart[]
  readonly bytes: number
}

/** A large directory has more entries in its `shards`. Their names are their positions, in hexadecimal digits. */
export interface DirectoryNode extends Common {
  readonly kind: 'directory'
  readonly entries: readonly Link[]
  readonly shards: readonly Link[]
  /** The number of positions in a shard. 0 if the directory has only one block. */
  readonly fanout: number
}

/** One decoded block. */
export type UnixfsNode = FileNode | DirectoryNode | (Common & { readonly kind: 'symlink'; readonly target: Buffer })

/** The values of a protobuf message, by field number. */
type Fields = ((Buffer | number)[] | undefined)[]

const TYPE = { raw: 0, directory: 1, file: 2, symlink: 4, shard: 5 }
/** The first bytes of the protobuf fields of a link. */
const KEY = { link: 0x12, hash: 0x0a, name: 0x12 }
/** The wire types of protobuf. */
const WIRE = { varint: 0, fixed64: 1, bytes: 2, fixed32: 5 } as const
const FIXED_BYTES: Readonly<Record<number, number>> = { [WIRE.fixed64]: 8, [WIRE.fixed32]: 4 }
const MAX_FANOUT = 1024
const MAX_FIELD = 8
const EMPTY = Buffer.alloc(0)

/**
 * Decodes one block of a file, directory or symbolic link. The result shares its memory with `block`.
 *
 * @throws {UnixfsError} when the block is malformed, or is neither raw nor dag-pb.
 */
export function decodeNode(cid: CID, block: Uint8Array): UnixfsNode {
  const { byteLength: bytes } = block
  if (cid.code === RAW) {
    return {
      kind: 'file',
      data: block,
      parts: [],
      bytes,
      dagBytes: bytes,
      blockBytes: bytes,
      mode: undefined,
      mtimeSeconds: undefined,
    }
  }

  try {
    if (cid.code !== DAG_PB) throw new Error('it has another codec')
    return decodeDagPb(Buffer.from(block.buffer, block.byteOffset, bytes))
  } catch (cause) {
    const reason = (cause as Error).message
    throw new UnixfsError(`block ${cid.toString()} is not part of a file or directory: ${reason}`, { cause })
  }
}

/**
 * Removes the links with other names from a dag-pb block, without decoding them. To find one entry of a large
 * directory, this is much faster than to decode the whole block. Returns a block that is not in the usual form
 * unchanged.
 *
 * @param isWanted - gets the position of the name of each link in `block`.
 */
export function withLinksNamed(block: Buffer, isWanted: (start: number, end: number) => boolean): Buffer {
  const kept: Buffer[] = []
  const cursor = { at: 0 }
  /** Moves to the value of the next field, and returns the end of this value. */
  const enter = (key: number): number => {
    if (block[cursor.at] !== key) throw new RangeError('another field')
    cursor.at += 1
    const length = varint(block, cursor)
    if (length < 0 || cursor.at + length > block.length) throw new RangeError('a wrong length')
    return cursor.at + length
  }

  try {
    while (block[cursor.at] === KEY.link) {
      const start = cursor.at
      const end = enter(KEY.link)
      cursor.at = enter(KEY.hash)
      const nameEnd = enter(KEY.name)
      if (isWanted(cursor.at, nameEnd)) kept.push(block.subarray(start, end))
      cursor.at = end
    }
  } catch {
    return block
  }
  return cursor.at === 0 ? block : Buffer.concat([...kept, block.subarray(cursor.at)])
}

function decodeDagPb(block: Buffer): UnixfsNode {
  const [, message, encodedLinks = []] = fieldsOf(block)
  const links = encodedLinks.map((encoded): Link => {
    const [, hash, name, size] = fieldsOf(bytesOf([encoded]))
    return { name: bytesOf(name), cid: cidFromBytes(bytesOf(hash)), dagBytes: numberOf(size) ?? 0 }
  })

  const [, type, content, , sizes = [], , width, permissions, time] = fieldsOf(bytesOf(message))
  const [, seconds, nanoseconds] = time === undefined ? [] : fieldsOf(bytesOf(time))
  const mode = numberOf(permissions)
  const mtimeNanoseconds = numberOf(nanoseconds)
  const mtimeSeconds = time && (numberOf(seconds) ?? 0) + (mtimeNanoseconds ?? 0) / 1e9
  const dagBytes = block.length + sumBy(links, (link) => link.dagBytes)
  const common = { mode, mtimeSeconds, mtimeNanoseconds, dagBytes, blockBytes: block.length }

  switch (numberOf(type) ?? -1) {
    case TYPE.raw:
    case TYPE.file: {
      const data = bytesOf(content)
      const lengths = sizes.flatMap((size) => (typeof size === 'number' ? size : packed(size)))
      const bytes = data.length + sumBy(lengths, (length) => length)
      if (lengths.length !== links.length || lengths.some((length) => length < 0) || !Number.isSafeInteger(bytes)) {
        throw new Error('it does not tell the size of each part')
      }
      const parts = links.map(({ cid }, at) => ({ cid, bytes: lengths[at] as number }))
      return { kind: 'file', data, parts, bytes, ...common }
    }
    case TYPE.directory:
      return { kind: 'directory', entries: links, shards: [], fanout: 0, ...common }
    case TYPE.shard: {
      const fanout = numberOf(width) ?? 0
      if (fanout < 2 || fanout > MAX_FANOUT || !Number.isInteger(Math.log2(fanout))) throw new Error('wrong fanout')

      const digits = (fanout - 1).toString(16).length
      const shards = links.filter(({ name }) => name.length <= digits)
      const entries = links
        .filter(({ name }) => name.length > digits)
        .map((link) => ({ ...link, name: link.name.subarray(digits) }))
      return { kind: 'directory', entries, shards, fanout, ...common }
    }
    case TYPE.symlink:
      return { kind: 'symlink', target: bytesOf(content), ...common }
    default:
      throw new Error('it has no known type')
  }
}

function fieldsOf(message: Buffer): Fields {
  const fields: Fields = []
  const cursor = { at: 0 }
  while (cursor.at < message.length) {
    const key = varint(message, cursor)
    const wireType = key & 7
    let value: Buffer | number
    if (wireType === WIRE.varint) {
      value = varint(message, cursor)
    } else {
      const length = wireType === WIRE.bytes ? varint(message, cursor) : (FIXED_BYTES[wireType] ?? -1)
      if (length < 0 || cursor.at + length > message.length) throw new Error('it is malformed')
      value = message.subarray(cursor.at, cursor.at + length)
      cursor.at += length
      if (wireType === WIRE.fixed32) value = value.readUint32LE()
    }

    if (key >= 0 && key < (MAX_FIELD + 1) * 8) {
      const field = key >> 3
      fields[field] ??= []
      fields[field].push(value)
    }
  }
  return fields
}

/** A signed number of 64 bits. Dates before 1970 are negative. */
function varint(message: Buffer, cursor: { at: number }): number {
  const start = cursor.at
  let value = 0
  for (let factor = 1; cursor.at < start + 10; factor *= 128) {
    const byte = message[cursor.at]
    if (byte === undefined) break
    cursor.at += 1
    value += (byte & 127) * factor
    if (byte >= 128) continue

    if (Number.isSafeInteger(value)) return value
    const exact = message.subarray(start, cursor.at).reduceRight((sum, each) => (sum << 7n) | BigInt(each & 127), 0n)
    return Number(BigInt.asIntN(64, exact))
  }
  throw new Error('it is malformed')
}

function packed(bytes: Buffer): number[] {
  const values: number[] = []
  for (const cursor = { at: 0 }; cursor.at < bytes.length;) values.push(varint(bytes, cursor))
  return values
}

function bytesOf(values: Fields[number]): Buffer {
  const value = values?.at(-1) ?? EMPTY
  if (typeof value === 'number') throw new Error('it is malformed')
  return value
}

function numberOf(values: Fields[number]): number | undefined {
  const value = values?.at(-1)
  if (typeof value === 'object') throw new Error('it is malformed')
  return value
}
