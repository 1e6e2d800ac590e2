/** The sources that the leader keeps reading. */
import { type Extension, refused, setQuota } from '@pinset/consensus/internal'
import { type Follow, followOwner } from '@pinset/endpoints'
import { type ChangeOutcome, REQUEST_LIMITS } from '@pinset/interface'
import { createCodec, field, type ValueOf } from '@pinset/protocol'
import type { ApplyContext, Table } from '@pinset/replica'
import { MAX_RECORD_BYTES } from '@pinset/sources'
import * as z from 'zod'

import { pinset as pb } from '../../generated/messages.js'

/** A follow in the replicated state. */
export interface StoredFollow extends Follow {
  /** Empty: none. */
  readonly token: string
  /** The log index of the last `Follows.add`. */
  readonly revision: number
  /** The newest accepted record of each IPNS key. The sequence number has 64 bits, so it is in decimal digits. */
  readonly records: readonly {
    readonly name: string
    readonly sequence: string
    readonly expiresMs: number
    /** The signed record. Empty: it is not kept. */
    readonly bytes: Uint8Array
  }[]
}

/** Each peer keeps all follows in memory. A name has to fit into the name of an owner. */
export const FOLLOW_LIMITS = Object.freeze({
  maxFollows: 256,
  maxNameBytes: 56,
  maxTokenBytes: 8192,
  maxRecords: 32,
  maxOrigins: 8,
})

const name = field.text({ min: 1, max: FOLLOW_LIMITS.maxNameBytes })
const add = z.object({
  name,
  source: field.text({ min: 1, max: REQUEST_LIMITS.maxSourceBytes }),
  token: field.text({ max: FOLLOW_LIMITS.maxTokenBytes }),
  everyMs: field.int({ min: 1 }),
  keep: field.int(),
  keepRemovedMs: field.int(),
  isPublicList: z.boolean(),
  maxBytes: field.int(),
  origins: field.list(field.text({ max: REQUEST_LIMITS.maxSourceBytes }), FOLLOW_LIMITS.maxOrigins),
})
const record = z.object({
  name: field.text({ max: 128 }),
  sequence: field.id(/^\d{1,20}$/),
  expiresMs: field.int(),
  bytes: field.bytes({ max: MAX_RECORD_BYTES }),
})
const accept = z.object({ name, revision: field.int(), records: field.list(record, FOLLOW_LIMITS.maxRecords) })

const followRow = createCodec('follow row', pb.Follow, add.extend(accept.shape))
const followChange = field.oneof({ add, accept, remove: ['name', name] })
type FollowChange = ValueOf<typeof followChange>

/** By name. */
export const FOLLOWS: Table<StoredFollow> = { name: 'follow', inMemory: true, ...followRow }

export const FOLLOW_EXTENSION: Extension<FollowChange> = {
  name: 'follow',
  tables: [FOLLOWS],
  codec: createCodec('follow change', pb.FollowChange, followChange),
  apply: changeFollow,
}

/** `accept` is refused if the follow has changed since its poll began. */
function changeFollow(change: FollowChange, { rows, index }: ApplyContext): ChangeOutcome {
  const { name } = change
  const present = rows.get(FOLLOWS, name)
  if (change.kind === 'add') {
    rows.set(FOLLOWS, name, { ...change, revision: index, records: present?.records ?? [] })
  } else if (change.kind === 'accept' && present?.revision === change.revision) {
    rows.set(FOLLOWS, name, { ...present, records: change.records })
  } else if (change.kind === 'remove' && present !== undefined) {
    rows.set(FOLLOWS, name, undefined)
  } else {
    return refused('the follow has ended or changed')
  }

  // The sizes in a list may be wrong. The quota counts the bytes that arrive.
  const maxBytes = rows.get(FOLLOWS, name)?.maxBytes ?? 0
  if (maxBytes !== (present?.maxBytes ?? 0)) setQuota(rows, followOwner(change), { maxBytes: maxBytes || null })
  return { kind: 'done' }
}
