/**
 * Files and directories from the parts of an upload, as `ipfs` and `ipfs-cluster-ctl` send them.
 *
 * - Paths that could leave their directory are refused.
 * - Each directory comes once and before its files, even if the client does not send the directory.
 */
import { type AddEntry, InvalidRequestError } from '@pinset/interface'

import type { Part } from './multipart.ts'
import { entryOfPart, parsePartHead } from './part-head.ts'

const MAX_PATH_BYTES = 4096
const MAX_DIRECTORIES = 1_000_000

/**
 * Yields an entry for each part, and for each directory above it.
 *
 * @param unnamed - gives the path for the first, second, … part without a name. Without it, such a part is refused.
 *   As in Kubo, a directory without a name contains all later parts.
 * @throws {InvalidRequestError} when a path is unsafe or conflicts with another path, or there are too many
 *   directories.
 */
export async function* entriesFromParts(
  parts: AsyncIterable<Part>,
  unnamed?: (number: number, isDirectory: boolean) => string,
): AsyncGenerator<AddEntry> {
  const directories = new Set<string>()
  const files = new Set<string>()
  let unnamedCount = 0
  let prefix = ''

  for await (const { headers, body: content } of parts) {
    const head = parsePartHead(headers)
    const { fileName, type, attributes } = head
    const isDirectory = type === 'application/x-directory'
    const needsName = !fileName && unnamed !== undefined
    if (needsName) unnamedCount += 1
    const path = needsName ? unnamed(unnamedCount, isDirectory) : `${prefix}${pathOf(fileName)}`
    if (needsName && isDirectory && path !== '') prefix = `${path}/`

    const parents = parentsOf(path)
    for (const directory of isDirectory ? [...parents, path] : parents) {
      if (directories.has(directory)) continue
      if (directories.size >= MAX_DIRECTORIES) throw new InvalidRequestError(`more than ${MAX_DIRECTORIES} directories`)
      if (files.has(directory)) throw new InvalidRequestError(`${directory} is a file and a directory in this upload`)
      directories.add(directory)
      yield directory === path ? { path, attributes } : { path: directory }
    }
    if (isDirectory) continue

    if (directories.has(path)) throw new InvalidRequestError(`${path} is a file and a directory in this upload`)
    if (path !== '' && !path.includes('/')) {
      if (files.has(path)) throw new InvalidRequestError(`two files of this upload are named ${path}; rename one`)
      files.add(path)
    }
    yield await entryOfPart(path, head, content)
  }
}

function parentsOf(path: string): string[] {
  return Array.from(path.matchAll(/\//gu), ({ index }) => path.slice(0, index))
}

function pathOf(written: string | undefined): string {
  if (written === undefined) {
    throw new InvalidRequestError('a part of the upload has no filename; send each file with its name')
  }

  const path = written.replace(/^\/+/u, '').replace(/(?<!\/)\/+$/u, '')
  const hasWrongName = path.split('/').some((name) => name === '' || name === '.' || name === '..')
  if (!hasWrongName && !path.includes('\0') && Buffer.byteLength(path) <= MAX_PATH_BYTES) return path
  throw new InvalidRequestError(
    `this path cannot be added: ${JSON.stringify(written.slice(0, 80))}; use a relative path without "." and ".."`,
  )
}
