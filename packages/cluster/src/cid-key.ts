import type { CID } from 'multiformats/cid'

/** A key for maps and sets: one character per byte. It is made much faster than `cid.toString()`. */
export function cidKey({ bytes }: CID): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')
}
