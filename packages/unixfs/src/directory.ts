/**
 * Builds a directory: one block, or a hash array mapped trie (HAMT) if it is large.
 *
 * @see https://specs.ipfs.tech/unixfs/#dag-pb-hamtdirectory
 */
import { murmur364 } from '@multiformats/murmur3'
import { InvalidRequestError } from '@pinset/interface'
import { sumBy } from '@pinset/model'
import { pause } from '@pinset/resources'

import type { BlockWriter, Built } from './blocks.ts'
import { encodeNode, type Link, type UnixfsNode } from './encode.ts'

/** A larger directory is sharded. */
const MAX_DIRECTORY_BYTES = 256 * 1024
const HASH_BITS = 64

/** An entry of a directory. The name is any bytes except `/` and 0, and is not empty, `.` or `..`. */
export interface DirectoryEntry extends Built {
  readonly name: Uint8Array
}

interface Hashed {
  readonly entry: DirectoryEntry
  readonly hash: Uint8Array
}

/** See `Builder.directory`. */
export async function buildDirectory(
  writer: BlockWriter,
  entries: readonly DirectoryEntry[],
  attributes: UnixfsNode['attributes'],
): Promise<Built> {
  const { maxDirectoryLinks, directorySize } = writer.settings
  const linkBytes = sumBy(entries, ({ name, cid }) => name.length + cid.bytes.length)
  if (linkBytes <= MAX_DIRECTORY_BYTES && entries.length <= (maxDirectoryLinks || Infinity)) {
    const links = entries.toSorted((one, other) => Buffer.compare(one.name, other.name))
    for (const [at, { name }] of links.entries()) checkName(name, links[at - 1]?.name)
    const node = { type: 'directory', links, attributes } as const
    const bytes = encodeNode(node)
    if (directorySize === 'links' || bytes.length <= MAX_DIRECTORY_BYTES) return await writer.node(node, bytes)
  }

  const hashed: Hashed[] = []
  for (const entry of entries) {
    checkName(entry.name, undefined)
    hashed.push({ entry, hash: hashName(entry.name) })
    await pause()
  }
  return await buildShard(writer, hashed, 0, attributes)
}

/** @param usedBits - the bits of each hash that the shards above have used. */
async function buildShard(
  writer: BlockWriter,
  entries: readonly Hashed[],
  usedBits: number,
  attributes?: UnixfsNode['attributes'],
): Promise<Built> {
  const fanout = writer.settings.maxHamtFanout
  const bits = Math.log2(fanout)
  if (usedBits + bits > HASH_BITS) {
    const [one, other] = entries.map(({ entry }) => entry.name) as [Uint8Array, Uint8Array]
    checkName(one, other)
    throw new InvalidRequestError(
      `the names ${quoted(one)} and ${quoted(other)} cannot be in one large directory; rename one`,
    )
  }

  const buckets = Map.groupBy(entries, ({ hash }) => bitsOf(hash, usedBits, bits))
  const slots: Slot[] = []
  for (const [position, bucket] of [...buckets].toSorted(([one], [other]) => one - other)) {
    const only = bucket.length === 1 ? bucket[0]?.entry : undefined
    slots.push({ ...(only ?? (await buildShard(writer, bucket, usedBits + bits))), position })
  }
  return await writer.node({ ...createShard(slots, fanout), attributes })
}

/** An entry, or a shard, which has no name. */
type Slot = Built & { readonly position: number; readonly name?: Uint8Array }

/** One block of a large directory. */
export function createShard(slots: readonly Slot[], fanout: number): UnixfsNode {
  const digits = (fanout - 1).toString(16).length
  const bitfield = Buffer.alloc(fanout / 8)
  const links: Link[] = []
  for (const { position, name, cid, dagBytes } of slots.toSorted((one, other) => one.position - other.position)) {
    const at = bitfield.length - 1 - (position >> 3)
    bitfield[at] = (bitfield[at] as number) | (1 << (position & 7))
    const prefix = Buffer.from(position.toString(16).toUpperCase().padStart(digits, '0'))
    links.push({ name: name === undefined ? prefix : Buffer.concat([prefix, name]), cid, dagBytes })
  }
  return { type: 'shard', links, data: bitfield.subarray(bitfield.findIndex((byte) => byte !== 0)), fanout }
}

/** The eight bytes that give a name its positions in the shards. */
export function hashName(name: Uint8Array): Uint8Array {
  // This hash function is synchronous.
  return murmur364.encode(name) as Uint8Array
}

/** Counts from the highest bit of the first byte. */
function bitsOf(bytes: Uint8Array, start: number, count: number): number {
  let value = 0
  for (let bit = start; bit < start + count; bit += 1) {
    value = (value << 1) | (((bytes[bit >> 3] as number) >> (7 - (bit & 7))) & 1)
  }
  return value
}

function checkName(name: Uint8Array, previous: Uint8Array | undefined): void {
  const isDots = name.length <= 2 && name.every((byte) => byte === 0x2e)
  if (isDots || name.includes(0x2f) || name.includes(0)) {
    throw new InvalidRequestError(`${quoted(name)} cannot be a name in a directory; rename it`)
  }
  if (previous !== undefined && Buffer.compare(name, previous) === 0) {
    throw new InvalidRequestError(`two entries of a directory are named ${quoted(name)}; rename one`)
  }
}

function quoted(name: Uint8Array): string {
  return JSON.stringify(Buffer.from(name.subarray(0, 80)).toString())
}
