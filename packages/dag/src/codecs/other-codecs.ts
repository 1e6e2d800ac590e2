/** Finds the links of codecs that Pinset holds but does not convert. They are the links that Kubo follows. */
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'

export interface LinkReader {
  readonly code: number
  readonly name: string
  /** @throws {Error} when the block is not valid. */
  readonly links: (bytes: Uint8Array) => CID[]
}

const GIT_RAW = 0x78
const SHA1 = 0x11
const SHA1_BYTES = 20

export const OTHER_CODECS: readonly LinkReader[] = [
  { code: 0x51, name: 'cbor', links: () => [] },
  { code: GIT_RAW, name: 'git-raw', links: gitLinks },
]

/**
 * A block is an object of Git with its header, not compressed.
 *
 * @see https://git-scm.com/book/en/v2/Git-Internals-Git-Objects
 */
function gitLinks(bytes: Uint8Array): CID[] {
  const object = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const [header = '', type] = /^(blob|tree|commit|tag) \d+\0/.exec(object.toString('latin1', 0, 32)) ?? []
  const body = object.subarray(header.length)
  if (type === undefined) throw new Error('the object has no header')
  if (type === 'blob') return []
  if (type === 'tree') return treeLinks(body)

  const [fields = ''] = body.toString('latin1').split('\n\n', 1)
  const linking = type === 'tag' ? /^object ([\da-f]{40})$/i : /^(?:tree|parent|mergetag object) ([\da-f]{40})$/i
  return fields
    .split('\n')
    .flatMap((line) => (linking.exec(line) ?? []).slice(1).map((hex) => gitCid(Buffer.from(hex, 'hex'))))
}

/** Each entry is a mode, a space, a name, a byte 0 and a hash. */
function treeLinks(entries: Buffer): CID[] {
  const links: CID[] = []
  for (let at = 0; at < entries.length; at += SHA1_BYTES) {
    at = entries.indexOf(0, at) + 1
    if (at === 0 || at + SHA1_BYTES > entries.length) throw new Error('the last entry of the tree is incomplete')
    links.push(gitCid(entries.subarray(at, at + SHA1_BYTES)))
  }
  return links
}

function gitCid(sha1: Uint8Array): CID {
  return CID.createV1(GIT_RAW, Digest.create(SHA1, new Uint8Array(sha1)))
}
