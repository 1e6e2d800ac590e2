/** Gives added blocks another hash function. The importer can only use sha2-256, so this changes each block and the links in it. */
import * as dagPb from '@ipld/dag-pb'
import { cidOf, DAG_PB } from '@pinset/dag'
import { UnixFS } from 'ipfs-unixfs'
import type { CID } from 'multiformats/cid'

import { NodeError } from '../errors.ts'

type Put = (cid: CID, bytes: Uint8Array) => Promise<void>

interface Block {
  readonly cid: CID
  /** Bytes of this block and all blocks below it. */
  readonly dagBytes: number
  /** How many links to it can still come. */
  uses: number
}

/** Kubo splits a directory when the names and CIDs in it are larger. */
const MAX_DIRECTORY_BYTES = 262_144

export class Rehash {
  readonly #hash: string
  readonly #put: Put
  /** By the CID from the importer. Blocks below a file are removed when the file links to them. */
  readonly #blocks = new Map<string, Block>()

  constructor(hash: string, put: Put) {
    this.#hash = hash
    this.#put = put
  }

  async put(old: CID, bytes: Uint8Array): Promise<void> {
    const { block, linkedBytes } = old.code === DAG_PB ? this.#relink(bytes) : { block: bytes, linkedBytes: 0 }
    const cid = cidOf(block, old.code === DAG_PB ? 'dag-pb' : 'raw', this.#hash, 1)
    const key = old.toString()
    this.#blocks.set(key, {
      cid,
      dagBytes: block.byteLength + linkedBytes,
      uses: (this.#blocks.get(key)?.uses ?? 0) + 1,
    })
    await this.#put(cid, block)
  }

  find(old: CID): Block {
    const block = this.#blocks.get(old.toString())
    if (block === undefined) throw new Error(`block ${old.toString()} was linked before it was stored`)
    return block
  }

  #relink(bytes: Uint8Array): { readonly block: Uint8Array; readonly linkedBytes: number } {
    const { Data, Links } = dagPb.decode(bytes)
    const { type } = UnixFS.unmarshal(Data ?? new Uint8Array())
    let linkedBytes = 0
    let directoryBytes = 0
    const links = Links.map(({ Hash, Name = '' }) => {
      const block = this.find(Hash)
      if (type === 'file') this.#use(Hash, block)
      linkedBytes += block.dagBytes
      directoryBytes += Buffer.byteLength(Name) + block.cid.bytes.byteLength
      return { Hash: block.cid, Name, Tsize: block.dagBytes }
    })
    if (type === 'directory' && directoryBytes > MAX_DIRECTORY_BYTES)
      throw new NodeError(
        `a directory of this size cannot be added with the hash function ${this.#hash}; use sha2-256 or blake3`,
      )
    return { block: dagPb.encode({ ...(Data === undefined ? {} : { Data }), Links: links }), linkedBytes }
  }

  #use(old: CID, block: Block): void {
    block.uses -= 1
    if (block.uses === 0) this.#blocks.delete(old.toString())
  }
}
