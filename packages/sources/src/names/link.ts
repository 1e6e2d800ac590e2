import { attempt, type ContentAddress, parseContentAddress } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { posix } from 'node:path'

/** Reads the value of a DNS or IPNS record: a path or a bare CID. Undefined for any other text. */
export function parseLink(text: string): ContentAddress | undefined {
  const link = parseContentAddress(text.startsWith('/') ? posix.normalize(text) : `/ipfs/${text}`)
  return link?.namespace === 'ipfs' && attempt(() => CID.parse(link.root)) === undefined ? undefined : link
}
