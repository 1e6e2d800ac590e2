/** Adds, changes and removes pin requests. A CID has a row exactly while it has a request. */
import {
  type Membership,
  type PinOutcome,
  type PinRecord,
  type PinsetChange,
  REQUEST_LIMITS,
  type StoredRequest,
  type UnpinOutcome,
} from '@pinset/interface'
import { cidOfRequestId, mergeRequests, ownedBy } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { Envelope } from '../codec/entry-codec.ts'
import { bytesEqual } from '../codec/fields.ts'
import { encodeRequest, type LoggedRequest, type LoggedUpdate, type Removal } from '../codec/pin-codec.ts'
import type { ChangingRows, LoadedRow } from './changing-rows.ts'
import type { OwnerTable } from './owner-table.ts'
import type { PinChange } from './pin-index.ts'
import { replacedBy, requestToStore, selectedBy, withoutRequests, withRequest, withUpdate } from './pin-row.ts'
import { decodePinRow, encodePinRow, type PinRow, pinRowKey, recordOfRow, REFUSALS, refused } from './rows.ts'

/** The operation that is being applied. */
export interface Writing extends Pick<Envelope, 'actor' | 'isNew' | 'isUpload'> {
  /** Of its entry. */
  readonly index: number
  /** The creation time of the new requests of an owner. */
  readonly createdMs: (owner: string) => number
}

type Mutable<Value> = { -readonly [Key in keyof Value]: Value[Key] }

export class PinTable {
  readonly #rows: ChangingRows
  readonly #owners: OwnerTable
  /** The changed pins by row. */
  readonly changes = new Map<LoadedRow, PinChange>()
  /** All changes of pins in the order of the log. */
  readonly history: Mutable<PinsetChange>[] = []

  constructor(rows: ChangingRows, owners: OwnerTable) {
    this.#rows = rows
    this.#owners = owners
  }

  get(cid: CID): PinRow | undefined {
    return readRow(this.#rows.at(pinRowKey(cid)))
  }

  put(given: LoggedRequest, writing: Writing): PinOutcome {
    const loaded = this.#rows.at(pinRowKey(given.cid))
    const row = readRow(loaded)
    const replaced = writing.isNew ? undefined : replacedBy(given, row)
    if (given.mode === 'direct' && replaced?.mode === 'recursive') return refused(REFUSALS.recursiveToDirect)
    const request = requestToStore(given, replaced?.createdMs ?? creationTime(given, row, writing), row, replaced)
    const before = row && recordOfRow(row)
    const next = { ...withRequest(row, request, replaced, given), ...indexesAfter(row, writing) }
    if (row !== undefined && !writing.isUpload && isSame(replaced, request) && isSamePlace(row, next))
      return pinned(before as PinRecord, request, false)
    const after = recordOfRow(next)
    const value = encodePinRow(next)
    const reason = isTooLarge(after, request, value, loaded)
      ? REFUSALS.tooManyRequests
      : this.#owners.refusal(request.owner, before, after)
    if (reason !== null) return refused(reason)
    this.#write(loaded, value, { before, after }, [request.owner], writing)
    return pinned(after, request, true)
  }

  remove(removal: Removal, writing: Writing): UnpinOutcome {
    const loaded = this.#rows.at(pinRowKey(removal.cid))
    const row = readRow(loaded)
    const removed = selectedBy(removal, row)
    if (row === undefined || removed.length === 0) return { kind: 'not-pinned' }
    const rest = withoutRequests(row, removed)
    const next = rest && { ...rest, ...indexesAfter(row, writing) }
    if (!this.#stays(removal, next)) return { kind: 'conflict', modifiedIndex: row.modifiedIndex }
    const change = { before: recordOfRow(row), after: next && recordOfRow(next) }
    this.#write(loaded, next && encodePinRow(next), change, [...new Set(removed.map(({ owner }) => owner))], writing)
    return { kind: 'unpinned', pin: mergeRequests(removed, change.before.pin) }
  }

  update(update: LoggedUpdate, members: Membership, writing: Writing): void {
    const loaded = this.#rows.at(pinRowKey(update.cid))
    const row = readRow(loaded)
    if (row === undefined) return
    const updated = withUpdate(row, update, members)
    const isMoved = row.allocations.join() !== updated.allocations.join()
    const next = isMoved ? { ...updated, ...indexesAfter(row, writing) } : { ...row, bytes: updated.bytes }
    const change = { before: recordOfRow(row), after: recordOfRow(next) }
    this.#write(loaded, encodePinRow(next), change, [], isMoved ? writing : null)
  }

  /** Whether the request that `ifRequestExists` names exists after the removal. @param next - the row of the removal's CID afterwards. */
  #stays({ cid, owner, ifRequestExists: requestId }: Removal, next: PinRow | undefined): boolean {
    if (requestId === undefined) return true
    const other = cidOfRequestId(requestId) as CID
    return selectedBy({ cid: other, owner, requestId }, other.equals(cid) ? next : this.get(other)).length > 0
  }

  /** @param writing - null: the change causes no event. */
  #write(
    loaded: LoadedRow,
    value: Uint8Array | undefined,
    { before, after }: PinChange,
    owners: readonly string[],
    writing: Writing | null,
  ): void {
    loaded.value = value
    this.#owners.count(before, after, owners)
    this.changes.set(loaded, { before: (this.changes.get(loaded) ?? { before }).before, after })
    if (writing === null) return
    const { index: revision, actor, isUpload } = writing
    const { cid, name } = ((after ?? before) as PinRecord).pin
    const change: Mutable<PinsetChange> =
      after === undefined
        ? { kind: 'unpin', revision, owners, cid, name }
        : { kind: 'pin', revision, owners, pin: after.pin, requests: after.requests, isNew: before === undefined }
    if (isUpload && change.kind === 'pin') change.isUpload = true
    if (before !== undefined) change.before = before
    if (actor !== '') change.actor = actor
    const last = this.history.at(-1)
    if (last?.revision === revision) last.more = true
    this.history.push(change)
  }
}

function readRow({ value }: LoadedRow): PinRow | undefined {
  return value === undefined ? undefined : decodePinRow(value)
}

/** Owner, name and time identify a request, so a new one must differ from all others in the row. */
function creationTime(given: LoggedRequest, row: PinRow | undefined, writing: Writing): number {
  if (given.createdMs !== 0 && !writing.isNew) return given.createdMs
  let createdMs = Math.max(given.createdMs, writing.createdMs(given.owner), 1)
  while (replacedBy({ ...given, createdMs }, row) !== undefined) createdMs += 1
  return createdMs
}

function isSame(replaced: StoredRequest | undefined, request: StoredRequest): boolean {
  return replaced !== undefined && bytesEqual(encodeRequest(replaced), encodeRequest(request))
}

function isSamePlace(a: PinRow, b: PinRow): boolean {
  return a.bytes === b.bytes && a.allocations.join() === b.allocations.join()
}

/** A change that does not make the row larger is always allowed. */
function isTooLarge({ requests }: PinRecord, { owner }: StoredRequest, value: Uint8Array, before: LoadedRow): boolean {
  const { maxBytesPerCid, maxBytesPerCidAndOwner } = REQUEST_LIMITS
  if (value.length <= Math.max(maxBytesPerCidAndOwner, before.value?.length ?? 0)) return false
  const owned = owner === '' ? [] : requests.filter((request) => request.owner === owner)
  const ownedBytes = owned.reduce((sum, request) => sum + encodeRequest(request).length, 0)
  return value.length > maxBytesPerCid || ownedBytes > maxBytesPerCidAndOwner
}

export function pinned(record: PinRecord, request: StoredRequest, changed: boolean): PinOutcome & { kind: 'pinned' } {
  const { pin, modifiedIndex } = ownedBy(record, request.owner) as PinRecord
  return { kind: 'pinned', pin, request, modifiedIndex, changed }
}

function indexesAfter(row: PinRow | undefined, { index }: Writing): Pick<PinRow, 'modifiedIndex' | 'createdIndex'> {
  const createdIndex = row?.createdIndex ?? row?.modifiedIndex ?? index
  return createdIndex === index ? { modifiedIndex: index } : { modifiedIndex: index, createdIndex }
}
