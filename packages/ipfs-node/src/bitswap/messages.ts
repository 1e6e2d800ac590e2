/** One message of Bitswap 1.2.0, https://specs.ipfs.tech/bitswap-protocol/. */
import { field, type FieldType, message, type ValueOf } from '@pinset/protocol'

const MAX_CID_BYTES = 512
/** A message of 4 MiB cannot have more items. */
const MAX_ITEMS = 1 << 20

/** This node only sends the field. Other nodes may use negative numbers. */
const priority: FieldType<number> = {
  ...field.uint(),
  read: (from) => {
    from.number()
    return 1
  },
}

const wantEntry = message('entry', {
  cid: [1, field.cid(MAX_CID_BYTES)],
  priority: [2, priority],
  isCancelled: [3, field.bool],
  /** 0: send the block; 1: tell whether you have it. */
  kind: [4, field.uint()],
  sendDontHave: [5, field.bool],
})
export type WantEntry = ValueOf<typeof wantEntry>

const block = message('block', {
  /** The CID without the digest. */
  prefix: [1, field.bytes()],
  data: [2, field.bytes()],
})
export type Block = ValueOf<typeof block>

const presence = message('presence', {
  cid: [1, field.cid(MAX_CID_BYTES)],
  /** 0: I have the block; 1: I don't. */
  kind: [2, field.uint()],
})
export type Presence = ValueOf<typeof presence>

const wantList = message('want list', {
  entries: [1, field.list(wantEntry, MAX_ITEMS)],
  /** This list replaces all earlier requests of the sender. */
  isFull: [2, field.bool],
})

export const bitswapMessage = message('a Bitswap message', {
  wantList: [1, field.optional(wantList)],
  blocks: [3, field.list(block, MAX_ITEMS)],
  presences: [4, field.list(presence, MAX_ITEMS)],
})
export type BitswapMessage = ValueOf<typeof bitswapMessage>
