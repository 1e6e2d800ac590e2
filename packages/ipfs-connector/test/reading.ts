/** Reads files and archives from the blocks of a connector. */
import type { IpfsContent } from '@pinset/interface'
import { asFile, readFile, readNode, resolvePath, writeCar, writeTar } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'
import { buffer } from 'node:stream/consumers'

/** The content of the file at a path, or the first block, a CAR file or a tar archive of this path. */
export async function read(
  ipfs: Pick<IpfsContent, 'open'>,
  root: CID,
  path = '',
  format: 'file' | 'raw' | 'car' | 'tar' = 'file',
): Promise<Buffer> {
  using reader = await ipfs.open(root)
  const { getBlock } = reader
  const cid = await resolvePath(getBlock, root, path === '' ? [] : path.split('/'), (name) => new Error(`no ${name}`))
  if (format === 'raw') return Buffer.from(await getBlock(cid))
  if (format === 'tar') return await buffer(writeTar(getBlock, cid, cid.toString()))
  if (format === 'car') {
    return await buffer(writeCar(getBlock, { path: [], target: cid, scope: 'all', hasDuplicates: false }))
  }
  return await buffer(readFile(getBlock, asFile(await readNode(getBlock, cid))))
}
