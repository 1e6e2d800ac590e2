/** The users of the HTTP API. */
import {
  type StoredUser,
  TOKEN_ID_BYTES,
  type UserChange,
  type UserDirectory,
  type UserOutcome,
} from '@pinset/interface'
import { bytesKey } from '@pinset/model'
import type { Rows, Table } from '@pinset/replica'

import { userRow } from '../codec/user-codec.ts'
import { setQuota } from './owner-table.ts'
import { REFUSALS, refused } from './refusals.ts'

/** By name. A request to the HTTP API needs no disk, and a crash must not bring back a revoked token. */
export const USERS: Table<StoredUser> = { name: 'user', inMemory: true, sync: true, ...userRow }

/** @param nowMs - the clock of the leader. */
export function changeUsers(rows: Rows, change: UserChange, nowMs: number): UserOutcome {
  if (change.kind === 'set-quota') {
    setQuota(rows, change.owner, change.quota)
  } else if (change.kind === 'rm-user') {
    if (rows.get(USERS, change.name) === undefined) return refused(REFUSALS.unknownUser)
    rows.set(USERS, change.name, undefined)
  } else {
    const { user, quota, expired } = change
    for (const name of [user.name, ...expired]) {
      if ((rows.get(USERS, name)?.expireAtMs ?? Infinity) <= nowMs) rows.set(USERS, name, undefined)
    }
    if (rows.get(USERS, user.name) !== undefined) return refused(REFUSALS.userExists)
    rows.set(USERS, user.name, user)
    setQuota(rows, user.owner, quota)
  }
  return { kind: 'done' }
}

export function createUserDirectory(byName: ReadonlyMap<string, StoredUser>): UserDirectory {
  const byTokenId = new Map([...byName.values()].map((user) => [tokenId(user.tokenHash), user]))
  return { byName, withTokenId: (bytes) => byTokenId.get(tokenId(bytes)) }
}

function tokenId(bytes: Uint8Array): string {
  return bytesKey(bytes.subarray(0, TOKEN_ID_BYTES))
}
