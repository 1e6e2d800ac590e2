/** Builds the entries of an upload, which come with paths and in any order. */
import {
  type AddedEntry,
  type AddEntry,
  type AddOptions,
  type FileAttributes,
  InvalidRequestError,
} from '@pinset/interface'
import { cidFromBytes, pathToBytes } from '@pinset/model'
import { pause } from '@pinset/resources'

import type { Built, PutBlock } from './blocks.ts'
import { type Builder, createBuilder } from './builder.ts'
import type { DirectoryEntry } from './directory.ts'

/** Report progress after this many bytes. */
const PROGRESS_BYTES = 262_144
const MAX_DEPTH = 2048

export interface BuiltEntry extends AddedEntry {
  /** The entry is not inside of another one, so it needs a pin. */
  readonly isRoot: boolean
}

interface Directory {
  readonly children: Map<string, Directory | Leaf>
  attributes?: FileAttributes | undefined
}

/**
 * A finished file or symbolic link. An upload can have a million, and a `CID` would need ten times the memory of this
 * string.
 */
interface Leaf {
  readonly cidBase64: string
  readonly dagBytes: number
  readonly contentBytes: number
}

/**
 * Builds files, symbolic links and directories like `ipfs add`. Reads each entry to its end before the next one.
 *
 * Yields each entry once: files as they come, then directories after their content. The roots come last, after `put`
 * has received all blocks. A file without a path is named after its CID.
 *
 * @throws {InvalidRequestError} when an option is wrong, or a path is there twice or could leave its directory.
 */
export async function* buildTree(
  entries: AsyncIterable<AddEntry>,
  options: AddOptions,
  put: PutBlock,
): AsyncGenerator<BuiltEntry> {
  const { wrapWithDirectory = false, signal } = options
  const builder = createBuilder(options, (block) => {
    signal?.throwIfAborted()
    return put(block)
  })

  const top: Directory = { children: new Map() }
  for await (const entry of entries) {
    const { content, linkTarget, attributes } = entry
    if (content === undefined && linkTarget === undefined) {
      directoryAt(top, namesOf(entry.path), entry.path).attributes ??= attributes
      continue
    }

    const names = entry.path === '' ? [] : namesOf(entry.path)
    const { children } = directoryAt(top, names.slice(0, -1), entry.path)
    if (children.has(names.at(-1) ?? '')) {
      throw new InvalidRequestError(`cannot add ${JSON.stringify(entry.path)} twice`)
    }

    const { cid, dagBytes, contentBytes } = await buildLeaf(builder, entry, options)
    const name = names.at(-1) ?? cid.toString()
    children.set(name, { cidBase64: Buffer.from(cid.bytes).toString('base64'), dagBytes, contentBytes })
    if (wrapWithDirectory || names.length > 1) {
      yield { path: entry.path || name, cid, dagBytes, contentBytes, isRoot: false }
    }
  }

  const finishing = { builder, keepsEmpty: options.emptyDirectories ?? true }
  if (wrapWithDirectory) {
    const wrapper = yield* finish(top, '', finishing)
    yield { path: '', ...wrapper, contentBytes: 0, isRoot: true }
    return
  }

  const roots: BuiltEntry[] = []
  for (const [path, child] of top.children) {
    await pause()
    const built = 'children' in child ? yield* finish(child, `${path}/`, finishing) : builtOf(child)
    roots.push({ path, ...built, contentBytes: 'children' in child ? 0 : child.contentBytes, isRoot: true })
  }
  yield* roots
}

async function buildLeaf(
  builder: Builder,
  { path, content, linkTarget = '', attributes }: AddEntry,
  { onProgress }: AddOptions,
): Promise<Built & { readonly contentBytes: number }> {
  let contentBytes = 0
  if (content === undefined) return { ...(await builder.symlink(pathToBytes(linkTarget), attributes)), contentBytes }

  async function* counted(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    let reported = 0
    for await (const piece of pieces) {
      yield piece
      contentBytes += piece.length
      if (contentBytes - reported >= PROGRESS_BYTES) {
        reported = contentBytes
        onProgress?.(path, contentBytes)
      }
    }
    onProgress?.(path, contentBytes)
  }
  return { ...(await builder.file(counted(content), attributes)), contentBytes }
}

/** Yields the directories below this directory, and returns the directory itself. */
async function* finish(
  { children, attributes }: Directory,
  prefix: string,
  finishing: { readonly builder: Builder; readonly keepsEmpty: boolean },
): AsyncGenerator<BuiltEntry, Built> {
  const entries: DirectoryEntry[] = []
  for (const [name, child] of children) {
    await pause()
    if (!('children' in child)) {
      entries.push({ name: pathToBytes(name), ...builtOf(child) })
    } else if (child.children.size > 0 || finishing.keepsEmpty) {
      const built = yield* finish(child, `${prefix}${name}/`, finishing)
      entries.push({ name: pathToBytes(name), ...built })
      yield { path: prefix + name, ...built, contentBytes: 0, isRoot: false }
    }
  }
  return await finishing.builder.directory(entries, attributes)
}

function builtOf({ cidBase64, dagBytes }: Leaf): Built {
  return { cid: cidFromBytes(Buffer.from(cidBase64, 'base64')), dagBytes }
}

function namesOf(path: string): string[] {
  const names = path.split('/')
  if (names.some((name) => name === '' || name === '.' || name === '..' || name.includes('\0'))) {
    throw new InvalidRequestError(
      `cannot add ${JSON.stringify(path)}: a path is relative and has no empty name, "." or ".."`,
    )
  }
  if (names.length > MAX_DEPTH) throw new InvalidRequestError(`cannot add a path with more than ${MAX_DEPTH} names`)
  return names
}

/**
 * Creates missing directories.
 *
 * @param path - for messages.
 */
function directoryAt(top: Directory, names: readonly string[], path: string): Directory {
  let directory = top
  for (const [depth, name] of names.entries()) {
    const child = directory.children.get(name) ?? { children: new Map() }
    if (!('children' in child)) {
      throw new InvalidRequestError(
        `cannot add ${JSON.stringify(path)}: ${JSON.stringify(names.slice(0, depth + 1).join('/'))} is a file`,
      )
    }
    directory.children.set(name, child)
    directory = child
  }
  return directory
}
