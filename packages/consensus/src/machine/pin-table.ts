/** Adds, changes and removes pin requests. A CID has a row exactly while it has a request. */
import {
  type AppliedChange,
  type ChangeOutcome,
  type PinOutcome,
  type PinRecord,
  SHARD_OWNER,
  type StoredRequest,
  UNDATED,
  type UnpinOutcome,
} from '@pinset/interface'
import { cidOfRequestId, isRemovalOutdated, mergeRequests, ownedBy, requestIdOf, rootsOfShard } from '@pinset/model'
import type { ApplyContext } from '@pinset/replica'
import { logField, type TunedTable } from '@pinset/replica/internal'
import type { CID } from 'multiformats/cid'

import type { PinsetCommand } from '../codec/command-codec.ts'
import { encodeRequest, type SizedRequest } from '../codec/pin-codec.ts'
import type { LoggedRequest, LoggedUpdate, Removal, Rename } from '../codec/pin-codec.ts'
import { refusedBy } from '../codec/refusals.ts'
import { NameWriter } from './name-table.ts'
import { countUsage, nextCreatedMs } from './owner-table.ts'
import { CHANGE_CHECKS, findFailure, REQUEST_CHECKS } from './pin-checks.ts'
import { listIndexKeys } from './pin-index.ts'
import { decodePinRow, encodePinRow, isTooLarge } from './pin-row-codec.ts'
import { type PinRow, recordOfRow, replacedBy, requestToStore, selectedBy } from './pin-row.ts'
import { withoutRequests, withProvenance, withRequest, withShards, withUpdate } from './pin-row.ts'
import { chooseShards, planShardChanges, type ShardChange } from './shard-rows.ts'
import { countPin, noteShardChange } from './totals.ts'
import { UniqueTimes } from './unique-times.ts'
import { VersionCounter } from './version-counter.ts'

/** By the bytes of the CID. So CIDv0 and CIDv1 of the same content are different pins. */
export const PINS: TunedTable<PinRow> = {
  name: 'pin',
  encode: encodePinRow,
  decode: decodePinRow,
  indexKeys: listIndexKeys,
  encodeLater: true,
}

/** @throws {CorruptError} when the bytes are no row of a pin. */
export function decodePinRecord(value: Uint8Array): PinRecord {
  return recordOfRow(decodePinRow(value))
}

/** Changes pins for one command. */
export class PinWriter {
  readonly names: NameWriter
  /** What `remove` has removed so far. */
  readonly removed: SizedRequest[] = []
  readonly #command: PinsetCommand
  readonly #context: ApplyContext
  readonly #onChange: (change: AppliedChange) => void
  readonly #times: UniqueTimes
  /** All new requests of one owner in one command get the same creation time. */
  readonly #createdMs = new Map<string, number>()

  constructor(command: PinsetCommand, context: ApplyContext, onChange: (change: AppliedChange) => void) {
    this.#command = command
    this.#context = context
    this.#onChange = onChange
    this.#times = new UniqueTimes(context.rows)
    this.names = new NameWriter(command, context, new VersionCounter(context, (cid) => this.get(cid)))
  }

  get(cid: CID): PinRow | undefined {
    return this.#context.rows.get(PINS, cid.bytes)
  }

  /** LogPin: adds a request to the row of its CID, or replaces one. A refusal changes nothing. */
  put(given: LoggedRequest): PinOutcome {
    const { isNew, isUpload, shards: placed } = this.#command
    const row = this.get(given.cid)
    const replaced = isNew ? undefined : replacedBy(given, row)
    const incoming = { given, row, replaced, command: this.#command, names: this.names }
    const requestFailure = findFailure(REQUEST_CHECKS, incoming)
    if (requestFailure !== undefined) return requestFailure

    const createdMs = replaced?.createdMs ?? this.#creationTime(given, row)
    const freeTime = replaced === undefined ? this.#times.find(given.owner, createdMs) : undefined
    const uniqueOffsetMs = freeTime === undefined ? replaced?.uniqueOffsetMs : freeTime.timeMs - createdMs || undefined
    const request = requestToStore(given, { createdMs, uniqueOffsetMs }, row, replaced)
    const before = row && recordOfRow(row)
    const shards = chooseShards(row?.shards, placed, { isUpload })
    const next = this.#withIndexes(row, withRequest(row, request, replaced, given), shards)

    // An equal request changes nothing. An upload always counts, because it may bring content that was missing.
    const isEqual = row !== undefined && isSame(replaced, request) && isSamePlace(row, next)
    if (isEqual && !isUpload && !this.names.changesSettings(request)) {
      return pinned(before as PinRecord, request, false)
    }

    const after = recordOfRow(next)
    const shardChanges = this.#planShards(before, after, placed ?? [])
    const planned = { request, row, next, before, after, shardChanges, rows: this.#context.rows }
    const changeFailure = findFailure(CHANGE_CHECKS, planned)
    if (changeFailure !== undefined) return changeFailure

    this.#writeShards(shardChanges)
    this.#write(given.cid, next, before, after, [request.owner])
    this.names.recordPut(request, replaced)
    if (freeTime !== undefined) this.#times.take(freeTime)
    return pinned(after, request, true)
  }

  /** LogUnpin: removes the selected requests. The row goes with its last request. */
  remove(removal: Removal): UnpinOutcome {
    const row = this.get(removal.cid)
    const removed = selectedBy(removal, row)
    if (row === undefined || removed.length === 0) return { kind: 'not-pinned' }

    const rest = withoutRequests(row, removed)
    const next = rest && this.#withIndexes(row, rest)
    const isOutdated =
      removal.ifRequestExists !== undefined &&
      removed.some((request) => isRemovalOutdated(request, this.names.settingsOf(request)))
    if (isOutdated || !this.#stays(removal, next)) return { kind: 'conflict', modifiedIndex: row.modifiedIndex }

    const before = recordOfRow(row)
    const after = next && recordOfRow(next)
    this.#writeShards(this.#planShards(before, after))
    this.#write(removal.cid, next, before, after, [...new Set(removed.map(({ owner }) => owner))])
    for (const request of removed) {
      this.names.recordRemoval(request)
      this.#times.release(request)
      this.removed.push({ ...request, bytes: request.mode === before.pin.mode ? row.bytes : undefined })
    }
    return { kind: 'unpinned', pin: mergeRequests(removed, before.pin) }
  }

  /** Gives the versions with these CIDs another name: all of them, or none. */
  rename({ owner, name, to, cids }: Rename): ChangeOutcome {
    if (owner === SHARD_OWNER) return refusedBy('is-shard')

    const isMoved = (request: StoredRequest): boolean => request.owner === owner && request.name === name
    const rows = cids.flatMap((cid) => this.get(cid) ?? []).filter(({ requests }) => requests.some(isMoved))
    const moved = rows.flatMap(({ requests }) => requests.filter(isMoved))

    // The id of a request depends on its name.
    const ids = new Map(moved.map((request) => [requestIdOf(request), requestIdOf({ ...request, name: to })]))
    const renamed = (request: StoredRequest): StoredRequest =>
      isMoved(request)
        ? { ...request, name: to, successor: ids.get(request.successor ?? '') ?? request.successor }
        : request
    const changes = rows.map((row) => ({
      row,
      next: this.#withIndexes(row, { ...row, requests: row.requests.map(renamed) }),
    }))
    if (changes.some(({ row, next }) => isTooLarge(row, next, { owner }))) return refusedBy('too-many-requests')
    if (moved.some((request) => replacedBy(renamed(request), this.get(request.cid)))) {
      return refusedBy('changed-meanwhile')
    }

    for (const { row, next } of changes) {
      const before = recordOfRow(row)
      this.#write(before.pin.cid, next, before, recordOfRow(next), [owner])
    }
    this.names.record({ owner, name }, -moved.length)
    this.names.record({ owner, name: to }, moved.length)
    return { kind: 'done' }
  }

  /** Records what the cluster itself has found out or decided about a pin. False: `ifMode` is not met. */
  update(update: LoggedUpdate): boolean {
    const { cid, provenance, ifMode } = update
    const row = this.get(cid)
    if (row === undefined) return true

    const before = recordOfRow(row)
    if (ifMode !== undefined && ifMode !== before.pin.mode) return false

    const reported = withProvenance(row, provenance, this.#mayHide)
    const updated = withUpdate(reported, update, this.#context.membership)
    const isMoved = row.allocations.join() !== updated.allocations.join()
    const next = isMoved ? this.#withIndexes(row, updated) : { ...reported, bytes: updated.bytes }

    const after = recordOfRow(next)
    if (reported !== row) this.#writeShards(this.#planShards(before, after))
    this.#write(cid, next, before, after, [], { isReport: !isMoved })
    if (reported !== row) this.#updateRoots(after, provenance)
    return true
  }

  /** A shard gets its visibility from its root. And a private version would take the website of a public name down. */
  readonly #mayHide = (request: StoredRequest): boolean =>
    request.owner !== SHARD_OWNER && this.names.settingsOf(request)?.visibility !== 'public'

  /** Nobody holds a root. It is foreign when all its shards are, and uploaded when its top is. */
  #updateRoots(shard: PinRecord, provenance: LoggedUpdate['provenance']): void {
    const isForeign = (cid: CID): boolean => this.get(cid)?.requests.some((each) => each.isForeign) === true

    for (const cid of rootsOfShard(shard)) {
      const shards = this.get(cid)?.shards
      const isProven = provenance === 'foreign' ? shards?.every(isForeign) : shards?.[0]?.equals(shard.pin.cid)
      if (isProven !== true) continue

      noteShardChange(this.#context.rows, this.#context.index)
      this.update({ cid, provenance, allocations: [] })
    }
  }

  #planShards(before?: PinRecord, after?: PinRecord, placed?: readonly LoggedRequest[]): readonly ShardChange[] {
    return planShardChanges(
      { before: before?.pin, after: after?.pin, placed, isUpload: this.#command.isUpload },
      (cid) => this.get(cid),
    )
  }

  #writeShards(changes: readonly ShardChange[]): void {
    if (changes.length > 0) noteShardChange(this.#context.rows, this.#context.index)

    for (const { cid, row, next: planned } of changes) {
      const next = planned && this.#withIndexes(row, planned)
      this.#write(cid, next, row && recordOfRow(row), next && recordOfRow(next), [SHARD_OWNER])
    }
  }

  /** Owner, name and time identify a request, so a new one must differ from all others in the row. */
  #creationTime(given: LoggedRequest, row: PinRow | undefined): number {
    if (given.createdMs !== UNDATED && !this.#command.isNew) return given.createdMs

    const { rows, timeMs } = this.#context
    const ownMs = this.#createdMs.get(given.owner) ?? nextCreatedMs(rows, given.owner, timeMs)
    this.#createdMs.set(given.owner, ownMs)

    let createdMs = Math.max(given.createdMs, ownMs, 1)
    if (row === undefined) return createdMs
    while (replacedBy({ ...given, createdMs }, row) !== undefined) createdMs += 1
    return createdMs
  }

  #withIndexes(
    row: PinRow | undefined,
    { requests, allocations, bytes }: Omit<PinRow, 'modifiedIndex'>,
    shards = row?.shards,
  ): PinRow {
    const modifiedIndex = this.#context.index
    const createdIndex = row?.createdIndex ?? row?.modifiedIndex ?? modifiedIndex
    const next = withShards({ requests, allocations, bytes, modifiedIndex }, shards)
    return createdIndex === modifiedIndex ? next : { ...next, createdIndex }
  }

  /**
   * Whether the request that `ifRequestExists` names exists after the removal.
   *
   * @param next - the row of the removal's CID afterwards.
   */
  #stays({ cid, owner, ifRequestExists: requestId }: Removal, next: PinRow | undefined): boolean {
    if (requestId === undefined) return true
    const other = cidOfRequestId(requestId) as CID
    return selectedBy({ cid: other, owner, requestId }, other.equals(cid) ? next : this.get(other)).length > 0
  }

  /** @param owners - whose requests have changed. */
  #write(
    cid: CID,
    next: PinRow | undefined,
    before: PinRecord | undefined,
    after: PinRecord | undefined,
    owners: readonly string[],
    { isReport = false } = {},
  ): void {
    const { rows, index: revision } = this.#context
    rows.set(PINS, cid.bytes, next)

    // The sums change together with the row, so that quotas and status never have to read the whole pinset.
    countUsage(rows, before, after, owners)
    if (before !== undefined) countPin(rows, before, -1)
    if (after !== undefined) countPin(rows, after, 1)

    const { actor, holder, isUpload } = this.#command
    this.#onChange({ cid, record: after, before, holder, isUpload, isReport, revision, owners, actor })
  }
}

function isSame(replaced: StoredRequest | undefined, request: StoredRequest): boolean {
  return replaced !== undefined && logField.bytesEqual(encodeRequest(replaced), encodeRequest(request))
}

function isSamePlace(a: PinRow, b: PinRow): boolean {
  return a.bytes === b.bytes && a.shards === b.shards && a.allocations.join() === b.allocations.join()
}

function pinned(record: PinRecord, request: StoredRequest, changed: boolean): PinOutcome & { kind: 'pinned' } {
  const { pin, modifiedIndex } = ownedBy(record, request.owner) as PinRecord
  return { kind: 'pinned', pin, request, modifiedIndex, changed }
}
