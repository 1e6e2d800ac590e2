/**
 * The public list as blocks: a sharded UnixFS folder with one entry for each pin, named by its CID. The same pins
 * always give the same blocks.
 *
 * A pin of this folder would keep all content too. So a second tree, the _index_, links to the blocks of the folder as
 * raw blocks. The index of a leaf shard is the raw CID of its block. The index of any other block is a folder with its
 * raw CID and the indexes of its children.
 */
import { CidSet, DAG_PB, type GetBlock, hasherOf, RAW } from '@pinset/dag'
import { PIN_LIMITS, SourceError } from '@pinset/interface'
import { bytesText, cidText, countText, parseCid, sumBy } from '@pinset/model'
import { isSliceOver, pause } from '@pinset/resources'
import {
  type Built,
  createShard,
  decodeNode,
  type DirectoryNode,
  encodeNode,
  hashName,
  type NewNode,
  type PutBlock,
} from '@pinset/unixfs'
import { CID } from 'multiformats/cid'

/** The record of a list points to `/ipfs/ROOT/pinset-list-v1`. A volunteer recognizes a list by this path. */
export const LIST_FOLDER = 'pinset-list-v1'
/** The entry of an ordinary pin has about 115 bytes. */
export const LIST_LIMITS = Object.freeze({ maxBytes: 256 << 20, maxPins: 3_000_000, maxBlocks: 500_000 })
/** Each level uses one of the eight bytes of a hash. */
const FANOUT = 256
const MAX_DEPTH = 7
const PARALLEL_READS = 16
const sha256 = hasherOf('sha2-256')

/** The sizes of pins in bytes, by CID. Null: the pin is not in the list. */
export type ListChanges = Map<string, number | null>

/** A block of the list, and its index. */
export interface Indexed {
  readonly block: Built
  readonly index: Built
}

interface Entry {
  readonly name: string
  readonly bytes: number | null
  readonly hash: string
}

/** A position in a shard has a shard of the next level, or one entry. */
type Slot = Indexed | Entry

interface Blocks {
  readonly get: GetBlock
  readonly put: PutBlock
}

/**
 * Writes only the blocks above the changed entries.
 *
 * @param index - the index of the present list. Undefined: begin with an empty list.
 * @returns the root: a folder whose only entry is `LIST_FOLDER`.
 */
export async function updateList(index: ListReader | undefined, changes: ListChanges, put: PutBlock): Promise<Indexed> {
  const blocks = { put, get: index?.get ?? (() => Promise.reject(new Error('an empty list has no blocks'))) }
  const entries: Entry[] = []
  for (const [name, bytes] of changes) {
    entries.push(toEntry(name, bytes))
    if (isSliceOver()) await pause()
  }

  const old = index && (await readIndex(index.get, index.root)).children.get(LIST_FOLDER)
  const top = (await updateShard(blocks, old?.cid, entries, 0)) as Indexed
  return await writeIndexed(blocks, createFolder([[LIST_FOLDER, top.block]]), [[LIST_FOLDER, top.index]])
}

/** The root of the list that has this index. */
export async function readRoot(index: ListReader): Promise<CID> {
  const { raw } = await readIndex(index.get, index.root)
  return CID.createV1(DAG_PB, raw.multihash)
}

/** @returns the shard. Below the top, a shard with one entry becomes this entry, and an empty shard goes away. */
async function updateShard(
  blocks: Blocks,
  index: CID | undefined,
  changes: readonly Entry[],
  depth: number,
): Promise<Slot | undefined> {
  const slots = index === undefined ? new Map<number, Slot>() : await readSlots(blocks.get, index, depth)
  for (const [position, group] of Map.groupBy(changes, ({ hash }) => hash.charCodeAt(depth))) {
    let slot = slots.get(position)
    if (slot !== undefined && 'index' in slot) {
      slot = await updateShard(blocks, slot.index.cid, group, depth + 1)
    } else {
      const entries = mergeEntries(slot, group)
      // UnixFS has no place for a second name with the same hash.
      const needsShard = entries.length > 1 && depth < MAX_DEPTH
      slot = needsShard ? await updateShard(blocks, undefined, entries, depth + 1) : entries[0]
    }

    if (slot === undefined) slots.delete(position)
    else slots.set(position, slot)
  }

  const [first] = slots.values()
  if (first === undefined) return depth > 0 ? undefined : await writeIndexed(blocks, createFolder([]), [])
  if (depth > 0 && slots.size === 1 && 'name' in first) return first
  return await writeShard(blocks, slots)
}

/** Returns the entries that one position has after the changes. */
function mergeEntries(old: Entry | undefined, changes: readonly Entry[]): readonly Entry[] {
  const unchanged = old === undefined || changes.some(({ name }) => name === old.name) ? [] : [old]
  return [...unchanged, ...changes.filter(({ bytes }) => bytes !== null)]
}

async function writeShard(blocks: Blocks, slots: ReadonlyMap<number, Slot>): Promise<Indexed> {
  const links = [...slots].map(([position, slot]) =>
    'index' in slot
      ? { position, ...slot.block }
      : { position, name: Buffer.from(slot.name), cid: parseCid(slot.name), dagBytes: slot.bytes ?? 0 },
  )
  const children = [...slots].flatMap(([position, slot]): Named[] =>
    'index' in slot ? [[`${position}`, slot.index]] : [],
  )
  return await writeIndexed(blocks, createShard(links, FANOUT), children)
}

async function readSlots(get: GetBlock, index: CID, depth: number): Promise<Map<number, Slot>> {
  const { raw, children } = await readIndex(get, index)
  const { entries, shards } = decodeFolder(CID.createV1(DAG_PB, raw.multihash), await get(raw))

  const slots = new Map<number, Slot>()
  for (const { name, dagBytes } of entries) {
    const entry = toEntry(name.toString(), dagBytes)
    slots.set(entry.hash.charCodeAt(depth), entry)
  }

  for (const { name, ...block } of shards) {
    const position = Number.parseInt(name.toString(), 16)
    slots.set(position, { block, index: children.get(`${position}`) as Built })
  }
  return slots
}

async function readIndex(get: GetBlock, cid: CID): Promise<{ raw: CID; children: ReadonlyMap<string, Built> }> {
  const entries = cid.code === RAW ? [] : decodeFolder(cid, await get(cid)).entries
  const children = new Map(entries.map(({ name, ...built }) => [name.toString(), built]))
  return { raw: children.get('block')?.cid ?? cid, children }
}

type Named = readonly [name: string, link: Built]

async function writeIndexed({ put }: Blocks, node: NewNode, children: readonly Named[]): Promise<Indexed> {
  const { bytes, ...block } = encode(node)
  const raw = { cid: CID.createV1(RAW, block.cid.multihash), dagBytes: bytes.length }
  await put({ cid: raw.cid, bytes })
  if (isSliceOver()) await pause()
  if (children.length === 0) return { block, index: raw }

  const { bytes: indexBytes, ...index } = encode(createFolder([['block', raw], ...children]))
  await put({ cid: index.cid, bytes: indexBytes })
  return { block, index }
}

function encode(node: NewNode): Built & { readonly bytes: Uint8Array } {
  const bytes = encodeNode(node)
  const dagBytes = bytes.length + sumBy(node.links ?? [], (link) => link.dagBytes)
  return { cid: CID.createV1(DAG_PB, sha256(bytes)), dagBytes, bytes }
}

function createFolder(entries: readonly Named[]): NewNode {
  const sorted = entries.toSorted(([one], [other]) => (one < other ? -1 : 1))
  return { type: 'directory', links: sorted.map(([name, link]) => ({ ...link, name: Buffer.from(name) })) }
}

function toEntry(name: string, bytes: number | null): Entry {
  return { name, bytes, hash: String.fromCharCode(...hashName(Buffer.from(name))) }
}

/** A list or its index, and where its blocks are. */
export interface ListReader {
  readonly root: CID
  readonly get: GetBlock
}

/**
 * Returns the changes from `old` to `next`. Reads only the blocks that differ, and also returns their unchanged
 * entries. The caller must still check that `updateList` makes the root of `next` from the result.
 *
 * @throws {SourceError} when `next` is too large or malformed, or has lost all its pins.
 * @throws {UnixfsError} when `next` is not a tree of folders.
 */
export async function diffLists(
  old: ListReader | undefined,
  next: ListReader,
  maxBytes: number = LIST_LIMITS.maxBytes,
): Promise<ListChanges> {
  const changes: ListChanges = new Map()
  if (next.root.equals(old?.root)) return changes

  const seen = new CidSet()
  const read = { bytes: 0, pins: 0, blocks: 0 }
  const readTop = async ({ root, get }: ListReader): Promise<CID | undefined> =>
    decodeFolder(root, await get(root)).entries[0]?.cid
  // Pairs of an old and a new shard at the same position.
  const waiting = [[old && (await readTop(old)), await readTop(next)]]

  const compare = async ([oldCid, nextCid]: readonly (CID | undefined)[]): Promise<void> => {
    const before = old && oldCid && decodeFolder(oldCid, await old.get(oldCid))
    const after = nextCid && decodeFolder(nextCid, await next.get(nextCid))

    read.bytes += after?.blockBytes ?? 0
    read.pins += after?.entries.length ?? 0
    read.blocks += after?.shards.length ?? 0
    checkSize(read, maxBytes)
    if (after?.entries.some(({ cid }) => cid.multihash.size > PIN_LIMITS.maxDigestBytes)) throw malformedList()

    for (const { cid } of before?.entries ?? []) {
      if (!changes.has(cidText(cid))) changes.set(cidText(cid), null)
    }
    for (const { cid, dagBytes } of after?.entries ?? []) changes.set(cidText(cid), Math.max(0, dagBytes))

    const oldShards = new Map(before?.shards.map(({ name, cid }) => [name.toString(), cid]))
    for (const { name, cid } of after?.shards ?? []) {
      if (!seen.add(cid)) throw malformedList()
      const previous = oldShards.get(name.toString())
      oldShards.delete(name.toString())
      if (!cid.equals(previous)) waiting.push([previous, cid])
    }
    for (const cid of oldShards.values()) waiting.push([cid, undefined])
  }

  while (waiting.length > 0) await Promise.all([pause(), ...waiting.splice(-PARALLEL_READS).map(compare)])

  const isEmpty = read.pins + read.blocks === 0
  if (isEmpty && changes.size > 0) throw new SourceError('the list has become empty, so nothing was changed')
  return changes
}

/**
 * Checks the size of a list.
 *
 * @throws {SourceError} when the list has more than `maxBytes`, or more pins or blocks than `LIST_LIMITS` allows.
 */
export function checkSize({ bytes = 0, pins = 0, blocks = 0 }, maxBytes: number = LIST_LIMITS.maxBytes): void {
  if (bytes <= maxBytes && pins <= LIST_LIMITS.maxPins && blocks <= LIST_LIMITS.maxBlocks) return

  const advice = maxBytes < LIST_LIMITS.maxBytes ? 'raise --max-bytes' : 'its cluster must have fewer public pins'
  throw new SourceError(
    `the list is too large: it may have ${bytesText(maxBytes)} and ${countText(LIST_LIMITS.maxPins, 'pin')}; ${advice}`,
  )
}

export function malformedList(): SourceError {
  return new SourceError('the list is malformed; its owner must publish it with `pinset publish --pinset`')
}

function decodeFolder(cid: CID, block: Uint8Array): DirectoryNode {
  const node = decodeNode(cid, block)
  if (node.kind !== 'directory') throw malformedList()
  return node
}
