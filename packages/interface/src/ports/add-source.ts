/** Forms of content that callers may pass to `add()`. */
import type { FileAttributes } from './ipfs-connector.ts'

/** A file or directory to add. */
export interface AddSourceEntry {
  /** Relative, with `/` between its parts. Directories come before what they contain. */
  readonly path: string
  /** Missing for a directory. A string is stored as UTF-8. In a browser, each file is a `Blob`. */
  readonly content?: string | Uint8Array | Blob | Iterable<Uint8Array> | AsyncIterable<Uint8Array>
  /** Makes the entry a symbolic link. It has no content. */
  readonly linkTarget?: string
  readonly attributes?: FileAttributes | undefined
}

/**
 * The files and directories of one upload. Entries and their content are read only as fast as they are stored.
 *
 * @example
 * ```ts
 * const source: AddSource = [{ path: 'album' }, { path: 'album/note.txt', content: 'hello' }]
 * ```
 */
export type AddSource = Iterable<AddSourceEntry> | AsyncIterable<AddSourceEntry>
