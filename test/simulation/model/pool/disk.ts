/** Reads the packs of a member, and lets their writes fail. */
import type { CID } from 'multiformats/cid'
import { statSync } from 'node:fs'
import { join } from 'node:path'

import { blocksOfPack, packFiles } from '../../../support/pack-files.ts'
import type { InProcessPeer } from '../../../support/peers/index.ts'
import { hashOf } from './folders.ts'
import { type Blocks, type Store, sum } from './model.ts'

interface Pack {
  readonly size: number
  readonly mtimeMs: number
  readonly blocks: readonly { readonly cid: CID; readonly hash: string; readonly bytes: number }[]
}

export class Disk implements Store {
  readonly name: string
  readonly peer: InProcessPeer
  readonly limitBytes: number
  /** The result of the last `read`. */
  blocks: Blocks = new Map()
  #packs = new Map<string, Pack>()
  #isWritable = true

  constructor(name: string, peer: InProcessPeer, limitBytes: number) {
    this.name = name
    this.peer = peer
    this.limitBytes = limitBytes
  }

  get isWritable(): boolean {
    return this.#isWritable
  }

  set isWritable(isWritable: boolean) {
    this.#isWritable = isWritable
    if (isWritable) this.peer.healWrites()
    else this.peer.breakWrites()
  }

  /** The size of all packs at the last `read`. */
  get usedBytes(): number {
    return sum(this.#packs.values(), ({ size }) => size)
  }

  /** A block counts if a pack has its sound bytes, and the node has not deleted it from its index. */
  read(): void {
    const { directory, node } = this.peer
    this.#packs = new Map(packFiles(join(directory, 'ipfs')).map((file) => [file, this.#readPack(file)]))

    const packed = [...this.#packs.values()].flatMap(({ blocks }) => blocks)
    const stored = packed.filter(({ cid }) => node.store.size(cid) !== undefined)
    this.blocks = new Map(stored.map(({ hash, bytes }) => [hash, bytes]))
  }

  #readPack(file: string): Pack {
    try {
      const { size, mtimeMs } = statSync(file)
      const known = this.#packs.get(file)
      if (known?.size === size && known.mtimeMs === mtimeMs) return known

      const sound = blocksOfPack(file).filter(({ isSound }) => isSound)
      return { size, mtimeMs, blocks: sound.map(({ cid, bytes }) => ({ cid, hash: hashOf(cid), bytes: bytes.length })) }
    } catch (error) {
      // A compaction has just deleted this pack.
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return { size: 0, mtimeMs: 0, blocks: [] }
      throw error
    }
  }
}
