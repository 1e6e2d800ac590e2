import {
  type Row,
  type RowKey,
  type StateSnapshot,
  type StateWrite,
  type StoredUser,
  TOKEN_ID_BYTES,
  type UserChange,
  type UserDirectory,
  type UserOutcome,
} from '@pinset/interface'
/** The users of the HTTP API: how an operation changes their rows, and their copy in memory. */
import { bytesKey } from '@pinset/model'

import { userRow } from '../codec/user-codec.ts'
import type { ChangingRows } from './changing-rows.ts'
import { ownerRowKey, type OwnerTable } from './owner-table.ts'
import { REFUSALS, refused } from './rows.ts'

function userRowKey(name: string): RowKey {
  return { table: 'user', key: Buffer.from(name) }
}

/** The rows that `changeUsers` may read. */
export function rowsOfUserChange(change: UserChange): readonly RowKey[] {
  if (change.kind === 'rm-user') return [userRowKey(change.name)]
  if (change.kind === 'set-quota') return [ownerRowKey(change.owner)]
  return [ownerRowKey(change.user.owner), ...[change.user.name, ...change.expired].map(userRowKey)]
}

/** @param nowMs - the clock of the leader. */
export function changeUsers(rows: ChangingRows, owners: OwnerTable, change: UserChange, nowMs: number): UserOutcome {
  if (change.kind === 'set-quota') owners.setQuota(change.owner, change.quota)
  else if (change.kind === 'rm-user') {
    if (rows.get(userRowKey(change.name)) === undefined) return refused(REFUSALS.unknownUser)
    rows.delete(userRowKey(change.name))
  } else {
    const { user, quota, expired } = change
    for (const row of [user.name, ...expired].map((name) => rows.at(userRowKey(name))))
      if (row.value !== undefined && (userRow.decode(row.value).expireAtMs ?? Infinity) <= nowMs) row.value = undefined
    if (rows.get(userRowKey(user.name)) !== undefined) return refused(REFUSALS.userExists)
    rows.put(userRowKey(user.name), userRow.encode(user))
    owners.setQuota(user.owner, quota)
  }
  return { kind: 'done' }
}

/** All rows of the table `user`, so that a request to the HTTP API needs no disk. */
export class UserCache implements UserDirectory {
  readonly byName = new Map<string, StoredUser>()
  readonly #byTokenId = new Map<string, StoredUser>()

  /** @throws {CorruptError} */
  static async load(snapshot: StateSnapshot): Promise<UserCache> {
    const cache = new UserCache()
    for await (const rows of snapshot.rows({ table: 'user' })) for (const row of rows) cache.#put(row)
    return cache
  }

  withTokenId(bytes: Uint8Array): StoredUser | undefined {
    return this.#byTokenId.get(tokenId(bytes))
  }

  apply({ puts, deletes }: StateWrite): void {
    for (const row of deletes) if (isUserRow(row)) this.#delete(Buffer.from(row.key).toString())
    for (const row of puts) if (isUserRow(row)) this.#put(row)
  }

  #put({ value }: Row): void {
    const user = userRow.decode(value)
    this.#delete(user.name)
    this.byName.set(user.name, user)
    this.#byTokenId.set(tokenId(user.tokenHash), user)
  }

  #delete(name: string): void {
    const user = this.byName.get(name)
    if (user !== undefined) this.#byTokenId.delete(tokenId(user.tokenHash))
    this.byName.delete(name)
  }
}

function isUserRow({ table }: RowKey): boolean {
  return table === 'user'
}

function tokenId(bytes: Uint8Array): string {
  return bytesKey(bytes.subarray(0, TOKEN_ID_BYTES))
}
