/** One message of Bitswap 1.2.0, https://specs.ipfs.tech/bitswap-protocol/. bitswap.proto describes the fields. */
import { cidFromBytes } from '@pinset/model'
import { countFields, createPlainCodec, pb, skipUnknownFields } from '@pinset/protocol'
import type { CID } from 'multiformats/cid'

const MAX_CID_BYTES = 512
/** A message of 4 MiB with ordinary CIDs has fewer items. */
const MAX_ITEMS = 1 << 17
const WANT_LIST_FIELD = 1

export interface WantEntry {
  readonly cid: CID
  readonly priority: number
  readonly isCancelled: boolean
  readonly kind: number
  readonly sendDontHave: boolean
}

export interface Block {
  readonly prefix: Uint8Array
  readonly data: Uint8Array
}

export interface Presence {
  readonly cid: CID
  readonly kind: number
}

export interface BitswapMessage {
  readonly wantList: { readonly entries: readonly WantEntry[]; readonly isFull: boolean } | null
  readonly blocks: readonly Block[]
  readonly presences: readonly Presence[]
  readonly isForMember?: boolean
}

/** Without zod, which would go on after the first wrong item. Any node on the internet can send these messages. */
export const bitswapMessage = createPlainCodec(
  'a Bitswap message',
  skipUnknownFields(pb.BitswapMessage),
  {
    decode: ({ wantList, blocks, presences, isForMember }): BitswapMessage => ({
      wantList: wantList && {
        entries: wantList.entries.map(({ cid, priority, isCancelled, kind, sendDontHave }) => {
          return { cid: toCid(cid), priority, isCancelled, kind, sendDontHave }
        }),
        isFull: wantList.isFull,
      },
      blocks: blocks.map(({ prefix, data }) => ({ prefix, data })),
      presences: presences.map(({ cid, kind }) => ({ cid: toCid(cid), kind })),
      ...(isForMember && { isForMember }),
    }),
    encode: ({ wantList, blocks, presences, isForMember = false }) => ({
      wantList: wantList && { ...wantList, entries: wantList.entries.map(withCidBytes) },
      blocks: [...blocks],
      presences: presences.map(withCidBytes),
      isForMember,
    }),
  },
  { checkBytes },
)

function checkBytes(bytes: Uint8Array): void {
  if (countFields(bytes, WANT_LIST_FIELD) > MAX_ITEMS) throw new RangeError(`more than ${MAX_ITEMS} items`)
}

function checkCid(bytes: Uint8Array): Uint8Array {
  if (bytes.length > MAX_CID_BYTES) throw new RangeError(`a CID has more than ${MAX_CID_BYTES} bytes`)
  return bytes
}

function toCid(bytes: Uint8Array): CID {
  return cidFromBytes(checkCid(bytes))
}

function withCidBytes<Item extends { readonly cid: CID }>(item: Item): Omit<Item, 'cid'> & { cid: Uint8Array } {
  return { ...item, cid: checkCid(item.cid.bytes) }
}
