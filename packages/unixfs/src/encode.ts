/**
 * Encodes UnixFS nodes in dag-pb, byte for byte like Kubo. The content of a file is copied once.
 *
 * `@ipld/dag-pb` takes only names that are valid UTF-8, and `ipfs-unixfs` leaves out the usual permissions. Both would
 * change CIDs.
 *
 * @see https://specs.ipfs.tech/unixfs/#dag-pb-node
 */
import type { FileAttributes } from '@pinset/interface'
import { allocate } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

const TYPES = { raw: 0, directory: 1, file: 2, symlink: 4, shard: 5 } as const
const MURMUR3_X64_64 = 0x22

export interface Link {
  readonly name: Uint8Array
  readonly cid: CID
  readonly dagBytes: number
}

export interface UnixfsNode {
  readonly type: keyof typeof TYPES
  /** In the order in which they are stored. */
  readonly links?: readonly Link[]
  readonly data?: Uint8Array
  readonly fileBytes?: number
  /** The content bytes below each link. */
  readonly blockSizes?: readonly number[]
  readonly fanout?: number
  readonly attributes?: Partial<FileAttributes> | undefined
}

/** An encoded protobuf message, in pieces. A number is one byte. */
type Message = (number | Uint8Array)[]

/** Returns the bytes of a dag-pb block. The caller may `release` them. */
export function encodeNode(node: UnixfsNode): Uint8Array {
  const message: Message = []
  for (const { name, cid, dagBytes } of node.links ?? []) {
    const link: Message = []
    addBytes(link, 1, [cid.bytes])
    addBytes(link, 2, [name])
    addNumber(link, 3, dagBytes)
    addBytes(message, 2, link)
  }
  addBytes(message, 1, unixfsData(node))

  const bytes = allocate(lengthOf(message))
  let at = 0
  for (const piece of message) {
    if (typeof piece === 'number') {
      bytes[at] = piece
      at += 1
    } else {
      bytes.set(piece, at)
      at += piece.length
    }
  }
  return bytes
}

function unixfsData({ type, data, fileBytes, blockSizes = [], fanout, attributes = {} }: UnixfsNode): Message {
  const message: Message = []
  addNumber(message, 1, TYPES[type])
  if (data !== undefined && (data.length > 0 || type === 'symlink')) addBytes(message, 2, [data])
  if (fileBytes !== undefined) addNumber(message, 3, fileBytes)
  for (const size of blockSizes) addNumber(message, 4, size)
  if (fanout !== undefined) {
    addNumber(message, 5, MURMUR3_X64_64)
    addNumber(message, 6, fanout)
  }

  const { mode, mtimeMs, mtimeNanoseconds = 0 } = attributes
  if (mode !== undefined) addNumber(message, 7, mode)
  if (mtimeMs !== undefined) addBytes(message, 8, unixTime(Math.floor(mtimeMs / 1000), mtimeNanoseconds))
  return message
}

function unixTime(seconds: number, nanoseconds: number): Message {
  const message: Message = [1 << 3]
  // A date before 1970 is a two's complement of 64 bits.
  let rest = BigInt.asUintN(64, BigInt(seconds))
  for (; rest >= 0x80n; rest >>= 7n) message.push(Number(rest & 0x7fn) | 0x80)
  message.push(Number(rest))
  if (nanoseconds > 0) message.push((2 << 3) | 5, ...[0, 8, 16, 24].map((shift) => (nanoseconds >>> shift) & 0xff))
  return message
}

function addNumber(message: Message, field: number, value: number): void {
  message.push(field << 3)
  addVarint(message, value)
}

function addBytes(message: Message, field: number, value: Message): void {
  message.push((field << 3) | 2)
  addVarint(message, lengthOf(value))
  for (const piece of value) message.push(piece)
}

function addVarint(message: Message, value: number): void {
  let rest = value
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) message.push((rest % 0x80) | 0x80)
  message.push(rest)
}

function lengthOf(message: Message): number {
  let length = 0
  for (const piece of message) length += typeof piece === 'number' ? 1 : piece.length
  return length
}
