/** Forms of content that callers may pass to `add()`. */
import type { AddEntry } from './ipfs/uploads.ts'

/** A file, symbolic link or directory to add. Directories come before what they contain. */
export interface AddSourceEntry extends Omit<AddEntry, 'content'> {
  /**
   * Missing for a directory. A string is stored as UTF-8. A browser reads streams to their end before it sends them.
   */
  readonly content?: string | Uint8Array | Blob | Iterable<Uint8Array> | AsyncIterable<Uint8Array>
}

/**
 * The files and directories of one upload. Entries and their content are read only as fast as they are stored.
 *
 * @example
 *   const source: AddSource = [{ path: 'album' }, { path: 'album/note.txt', content: 'hello' }]
 */
export type AddSource = Iterable<AddSourceEntry> | AsyncIterable<AddSourceEntry>
