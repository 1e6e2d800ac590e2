/** A version of a list pins its index, but its IPNS name shows its folder. */
import type { NamedContent } from '@pinset/api'
import { IDENTITY } from '@pinset/dag'
import { INTERNAL_OWNER, type IpfsContent, type PinRequest } from '@pinset/interface'
import { parseCid } from '@pinset/model'
import { walkPath } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import { LIST_FOLDER, readRoot } from './list-dag.ts'

const READ_INDEX_MS = 5_000

type Version = Pick<PinRequest, 'cid' | 'owner'>
type Content = Pick<IpfsContent, 'open'>

/** The value of the IPNS record for this version. */
export async function versionToPath(content: Content, version: Version, signal?: AbortSignal): Promise<string> {
  if (!isList(version)) return `/ipfs/${version.cid.toString()}`
  return `/ipfs/${(await indexToRoot(content, version.cid, signal)).toString()}/${LIST_FOLDER}`
}

/** The root of a public list. Undefined for any other path. */
export function parseListPath(path: string): CID | undefined {
  const [, , root = '', ...names] = path.split('/')
  return names.join('/') === LIST_FOLDER ? parseCid(root) : undefined
}

/** What the public gateway serves for this version. */
export async function versionToContent(
  content: Content,
  version: Version,
  signal?: AbortSignal,
): Promise<NamedContent> {
  if (!isList(version)) return { cid: version.cid }

  const cid = await indexToRoot(content, version.cid, signal)
  return { cid, openJoined: (publicContent, visiting) => openList(publicContent, cid, visiting) }
}

/** Returns the root of the list with this index. Reads one block, which a member must have. */
export async function indexToRoot(content: Content, index: CID, given?: AbortSignal): Promise<CID> {
  const limit = AbortSignal.timeout(READ_INDEX_MS)
  using reader = await content.open(index, {
    onlyMembers: true,
    signal: given ? AbortSignal.any([given, limit]) : limit,
  })
  return await readRoot({ root: index, get: reader.getBlock })
}

/** Only the cluster itself can add a version with this owner. */
function isList({ owner }: Version): boolean {
  return owner === INTERNAL_OWNER
}

/** No pin contains the folder of a list as a DAG. So each block needs its own check. */
async function openList(content: Content, root: CID, signal: AbortSignal): Promise<{ cid: CID; content: Content }> {
  const getBlock = async (cid: CID): Promise<Uint8Array> => {
    // `isOneBlock` saves a search at the other members. But it would allow an inlined page without a pin.
    using reader = await content.open(cid, { isOneBlock: cid.multihash.code !== IDENTITY, signal })
    return await reader.getBlock(cid)
  }

  const { cid } = await walkPath(getBlock, root, [LIST_FOLDER])
  return { cid, content: { open: async () => ({ getBlock, [Symbol.dispose]() {} }) } }
}
