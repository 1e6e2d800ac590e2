/** Hashes finished blocks, and hands them to the caller of the builder. */
import { type Block, DAG_PB, hasherOf, MAX_BLOCK_BYTES, RAW } from '@pinset/dag'
import { InvalidRequestError } from '@pinset/interface'
import { sumBy } from '@pinset/model'
import { allocate, pause } from '@pinset/resources'
import { CID } from 'multiformats/cid'
import type { MultihashDigest } from 'multiformats/hashes/interface'

import { encodeNode, type UnixfsNode } from './encode.ts'
import type { Settings } from './settings.ts'

/** A finished file, symbolic link or directory. */
export interface Built {
  readonly cid: CID
  /** Bytes of all its blocks. A block counts once for each link to it. */
  readonly dagBytes: number
}

/**
 * Receives each block after the blocks that it links to. It owns the bytes, and may keep or `release` them. The builder
 * waits for a returned promise.
 */
export type PutBlock = (block: Block) => void | Promise<void>

export class BlockWriter {
  readonly settings: Settings
  readonly #put: PutBlock
  readonly #hash: (bytes: Uint8Array) => MultihashDigest

  constructor(settings: Settings, put: PutBlock) {
    this.settings = settings
    this.#put = put
    this.#hash = hasherOf(settings.hash)
  }

  /**
   * Writes a dag-pb block, and returns its CID and the size of its DAG.
   *
   * @param bytes - the encoded node, if the caller has it already.
   * @throws {InvalidRequestError} when the block has more than `MAX_BLOCK_BYTES`.
   */
  async node(node: UnixfsNode, bytes = encodeNode(node)): Promise<Built> {
    if (bytes.length > MAX_BLOCK_BYTES) {
      throw new InvalidRequestError(
        `a block would have ${bytes.length} bytes, but IPFS nodes exchange at most ${MAX_BLOCK_BYTES}; use a lower max-file-links or max-hamt-fanout, or shorter names`,
      )
    }

    const cid = CID.create(this.settings.cidVersion, DAG_PB, this.#hash(bytes))
    const dagBytes = bytes.length + sumBy(node.links ?? [], (link) => link.dagBytes)
    await this.#put({ cid, bytes })
    await pause()
    return { cid, dagBytes }
  }

  async raw(data: Uint8Array): Promise<Built> {
    const bytes = allocate(data.length)
    bytes.set(data)
    const cid = CID.createV1(RAW, this.#hash(bytes))
    await this.#put({ cid, bytes })
    await pause()
    return { cid, dagBytes: data.length }
  }
}
