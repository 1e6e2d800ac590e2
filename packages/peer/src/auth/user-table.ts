/** The users of the HTTP API, with the hashes of their tokens. */
import {
  type Extension,
  type ExtensionHost,
  optionalVisibility,
  quotaChange,
  refused,
  setQuota,
} from '@pinset/consensus/internal'
import { type ChangeOutcome, TOKEN_ID_BYTES, type User, USER_LIMITS } from '@pinset/interface'
import { bytesKey } from '@pinset/model'
import { createCodec, field, type ValueOf } from '@pinset/protocol'
import type { ApplyContext, Table } from '@pinset/replica'
import { logField } from '@pinset/replica/internal'
import * as z from 'zod'

import { pinset as pb } from '../../generated/messages.js'

/** A user as all peers store it. */
export interface StoredUser extends User {
  /** SHA-256 of the token. */
  readonly tokenHash: Uint8Array
  /** The token is the scrypt hash of a password with this salt. Null: the token is random. */
  readonly passwordSalt: Uint8Array | null
}

const { hash, timeMs } = logField
const name = field.text({ min: 1, max: USER_LIMITS.maxNameBytes })
const user = z.object({
  name,
  tokenHash: hash,
  scope: field.word(pb.Scope),
  createdMs: timeMs,
  expireAtMs: timeMs.nullable(),
  owner: field.text({ max: USER_LIMITS.maxNameBytes }),
  passwordSalt: field.bytes({ min: 16, max: 16 }).nullable(),
  visibility: optionalVisibility,
})
const userRow = createCodec('user row', pb.User, user)
const userChange = field.oneof({
  'add-user': z.object({ user, quota: quotaChange, expired: field.list(name, USER_LIMITS.maxExpiredPerChange) }),
  'rm-user': ['name', name],
})
export type UserChange = ValueOf<typeof userChange>

/**
 * By name, also users whose tokens have expired. A request to the HTTP API needs no disk, and a crash must not bring
 * back a revoked token.
 */
export const USERS: Table<StoredUser> = { name: 'user', inMemory: true, sync: true, ...userRow }

export const USER_EXTENSION: Extension<UserChange> = {
  name: 'user',
  tables: [USERS],
  codec: createCodec('user change', pb.UserChange, userChange),
  apply: changeUsers,
  restricts: (change) => (change.kind === 'rm-user' ? change.name : undefined),
}

function changeUsers(change: UserChange, { rows, timeMs }: ApplyContext): ChangeOutcome {
  if (change.kind === 'rm-user') {
    if (rows.get(USERS, change.name) === undefined) return refused('there is no user with this name')
    rows.set(USERS, change.name, undefined)
    return { kind: 'done' }
  }

  // Expired users leave only here, so they need no task of the leader.
  for (const each of [change.user.name, ...change.expired]) {
    if ((rows.get(USERS, each)?.expireAtMs ?? Infinity) <= timeMs) rows.set(USERS, each, undefined)
  }

  if (rows.get(USERS, change.user.name) !== undefined) return refused('there is already a user with this name')
  rows.set(USERS, change.user.name, change.user)
  setQuota(rows, change.user.owner, change.quota)
  return { kind: 'done' }
}

/** For each state of the table: its users by token id. */
const indexes = new WeakMap<object, ReadonlyMap<string, StoredUser>>()

/** The user whose `tokenHash` begins with the first `TOKEN_ID_BYTES` of these bytes. The caller compares the rest. */
export function findByTokenId(consensus: ExtensionHost, bytes: Uint8Array): StoredUser | undefined {
  const users = consensus.all(USERS)
  if (!indexes.has(users)) {
    indexes.set(users, new Map(Array.from(users.values(), (each) => [toTokenId(each.tokenHash), each])))
  }
  return indexes.get(users)?.get(toTokenId(bytes))
}

function toTokenId(bytes: Uint8Array): string {
  return bytesKey(bytes.subarray(0, TOKEN_ID_BYTES))
}
