/** Calls between members about private content. */
import type { Provenance } from '@pinset/interface'
import { createCodec, field, pb } from '@pinset/protocol'

import { call } from '../rpc/methods.ts'

export const MAX_PROVENANCES = 1024

const PROVENANCES: readonly Provenance[] = ['unknown', 'private', 'foreign']
const provenances = field.mapped(field.bytes({ max: MAX_PROVENANCES }), {
  decode: (bytes): readonly Provenance[] => Array.from(bytes, (code) => PROVENANCES[code] ?? 'private'),
  encode: (values: readonly Provenance[]) => Uint8Array.from(values, (value) => PROVENANCES.indexOf(value)),
})

const oneCid = createCodec('ipfs.public-parent', pb.CidList, field.single('cids', field.list(field.cid, 1)))

/** Sends a CID, and returns a recursive public pin that contains it, if the member knows one. */
export const PUBLIC_PARENT = call('ipfs.public-parent', oneCid, oneCid)

/** See `IpfsAccess.provenance`. */
export const PROVENANCE = call(
  'ipfs.provenance',
  createCodec('ipfs.provenance', pb.CidList, field.single('cids', field.list(field.cid, MAX_PROVENANCES))),
  createCodec('ipfs.provenance', pb.ProvenanceResponse, field.single('provenances', provenances)),
)
