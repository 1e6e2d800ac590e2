/** Adds, changes and removes pin requests. A CID has a row exactly while it has a request. */
import {
  ADMIN_OWNER,
  ALL_PEERS,
  type AppliedChange,
  type ChangeOutcome,
  MAX_ROW_BYTES,
  NOT_PINNED_INDEX,
  type PinOutcome,
  type PinRecord,
  REQUEST_LIMITS,
  SHARD_OWNER,
  type StoredRequest,
  type UnpinOutcome,
} from '@pinset/interface'
import {
  awaitsProvenance,
  cidOfRequestId,
  isRemovalOutdated,
  mergeRequests,
  ownedBy,
  requestIdOf,
  rootsOfShard,
  sumBy,
} from '@pinset/model'
import { createCodec, field, pb } from '@pinset/protocol'
import type { ApplyContext, Table } from '@pinset/replica'
import { logField } from '@pinset/replica/internal'
import type { CID } from 'multiformats/cid'
import * as z from 'zod'

import type { PinsetCommand } from '../codec/command-codec.ts'
import { cids } from '../codec/fields.ts'
import { allocations, encodeRequest, rowRequest, size, type SizedRequest } from '../codec/pin-codec.ts'
import type { LoggedRequest, LoggedUpdate, Removal, Rename } from '../codec/pin-codec.ts'
import { NameWriter } from './name-table.ts'
import { countUsage, findQuotaRefusal, nextCreatedMs } from './owner-table.ts'
import { listIndexKeys } from './pin-index.ts'
import {
  type PinRow,
  publishesMore,
  publishesPart,
  recordOfRow,
  replacedBy,
  requestToStore,
  selectedBy,
} from './pin-row.ts'
import { withoutRequests, withProvenance, withRequest, withShards, withUpdate } from './pin-row.ts'
import { REFUSALS, refused } from './refusals.ts'
import { chooseShards, lacksPeers, planShardChanges, type ShardChange } from './shard-rows.ts'
import { countPin, noteShardChange } from './totals.ts'
import { VersionCounter } from './version-counter.ts'

/** A report adds one field to a request, and perhaps one byte to its length. */
const REPORT_BYTES = 4

const requests = field.list(rowRequest, MAX_ROW_BYTES).refine(({ length }) => length > 0, 'none')
const pinRow = createCodec(
  'pin row',
  pb.PinRow,
  z.object({
    cid: field.cid,
    requests,
    allocations,
    bytes: size,
    shards: cids,
    modifiedIndex: field.int({ min: 1 }),
    createdIndex: logField.index,
  }),
)

function encodePinRow(row: PinRow): Uint8Array {
  const { requests, allocations, bytes, modifiedIndex, createdIndex = 0, shards = [] } = row
  const { cid } = requests[0] as StoredRequest
  return pinRow.encode({ cid, requests, allocations, bytes, shards, modifiedIndex, createdIndex })
}

/** @throws {CorruptError} when the bytes are no row of a pin. */
function decodePinRow(value: Uint8Array): PinRow {
  const { cid, requests, allocations, bytes, shards, modifiedIndex, createdIndex } = pinRow.decode(value)
  const row = { requests: requests.map((request) => ({ ...request, cid })), allocations, bytes, modifiedIndex }
  return withShards(createdIndex === 0 ? row : { ...row, createdIndex }, shards.length === 0 ? undefined : shards)
}

/** By the bytes of the CID. So CIDv0 and CIDv1 of the same content are different pins. */
export const PINS: Table<PinRow> = {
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
  /** All new requests of one owner in one command get the same creation time. */
  readonly #createdMs = new Map<string, number>()

  constructor(command: PinsetCommand, context: ApplyContext, onChange: (change: AppliedChange) => void) {
    this.#command = command
    this.#context = context
    this.#onChange = onChange
    this.names = new NameWriter(command, context, new VersionCounter(context, (cid) => this.get(cid)))
  }

  get(cid: CID): PinRow | undefined {
    return this.#context.rows.get(PINS, cid.bytes)
  }

  /** LogPin: adds a request to the row of its CID, or replaces one. A refusal changes nothing. */
  put(given: LoggedRequest): PinOutcome {
    if (given.owner === SHARD_OWNER) return refused(REFUSALS.isShard)

    const { isNew, isUpload, shards: placed } = this.#command
    const row = this.get(given.cid)
    const replaced = isNew ? undefined : replacedBy(given, row)
    if (!this.names.allows(given, replaced))
      return { kind: 'conflict', modifiedIndex: row?.modifiedIndex ?? NOT_PINNED_INDEX }
    if (replaced === undefined && isDenied(this.#command, given)) return refused(REFUSALS.denied)
    if (given.mode === 'direct' && replaced?.mode === 'recursive') return refused(REFUSALS.recursiveToDirect)
    if (row !== undefined && publishesMore(given, row, replaced)) return refused(REFUSALS.publishesMore)
    if (row !== undefined && publishesPart(given, row)) return refused(REFUSALS.publishesPart)
    if (placed !== undefined && isPartOfOthers(row)) return refused(REFUSALS.isShard)

    const request = requestToStore(given, replaced?.createdMs ?? this.#creationTime(given, row), row, replaced)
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
    // One request alone always fits, because it has fitted into a command.
    const reason =
      row !== undefined && isTooLarge(row, next, request)
        ? REFUSALS.tooManyRequests
        : (findQuotaRefusal(this.#context.rows, request.owner, before, after) ??
          findShardRefusal(shardChanges, before, after))
    if (reason !== null) return refused(reason)

    this.#writeShards(shardChanges)
    this.#write(given.cid, next, before, after, [request.owner])
    this.names.recordPut(request, replaced)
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
      this.removed.push({ ...request, bytes: request.mode === before.pin.mode ? row.bytes : undefined })
    }
    return { kind: 'unpinned', pin: mergeRequests(removed, before.pin) }
  }

  /** Gives the versions with these CIDs another name: all of them, or none. */
  rename({ owner, name, to, cids }: Rename): ChangeOutcome {
    if (owner === SHARD_OWNER) return refused(REFUSALS.isShard)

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
    if (changes.some(({ row, next }) => isTooLarge(row, next, { owner }))) return refused(REFUSALS.tooManyRequests)
    if (moved.some((request) => replacedBy(renamed(request), this.get(request.cid)))) {
      return refused(REFUSALS.changedMeanwhile)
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

  /** A shard gets its visibility from its root. And a private version would take the site of a public name down. */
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
    if (given.createdMs !== 0 && !this.#command.isNew) return given.createdMs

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

function isDenied({ denied, request }: PinsetCommand, given: LoggedRequest): boolean {
  return denied?.[request.kind === 'pin-many' ? request.pins.indexOf(given) : 0] === 1
}

/** A shard has no shards of its own. */
function isPartOfOthers(row: PinRow | undefined): boolean {
  return row?.requests.some(({ owner }) => owner === SHARD_OWNER) === true
}

function findShardRefusal(
  changes: readonly ShardChange[],
  before: PinRecord | undefined,
  after: PinRecord,
): string | null {
  if (after.pin.placement.kind !== 'shards') return null
  if (after.pin.userAllocations.length > 0) return REFUSALS.shardsOnNamedPeers
  if (changes.some(({ row }) => row?.shards !== undefined)) return REFUSALS.changedMeanwhile
  if (changes.some(({ row, next }) => row && isTooLarge(row, { ...row, ...next }, { owner: ADMIN_OWNER }))) {
    return REFUSALS.tooManyRequests
  }

  const wasSpread = before?.pin.placement.kind === 'shards' && before.pin.replicationFactorMax !== ALL_PEERS
  if (wasSpread && after.pin.replicationFactorMax === ALL_PEERS) return REFUSALS.shardsEverywhere

  const needsMore = after.pin.replicationFactorMin > (before?.pin.replicationFactorMin ?? 0)
  return needsMore && changes.some(lacksPeers) ? REFUSALS.shardsLackPeers : null
}

function isSame(replaced: StoredRequest | undefined, request: StoredRequest): boolean {
  return replaced !== undefined && logField.bytesEqual(encodeRequest(replaced), encodeRequest(request))
}

function isSamePlace(a: PinRow, b: PinRow): boolean {
  return a.bytes === b.bytes && a.shards === b.shards && a.allocations.join() === b.allocations.join()
}

/** The size of a row, with room for its report. Nothing could refuse a report that makes the row too large. */
export function reservedRowBytes(row: PinRow): number {
  return encodePinRow(row).length + REPORT_BYTES * row.requests.filter(awaitsProvenance).length
}

/** A change that does not make the row larger is always allowed. */
function isTooLarge(before: PinRow, after: PinRow, { owner }: Pick<StoredRequest, 'owner'>): boolean {
  const { maxBytesPerCid, maxBytesPerCidAndOwner } = REQUEST_LIMITS
  const length = reservedRowBytes(after)
  if (length <= maxBytesPerCidAndOwner || length <= reservedRowBytes(before)) return false

  const owned = owner === ADMIN_OWNER ? [] : after.requests.filter((request) => request.owner === owner)
  const ownedBytes = sumBy(owned, (request) => encodeRequest(request).length)
  return length > maxBytesPerCid || ownedBytes > maxBytesPerCidAndOwner
}

function pinned(record: PinRecord, request: StoredRequest, changed: boolean): PinOutcome & { kind: 'pinned' } {
  const { pin, modifiedIndex } = ownedBy(record, request.owner) as PinRecord
  return { kind: 'pinned', pin, request, modifiedIndex, changed }
}
