/**
 * Stores the date and the permissions of a small file in its only block, like Kubo. Without this, `ipfs-unixfs-importer` 17 would encode this block a
 * second time and use the result as the content of the file.
 */
import * as dagPb from '@ipld/dag-pb'
import { cidOf } from '@pinset/dag'
import { UnixFS, type UnixFSOptions } from 'ipfs-unixfs'
import type { BufferImporter } from 'ipfs-unixfs-importer'

export function fileLeaves(cidVersion: 0 | 1): BufferImporter {
  return async function* (file, blockstore) {
    const chunks = file.content[Symbol.asyncIterator]()
    let next = await chunks.next()
    for (let count = 1; next.done !== true; count += 1) {
      const leaf: UnixFSOptions = { type: 'file', data: next.value }
      next = await chunks.next()
      if (count === 1 && next.done === true) {
        Object.assign(leaf, { mtime: file.mtime, mode: file.mode })
        // The importer adds what is still here to the root of the file.
        delete file.mtime
        delete file.mode
      }
      yield async () => {
        const unixfs = new UnixFS(leaf)
        const block = dagPb.encode({ Data: unixfs.marshal(), Links: [] })
        const cid = cidOf(block, 'dag-pb', 'sha2-256', cidVersion)
        await blockstore.put(cid, block)
        return { cid, unixfs, size: BigInt(block.byteLength), block }
      }
    }
  }
}
