/**
 * Packs pieces into shards, and writes and reads the blocks that list them.
 *
 * A list is a block of dag-cbor: `{ type: 'pinset-shard', pieces: [CID], lists: [CID] }`. A long list is divided into
 * `lists`.
 */
import { type Block, cidOf, dagCbor, dagKey, type GetBlock, IDENTITY, RAW } from '@pinset/dag'
import { MAX_SHARDS, type Pin, type Shard } from '@pinset/interface'
import { cidKey, splitList, sumBy } from '@pinset/model'
import { CID } from 'multiformats/cid'

import type { Cut, EarlierCut, Piece } from './cut-dag.ts'

/** The first block of a list has the CID of its shard. */
export interface ShardList {
  readonly blocks: readonly Block[]
  readonly pieces: readonly CID[]
}

/** A shard, and the blocks that its holders still need. */
export interface PackedShard extends Shard {
  readonly pieces: readonly Piece[]
  readonly blocks: readonly Block[]
}

/** The shards of the previous version. */
export interface EarlierShards extends EarlierCut {
  /** The previous version, which may be whole. */
  readonly pin: Pin | undefined
  /** Further versions. A pin that comes back may share more with them than with the newest version. */
  readonly older?: readonly Pin[]
  /** The shard that has each piece, in the order of `shardsOf`. */
  readonly pieces: ReadonlyMap<string, ShardList>
}

/** This many of the longest CIDs stay below 1 MiB. */
const LINKS_PER_BLOCK = 4096

/** Packs all pieces into fewer than `MAX_SHARDS` shards. Keeps the earlier shards that are still needed as a whole. */
export function packShards(
  pieces: readonly Piece[],
  minShardBytes: number,
  earlier: EarlierShards,
): readonly PackedShard[] {
  // Half of the limit stays free for later versions.
  const shardBytes = Math.max(minShardBytes, (2 * sumBytes(pieces)) / MAX_SHARDS)

  const kept: PackedShard[] = []
  const rest: Piece[][] = []
  const groups = Map.groupBy(pieces, ({ cid }) => earlier.pieces.get(dagKey(cid)))
  // With the earlier order, the same content gets the same top.
  for (const list of [...new Set(earlier.pieces.values()), undefined]) {
    const group = groups.get(list) ?? []
    const shard = list && hasAllPieces(list, group) ? toShard(list.blocks, group) : undefined
    if (shard !== undefined && shard.holders.length > 0) kept.push(shard)
    else rest.push(group)
  }

  // A shard with pieces of several earlier shards would tie these together, because they could only move as one.
  const fresh = fillShards(rest.flat(), shardBytes, ({ holders, base }) =>
    [...holders, base && cidKey(base.pin.cid)].join(),
  )
  const merged = mergeSmallShards([...kept, ...fresh], shardBytes, ({ holders }) => holders.join())
  // This last resort copies pieces to further members.
  return mergeSmallShards(merged, shardBytes, ({ holders }) => holders[0])
}

/** Packs the smallest shards again while there are too many, as far as `keyOf` allows. */
function mergeSmallShards(
  given: readonly PackedShard[],
  minBytes: number,
  keyOf: (piece: Piece) => unknown,
): readonly PackedShard[] {
  const maxBytes = Math.max(minBytes, 4 * sumBytes(given))
  let shards = given
  for (let bytes = minBytes; shards.length >= MAX_SHARDS && bytes <= maxBytes; bytes *= 2) {
    const small = given.filter((shard) => shard.bytes < bytes / 2).flatMap(({ pieces }) => pieces)
    shards = [...given.filter((shard) => shard.bytes >= bytes / 2), ...fillShards(small, bytes, keyOf)]
  }
  return shards.length < MAX_SHARDS ? shards : given
}

/** The shard that all peers keep. Its links are raw, so it keeps nothing below the top and the lists. */
export function packTop({ top }: Cut, shards: readonly PackedShard[]): PackedShard {
  const stored = [...top, ...shards.flatMap(({ blocks }) => blocks)].filter(
    ({ cid }) => cid.multihash.code !== IDENTITY,
  )
  const raw = stored.map(({ cid, bytes }) => ({ cid: CID.createV1(RAW, cid.multihash), bytes }))

  return toShard([...createList(raw.map(({ cid }) => cid)), ...raw], [])
}

/** Call this only for a CID of `shardsOf`. Throws the errors of `getBlock`. */
export async function readShardList(cid: CID, getBlock: GetBlock): Promise<ShardList> {
  const bytes = await getBlock(cid)
  const { pieces, lists } = dagCbor.decode(bytes) as Readonly<Record<'pieces' | 'lists', readonly CID[]>>
  const parts = [
    { blocks: [{ cid, bytes }], pieces },
    ...(await Promise.all(lists.map((list) => readShardList(list, getBlock)))),
  ]

  return { blocks: parts.flatMap((part) => part.blocks), pieces: parts.flatMap((part) => part.pieces) }
}

export function sumBytes(items: readonly { readonly bytes: number }[]): number {
  return sumBy(items, ({ bytes }) => bytes)
}

/** A shard with any other piece could publish a file that the new version has left out. */
function hasAllPieces(list: ShardList, group: readonly Piece[]): boolean {
  const keys = new Set(group.map(({ cid }) => dagKey(cid)))
  return list.pieces.every((cid) => keys.has(dagKey(cid)))
}

/** @param keyOf - only pieces with the same key share a shard. */
function fillShards(pieces: readonly Piece[], maxBytes: number, keyOf: (piece: Piece) => unknown): PackedShard[] {
  const groups: Piece[][] = []
  for (const neighbours of Map.groupBy(pieces, keyOf).values()) {
    let bytes = Infinity
    for (const piece of neighbours) {
      if (bytes + piece.bytes > maxBytes) {
        groups.push([])
        bytes = 0
      }
      groups.at(-1)?.push(piece)
      bytes += piece.bytes
    }
  }

  return groups.map((group) => toShard(createList(group.map(({ cid }) => cid)), group))
}

function toShard(blocks: readonly Block[], pieces: readonly Piece[]): PackedShard {
  const holders = pieces[0]?.holders.filter((peerId) => pieces.every((each) => each.holders.includes(peerId))) ?? []
  const bytes = sumBytes(pieces) + sumBy(blocks, (block) => block.bytes.length)
  return { cid: (blocks[0] as Block).cid, bytes, holders, blocks, pieces }
}

function createList(links: readonly CID[]): readonly Block[] {
  if (links.length <= LINKS_PER_BLOCK) return [encodeList(links, [])]

  const parts = splitList(links, LINKS_PER_BLOCK).map((part) => encodeList(part, []))
  const lists = parts.map(({ cid }) => cid)
  return [encodeList([], lists), ...parts]
}

function encodeList(pieces: readonly CID[], lists: readonly CID[]): Block {
  const bytes = dagCbor.encode({ type: 'pinset-shard', pieces, lists })
  return { cid: cidOf(bytes, 'dag-cbor', 'sha2-256', 1), bytes }
}
