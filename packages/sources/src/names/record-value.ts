import { attempt, type ContentAddress, parseCid, parseContentAddress, TEXT_LIMITS } from '@pinset/model'
import { posix } from 'node:path'

/** Reads the value of a DNS or IPNS record: a path or a bare CID. Undefined for any other text. */
export function parseRecordValue(text: string): ContentAddress | undefined {
  if (text.length > TEXT_LIMITS.maxPathCharacters) return undefined

  const target = parseContentAddress(text.startsWith('/') ? posix.normalize(text) : `/ipfs/${text}`)
  return target?.namespace === 'ipfs' && attempt(() => parseCid(target.root)) === undefined ? undefined : target
}
