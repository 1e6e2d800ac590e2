/**
 * Loads the rows that a list of entries reads and changes.
 *
 * Applying entries is synchronous: all rows that it reads must be loaded before. `missingRows` finds out which rows these are.
 */
import type { RowKey, StateMeta, StateStore } from '@pinset/interface'
import { cidOfRequestId } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { cidsOf, type DecodedEntry, type Operation } from '../codec/entry-codec.ts'
import { IDEMPOTENCY_LIMITS } from '../codec/limits.ts'
import { type LoadedRows, rowId } from './changing-rows.ts'
import { rowOfDomainChange } from './domain-table.ts'
import { ownerRowKey } from './owner-table.ts'
import {
  type CommittedClock,
  decodePinRow,
  nameRowKey,
  decodeExpiryQueue,
  decodeExpiryRow,
  decodeOriginRow,
  EXPIRY_QUEUE_KEY,
  expiryRowKey,
  idempotencyRowKey,
  originRowKey,
  passTime,
  pinRowKey,
  removedPinRowKey,
} from './rows.ts'
import { rowsOfUserChange } from './user-table.ts'

/**
 * Read all rows that `applyEntries` needs.
 *
 * @param store - contains the writes of all earlier entries.
 */
export async function loadRows(
  store: Pick<StateStore, 'getMany'>,
  meta: StateMeta,
  entries: readonly DecodedEntry[],
): Promise<LoadedRows> {
  const loaded: LoadedRows = new Map()
  for (const missing of missingRows(meta, entries, loaded))
    addRows(loaded, missing, await store.getMany([...missing.values()]))
  return loaded
}

/** @param values - of the missing rows, in their order. */
export function addRows(
  loaded: LoadedRows,
  missing: ReadonlyMap<string, RowKey>,
  values: readonly (Uint8Array | undefined)[],
): void {
  let at = 0
  for (const [id, key] of missing) {
    const value = values[at]
    loaded.set(id, { key, before: value, value })
    at += 1
  }
}

/** The value of this row if it is loaded and exists. A row that is not loaded will be in the next keys of `missingRows`. */
type Want = (key: RowKey) => Uint8Array | undefined

/** The keys of rows that `applyEntries` needs and that are not loaded yet, by row id. The caller adds these rows before it asks for the next ones. */
export function* missingRows(
  meta: StateMeta,
  entries: readonly DecodedEntry[],
  loaded: LoadedRows,
): Generator<ReadonlyMap<string, RowKey>, void, void> {
  const missing = new Map<string, RowKey>()
  const want: Want = (key) => {
    const id = rowId(key)
    const row = loaded.get(id)
    if (row === undefined) missing.set(id, key)
    return row?.value
  }
  const origins = new Map<string, OriginUse>()
  let clock: CommittedClock = { timeMs: meta.committedTimeMs, skippedMs: 0 }
  let expirable = 0
  for (const { content } of entries) {
    if (content.kind === 'operations') {
      for (const operation of content.operations) {
        clock = passTime(clock, operation.envelope.timeMs)
        wantOperation(operation, origins, want)
      }
      expirable += expirableRows(content.operations.length)
    } else if (content.kind === 'membership') {
      clock = passTime(clock, content.membership.cause.timeMs)
      expirable += expirableRows(0)
    }
  }
  for (let round = 0; ; round++) {
    // The first round has loaded the pins.
    if (round === 1) wantOwners(loaded, want)
    for (const use of origins.values()) wantRemovedPins(use, want)
    if (expirable > 0) wantExpired(clock, expirable, want)
    if (missing.size === 0) return
    yield missing
    missing.clear()
  }
}

/** How many idempotency keys one entry may delete. It is more than the entry can add. */
export function expirableRows(operations: number): number {
  return IDEMPOTENCY_LIMITS.expiredPerEntry + 2 * operations
}

interface OriginUse {
  readonly key: RowKey
  /** Responses up to this serial may be deleted. */
  lowWater: number
  /** These requests may be repeated. */
  readonly serials: Set<number>
}

function wantOperation(operation: Operation, origins: Map<string, OriginUse>, want: Want): void {
  const { requestId, idempotencyKey } = operation.envelope
  for (const cid of cidsOf(operation)) want(pinRowKey(cid))
  if (operation.kind === 'pin' && operation.pin.name !== '') want(nameRowKey(operation.pin))
  if (operation.kind === 'unpin' && operation.removal.ifRequestExists !== undefined)
    want(pinRowKey(cidOfRequestId(operation.removal.ifRequestExists) as CID))
  const pins = operation.kind === 'pin' ? [operation.pin] : operation.kind === 'pin-many' ? operation.pins : []
  for (const owner of new Set(pins.map((pin) => pin.owner))) want(ownerRowKey(owner))
  if (operation.kind === 'domain') want(rowOfDomainChange(operation.change))
  if (operation.kind === 'user') for (const key of rowsOfUserChange(operation.change)) want(key)
  if (idempotencyKey !== null) want(idempotencyRowKey(idempotencyKey))
  const text = `${requestId.peerId} ${requestId.storageId}`
  const use = origins.get(text) ?? { key: originRowKey(requestId), lowWater: 0, serials: new Set() }
  origins.set(text, use)
  use.lowWater = Math.max(use.lowWater, requestId.lowWater)
  use.serials.add(requestId.serial)
}

/** A change of a pin may change the usage of all its owners. */
function wantOwners(loaded: LoadedRows, want: Want): void {
  const owners = new Set<string>()
  for (const { key, value } of loaded.values()) {
    if (key.table === 'pin' && value !== undefined)
      for (const { owner } of decodePinRow(value).requests) owners.add(owner)
  }
  for (const owner of owners) want(ownerRowKey(owner))
}

function wantRemovedPins({ key, lowWater, serials }: OriginUse, want: Want): void {
  for (const [serial, { kind }] of decodeOriginRow(want(key)).open) {
    if (kind === 'unpinned' && (serial <= lowWater || serials.has(serial))) want(removedPinRowKey(key, serial))
  }
}

/** How many rows of the expiry queue are read at a time. */
const EXPIRY_ROWS_PER_ROUND = 256

function wantExpired({ timeMs, skippedMs }: CommittedClock, expirable: number, want: Want): void {
  const queue = decodeExpiryQueue(want(EXPIRY_QUEUE_KEY))
  const nowMs = timeMs - skippedMs - queue.skippedMs
  if (queue.headDueMs > nowMs) return
  const end = Math.min(queue.tail, queue.head + expirable + 1)
  let unread = 0
  for (let number = queue.head; number < end && unread < EXPIRY_ROWS_PER_ROUND; number++) {
    const value = want(expiryRowKey(number))
    if (value === undefined) {
      unread += 1
      continue
    }
    const { dueMs, key } = decodeExpiryRow(value)
    // The first row that has not expired is needed, too: it says when the queue expires next.
    if (dueMs > nowMs) return
    want(idempotencyRowKey(key))
  }
}
