/** One message of Bitswap 1.2.0, https://specs.ipfs.tech/bitswap-protocol/. bitswap.proto describes the fields. */
import { cidFromBytes } from '@pinset/model'
import { createPlainCodec, pb } from '@pinset/protocol'
import type { CID } from 'multiformats/cid'

const MAX_CID_BYTES = 512
/** A useful message of 4 MiB cannot have more items. */
const MAX_ITEMS = 1 << 20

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
}

/** Without zod, which would go on after the first wrong item. Any node on the internet can send these messages. */
export const bitswapMessage = createPlainCodec('a Bitswap message', pb.BitswapMessage, {
  decode: ({ wantList, blocks, presences }): BitswapMessage => ({
    wantList: wantList && {
      entries: limited(wantList.entries).map(({ cid, priority, isCancelled, kind, sendDontHave }) => ({
        cid: toCid(cid),
        priority,
        isCancelled,
        kind,
        sendDontHave,
      })),
      isFull: wantList.isFull,
    },
    blocks: limited(blocks).map(({ prefix, data }) => ({ prefix, data })),
    presences: limited(presences).map(({ cid, kind }) => ({ cid: toCid(cid), kind })),
  }),
  encode: ({ wantList, blocks, presences }) => ({
    wantList: wantList && { ...wantList, entries: limited(wantList.entries).map(withCidBytes) },
    blocks: [...limited(blocks)],
    presences: limited(presences).map(withCidBytes),
  }),
})

function limited<Item>(items: readonly Item[]): readonly Item[] {
  if (items.length > MAX_ITEMS) throw new RangeError(`a list has more than ${MAX_ITEMS} items`)
  return items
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
