/** Estimates how much two DAGs share, from a few blocks of each. */
import { pause } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { crc32 } from 'node:zlib'

import type { GetBlock } from './block-stream.ts'
import { dagPb } from './codecs/ipld-codecs.ts'
import { DAG_PB, IDENTITY, RAW } from './hashes.ts'
import { readableLinks } from './link-cache.ts'

/** The length of a sample. */
export const SAMPLE_BLOCKS = 64
const MAX_DEPTH = 16
/** A part of a file up to this size is not read, because it is probably a leaf. */
const MAX_CHUNK_BYTES = 1_100_000

interface Link {
  readonly cid: CID
  /** A checksum of the name or the position. It stays the same when the content behind the link changes. */
  readonly place: number
  readonly bytes: number
  readonly isChunk: boolean
}

/**
 * Follows `SAMPLE_BLOCKS` paths from the root, and returns a checksum of the CID at the end of each.
 *
 * Each path chooses its links by rendezvous hashing, weighted by their declared sizes. So two versions of a folder get
 * nearly the same paths, and their samples have about as much in common as their bytes. Renamed content may look new.
 *
 * @throws the errors of `getBlock`.
 */
export async function sampleDag(root: CID, getBlock: GetBlock): Promise<number[]> {
  const sample: number[] = []

  async function follow(
    { cid, isChunk }: Pick<Link, 'cid' | 'isChunk'>,
    paths: readonly number[],
    depth: number,
  ): Promise<void> {
    const isEnd = isChunk || depth === MAX_DEPTH || cid.code === RAW || cid.multihash.code === IDENTITY
    const links = isEnd ? [] : linksOf(cid, await getBlock(cid))
    if (links.length === 0) {
      sample.push(...paths.map(() => crc32(cid.multihash.bytes)))
      return
    }

    await pause()
    for (const [link, ofLink] of Map.groupBy(paths, (path) => chooseLink(links, path * MAX_DEPTH + depth))) {
      await follow(link, ofLink, depth + 1)
    }
  }

  await follow({ cid: root, isChunk: false }, [...Array.from({ length: SAMPLE_BLOCKS }).keys()], 0)
  return sample
}

function linksOf(parent: CID, block: Uint8Array): readonly Link[] {
  if (parent.code !== DAG_PB) {
    return readableLinks(parent, block).map((cid, at) => ({ cid, place: crc32(`${at}`), bytes: 1, isChunk: false }))
  }
  return dagPb.decode(block).Links.map(({ Hash: cid, Name: name = '', Tsize: bytes = 1 }, at) => ({
    cid,
    place: crc32(name || `${at}`),
    bytes,
    isChunk: name === '' && bytes <= MAX_CHUNK_BYTES,
  }))
}

function chooseLink(links: readonly Link[], seed: number): Link {
  const scores = links.map(({ place, bytes }) => bytes / -Math.log(hashToFraction(place ^ Math.imul(seed, 0x9e3779b1))))
  return links[scores.indexOf(scores.reduce((a, b) => Math.max(a, b)))] as Link
}

/** Mixes the 32 bits of a weak hash with the last step of MurmurHash3. The result is between 0 and 1. */
export function hashToFraction(weak: number): number {
  let hash = Math.imul(weak ^ (weak >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (((hash ^ (hash >>> 16)) >>> 0) + 0.5) / 2 ** 32
}
