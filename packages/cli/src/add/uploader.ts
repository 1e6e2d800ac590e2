/** Uploads files and folders as blocks, and tries again if the connection or some blocks get lost. */
import { type AddedRoot, ApiError, ApiUnreachableError, type ClientAddOptions } from '@pinset/client'
import type { Block } from '@pinset/dag'
import {
  type AddedEntry,
  type HasOptions,
  IncompleteDagError,
  NoSpaceError,
  NotStoredError,
  type UnixfsOptions,
  type UploadSizing,
} from '@pinset/interface'
import { attempt } from '@pinset/model'
import { createBuilder, PendingEntries, resolveOptions } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'
import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'

import type { Context } from '../context.ts'
import { transferReporter } from '../views/progress.ts'
import { AddedSymlinks } from './added-symlinks.ts'
import { BlockSender } from './block-sender.ts'
import { CidList } from './cid-list.ts'
import type { Originals } from './copy-check.ts'
import { NewBytes } from './new-bytes.ts'
import {
  estimateDataBytes,
  findPaths,
  type Found,
  NOT_A_FILE,
  type Omission,
  Source,
  type SourceOptions,
  toText,
} from './source.ts'
import { cacheDirectoryOf, StatCache } from './stat-cache.ts'
import { TreeWalk, type WalkEvents } from './tree-walk.ts'

/** A folder may have thousands of sockets or devices. */
const MAX_NAMED = 10
/** The longest time in which the command neither sends nor notices Ctrl-C. */
const MAX_BUSY_MS = 10
const RECONNECT_DELAYS_MS = [500, 2000, 5000]
/**
 * After each status 413, the parts of an upload get the next size. The last fits the default of nginx, which is 1 MiB.
 */
const PART_BYTES = [32 << 20, 4 << 20, 256 << 10]
/** One smaller file is read faster than its cache. */
const MIN_CACHED_BYTES = 1 << 20
const MAX_ESTIMATED_ENTRIES = 500
const LOST_BLOCKS = 'the peer has lost some blocks; sending them again'

export interface UploaderInit {
  readonly unixfs: UnixfsOptions
  readonly exclude: readonly string[]
  readonly followsLinks: boolean
  readonly isWrapped: boolean
  /** Also print the entries that the peer has from an earlier upload of these paths. */
  readonly printsAll: boolean
  /** Prints entries below a root. Undefined: nobody wants to see them. */
  readonly print: ((entries: readonly AddedEntry[]) => Promise<void>) | undefined
}

/** What one upload has found. */
export interface Counts {
  files: number
  bytes: number
  /** Files and folders that could not be read. */
  unreadable: number
  /** Files that changed while they were read. */
  changed: number
}

export interface Uploaded extends Counts {
  /** Empty if nothing could be read. */
  readonly roots: readonly AddedRoot[]
  readonly originals: Originals
  readonly symlinks?: AddedSymlinks
}

type Sent = Omit<Uploaded, 'originals'>

/** The state of an upload that outlives an attempt. */
interface Upload {
  /** Stays after a refusal, so that the peer knows what it has stored. The end of a broken attempt may come late. */
  id: string
  readonly paths: readonly Found[]
  readonly cache: StatCache
  readonly optionsOf: (counts: Counts) => ClientAddOptions
  /** The size of the last version, whose blocks the paths may repeat. */
  readonly storedBytes: number
  /** The replication factor of the pin. With a factor, its blocks may be on any member. Undefined: all peers. */
  readonly copies: number | undefined
  /** The number of files that earlier attempts have collected for printing. */
  seen: number
  /** Entries that are not printed yet. Directories come last, as in `ipfs add`. */
  readonly files: PendingEntries
  readonly directories: Map<string, AddedEntry>
  readonly print: UploaderInit['print']
  /** The blocks that all attempts have built. */
  readonly blocks: CidList
  /** Send all blocks without asking, so that one request protects all of them from garbage collection. */
  sendsAll: boolean
  /** After a refusal for its estimated size, one attempt sends nothing, and only counts the new bytes. */
  size:
    | { readonly kind: 'estimated' }
    | { readonly kind: 'counting'; readonly copies: number }
    | { readonly kind: 'counted'; readonly bytes: number }
}

export class Uploader {
  /** The paths of each pin. */
  readonly uploads: readonly (readonly Found[])[]
  readonly #context: Context
  readonly #init: UploaderInit
  readonly #source: Source
  readonly #notes = new Set<string>()
  readonly #report: ReturnType<typeof transferReporter>
  #totalBytes: number | undefined
  #doneBytes = 0
  #pausedMs = performance.now()
  #hasResponded = false
  #partBytes = Infinity

  /**
   * @throws {CommandError} when `findPaths` refuses a path.
   * @throws {InvalidRequestError} when the options exclude each other.
   */
  constructor(context: Context, paths: readonly string[], init: UploaderInit) {
    resolveOptions(init.unixfs)
    this.uploads = init.isWrapped ? [findPaths(paths, init)] : paths.map((path) => findPaths([path], init))
    this.#context = context
    this.#init = init
    const { exclude, followsLinks } = init
    this.#source = new Source({ exclude, followsLinks, ownDirectories: ownDirectories(context) })
    this.#report = transferReporter(context, 'adding')
  }

  /**
   * Sends the blocks of one of the `uploads`, and pins their root. Files that cannot be read are only counted.
   *
   * @param optionsOf - the options of the pin. They depend on what could be read.
   * @throws {ApiUnreachableError} when the peer has never responded, or stays away for three more attempts.
   * @throws {IncompleteDagError} when the peer lacks blocks although all were sent again.
   */
  async upload(
    named: readonly Found[],
    optionsOf: Upload['optionsOf'],
    version: Pick<Upload, 'copies' | 'storedBytes'>,
  ): Promise<Uploaded> {
    const { io, progress, signal } = this.#context
    if (progress.isShown) {
      this.#totalBytes ??= await this.#source.totalBytes(this.uploads.flat(), () => this.#pause(signal))
    }

    const paths = named.filter(({ source, stats }) => {
      if (stats.isFile() || stats.isDirectory()) return true
      this.#note(`left out ${toText(source)}: it is ${stats.isSymbolicLink() ? 'a broken symbolic link' : NOT_A_FILE}`)
      return false
    })

    const isSmall = paths.length <= 1 && paths.every(({ stats }) => stats.isFile() && stats.size < MIN_CACHED_BYTES)
    const key = [paths.map(({ source }) => resolve(toText(source))), resolveOptions(this.#init.unixfs)]
    const cache = new StatCache(isSmall ? null : cacheDirectoryOf(io.env), key)
    const upload: Upload = {
      id: randomUUID(),
      paths,
      cache,
      optionsOf,
      ...version,
      seen: 0,
      files: new PendingEntries(),
      directories: new Map(),
      print: this.#init.print,
      blocks: new CidList(),
      sendsAll: false,
      size: { kind: 'estimated' },
    }

    try {
      const uploaded = await this.#retrying(upload)
      this.#doneBytes += uploaded.bytes
      return { ...uploaded, originals: this.#toOriginals(upload) }
    } finally {
      cache.save()
    }
  }

  #toOriginals(upload: Upload): Originals {
    const { blocks, optionsOf } = upload
    return {
      listBlocks: () => {
        if (blocks.isFull) {
          this.#note('too many blocks to check them all; run `pinset verify --content` before you delete your files')
        }
        return blocks
      },
      resend: async () => {
        this.#note(LOST_BLOCKS)
        await this.#retrying({
          ...upload,
          id: randomUUID(),
          print: undefined,
          size: { kind: 'estimated' },
          optionsOf: (counts) => ({ ...optionsOf(counts), noPin: true }),
        })
      },
    }
  }

  async #retrying(upload: Upload): Promise<Sent> {
    const { signal } = this.#context
    const delaysMs = [...RECONNECT_DELAYS_MS]
    let lost: ApiUnreachableError | undefined

    for (let incomplete = 0; ;) {
      try {
        const isCounting = upload.size.kind === 'counting'
        const sent = await this.#attempt(upload)
        if (!isCounting) return sent
      } catch (error) {
        signal.throwIfAborted()
        if (!(error instanceof NoSpaceError)) upload.id = randomUUID()

        const smaller = PART_BYTES.find((bytes) => bytes < this.#partBytes)
        if (error instanceof ApiError && error.status === 413 && smaller !== undefined) {
          this.#partBytes = smaller
          this.#note('a proxy limits the size of requests (413); sending smaller parts')
        } else if (error instanceof ApiUnreachableError && this.#hasResponded) {
          lost ??= error
          const delayMs = delaysMs.shift()
          if (delayMs === undefined) throw lost

          this.#note('lost the connection to the peer; trying again')
          await sleep(delayMs, undefined, { signal }).catch(() => signal.throwIfAborted())
        } else if (error instanceof NoSpaceError && this.#mayCount(upload) && upload.size.kind === 'estimated') {
          upload.size = { kind: 'counting', copies: upload.copies ?? 1 }
          this.#note('the files may not fit; counting the bytes that the cluster lacks')
        } else if ((error instanceof IncompleteDagError || error instanceof NotStoredError) && !upload.sendsAll) {
          incomplete += 1
          upload.sendsAll = incomplete > 1
          this.#note(LOST_BLOCKS)
        } else {
          throw error
        }
      }
    }
  }

  async #attempt(upload: Upload): Promise<Sent> {
    const { unixfs, isWrapped } = this.#init
    const { paths, cache, optionsOf, files, directories, print, size } = upload
    const counts = { files: 0, bytes: 0, unreadable: 0, changed: 0, skipped: 0, vanished: 0 }

    const has = async (cids: readonly CID[], options: HasOptions): Promise<readonly boolean[]> => {
      if ((upload.sendsAll && size.kind !== 'counting') || cids.length === 0) return []
      const result = await this.#context.client.has(cids, { ...options, members: isPooled(upload) || undefined })
      this.#hasResponded = true
      return result
    }

    const newBytes = size.kind === 'counting' ? new NewBytes(size.copies) : undefined
    const skips = async (blocks: readonly Block[], signal: AbortSignal): Promise<readonly boolean[]> => {
      const cids = blocks.map(({ cid }) => cid)
      if (newBytes === undefined) return await has(cids, { checkedWithinMs: this.#context.elapsedMs, signal })

      await newBytes.add(blocks, (asked, pinnedCopies) => has(asked, { pinnedCopies, signal }))
      return blocks.map(() => true)
    }

    const { id: uploadId } = upload
    let estimatedBytes: number | undefined
    const sender = new BlockSender({
      client: this.#context.client,
      // The estimate of a first version counts all files, also the stored ones.
      options: { ...optionsOf(counts), uploadId, sizing: this.#chooseSizing(upload) },
      estimateBytes: () => {
        if (size.kind === 'counted') return size.bytes

        estimatedBytes ??= this.#estimateBytes(upload)
        return Math.max(0, estimatedBytes - upload.storedBytes)
      },
      skips,
      partBytes: this.#partBytes,
      signal: this.#context.signal,
    })

    const { signal } = sender
    const symlinks = new AddedSymlinks(paths, this.#source)
    const events = this.#events(upload, counts, symlinks)
    const pause = (): Promise<void> | undefined =>
      this.#pause(signal, async () => {
        cache.saveIfDue()
        await print?.(await files.takeStored((cids) => has(cids, { blocks: true, signal })))
      })
    const builder = createBuilder(unixfs, (block) => {
      upload.blocks.add(block.cid)
      return sender.put(block) ?? pause()
    })
    const pinnedCopies = size.kind === 'counting' ? size.copies : undefined
    const hasDags = (cids: readonly CID[]): Promise<readonly boolean[]> => has(cids, { pinnedCopies, signal })

    try {
      const walk = new TreeWalk({ ...events, source: this.#source, cache, builder, hasDags, pause, signal })
      const built = await walk.build(paths, isWrapped)

      const { skipped, vanished } = counts
      if (skipped > MAX_NAMED) this.#note(`left out ${skipped - MAX_NAMED} more sockets, pipes or devices`)
      if (vanished > MAX_NAMED) this.#note(`left out ${vanished - MAX_NAMED} more files that were deleted meanwhile`)
      symlinks.leaving.warnOfMissingContent(this.#context)
      if (newBytes !== undefined) {
        await sender.drain()
        upload.size = { kind: 'counted', bytes: newBytes.bytes }
      }
      if (built === undefined || newBytes !== undefined) return { ...counts, roots: [] }

      // Without a count, the last request announces only its own blocks.
      const isEstimate = isPooled(upload) && !upload.sendsAll
      const counted =
        size.kind === 'counted'
          ? { sizing: 'counted' as const, expectedBytes: size.bytes }
          : isEstimate && { sizing: 'deferred' as const }
      const added = await sender.finish(built.cid, { ...optionsOf(counts), uploadId, ...counted })
      await print?.([...files.takeAll(), ...directories.values()])

      const only = isWrapped ? undefined : paths[0]
      const contentBytes = only?.stats.isFile() === true ? counts.bytes : 0
      const root = { ...added, path: toText(only?.path ?? ''), contentBytes, dagBytes: built.dagBytes }
      return { ...counts, roots: [root], symlinks }
    } catch (error) {
      signal.throwIfAborted()
      throw error
    } finally {
      sender.close()
    }
  }

  #chooseSizing(upload: Upload): UploadSizing {
    if (upload.size.kind === 'counted' || this.#isEstimateComplete(upload)) return 'counted'
    // A peer that gets all blocks can count them itself.
    return isPooled(upload) && upload.sendsAll ? 'estimated' : 'deferred'
  }

  /** Whether a count may help after a refusal. In a pool, even a complete estimate may be too high. */
  #mayCount(upload: Upload): boolean {
    return isPooled(upload) || !this.#isEstimateComplete(upload)
  }

  #isEstimateComplete(upload: Upload): boolean {
    return upload.storedBytes === 0 && this.#estimatesAllEntries(upload)
  }

  /**
   * A second pass over a large folder slows the upload. So only its first entries count, unless the size decides which
   * members get it. After the pass for the progress line, the system has all entries in its cache.
   */
  #estimatesAllEntries(upload: Upload): boolean {
    return isPooled(upload) || this.#totalBytes !== undefined || upload.paths.every(({ stats }) => stats.isFile())
  }

  #estimateBytes(upload: Upload): number {
    const maxEntries = this.#estimatesAllEntries(upload) ? Infinity : MAX_ESTIMATED_ENTRIES

    let bytes = 0
    let entries = 0
    for (const found of this.#source.walk(upload.paths)) {
      if (found.stats.isFile()) bytes += estimateDataBytes(found)
      entries += 1
      if (entries === maxEntries) break
    }
    return bytes
  }

  /** Counts the entries of one attempt, and collects those that have to be printed. */
  #events(upload: Upload, counts: Counts & Record<Omission, number>, symlinks: AddedSymlinks): WalkEvents {
    const { isWrapped, printsAll } = this.#init
    return {
      onOmit: (why, text) => {
        counts[why] += 1
        if (counts[why] <= MAX_NAMED || why === 'unreadable') this.#note(text)
      },
      onChanged: (source) => {
        counts.changed += 1
        this.#note(`${source} changed while it was read; the added copy may mix old and new bytes`)
      },
      onBytes: (bytes) => {
        counts.bytes += bytes
        this.#report(this.#doneBytes + counts.bytes, this.#totalBytes)
      },
      onEntry: (found, entry, state) => {
        const { path, stats } = found
        if (stats.isSymbolicLink()) symlinks.add(found)
        if (!stats.isDirectory()) counts.files += 1
        if (upload.print === undefined || !(isWrapped || path.includes('/'))) return

        const isRepeated = state !== 'new' && counts.files <= upload.seen
        upload.seen = Math.max(upload.seen, counts.files)
        if (state === 'stored' && !printsAll) return

        if (stats.isDirectory()) upload.directories.set(path, entry())
        else if (!isRepeated) upload.files.add(entry())
      },
    }
  }

  /** Lets the event loop and `meanwhile` run, if the command has been busy for long enough. */
  #pause(signal: AbortSignal, meanwhile?: () => Promise<void>): Promise<void> | undefined {
    if (performance.now() - this.#pausedMs < MAX_BUSY_MS) return undefined

    return (async () => {
      await setImmediate()
      signal.throwIfAborted()
      await meanwhile?.()
      this.#pausedMs = performance.now()
    })()
  }

  /** Another attempt finds the same problems again. */
  #note(text: string): void {
    if (!this.#notes.has(text)) this.#context.note(text)
    this.#notes.add(text)
  }
}

function isPooled({ copies }: Upload): boolean {
  return copies !== undefined
}

/** A home directory contains these two. They change while it is added, and one has the secret of the cluster. */
function ownDirectories(context: Context): SourceOptions['ownDirectories'] {
  const directories = [
    ['the data directory of this peer', () => context.directory],
    ['the cache of this command', () => cacheDirectoryOf(context.io.env) ?? ''],
  ] as const
  return directories.flatMap(([what, pathOf]) => {
    const stats = attempt(() => statSync(pathOf()))
    return stats === undefined ? [] : [{ what, stats }]
  })
}
