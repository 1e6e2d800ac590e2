/** A version of a list pins its index, but its IPNS name shows its folder. */
import type { NamedContent } from '@pinset/api'
import { IDENTITY } from '@pinset/dag'
import type { IpfsContent, PinRequest } from '@pinset/interface'
import { attempt, parseCid } from '@pinset/model'
import { walkPath } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

/** The record of a list points to `/ipfs/ROOT/pinset-list-v1`. A volunteer recognizes a list by this path. */
export const LIST_FOLDER = 'pinset-list-v1'
/** In the metadata of a version of a list, this key has the CID of the list's root. */
export const LIST_ROOT_KEY = 'pinset-list-root'

type Version = Pick<PinRequest, 'cid' | 'owner' | 'metadata'>
type Content = Pick<IpfsContent, 'open'>

/** The value of the IPNS record for this version. */
export function versionToPath(version: Version): string {
  const root = versionToRoot(version)
  return `/ipfs/${root.toString()}${root === version.cid ? '' : `/${LIST_FOLDER}`}`
}

/** The root of a public list. Undefined for any other path. */
export function parseListPath(path: string): CID | undefined {
  const [, , root = '', ...names] = path.split('/')
  return names.join('/') === LIST_FOLDER ? parseCid(root) : undefined
}

/** What the public gateway serves for this version. */
export function versionToContent(version: Version): NamedContent {
  const cid = versionToRoot(version)
  return cid === version.cid ? { cid } : { cid, openJoined: (content, signal) => openList(content, cid, signal) }
}

/** The content that an IPNS name shows for this version. Only the administrators have versions of lists. */
function versionToRoot({ cid, owner = '', metadata }: Version): CID {
  const root = owner === '' ? metadata[LIST_ROOT_KEY] : undefined
  return root === undefined ? cid : (attempt(() => parseCid(root)) ?? cid)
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
