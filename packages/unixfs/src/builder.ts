/** The one place where Pinset turns files into blocks. */
import type { FileAttributes, UnixfsOptions } from '@pinset/interface'

import { BlockWriter, type Built, type PutBlock } from './blocks.ts'
import { buildDirectory, type DirectoryEntry } from './directory.ts'
import { buildFile } from './file.ts'
import { resolveOptions } from './settings.ts'

/**
 * Each method resolves after `put` has received all blocks of the entry. Calls may run at the same time.
 * Attributes are stored only with the options `preserveMtime` and `preserveMode`.
 *
 * Each method throws `InvalidRequestError` if a block would have more than 2 MiB, and passes on the errors of `content`
 * and `put`.
 */
export interface Builder {
  /** @param content - may reuse the memory of a piece as soon as the next piece is requested. */
  file(content: Iterable<Uint8Array> | AsyncIterable<Uint8Array>, attributes?: FileAttributes): Promise<Built>
  /** Like Kubo, this stores the date of a link, but no permissions. */
  symlink(target: Uint8Array, attributes?: FileAttributes): Promise<Built>
  /**
   * @param entries - in any order.
   * @throws {InvalidRequestError} when a name is not valid, or is there twice.
   */
  directory(entries: readonly DirectoryEntry[], attributes?: FileAttributes): Promise<Built>
}

/**
 * Creates a builder that makes the same CIDs as `ipfs add` of Kubo 0.43 with these options, except with
 * `separateAttributes`. Equal blocks reach `put` once for each use.
 *
 * @example
 *   const builder = createBuilder({ cidVersion: 1 }, (block) => void blocks.push(block))
 *   const file = await builder.file([Buffer.from('hello')])
 *   const root = await builder.directory([{ name: Buffer.from('hello.txt'), ...file }])
 *
 * @throws {InvalidRequestError} when an option is out of range, or excludes another option.
 */
export function createBuilder(options: UnixfsOptions, put: PutBlock): Builder {
  const settings = resolveOptions(options)
  const writer = new BlockWriter(settings, put)

  const stored = (
    attributes: FileAttributes | undefined,
    mode: number | undefined,
  ): Partial<FileAttributes> | undefined => {
    if (attributes === undefined || !(settings.preserveMtime || settings.preserveMode)) return undefined
    return { ...(settings.preserveMtime && attributes), mode: settings.preserveMode ? mode : undefined }
  }

  return {
    // Kubo stores the permissions 0 for a directory, but not for a file.
    file: (content, attributes) =>
      buildFile(writer, content, stored(attributes, permissionsOf(attributes) || undefined)),
    symlink: (data, attributes) => writer.node({ type: 'symlink', data, attributes: stored(attributes, undefined) }),
    directory: (entries, attributes) => buildDirectory(writer, entries, stored(attributes, permissionsOf(attributes))),
  }
}

function permissionsOf(attributes: FileAttributes | undefined): number | undefined {
  return attributes?.mode === undefined ? undefined : attributes.mode & 0o7777
}
