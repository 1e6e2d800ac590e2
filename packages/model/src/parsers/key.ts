/** Peer ids and the keys of IPNS names. Both are the hash of a public key, and have the same text forms. */
import { CID } from 'multiformats/cid'

import { attempt } from '../attempt.ts'
import { parseCid } from './cid.ts'
import { TEXT_LIMITS } from './limits.ts'
import { encodeMultibase, parseMultihash } from './multibase.ts'

const LIBP2P_KEY = 0x72

/** Reads `12D3Koo…`, `Qm…`, or a CID with the codec libp2p-key. Undefined for any other text. */
export function parseKeyCid(text: string): CID | undefined {
  if (text.length > TEXT_LIMITS.maxKeyCharacters) return undefined

  const isMultihash = text.startsWith('1') || text.startsWith('Qm')
  const cid = attempt(() => (isMultihash ? CID.createV1(LIBP2P_KEY, parseMultihash(text)) : parseCid(text)))
  return cid?.code === LIBP2P_KEY ? cid : undefined
}

/** Like `parseKeyCid`, but returns the form `k51…`, which all servers take for an IPNS name. */
export function parseKey(text: string): string | undefined {
  const cid = parseKeyCid(text)
  return cid && encodeMultibase(cid.bytes, 'base36')
}
