/**
 * Builds the DAG of some files and folders, in one pass.
 *
 * A file is not read if the stat cache knows it and the peer has its whole DAG. One request about a directory covers
 * everything that was in it, so an unchanged folder needs one request.
 */
import type { AddedEntry } from '@pinset/interface'
import { cidFromBytes } from '@pinset/model'
import type { Builder, Built } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'
import { setTimeout as sleep } from 'node:timers/promises'

import {
  attributesOf,
  type Found,
  type OnOmit,
  racyMs,
  refreshed,
  reportFailure,
  type Source,
  targetOfSymlink,
  toText,
  UnreadableError,
} from './source.ts'
import { type CachedDirectory, type CachedEntry, stampOf, type StatCache, UNTRUSTED_STAMP } from './stat-cache.ts'

/** How often a file is read if it changes meanwhile. */
const MAX_READS = 2

export interface WalkEvents {
  readonly onOmit: OnOmit
  /** A file has changed while it was read, so the added bytes may mix two versions. */
  readonly onChanged: (source: string) => void
  /** Bytes of files that were read or found in the cache. */
  readonly onBytes: (bytes: number) => void
  /**
   * @param state - `new`: the cache had another CID for this path, or none. Otherwise: whether the peer had its DAG.
   */
  readonly onEntry: (found: Found, entry: () => AddedEntry, state: 'new' | 'stored' | 'missing') => void
}

export interface TreeWalkInit extends WalkEvents {
  readonly source: Source
  readonly cache: StatCache
  readonly builder: Builder
  /** For each CID: whether the peer has its whole DAG. */
  readonly hasDags: (cids: readonly CID[]) => Promise<readonly boolean[]>
  /** Lets the event loop run now and then. */
  readonly pause: () => Promise<void> | undefined
  readonly signal: AbortSignal
}

/** The entry of the cache for a path, and whether the peer has its DAG. */
interface Known {
  readonly entry: CachedEntry | undefined
  readonly isStored: boolean
}

export class TreeWalk {
  readonly #init: TreeWalkInit

  constructor(init: TreeWalkInit) {
    this.#init = init
  }

  /**
   * Gives the new blocks to the builder, and updates the cache.
   *
   * @param isWrapped - put the paths into a new directory. Otherwise there is one path.
   * @returns the root, or undefined if no path can be read.
   */
  async build(paths: readonly Found[], isWrapped: boolean): Promise<Built | undefined> {
    const { cache, builder } = this.#init
    const top = cache.open('')
    await this.#update(top, paths, false)
    cache.close('', true)
    cache.prune()

    const entries = linksOf(top)
    return isWrapped && entries.length > 0 ? await builder.directory(entries) : entries[0]
  }

  /**
   * Makes the entries of the cache equal to those on the disk.
   *
   * @param isStored - the peer has all cached entries.
   * @returns whether an entry was added or replaced.
   */
  async #update(directory: CachedDirectory, children: Iterable<Found>, isStored: boolean): Promise<boolean> {
    const { onEntry, pause } = this.#init
    const { entries } = directory
    const missing = isStored ? undefined : await this.#missing(directory)
    const gone = new Set(entries.keys())
    let hasChanged = false

    for (const found of children) {
      await pause()
      const old = entries.get(found.name)
      try {
        const known = { entry: old, isStored: missing?.has(found.name) !== true }
        const entry = await (found.stats.isDirectory() ? this.#directory(found, known) : this.#file(found, known))
        gone.delete(found.name)

        const isNew = entry.cid !== old?.cid
        if (isNew) directory.cid = null
        if (entry !== old) entries.set(found.name, entry)
        hasChanged ||= entry !== old

        const oldState = known.isStored ? 'stored' : 'missing'
        onEntry(found, () => addedOf(found, entry), isNew ? 'new' : oldState)
      } catch (error) {
        if (!(error instanceof UnreadableError)) throw error
        reportFailure(error, found, this.#init.onOmit)
      }
    }

    for (const name of gone) entries.delete(name)
    if (gone.size > 0) directory.cid = null
    return hasChanged
  }

  /** The names of the cached entries that the peer lacks. */
  async #missing({ entries }: CachedDirectory): Promise<ReadonlySet<string>> {
    const has = await this.#init.hasDags(Array.from(entries.values(), cidOf))
    return new Set([...entries.keys()].filter((_, at) => has[at] !== true))
  }

  async #directory(found: Found, { entry, isStored }: Known): Promise<CachedEntry> {
    const { source, cache, builder } = this.#init
    const children = source.list(found, this.#init.onOmit)
    const directory = cache.open(found.path)
    const isComplete = isStored && entry?.cid === directory.cid
    const hasChanged = await this.#update(directory, children, isComplete)

    const stamp = stampOf(found.stats)
    const isSame = isComplete && directory.cid !== null && entry.stamp === stamp
    const result = isSame
      ? entry
      : entryOf(await builder.directory(linksOf(directory), attributesOf(found.stats)), stamp)

    directory.cid = result.cid
    cache.close(found.path, hasChanged || !isSame)
    return result
  }

  async #file(first: Found, { entry, isStored }: Known): Promise<CachedEntry> {
    const { builder, onBytes } = this.#init
    if (isStored && entry?.stamp === stampOf(first.stats)) {
      if (first.stats.isFile()) onBytes(first.stats.size)
      return entry
    }

    if (first.stats.isSymbolicLink()) {
      const stamp = racyMs(first.stats) === 0 ? stampOf(first.stats) : UNTRUSTED_STAMP
      return entryOf(await builder.symlink(targetOfSymlink(first), attributesOf(first.stats)), stamp)
    }
    return await this.#readFile(first)
  }

  /** Reads the file again if it changes meanwhile. After `MAX_READS`, it reports the change and takes the last read. */
  async #readFile(first: Found): Promise<CachedEntry> {
    const { source, builder, onBytes, onChanged, signal } = this.#init

    for (let found = first, reads = 1; ; reads += 1) {
      // After this wait, every write changes the timestamps. So they show a change during the read, and any later
      // change.
      const waitMs = racyMs(found.stats)
      if (waitMs > 0 && waitMs < Infinity) await sleep(waitMs + 1, undefined, { signal })

      const stamp = stampOf(found.stats)
      const read = { bytes: 0, stamp: UNTRUSTED_STAMP }
      const count = (bytes: number): void => {
        read.bytes += bytes
        onBytes(bytes)
      }
      const pieces = source.read(found, count, (stats) => {
        read.stamp = stampOf(stats)
      })

      const built = await builder.file(pieces, attributesOf(found.stats))
      if (read.stamp === stamp) {
        return entryOf(built, waitMs < Infinity ? stamp : UNTRUSTED_STAMP)
      }

      onBytes(-read.bytes)
      // This throws if the change was a deletion.
      found = refreshed(found)
      if (reads === MAX_READS) {
        onBytes(read.bytes)
        onChanged(toText(found.source))
        return entryOf(built, UNTRUSTED_STAMP)
      }
    }
  }
}

function entryOf({ cid: { bytes }, dagBytes }: Built, stamp: string): CachedEntry {
  return { stamp, cid: Buffer.from(bytes).toString('base64'), dagBytes }
}

function cidOf({ cid }: CachedEntry): CID {
  return cidFromBytes(Buffer.from(cid, 'base64'))
}

function linksOf({ entries }: CachedDirectory): (Built & { readonly name: Uint8Array })[] {
  return Array.from(entries, ([name, entry]) => ({
    name: Buffer.from(name, 'latin1'),
    cid: cidOf(entry),
    dagBytes: entry.dagBytes,
  }))
}

function addedOf({ path, stats }: Found, entry: CachedEntry): AddedEntry {
  const contentBytes = stats.isFile() ? stats.size : 0
  return { path: toText(path), cid: cidOf(entry), contentBytes, dagBytes: entry.dagBytes }
}
