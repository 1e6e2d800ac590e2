/**
 * The pinset machine: applies committed entries to the state.
 *
 * The result depends only on the state and the entries. So all peers have the same state at the same index, whatever number of entries each
 * of them applies at a time. The machine has no I/O, clock or randomness, and throws only when the state is damaged.
 */
import type { Pin, PinRecord, PinsetChange, StateMeta, StateWrite } from '@pinset/interface'
import { invariant } from '@pinset/raft'
import type { CID } from 'multiformats/cid'

import type { DecodedEntry } from '../codec/entry-codec.ts'
import { OPERATION_VERSION, UpgradeRequiredError } from '../codec/limits.ts'
import { type MembershipEntry, membershipOrNone } from '../codec/membership-codec.ts'
import { applyOperation, type MachineRun } from './apply-operation.ts'
import { type LoadedRows, ChangingRows } from './changing-rows.ts'
import { extendChain } from './digests.ts'
import { IdempotencyTable } from './idempotency-table.ts'
import { expirableRows } from './loaded-rows.ts'
import { OriginTable } from './origin-table.ts'
import { OwnerTable } from './owner-table.ts'
import { countPins, indexChanges } from './pin-index.ts'
import { PinTable } from './pin-table.ts'
import { type AppliedOperation } from './rows.ts'

export interface AppliedEntry {
  readonly term: number
  readonly index: number
  /** Empty for other kinds of entry. */
  readonly operations: readonly AppliedOperation[]
  /** Null for other kinds of entry. */
  readonly membership: MembershipEntry | null
}

export interface Applied {
  readonly write: StateWrite
  readonly entries: readonly AppliedEntry[]
  /** The pins that changed, as they are after all entries. */
  readonly pinned: readonly Pin[]
  /** The pins in `pinned` that had other allocations before. */
  readonly moved: readonly Pin[]
  readonly unpinned: readonly CID[]
  /** All changes of pins in the order of the log. */
  readonly history: readonly PinsetChange[]
  /** How many idempotency keys the state contains. Null when the entries cannot have changed it. */
  readonly idempotencyKeys: number | null
}

/** @throws {UpgradeRequiredError} a newer version has written this state. */
export function checkStateVersion(meta: StateMeta): void {
  if (meta.operationVersion > OPERATION_VERSION) {
    throw new UpgradeRequiredError(
      'a newer release of Pinset has written this data directory; install that release or a newer one, and start the peer again',
    )
  }
}

/**
 * @param meta - of the state before these entries. The first entry is the one after `meta.appliedIndex`.
 * @param loaded - from `loadRows` with the same state and entries.
 * @throws {CorruptError} a row of the state is damaged.
 */
export function applyEntries(meta: StateMeta, entries: readonly DecodedEntry[], loaded: LoadedRows): Applied {
  const rows = new ChangingRows(loaded)
  const origins = new OriginTable(rows)
  const idempotency = new IdempotencyTable(rows, meta.committedTimeMs)
  const members = membershipOrNone(meta.membership)
  const owners = new OwnerTable(rows)
  const pins = new PinTable(rows, owners)
  const run: MachineRun = { rows, origins, idempotency, owners, pins, members }
  const next: { -readonly [Key in keyof StateMeta]: StateMeta[Key] } = { ...meta }
  const applied: AppliedEntry[] = []
  for (const { entry, content } of entries) {
    const { term, index } = entry
    invariant(
      index === next.appliedIndex + 1 && term >= next.appliedTerm,
      () => `entry ${index} of term ${term} follows ${next.appliedIndex} of term ${next.appliedTerm}`,
    )
    next.appliedIndex = index
    next.appliedTerm = term
    next.head = extendChain(next.head, entry)
    let operations: readonly AppliedOperation[] = []
    if (content.kind === 'operations') {
      operations = content.operations.map((operation) => applyOperation(run, index, operation))
      for (const { version } of content.operations) next.operationVersion = Math.max(next.operationVersion, version)
    } else if (content.kind === 'membership') {
      const { next: members, cause, version } = content.membership
      next.membership = entry.data
      next.membershipIndex = index
      next.operationVersion = Math.max(next.operationVersion, version)
      idempotency.passTime(cause.timeMs)
      run.members = members
    }
    if (content.kind !== 'noop') idempotency.expire(expirableRows(operations.length))
    applied.push({ term, index, operations, membership: content.kind === 'membership' ? content.membership : null })
  }
  origins.flush()
  owners.flush()
  idempotency.flush()
  const { puts, deletes, digest } = rows.finish(meta.digest)
  const { committedTimeMs } = idempotency
  const changes = [...pins.changes.values()]
  // A new size alone is no event.
  const written = changes.filter(({ before, after }) => before?.modifiedIndex !== after?.modifiedIndex)
  return {
    write: {
      puts,
      deletes,
      index: indexChanges(meta, changes),
      meta: { ...next, ...countPins(meta, changes), digest, committedTimeMs },
    },
    entries: applied,
    pinned: written.flatMap(({ after }) => after?.pin ?? []),
    moved: written.flatMap(({ before, after }) => (after !== undefined && isMoved(before, after) ? after.pin : [])),
    unpinned: written.flatMap(({ before, after }) =>
      after === undefined && before !== undefined ? before.pin.cid : [],
    ),
    history: pins.history,
    idempotencyKeys: entries.some(({ content }) => content.kind !== 'noop') ? idempotency.count : null,
  }
}

function isMoved(before: PinRecord | undefined, after: PinRecord): boolean {
  return before !== undefined && before.pin.allocations.join() !== after.pin.allocations.join()
}
