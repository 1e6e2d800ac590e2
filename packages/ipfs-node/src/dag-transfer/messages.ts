/** The messages of the DAG transfer. dag_transfer.proto explains them. */
import { MAX_BLOCK_BYTES } from '@pinset/dag'
import { cidFromBytes } from '@pinset/model'
import { createPlainCodec, pb, type ValueOf } from '@pinset/protocol'
import type { CID } from 'multiformats/cid'

import { varints } from '../bitswap/keys.ts'

export const PROTOCOL = '/pinset/dag/1.0.0'
export const MAX_CIDS = 4096
export const MAX_LIST_BYTES = 1 << 20
export const MAX_RESPONSE_BYTES = MAX_BLOCK_BYTES + MAX_LIST_BYTES
/** Field 1 of `DagBlocks`, with a length. */
const TAG_BLOCK = 0x0a

/** A block in a manifest. */
export interface Listed {
  readonly cid: CID
  readonly size: number
}

export type Request = ValueOf<typeof REQUEST>

export interface Blocks {
  readonly blocks: Uint8Array[]
  readonly referrals: pb.DagReferral[]
  readonly pending: number[]
}

export const REQUEST = createPlainCodec(
  'a request for a DAG',
  pb.DagRequest,
  {
    decode: ({ wantsBlocks, cids, limit, acceptsReferrals }) => ({
      wantsBlocks,
      limit,
      acceptsReferrals,
      cids: toCids(cids),
    }),
    encode: (request) => ({ ...request, cids: request.cids.map(({ bytes }) => bytes) }),
  },
  { maxBytes: MAX_LIST_BYTES },
)

export const MANIFEST = createPlainCodec(
  'the manifest of a DAG',
  pb.DagManifest,
  {
    decode: ({ cids, sizes }): readonly Listed[] => toCids(cids).map((cid, at) => ({ cid, size: sizes[at] ?? 0 })),
    encode: (blocks) => ({ cids: blocks.map(({ cid }) => cid.bytes), sizes: blocks.map(({ size }) => size) }),
  },
  { maxBytes: MAX_LIST_BYTES },
)

export const BLOCKS = createPlainCodec('blocks of a DAG', pb.DagBlocks, {
  decode: ({ blocks, referrals, pending }): Blocks => ({ blocks, referrals, pending }),
  encode: (response) => response,
})

/** Does the same as `BLOCKS.encode`, which copies each block three times. */
export function encodeBlocks(response: Blocks): Uint8Array {
  const blocks = response.blocks.flatMap((bytes) => [varints(TAG_BLOCK, bytes.byteLength), bytes])
  return Buffer.concat([...blocks, BLOCKS.encode({ ...response, blocks: [] })])
}

function toCids(list: readonly Uint8Array[]): readonly CID[] {
  if (list.length > MAX_CIDS) throw new RangeError(`more than ${MAX_CIDS} CIDs`)
  return list.map((bytes) => cidFromBytes(bytes))
}
