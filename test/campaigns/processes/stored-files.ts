/** Reads folders from the disk of a node. It shares no code with Pinset, and uses neither the index nor the node. */
import { decode } from '@ipld/dag-pb'
import { UnixFS } from 'ipfs-unixfs'
import { base32upper } from 'multiformats/bases/base32'
import { CID } from 'multiformats/cid'
import { decode as decodeHash } from 'multiformats/hashes/digest'
import { hash } from 'node:crypto'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'

import { packedBlocks } from '../../support/pack-files.ts'

/** The content of each file, by its path. */
export type Files = ReadonlyMap<string, Buffer>

const RAW = 0x55
const keyOf = (cid: CID): string => Buffer.from(cid.multihash.bytes).toString('hex')

export class StoredFiles {
  readonly #blocks = new Map<string, Buffer>()

  /**
   * @param directories - of nodes. With several, a file may have its blocks in different ones.
   * @param copies - a block counts only if so many nodes have it.
   */
  constructor(directories: readonly string[], copies = 1) {
    const holders = new Map<string, Set<string>>()
    for (const directory of directories) {
      try {
        const isKubo = existsSync(join(directory, 'datastore_spec'))
        for (const { cid, bytes, isSound } of isKubo ? readKuboBlocks(directory) : packedBlocks(directory)) {
          if (!isSound) continue

          const key = keyOf(cid)
          const nodes = holders.get(key) ?? new Set()
          holders.set(key, nodes.add(directory))
          if (nodes.size >= copies) this.#blocks.set(key, bytes)
        }
      } catch (error) {
        // The folder was wiped, or the node has just deleted a pack.
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
      }
    }
  }

  /** The paths of the files that are not stored with exactly these bytes. */
  missing(root: string, files: Files): string[] {
    const found = new Map(this.#filesIn(CID.parse(root), ''))
    return [...files].filter(([path, bytes]) => found.get(path)?.equals(bytes) !== true).map(([path]) => path)
  }

  /** Does not read sharded directories. */
  *#filesIn(cid: CID, path: string): Generator<readonly [string, Buffer]> {
    const block = this.#blocks.get(keyOf(cid))
    if (block === undefined) return
    const node = cid.code === RAW ? undefined : decode(block)
    if (node?.Data === undefined || !UnixFS.unmarshal(node.Data).isDirectory()) {
      return yield [path, Buffer.concat([...this.#content(cid)])]
    }
    for (const { Name = '', Hash } of node.Links) yield* this.#filesIn(Hash, path === '' ? Name : `${path}/${Name}`)
  }

  /** Leaves out missing blocks, so the file differs from its source. */
  *#content(cid: CID): Generator<Uint8Array> {
    const block = this.#blocks.get(keyOf(cid))
    if (block === undefined) return
    if (cid.code === RAW) return yield block
    const { Data = new Uint8Array(), Links } = decode(block)
    yield UnixFS.unmarshal(Data).data ?? new Uint8Array()
    for (const { Hash } of Links) yield* this.#content(Hash)
  }
}

/** Kubo has one file for each block. */
export function listKuboFiles(directory: string): string[] {
  return globSync('blocks/*/*.data', { cwd: directory })
    .map((path) => join(directory, path))
    .sort()
}

function* readKuboBlocks(directory: string): Generator<{ cid: CID; bytes: Buffer; isSound: boolean }> {
  for (const file of listKuboFiles(directory)) {
    if (!existsSync(file)) continue // a collection is running

    const multihash = decodeHash(base32upper.baseDecode(basename(file, '.data')))
    const bytes = readFileSync(file)
    yield {
      cid: CID.createV1(RAW, multihash),
      bytes,
      isSound: hash('sha256', bytes, 'buffer').equals(multihash.digest),
    }
  }
}
