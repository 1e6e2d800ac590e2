/** The calls with which members find the public pin of a block. */
import { MAX_CIDS_PER_REQUEST } from '@pinset/members'
import { declareCall, field } from '@pinset/protocol'
import * as z from 'zod'

const { jsonCid: cid, list } = field

/** Sends a CID, and returns a recursive public pin that contains it, if the member knows one. */
export const PUBLIC_PARENT = declareCall('ipfs.public-parent', cid, cid.nullable())

/** See `MemberSearch`. One result for each CID. */
export const PUBLIC_PINS = declareCall(
  'ipfs.public-pins',
  z.object({ cids: list(cid, MAX_CIDS_PER_REQUEST), minRevision: field.int() }),
  list(z.object({ pin: cid.optional(), isBusy: z.boolean().optional() }), MAX_CIDS_PER_REQUEST),
)
