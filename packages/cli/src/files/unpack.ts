/**
 * Writes a file or folder to disk, from its blocks. `docs/decisions/files.md` gives the reasons.
 *
 * - An entry that cannot be read or written is reported, and the others are saved.
 * - Content that is on the disk already is compared with its hashes, and not fetched. Only `replace` changes it.
 * - A file of several parts gets its name when it is complete. Until then it is hidden, and the next run continues it.
 * - Nothing is written outside of the target: every folder on a path was created or checked here, no folder is ever
 *   replaced, and no file is opened through a link.
 * - Permissions follow the umask. The owner can always read files and change folders.
 */
import { type GetBlock } from '@pinset/dag'
import { release } from '@pinset/resources'
import {
  dangerOf,
  decodeNode,
  decodePart,
  decodeShard,
  type DirectoryNode,
  ExpansionLimit,
  type FileNode,
  isContentOf,
  type Link,
  partsOf,
  type PlacedPart,
  UnixfsError,
  type UnixfsNode,
} from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'
import {
  lstatSync,
  lutimesSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  type Stats,
  symlinkSync,
  unlinkSync,
} from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'

import { CommandError } from '../command-error.ts'
import { nameIsTaken, TargetFile, timeOf, writeSmallFile } from './target-file.ts'
import { checkPlace, explainWriteError, isSpecialFile } from './write-file.ts'

const BATCH_BLOCKS = 128
const BATCH_BYTES = 4 << 20
const MAX_BATCHES = 3
/** The first block of an entry is rarely larger. */
const USUAL_BLOCK_BYTES = 256 << 10
const SLASH = Buffer.from('/')
/**
 * On Windows, such names lead to other folders, to hidden streams or to devices, or other programs cannot open them.
 */
const NOT_ON_WINDOWS = /[\\:*?"<>|\p{Cc}\uFFFD]|[. ]$|^(?:con|prn|aux|nul|(?:com|lpt)[1-9¹²³]) *(?:\.|$)/iu
const DIFFERS = 'it exists already, with other content; use --force to replace it'
/** These errors concern one entry. Others, such as a full disk, end the command. */
const ENTRY_ERRORS: Readonly<Record<string, string>> = {
  EEXIST: 'another entry has the same name on this disk',
  ENAMETOOLONG: 'its name is too long for this disk',
  EILSEQ: 'this disk does not allow its name',
  EINVAL: 'this disk does not allow its name',
  EACCES: 'no permission',
  EPERM: 'this disk or its permissions do not allow it',
  ENOTSUP: 'this disk does not allow it',
  EBUSY: 'another program has it open',
  EFBIG: 'it is too large for this disk',
  ELOOP: 'a link is in its place',
  EISDIR: 'a folder is in its place',
}

/** A block is missing or damaged. */
export class UnreadableError extends CommandError {}

/** One entry cannot be saved. */
class EntryError extends Error {}

export interface UnpackOptions {
  /** Replace files and links that differ. */
  readonly replace: boolean
  /** Apply the `ExpansionLimit`. */
  readonly isLimited: boolean
  /** Give a file up after this many lost blocks. The other blocks are kept for the next run. */
  readonly maxLosses: number
  readonly signal: AbortSignal
  /** Called with the bytes that are done, and the approximate total. */
  readonly onProgress: (bytes: number, totalBytes: number) => void
  /** Called for each entry that is not saved, or for a folder whose entries are not all known. */
  readonly onFailure: (path: string, error: Error) => void
}

/** Files and links that are correct now. `present` of them were there before. */
export interface Unpacked {
  files: number
  bytes: number
  present: number
}

interface Place {
  readonly path: Buffer
  /** This run has created the folder around the path, so the path is free. */
  readonly isNew: boolean
  /** The names that this folder had before, and that no entry has used yet. Undefined for the target itself. */
  readonly unclaimed?: Set<string>
}

/** A block, and what to do with it. */
interface Task {
  readonly path: Buffer
  readonly cid: CID
  readonly bytes: number
  /** @returns true if the block is not needed any more. */
  readonly trySkip?: () => boolean
  readonly run: (block: Uint8Array) => void
  /**
   * Called after an error.
   *
   * @returns false if the entry was reported before.
   */
  readonly giveUp?: (error: unknown) => boolean
}

/**
 * Writes the content of `root` to the path `target`, and returns how much of it is on disk now.
 *
 * @throws {CommandError} when the disk is full, or at the `ExpansionLimit`. Errors of the source are thrown unchanged.
 */
export async function unpack(getBlock: GetBlock, root: CID, target: string, options: UnpackOptions): Promise<Unpacked> {
  try {
    checkPlace(target)
    return await new Unpacker(getBlock, options).run(root, target)
  } catch (error) {
    throw explainWriteError(error, target)
  }
}

/** @returns why no file may get this name, or undefined. */
export function checkName(name: Buffer): string | undefined {
  const danger = dangerOf(name)
  if (danger !== undefined || process.platform !== 'win32') return danger

  // Windows would report a missing folder.
  if (name.toString().length > 255) return ENTRY_ERRORS['ENAMETOOLONG']
  return NOT_ON_WINDOWS.test(name.toString()) ? 'Windows does not allow its name' : undefined
}

/**
 * Many disks take `a` and `A`, or two Unicode forms, for one name. So each existing file belongs to one entry, which no
 * other entry replaces.
 */
function claimName({ path, unclaimed }: Place): void {
  const name = path.subarray(path.lastIndexOf(SLASH) + 1)
  if (unclaimed === undefined || unclaimed.delete(name.toString('latin1'))) return
  // Older disks of macOS store all names in this form.
  if (!unclaimed.delete(Buffer.from(name.toString().normalize('NFD')).toString('latin1'))) throw nameIsTaken()
}

class Unpacker {
  readonly #getBlock: GetBlock
  readonly #options: UnpackOptions
  readonly #limit = new ExpansionLimit()
  readonly #result: Unpacked = { files: 0, bytes: 0, present: 0 }
  /** The last task is the next one. */
  readonly #stack: Task[] = []
  /** Unfinished files, by their path. */
  readonly #open = new Map<string, TargetFile>()
  readonly #dates: { readonly path: Buffer; readonly time: string }[] = []
  #doneBytes = 0
  #totalBytes: number | undefined

  constructor(getBlock: GetBlock, options: UnpackOptions) {
    this.#getBlock = getBlock
    this.#options = options
  }

  async run(cid: CID, target: string): Promise<Unpacked> {
    this.#addEntry({ path: Buffer.from(target), isNew: false }, { cid, dagBytes: 0 })
    const batches: { readonly task: Task; readonly block: Promise<Uint8Array> }[][] = []
    try {
      while (this.#stack.length > 0 || batches.length > 0) {
        while (this.#stack.length > 0 && batches.length < MAX_BATCHES) batches.push(this.#nextBatch())
        for (const { task, block } of batches.shift() ?? []) {
          try {
            const bytes = await block
            task.run(bytes)
            release(bytes)
          } catch (error) {
            this.#fail(task, error)
          }
          this.#options.signal.throwIfAborted()
        }

        await nextTurn() // for signals and the progress line
        this.#options.signal.throwIfAborted()
      }
    } finally {
      for (const file of this.#open.values()) file.close()
    }

    // Each new file has changed the date of its folder.
    for (const { path, time } of this.#dates) this.#try({ path }, () => lutimesSync(path, time, time))
    return this.#result
  }

  #nextBatch(): { readonly task: Task; readonly block: Promise<Uint8Array> }[] {
    const batch = []
    for (let bytes = 0; batch.length < BATCH_BLOCKS && bytes < BATCH_BYTES;) {
      const task = this.#stack.pop()
      if (task === undefined) break

      bytes += task.bytes
      if (this.#try(task, () => task.trySkip?.() ?? false) !== false) continue

      const block = this.#getBlock(task.cid)
      block.catch(() => {}) // handled when it is the turn of this task
      batch.push({ task, block })
    }
    return batch
  }

  #addEntry(place: Place, { cid, dagBytes }: Omit<Link, 'name'>): void {
    const run = (block: Uint8Array): void => {
      const node = decodeNode(cid, block)
      this.#totalBytes ??= node.dagBytes

      // On Windows, even an exclusive open follows a link, which an entry with the same name may have made.
      const isFree = place.isNew && process.platform !== 'win32'
      const found = isFree ? undefined : lstatSync(place.path, { throwIfNoEntry: false })
      if (found !== undefined) {
        claimName(place)
        if (isSpecialFile(found)) throw new EntryError('a device or a pipe is in its place; move it away')
      }

      if (node.kind === 'directory') this.#makeDirectory(place.path, cid, node, found)
      else if (found?.isDirectory() === true) throw new EntryError('a folder is in its place; move the folder away')
      else if (node.kind === 'symlink') this.#makeSymlink(place.path, node, found)
      else if (found === undefined) this.#writeFile(place.path, node)
      else if (found.isFile() && found.size === node.bytes) this.#begin(new TargetFile(place.path, node, 'compare'))
      else this.#replaceFile(place.path, node)
    }

    this.#stack.push({ path: place.path, cid, bytes: Math.min(dagBytes, USUAL_BLOCK_BYTES), run })
  }

  #makeDirectory(path: Buffer, cid: CID, node: DirectoryNode, found: Stats | undefined): void {
    const isNew = found?.isDirectory() !== true
    if (isNew && found !== undefined) this.#remove(path)
    if (isNew) mkdirSync(path, ((node.mode ?? 0o755) & 0o777) | 0o700)

    const time = timeOf(node)
    if (time !== undefined) this.#dates.push({ path, time })
    this.#addEntries({ path, isNew, unclaimed: new Set(isNew ? [] : readdirSync(path, 'latin1')) }, cid, node)
  }

  #addEntries(folder: Place, cid: CID, node: DirectoryNode): void {
    if (this.#options.isLimited && !this.#limit.allows(cid, node)) {
      throw new CommandError(
        'stopped, because a few blocks repeat the same folders very often, which can fill a disk. If you trust this content, run the command again with --no-limit',
      )
    }

    for (const shard of node.shards) {
      const run = (block: Uint8Array): void => this.#addEntries(folder, shard.cid, decodeShard(shard.cid, block))
      this.#stack.push({ path: folder.path, cid: shard.cid, bytes: 0, run })
    }

    for (const link of node.entries.toReversed()) {
      const path = Buffer.concat([folder.path, SLASH, link.name])
      const danger = checkName(link.name)
      if (danger === undefined) this.#addEntry({ ...folder, path }, link)
      else this.#fail({ path }, new EntryError(danger))
    }
  }

  #makeSymlink(path: Buffer, node: UnixfsNode & { readonly kind: 'symlink' }, found: Stats | undefined): void {
    const { target } = node
    if (target.length === 0 || target.includes(0)) throw new EntryError('it is a link without a valid target')
    // Node.js looks at the target, and Windows would log in to that machine as this user.
    if (process.platform === 'win32' && /^[\\/][\\/?]/u.test(target.toString())) {
      throw new EntryError('it is a link to another machine or to a device')
    }

    if (found?.isSymbolicLink() === true && readlinkSync(path, 'buffer').equals(target)) {
      return this.#count(0, 'present')
    }

    if (found !== undefined) this.#remove(path)
    symlinkSync(target, path)
    const time = timeOf(node)
    if (time !== undefined) lutimesSync(path, time, time)
    this.#count(0, 'written')
  }

  #remove(path: Buffer): void {
    if (!this.#options.replace) throw new EntryError(DIFFERS)
    unlinkSync(path)
  }

  #replaceFile(path: Buffer, node: FileNode): void {
    if (!this.#options.replace) throw new EntryError(DIFFERS)
    this.#begin(new TargetFile(path, node, 'replace'))
  }

  #writeFile(path: Buffer, node: FileNode): void {
    const [part] = partsOf(node, 0)
    // On Windows, the write would follow a link that another entry makes before the part arrives.
    if (part?.bytes === node.bytes && process.platform !== 'win32') return this.#addOnlyPart(path, node, part)
    if (node.parts.length > 0) return this.#begin(new TargetFile(path, node, 'create'))

    writeSmallFile(path, node)
    this.#advance(node.bytes)
    this.#count(node.bytes, 'written')
  }

  /** A small file with its date in a separate block needs no hidden file. */
  #addOnlyPart(path: Buffer, node: FileNode, part: PlacedPart): void {
    const run = (block: Uint8Array): void => {
      const { data, parts } = decodePart(part, block)
      this.#writeFile(path, { ...node, data, parts })
    }
    this.#stack.push({ path, cid: part.cid, bytes: Math.min(part.bytes, 1 << 20), run })
  }

  #begin(file: TargetFile): void {
    // Two entries with one name would mix their content in one hidden file.
    if (this.#open.has(file.key)) throw nameIsTaken()

    this.#open.set(file.key, file)
    try {
      this.#fill(file, file.node, 0)
    } catch (error) {
      this.#close(file)
      throw error
    }
  }

  /** Compares or writes the content of one block, and queues its parts. */
  #fill(file: TargetFile, node: FileNode, start: number): void {
    if (file.use !== 'compare') {
      file.write(node.data, start)
    } else if (!file.read(start, node.data.byteLength).equals(node.data)) {
      this.#close(file)
      return this.#replaceFile(file.path, file.node)
    }

    for (const part of partsOf(node, start).toReversed()) this.#addPart(file, part)
    this.#finishPart(file, node.data.byteLength)
  }

  #addPart(file: TargetFile, part: PlacedPart): void {
    const giveUp = (error: unknown): boolean => {
      const isFirst = file.losses === 0 && this.#isOpen(file)
      file.losses += 1
      if (error instanceof UnreadableError && file.losses < this.#options.maxLosses) this.#finishPart(file, part.bytes)
      else this.#close(file)
      return isFirst || !(error instanceof UnreadableError)
    }

    const trySkip = (): boolean => {
      if (!this.#isOpen(file)) return true
      const isThere = file.mayHave(part) && isContentOf(part, file.read(part.start, part.bytes))
      if (isThere) this.#finishPart(file, part.bytes)
      return isThere
    }

    const run = (block: Uint8Array): void => {
      if (this.#isOpen(file)) this.#fill(file, decodePart(part, block), part.start)
    }
    this.#stack.push({ path: file.path, cid: part.cid, bytes: Math.min(part.bytes, 1 << 20), trySkip, run, giveUp })
  }

  #finishPart(file: TargetFile, bytes: number): void {
    this.#advance(bytes)
    file.missingBytes -= bytes
    if (file.missingBytes > 0) return

    if (file.losses === 0) {
      file.finish()
      this.#count(file.node.bytes, file.use === 'compare' ? 'present' : 'written')
    }
    this.#close(file)
  }

  #close(file: TargetFile): void {
    file.close()
    if (this.#isOpen(file)) this.#open.delete(file.key)
  }

  #isOpen(file: TargetFile): boolean {
    return this.#open.get(file.key) === file
  }

  #advance(bytes: number): void {
    this.#doneBytes += bytes
    this.#options.onProgress(this.#doneBytes, this.#totalBytes ?? 0)
  }

  #count(bytes: number, outcome: 'present' | 'written'): void {
    this.#result.files += 1
    this.#result.bytes += bytes
    if (outcome === 'present') this.#result.present += 1
  }

  #try<Result>(task: Pick<Task, 'path' | 'giveUp'>, work: () => Result): Result | undefined {
    try {
      return work()
    } catch (error) {
      this.#fail(task, error)
      return undefined
    }
  }

  /** Reports an error that concerns one entry, and throws the others. */
  #fail({ path, giveUp }: Pick<Task, 'path' | 'giveUp'>, error: unknown): void {
    const reason = ENTRY_ERRORS[(error as NodeJS.ErrnoException).code ?? '']
    const isKnown = error instanceof EntryError || error instanceof UnixfsError || error instanceof UnreadableError
    if (!isKnown && reason === undefined) throw error

    if (giveUp?.(error) !== false) this.#options.onFailure(path.toString(), isKnown ? error : new Error(reason))
  }
}
