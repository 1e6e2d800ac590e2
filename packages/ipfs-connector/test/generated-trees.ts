/** Generates trees and options for `ipfs add` from a seed. The same seed gives the same case. */
import { type FileAttributes, HASH_NAMES, type AddOptions } from '@pinset/interface'
import { createHash } from 'node:crypto'

import { bytesOf } from './samples.ts'

export interface TreeEntry {
  readonly kind: 'file' | 'symlink' | 'directory'
  readonly path: Buffer
  /** The content of a file, or the target of a link. */
  readonly bytes: Buffer
  readonly attributes: FileAttributes
}

const SHARD_BYTES = 262_144
const NAME_PARTS = ['a', 'B', 'z', '0', ' ', '.x', '%41', '+', '\\', '"', '\n', 'ü', '\uff5e', '😀', '\ufeff', '\ufffd']
  .map((text) => Buffer.from(text))
  .concat([Buffer.of(0xfc), Buffer.of(0xe2, 0x82), Buffer.of(0xed, 0xb2, 0x80)])

export class GeneratedTree {
  readonly options: AddOptions
  /** Depth first. The first entry is the only one without a parent. */
  readonly entries: TreeEntry[] = []
  readonly #seed: number
  #count = 0
  readonly #chunkBytes: number

  constructor(seed: number) {
    this.#seed = seed
    const profile = this.#pick([undefined, undefined, 'unixfs-v0-2015', 'unixfs-v1-2025', 'unixfs-v1-2025'] as const)
    const hash = this.#maybe(0.25, HASH_NAMES)
    const [preserveMtime, preserveMode] = [this.#maybe(0.3, [true]), this.#maybe(0.3, [true])]
    const [chunker, chunkBytes] = this.#pick([
      [undefined, profile === 'unixfs-v1-2025' ? 1 << 20 : 262_144],
      ['buzhash', 200_000],
      ['rabin-16-64-200', 64],
      ['rabin-3000', 3000],
      ['size-1', 1],
      ['size-100', 100],
      ['size-4096', 4096],
    ] as const)
    this.#chunkBytes = chunkBytes
    this.options = {
      profile,
      hash,
      chunker,
      preserveMtime,
      preserveMode,
      // Kubo refuses options that contradict its profile.
      cidVersion: (hash ?? 'sha2-256') === 'sha2-256' ? this.#maybe(0.4, [0, 1] as const) : profile && 1,
      rawLeaves: (preserveMtime ?? preserveMode) ? profile && false : this.#maybe(0.4, [true, false]),
      layout: this.#maybe(0.3, ['trickle'] as const),
      maxFileLinks: this.#maybe(0.6, [2, 3, 5, 11]),
      maxDirectoryLinks: this.#maybe(0.4, [1, 2, 4, 20]),
      maxHamtFanout: this.#maybe(0.5, [8, 16, 32, 64, 128, 256, 512, 1024]),
      wrapWithDirectory: this.#below(4) === 0,
      emptyDirectories: this.#maybe(0.2, [false]),
    }
    const top = Buffer.from('top')
    const shape = this.#below(10)
    if (shape === 0) this.#file(top)
    else if (shape === 1) this.#atShardLimit(top)
    else if (shape === 2) this.#manyDirectories(top)
    else this.#directory(top, 0)
  }

  #directory(path: Buffer, depth: number): void {
    this.#add('directory', path)
    for (let count = this.#pick(depth === 0 ? [0, 2, 5, 9, 25] : [0, 1, 3]); count > 0; count -= 1) {
      const name = Buffer.concat([
        ...[0, 1].map(() => this.#pick(NAME_PARTS)),
        Buffer.from(`${count}.`),
        this.#pick(NAME_PARTS),
      ])
      const child = Buffer.concat([path, Buffer.from('/'), name])
      const kind = this.#below(10)
      if (kind < 3 && depth < 3) this.#directory(child, depth + 1)
      else if (kind === 3) this.#add('symlink', child, Buffer.concat([Buffer.from('../'), name]))
      else this.#file(child)
    }
  }

  /** Sizes at the ends of chunks. Only the first file can have a deep tree. */
  #file(path: Buffer): void {
    const isFirst = !this.entries.some(({ kind }) => kind === 'file')
    const chunks = Math.min(
      this.#pick(isFirst ? [1, 2, 4, 9, 28, 174, 180] : [0, 0, 1, 3]),
      Math.floor((isFirst ? 2_200_000 : 20_000) / this.#chunkBytes),
    )
    const length = Math.max(0, chunks * this.#chunkBytes + this.#pick([-1, 0, 0, 1, 37]))
    this.#add('file', path, this.#below(8) === 0 ? Buffer.alloc(length) : bytesOf(length, this.#below(1e6)))
  }

  /**
   * Empty files whose links are a few bytes below or above the limit of a directory, if their CIDs have 34 or 36 bytes.
   */
  #atShardLimit(path: Buffer): void {
    this.#add('directory', path)
    const count = 64
    const isV1 = (this.options.cidVersion ?? Number(this.options.profile === 'unixfs-v1-2025')) === 1
    const isBlock = this.options.profile === 'unixfs-v1-2025'
    const nameBytes = SHARD_BYTES / count - (isV1 ? 36 : 34) - (isBlock ? 10 : 0)
    for (let at = 0; at < count; at += 1) {
      const length = at > 0 ? nameBytes : nameBytes + this.#pick([-1, 0, 1]) - (isBlock ? 4 : 0)
      this.#add('file', Buffer.from(`top/${`${at}`.padEnd(length, '-')}`))
    }
  }

  #manyDirectories(path: Buffer): void {
    this.#add('directory', path)
    for (let at = 0; at < 70; at += 1) {
      const name = `top/${`${at}`.padEnd(3900, '-')}`
      this.#add('directory', Buffer.from(name))
      this.#add('file', Buffer.from(`${name}/f`), Buffer.from(`${at % 3}`))
    }
  }

  #add(kind: TreeEntry['kind'], path: Buffer, bytes: Buffer = Buffer.alloc(0)): void {
    // For an inner sharded directory with the permissions 0, Kubo reports another CID than it links to.
    const hasInnerShards = this.options.wrapWithDirectory === true || this.options.maxDirectoryLinks !== undefined
    const attributes = {
      mtimeMs: this.#pick([0, -86_400, 1_700_000_000, 2 ** 32 + 5]) * 1000,
      mtimeNanoseconds: this.#pick([0, 0, 1, 999_999_999]),
      mode: this.#pick([0o644, 0o755, 0o600, 0o4755, 0o3777, kind === 'directory' && hasInnerShards ? 0o700 : 0]),
    }
    this.entries.push({ kind, path, bytes, attributes })
  }

  #below(limit: number): number {
    this.#count += 1
    return createHash('sha256').update(`${this.#seed} ${this.#count}`).digest().readUInt32BE() % limit
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items.at(this.#below(items.length)) as Item
  }

  #maybe<Item>(chance: number, items: readonly Item[]): Item | undefined {
    return this.#below(100) < chance * 100 ? this.#pick(items) : undefined
  }
}
