/** The sources that the leader keeps reading, and what it has learned from them. */
import { type Extension, refused, setQuota, setSharedBytes } from '@pinset/consensus/internal'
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
  readonly seen: Seen
}

/** What the polls have learned about a source. */
export interface Seen {
  /** The newest accepted record of each IPNS key. */
  readonly records: readonly SeenRecord[]
  /** The last CIDs of a name, the newest first. */
  readonly values: readonly string[]
  /** Changes when the source is restored, recovered or replaced. May be `NO_HISTORY`. */
  readonly history: string
  /** The source may have lost content, so the follow removes nothing. */
  readonly mayHaveLostContent: boolean
}

/** The stored history of a source that is not a Pinset cluster, or has not been read yet. */
export const NO_HISTORY = ''

interface SeenRecord {
  readonly name: string
  /** In decimal digits, because a `number` cannot hold 64 bits. */
  readonly sequence: string
  readonly expiresMs: number
}

/** What a reader needs to verify that a version belongs to an IPNS name. */
export interface Proof {
  readonly records: readonly (SeenRecord & { readonly bytes: Uint8Array })[]
  /** The CIDs of the blocks between the value of the last record and the version. */
  readonly path: readonly string[]
}

/** Each peer keeps all follows in memory. A name has to fit into the name of an owner, and a proof into a command. */
export const FOLLOW_LIMITS = Object.freeze({
  maxFollows: 256,
  maxNameBytes: 56,
  maxTokenBytes: 8192,
  maxOrigins: 8,
  maxRecords: 32,
  maxValues: 32,
  maxProofRecords: 2,
  maxPathBlocks: 32,
  maxIdsPerCommand: 50,
})

const name = field.text({ min: 1, max: FOLLOW_LIMITS.maxNameBytes })
const revision = field.int()
/** A CID, or the id of a request. */
const id = field.text({ min: 1, max: 300 })
const ids = field.list(id, FOLLOW_LIMITS.maxIdsPerCommand)

const follow = z.object({
  name,
  source: field.text({ min: 1, max: REQUEST_LIMITS.maxSourceBytes }),
  token: field.text({ max: FOLLOW_LIMITS.maxTokenBytes }),
  everyMs: field.int({ min: 1 }),
  keep: field.int(),
  keepRemovedMs: field.int(),
  isPublicList: z.boolean(),
  maxBytes: field.int(),
  maxPins: field.int(),
  origins: field.list(field.text({ max: REQUEST_LIMITS.maxSourceBytes }), FOLLOW_LIMITS.maxOrigins),
})

const record = z.object({ name: field.text({ max: 128 }), sequence: field.id(/^\d{1,20}$/), expiresMs: field.int() })
const seen = z.object({
  records: field.list(record, FOLLOW_LIMITS.maxRecords),
  values: field.list(id, FOLLOW_LIMITS.maxValues),
  history: field.text({ max: 64 }),
  mayHaveLostContent: z.boolean(),
})
const proof = z.object({
  records: field.list(record.extend({ bytes: field.bytes({ max: MAX_RECORD_BYTES }) }), FOLLOW_LIMITS.maxProofRecords),
  path: field.list(id, FOLLOW_LIMITS.maxPathBlocks),
})
const unlisted = z.object({ sinceMs: field.int() })

const followChange = field.oneof({
  add: z.object({ follow, isConfirmed: z.boolean() }),
  remove: ['name', name],
  see: z.object({ name, revision, seen }),
  prove: z.object({ name, revision, cid: id, proof }),
  unlist: unlisted.extend({ name, revision, ids }),
  forget: z.object({ name, ids }),
  measure: z.object({ name, sharedBytes: field.int(), ifBytes: field.int() }),
})
export type FollowChange = ValueOf<typeof followChange>

/** By name. */
export const FOLLOWS: Table<StoredFollow> = {
  name: 'follow',
  inMemory: true,
  ...createCodec('follow row', pb.Follow, follow.extend({ revision, seen })),
}

/** By the `rowKey` of a version's CID. */
export const PROOFS: Table<Proof> = { name: 'follow-proof', ...createCodec('proof', pb.FollowProof, proof) }

/** When a pin has left its list. By the `rowKey` of the request's id. */
export const UNLISTED: Table<{ readonly sinceMs: number }> = {
  name: 'follow-unlisted',
  ...createCodec('unlisted pin', pb.FollowUnlisted, unlisted),
}

export const FOLLOW_EXTENSION: Extension<FollowChange> = {
  name: 'follow',
  tables: [FOLLOWS, PROOFS, UNLISTED],
  codec: createCodec('follow change', pb.FollowChange, followChange),
  apply: changeFollow,
}

/** Returns the key of a row in `PROOFS` or `UNLISTED`. Keys are unique, because the name of a follow has no slash. */
export function rowKey(name: string, id: string): string {
  return `${name}/${id}`
}

/** An earlier follow with this name may have left the last copies of pins, so `mayHaveLostContent` begins as true. */
const NOTHING_SEEN: Seen = { records: [], values: [], history: NO_HISTORY, mayHaveLostContent: true }
const DONE = { kind: 'done' } as const

/** The result of a poll is refused if the follow has changed since this poll began. */
function changeFollow(change: FollowChange, context: ApplyContext): ChangeOutcome {
  if (change.kind === 'add') return addFollow(change, context)

  const { rows } = context
  const { name } = change
  if (change.kind === 'forget') {
    for (const id of change.ids) {
      rows.set(PROOFS, rowKey(name, id), undefined)
      rows.set(UNLISTED, rowKey(name, id), undefined)
    }
    return DONE
  }

  const present = rows.get(FOLLOWS, name)
  if (present === undefined || ('revision' in change && change.revision !== present.revision)) {
    return refused('the follow has ended or changed')
  }

  switch (change.kind) {
    case 'remove':
      // The quota stays, because the peers still fetch the incomplete pins.
      rows.set(FOLLOWS, name, undefined)
      break
    case 'measure':
      if (!setSharedBytes(rows, followOwner(present), change)) return refused('the pins of the follow have changed')
      break
    case 'see':
      rows.set(FOLLOWS, name, { ...present, seen: change.seen })
      break
    case 'prove':
      rows.set(PROOFS, rowKey(name, change.cid), change.proof)
      break
    case 'unlist':
      for (const id of change.ids) rows.set(UNLISTED, rowKey(name, id), { sinceMs: change.sinceMs })
      break
  }

  return DONE
}

function addFollow(
  { follow, isConfirmed }: FollowChange & { readonly kind: 'add' },
  { rows, index }: ApplyContext,
): ChangeOutcome {
  const seen = rows.get(FOLLOWS, follow.name)?.seen ?? NOTHING_SEEN
  const mayHaveLostContent = seen.mayHaveLostContent && !isConfirmed
  rows.set(FOLLOWS, follow.name, { ...follow, revision: index, seen: { ...seen, mayHaveLostContent } })

  setQuota(rows, followOwner(follow), { maxBytes: follow.maxBytes || null, maxPins: follow.maxPins || null })
  return DONE
}
