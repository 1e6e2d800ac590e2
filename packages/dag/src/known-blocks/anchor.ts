/**
 * A cluster keeps a copy on a Kubo with a pin of its _anchor_: a block that names the cluster, and links to the
 * content.
 *
 * Kubos store these pins, so the bytes of an anchor must never change. See docs/decisions/pin-tracker.md.
 */
import type { PinMode } from '@pinset/interface'
import { attempt, cidFromBytes } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'

import type { Block } from '../car.ts'
import { dagCbor } from '../codecs/ipld-codecs.ts'
import { cidOf, RAW } from '../hashes.ts'
import { MAX_INLINE_BYTES } from '../links.ts'

interface Anchored {
  /** `pinset-` and the beginning of the id of the cluster. */
  readonly cluster: string
  readonly cid: CID
  readonly mode: PinMode
}

/** Returns the anchor of a copy. It has an identity CID, unless the CID of the content is too long for that. */
export function createAnchor({ cluster, cid, mode }: Anchored): Block {
  // A raw link keeps only the first block. The bytes before the hash restore the CID.
  const content =
    mode === 'recursive' ? [cid] : [CID.createV1(RAW, cid.multihash), cid.bytes.slice(0, -cid.multihash.bytes.length)]
  const bytes = dagCbor.encode([cluster, ...content])

  return bytes.length <= MAX_INLINE_BYTES
    ? { cid: CID.createV1(dagCbor.code, identity.digest(bytes)), bytes }
    : { cid: cidOf(bytes, 'dag-cbor', 'sha2-256', 1), bytes }
}

/**
 * The copy that an anchor keeps. Undefined for any other block.
 *
 * @param bytes - an identity CID does not need them.
 */
export function readAnchor(anchor: CID, bytes: Uint8Array = anchor.multihash.digest): Anchored | undefined {
  if (anchor.code !== dagCbor.code) return undefined

  return attempt(() => {
    const [cluster, link, prefix] = dagCbor.decode(bytes) as [string, CID, Uint8Array?]
    const cid = cidFromBytes(prefix === undefined ? link.bytes : Buffer.concat([prefix, link.multihash.bytes]))
    const copy: Anchored = { cluster, cid, mode: prefix === undefined ? 'recursive' : 'direct' }
    return cluster.startsWith('pinset-') && createAnchor(copy).cid.equals(anchor) ? copy : undefined
  })
}
