/** Cuts a DAG at its links into _pieces_, and the _top_ above them. See docs/decisions/shards.md. */
import {
  type Block,
  CidSet,
  DAG_PB,
  dagKey,
  declaredSizes,
  type GetBlock,
  multihashKey,
  storedLinks,
} from '@pinset/dag'
import { MAX_CIDS_ASKED, type PeerId, type Pin, RefusedError } from '@pinset/interface'
import { bytesText, splitList } from '@pinset/model'
import { pause } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

/** A whole sub-DAG. */
export interface Piece {
  readonly cid: CID
  readonly bytes: number
  /** The members that have all its blocks, sorted. Empty: it comes from outside of the cluster. */
  readonly holders: readonly PeerId[]
  /** The pin or shard of another version that has the most of its bytes. */
  readonly base?: { readonly pin: Pin; readonly keepers: readonly PeerId[]; readonly bytes: number } | undefined
}

/** Each block of the DAG is in the top or in a piece. The root is always in the top. */
export interface Cut {
  readonly top: readonly Block[]
  readonly pieces: readonly Piece[]
}

/** The cut of the previous version. Its pieces and its top are kept, so that its shards can stay. */
export interface EarlierCut {
  /** By `dagKey`. */
  readonly pieces: ReadonlyMap<string, unknown>
  /** By `multihashKey`. */
  readonly top: ReadonlySet<string>
}

export interface CutOptions {
  /** For each CID: its piece, if a member has it. */
  readonly locate: (cids: readonly CID[]) => Promise<readonly (Piece | undefined)[]>
  readonly getBlock: GetBlock
  /** A single block is never cut. */
  readonly maxPieceBytes: number
  readonly earlier: EarlierCut
  /**
   * The size of a sub-DAG that no member has, or undefined to cut it. Without this function, the members must have each
   * block.
   */
  readonly measureOutside?: ((link: Link, maxBytes: number) => Promise<number | undefined>) | undefined
}

export interface Link {
  readonly cid: CID
  readonly parent: CID
  /** The size in the link. Nothing proves it. */
  readonly declaredBytes?: number | undefined
}

const MAX_DEPTH = 256
const MAX_TOP_BYTES = 64 << 20
/** Each piece and each block of the top needs a link in a list. */
const LINK_BYTES = 44
const PARALLEL_READS = 32

/**
 * Works level by level, so that many links share one question to the members.
 *
 * @throws {RefusedError} when the top would be too large. Also throws the errors of `getBlock`.
 */
export async function cutDag(root: CID, options: CutOptions): Promise<Cut> {
  const top: Block[] = []
  const pieces: Piece[] = []
  const seen = new CidSet()
  let topBytes = 0

  let level: readonly Undivided[] = [{ cid: root }]
  for (let depth = 0; level.length > 0; depth += 1) {
    if (depth === MAX_DEPTH) throw new RefusedError(`${root.toString()} is nested too deeply for shards; pin its parts`)

    const links: Link[] = []
    for await (const { block, piece } of readBlocks(level, options.getBlock)) {
      const below = listLinks(block)
      if (below.length === 0 && piece !== undefined) {
        pieces.push(piece)
        continue
      }

      top.push(block)
      topBytes += block.bytes.length + below.length * LINK_BYTES
      if (topBytes > MAX_TOP_BYTES) throw topTooLarge(root)
      for (const link of below.filter(({ cid }) => seen.add(cid))) links.push(link)
    }

    const next: Undivided[] = []
    for await (const { cid, piece } of findPieces(links, options)) {
      const isEarlier = options.earlier.pieces.has(dagKey(cid))
      if (piece !== undefined && (isEarlier || piece.bytes <= options.maxPieceBytes)) pieces.push(piece)
      else next.push({ cid, piece })
    }
    level = next
  }
  return { top, pieces }
}

/** A sub-DAG that is too large for a piece, or is on several members. */
interface Undivided {
  readonly cid: CID
  readonly piece?: Piece | undefined
}

async function* readBlocks(
  level: readonly Undivided[],
  getBlock: GetBlock,
): AsyncGenerator<Undivided & { readonly block: Block }> {
  for (const group of splitList(level, PARALLEL_READS)) {
    await pause()
    yield* await Promise.all(
      group.map(async (each) => ({ ...each, block: { cid: each.cid, bytes: await getBlock(each.cid) } })),
    )
  }
}

async function* findPieces(
  links: readonly Link[],
  { earlier, locate, maxPieceBytes, measureOutside }: CutOptions,
): AsyncGenerator<Undivided> {
  for (const group of splitList(links, MAX_CIDS_ASKED)) {
    const located = await locate(group.map(({ cid }) => cid))

    for (const [at, link] of group.entries()) {
      const { cid } = link
      if (earlier.top.has(multihashKey(cid.multihash))) {
        yield { cid }
        continue
      }

      const bytes = located[at] === undefined ? await measureOutside?.(link, maxPieceBytes) : undefined
      yield { cid, piece: bytes === undefined ? located[at] : { cid, bytes, holders: [] } }
    }
  }
}

function listLinks({ cid, bytes }: Block): readonly Link[] {
  const links = storedLinks(cid, bytes)
  const sizes = cid.code === DAG_PB ? declaredSizes(bytes) : undefined
  return links.map((link) => ({ cid: link, parent: cid, declaredBytes: sizes?.get(dagKey(link)) }))
}

function topTooLarge(root: CID): RefusedError {
  return new RefusedError(
    `${root.toString()} cannot be sharded, because all peers would have to keep more than ${bytesText(MAX_TOP_BYTES)} of its links; divide its largest folder, or pin its parts`,
  )
}
