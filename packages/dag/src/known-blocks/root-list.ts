/** A version has one CID. So the roots of a CAR file get one block that links to all of them: a _root list_. */
import { attempt } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { Block } from '../car.ts'
import { dagCbor } from '../codecs/ipld-codecs.ts'
import { cidOf } from '../hashes.ts'
import { blockLinks } from '../links.ts'

/** Returns the block that links to these roots. The same roots in the same order give the same CID. */
export function createRootList(roots: readonly CID[]): Block {
  const bytes = dagCbor.encode({ type: 'pinset-roots', roots })
  return { cid: cidOf(bytes, 'dag-cbor', 'sha2-256', 1), bytes }
}

/** The roots of a root list. Undefined unless an upload of these roots would create exactly this block again. */
export function readRootList({ cid, bytes }: Block): readonly CID[] | undefined {
  if (cid.code !== dagCbor.code) return undefined

  const links = attempt(() => blockLinks(cid, bytes)) ?? []
  const roots = [...new Map(links.map((root) => [root.toString(), root])).values()]
  return roots.length > 1 && createRootList(roots).cid.equals(cid) ? roots : undefined
}
