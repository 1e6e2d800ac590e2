/** The messages of the DAG transfer. dag_transfer.proto explains them. */
import { cidFromBytes } from '@pinset/model'
import { createPlainCodec, pb, skipUnknownFields, type ValueOf } from '@pinset/protocol'
import type { CID } from 'multiformats/cid'

export const PROTOCOL = '/pinset/dag/1.0.0'
export const MAX_CIDS = 4096
export const MAX_LIST_BYTES = 1 << 20
/** A raw block up to this size comes without a manifest, and without a referral to another member. */
export const SMALL_BLOCK_BYTES = 4096

/** A block in a manifest. */
export interface Listed {
  readonly cid: CID
  readonly size: number
}

export type Request = ValueOf<typeof REQUEST>

export const REQUEST = createPlainCodec(
  'a request for a DAG',
  skipUnknownFields(pb.DagRequest),
  {
    decode: ({ wantsBlocks, cids, limit, acceptsReferrals, maxBytes }) => ({
      wantsBlocks,
      limit,
      acceptsReferrals,
      maxBytes,
      cids: toCids(cids),
    }),
    encode: (request) => ({ ...request, cids: request.cids.map(({ bytes }) => bytes) }),
  },
  { maxBytes: MAX_LIST_BYTES },
)

export const MANIFEST = createPlainCodec(
  'the manifest of a DAG',
  skipUnknownFields(pb.DagManifest),
  {
    decode: ({ cids, sizes }): readonly Listed[] => toCids(cids).map((cid, at) => ({ cid, size: sizes[at] ?? 0 })),
    encode: (blocks) => ({ cids: blocks.map(({ cid }) => cid.bytes), sizes: blocks.map(({ size }) => size) }),
  },
  { maxBytes: MAX_LIST_BYTES },
)

export const BLOCKS = createPlainCodec('blocks of a DAG', skipUnknownFields(pb.DagBlocks), {
  decode: ({ sizes, referrals, pending, unsentSizes }) => ({ sizes, referrals, pending, unsentSizes }),
  encode: (response) => response,
})

function toCids(list: readonly Uint8Array[]): readonly CID[] {
  if (list.length > MAX_CIDS) throw new RangeError(`more than ${MAX_CIDS} CIDs`)
  return list.map((bytes) => cidFromBytes(bytes))
}
