/**
 * Imports files and directories as UnixFS, with the same CIDs as `ipfs add` of Kubo.
 *
 * - Each entry is read to its end before the next one, so the entries may come from one stream of any size.
 * - Each file and directory is yielded once. A directory comes after its content.
 * - Refused: paths that could leave their directory when somebody unpacks them, and paths that hide another entry.
 */
import * as dagPb from '@ipld/dag-pb'
import { cidOf } from '@pinset/dag'
import type { FileAttributes } from '@pinset/interface'
import { correctProtobufNumbers } from '@pinset/libp2p'
import { UnixFS } from 'ipfs-unixfs'
import { importer } from 'ipfs-unixfs-importer'
import type { ImporterOptions } from 'ipfs-unixfs-importer'
import type { Chunker } from 'ipfs-unixfs-importer/chunker'
import { trickle } from 'ipfs-unixfs-importer/layout'
import type { CID } from 'multiformats/cid'

import { NodeError } from '../errors.ts'
import { fileLeaves } from './file-leaves.ts'
import { Rehash } from './rehash.ts'

correctProtobufNumbers()

/** Report progress after this many bytes. */
const PROGRESS_BYTES = 262_144

/** An entry without content is a directory. Paths are relative, with `/` between names. A single file may have an empty path. */
export interface FileToAdd {
  readonly path: string
  readonly content?: AsyncIterable<Uint8Array>
  readonly attributes?: FileAttributes | undefined
}

/** The attributes to store. */
interface Stored {
  readonly mtime?: { readonly secs: bigint }
  readonly mode?: number
}

export interface AddedFile {
  readonly path: string
  readonly cid: CID
  /** Bytes of all blocks of the entry. */
  readonly dagBytes: number
}

export interface AddFilesOptions {
  readonly cidVersion: 0 | 1
  readonly rawLeaves: boolean
  readonly chunker: Chunker
  readonly layout: 'balanced' | 'trickle'
  /** The name of a hash function. */
  readonly hash: string
  readonly preserveMtime: boolean
  readonly preserveMode: boolean
  readonly wrapWithDirectory: boolean
  readonly onProgress: (path: string, bytes: number) => void
}

export async function* addFiles(
  put: (cid: CID, bytes: Uint8Array) => Promise<void>,
  files: AsyncIterable<FileToAdd>,
  options: AddFilesOptions,
): AsyncGenerator<AddedFile> {
  const { cidVersion, rawLeaves, chunker, layout, hash, wrapWithDirectory, preserveMtime, preserveMode } = options
  const paths = new Paths()
  const importerOptions: ImporterOptions = {
    profile: 'unixfs-v0-2015', // like Kubo: at most 174 links per node, and large directories are split
    cidVersion,
    rawLeaves,
    wrapWithDirectory,
    chunker,
    // With `trickle`, Kubo never stores a file in its root, and marks the other blocks of dag-pb as `raw`.
    ...(layout === 'trickle' ? { layout: trickle(), reduceSingleLeafToSelf: false, leafType: 'raw' } : {}),
    ...(layout === 'balanced' && (preserveMtime || preserveMode) ? { bufferImporter: fileLeaves(cidVersion) } : {}),
    fileImportConcurrency: 1,
  }
  const rehash = hash === 'sha2-256' ? undefined : new Rehash(hash, put)
  const blockstore = {
    put: async (cid: CID, bytes: Uint8Array): Promise<CID> => {
      await (rehash?.put(cid, bytes) ?? put(cid, bytes))
      return cid
    },
  } as Parameters<typeof importer>[1]
  for await (const { path = '', cid, size, unixfs } of importer(
    candidates(files, paths, options),
    blockstore,
    importerOptions,
  )) {
    // The importer does not yield empty directories.
    if (unixfs?.isDirectory() === true) {
      for (const [empty, attributes] of paths.takeEmptyBelow(path)) {
        const block = dagPb.encode({ Data: new UnixFS({ type: 'directory', ...attributes }).marshal(), Links: [] })
        yield { path: empty, cid: cidOf(block, 'dag-pb', hash, cidVersion), dagBytes: block.byteLength }
      }
      // The importer keeps this object until the end, so remove the content of small files from it.
    } else delete unixfs?.data
    const added = rehash?.find(cid) ?? { cid, dagBytes: Number(size) }
    yield { path, cid: added.cid, dagBytes: added.dagBytes }
  }
}

async function* candidates(
  files: AsyncIterable<FileToAdd>,
  paths: Paths,
  options: AddFilesOptions,
): AsyncGenerator<Stored & ({ path: string } | { path?: string; content: AsyncIterable<Uint8Array> })> {
  for await (const { path, content, attributes } of files) {
    const stored = storedAttributes(attributes, options)
    if (!paths.accept(path, content === undefined ? stored : null)) continue
    if (content === undefined) yield { path, ...stored }
    else yield { ...(path === '' ? {} : { path }), ...stored, content: counted(path, content, options.onProgress) }
  }
}

function storedAttributes(
  attributes: FileAttributes | undefined,
  { preserveMtime, preserveMode }: AddFilesOptions,
): Stored {
  if (attributes === undefined) return {}
  const { mtimeMs, mode } = attributes
  return {
    ...(preserveMtime ? { mtime: { secs: BigInt(Math.floor(mtimeMs / 1000)) } } : {}),
    ...(preserveMode && mode !== undefined ? { mode } : {}),
  }
}

async function* counted(
  path: string,
  content: AsyncIterable<Uint8Array>,
  onProgress: AddFilesOptions['onProgress'],
): AsyncGenerator<Uint8Array> {
  let total = 0
  let reported = 0
  for await (const bytes of content) {
    yield bytes
    total += bytes.byteLength
    if (total - reported < PROGRESS_BYTES) continue
    reported = total
    onProgress(path, total)
  }
  onProgress(path, total)
}

/** The known paths, and the directories that are still empty. */
class Paths {
  readonly #kinds = new Map<string, 'file' | 'directory'>()
  readonly #empty = new Map<string, Stored>()

  /** False for a directory that is already known. @param directory - its attributes. Null: the path is a file. */
  accept(path: string, directory: Stored | null): boolean {
    const isDirectory = directory !== null
    if (path === '' && !isDirectory && this.#kinds.size === 0) {
      this.#kinds.set('', 'file')
      return true
    }
    const names = path.split('/')
    if (names.some((name) => name === '' || name === '.' || name === '..' || name.includes('\0')))
      throw new NodeError(`cannot add ${JSON.stringify(path)}: a path is relative and has no empty name, "." or ".."`)
    for (let depth = 1; depth < names.length; depth += 1) {
      const parent = names.slice(0, depth).join('/')
      if (this.#kinds.get(parent) === 'file')
        throw new NodeError(`cannot add ${JSON.stringify(path)}: ${JSON.stringify(parent)} is a file`)
      this.#kinds.set(parent, 'directory')
      this.#empty.delete(parent)
    }
    const known = this.#kinds.get(path)
    if (known === 'directory' && isDirectory) return false
    if (known !== undefined) throw new NodeError(`cannot add ${JSON.stringify(path)} twice`)
    this.#kinds.set(path, isDirectory ? 'directory' : 'file')
    if (isDirectory) this.#empty.set(path, directory)
    return true
  }

  /** The empty directories below a directory. Returns each of them only once. */
  *takeEmptyBelow(directory: string): Generator<[path: string, Stored]> {
    const prefix = directory === '' ? '' : `${directory}/`
    for (const [path, attributes] of this.#empty) {
      if (path !== directory && !path.startsWith(prefix)) continue
      this.#empty.delete(path)
      if (path !== directory) yield [path, attributes]
    }
  }
}
