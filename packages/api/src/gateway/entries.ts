/** The entries of a directory for `GET /ls`, and the error that it shares with the gateway. */
import { type IpfsContent, type IpfsLink, NotFoundError } from '@pinset/interface'
import { createDescriber, readEntries, readNode, resolvePath } from '@pinset/unixfs'

import type { ContentPath } from './content-path.ts'

/**
 * Yields the entries of the directory at a path. For a file, it yields only this file.
 *
 * @throws {NotFoundError} when the path does not exist.
 */
export async function* entriesAt(
  content: IpfsContent,
  { cid: root, names }: ContentPath,
  signal: AbortSignal,
): AsyncGenerator<IpfsLink> {
  using reader = await content.open(root, { signal })
  const { getBlock } = reader
  const cid = await resolvePath(getBlock, root, names, noSuchName)
  const node = await readNode(getBlock, cid)

  if (node.kind !== 'directory') {
    const name = names.at(-1) ?? cid.toString()
    return yield { name, cid, kind: node.kind, contentBytes: node.kind === 'file' ? node.bytes : 0 }
  }

  const describe = createDescriber(getBlock)
  for await (const links of readEntries(getBlock, { cid, node })) yield* await Promise.all(links.map(describe))
}

export function noSuchName(name: string): NotFoundError {
  return new NotFoundError(`there is nothing at this path: no file or folder is named ${JSON.stringify(name)}`)
}
