/**
 * The checks of LogPin. The first check that fails decides the outcome.
 *
 * Every peer must get the same outcome, so a new check or another order needs a new `OPERATION_VERSION`.
 */
import {
  ADMIN_OWNER,
  ALL_PEERS,
  NOT_PINNED_INDEX,
  type PinOutcome,
  type PinRecord,
  SHARD_OWNER,
  type StoredRequest,
} from '@pinset/interface'
import type { Rows } from '@pinset/replica'

import type { PinsetCommand } from '../codec/command-codec.ts'
import type { LoggedRequest } from '../codec/pin-codec.ts'
import { refusedBy } from '../codec/refusals.ts'
import type { NameWriter } from './name-table.ts'
import { findQuotaRefusal } from './owner-table.ts'
import { isTooLarge } from './pin-row-codec.ts'
import { type PinRow, publishesMore, publishesPart } from './pin-row.ts'
import { lacksPeers, type ShardChange } from './shard-rows.ts'

/** These checks apply to every request, even if it would change nothing. */
export const REQUEST_CHECKS: readonly Check<IncomingRequest>[] = [
  checkOwner,
  checkName,
  checkDenyRules,
  checkMode,
  checkVisibility,
  checkNestedShards,
]

/** These checks apply to the rows that a request would write. */
export const CHANGE_CHECKS: readonly Check<PlannedChange>[] = [
  checkRowSize,
  checkQuota,
  checkShardRows,
  checkShardCopies,
]

type Failure = PinOutcome & { readonly kind: 'refused' | 'conflict' }

/** A check changes nothing. It returns undefined if it passes. */
type Check<Subject> = (subject: Subject) => Failure | undefined

interface IncomingRequest {
  readonly given: LoggedRequest
  /** The row of its CID, if the CID is pinned already. */
  readonly row: PinRow | undefined
  /** The request in this row that `given` would replace. */
  readonly replaced: StoredRequest | undefined
  readonly command: PinsetCommand
  readonly names: NameWriter
}

interface PlannedChange {
  readonly request: StoredRequest
  readonly row: PinRow | undefined
  readonly next: PinRow
  /** The record of `row`. */
  readonly before: PinRecord | undefined
  /** The record of `next`. */
  readonly after: PinRecord
  readonly shardChanges: readonly ShardChange[]
  readonly rows: Rows
}

/** Runs the checks in their order, and returns the first failure. */
export function findFailure<Subject>(checks: readonly Check<Subject>[], subject: Subject): Failure | undefined {
  for (const check of checks) {
    const failure = check(subject)
    if (failure !== undefined) return failure
  }
  return undefined
}

/** The request of a shard changes only together with its root. */
function checkOwner({ given }: IncomingRequest): Failure | undefined {
  return given.owner === SHARD_OWNER ? refusedBy('is-shard') : undefined
}

/** The writer must have seen the current settings and versions of the name. */
function checkName({ given, row, replaced, names }: IncomingRequest): Failure | undefined {
  return names.allows(given, replaced)
    ? undefined
    : { kind: 'conflict', modifiedIndex: row?.modifiedIndex ?? NOT_PINNED_INDEX }
}

/** The leader has marked the denied pins in the command. An existing request may still change. */
function checkDenyRules({ given, replaced, command }: IncomingRequest): Failure | undefined {
  return replaced === undefined && isDenied(command, given) ? refusedBy('denied') : undefined
}

function isDenied({ denied, request }: PinsetCommand, given: LoggedRequest): boolean {
  return denied?.[request.kind === 'pin-many' ? request.pins.indexOf(given) : 0] === 1
}

/** A recursive request must not become direct, because it would release all blocks except the first. */
function checkMode({ given, replaced }: IncomingRequest): Failure | undefined {
  return given.mode === 'direct' && replaced?.mode === 'recursive' ? refusedBy('recursive-to-direct') : undefined
}

/** A pin has one visibility. So a public first block must not publish the private blocks below it. */
function checkVisibility({ given, row, replaced }: IncomingRequest): Failure | undefined {
  if (row !== undefined && publishesMore(given, row, replaced)) return refusedBy('publishes-more')
  if (row !== undefined && publishesPart(given, row)) return refusedBy('publishes-part')
  return undefined
}

/** A shard has no shards of its own. */
function checkNestedShards({ row, command }: IncomingRequest): Failure | undefined {
  if (command.shards === undefined || row === undefined) return undefined
  return row.requests.some(({ owner }) => owner === SHARD_OWNER) ? refusedBy('is-shard') : undefined
}

/** A new row always fits, because its request has fitted into a command. */
function checkRowSize({ request, row, next }: PlannedChange): Failure | undefined {
  return row !== undefined && isTooLarge(row, next, request) ? refusedBy('too-many-requests') : undefined
}

function checkQuota({ request, before, after, rows }: PlannedChange): Failure | undefined {
  return findQuotaRefusal(rows, request.owner, before, after)
}

/** A sharded pin names no peers, no shard is itself sharded, and the row of each shard stays within its size limit. */
function checkShardRows({ after, shardChanges: changes }: PlannedChange): Failure | undefined {
  if (after.pin.placement.kind !== 'shards') return undefined
  if (after.pin.userAllocations.length > 0) return refusedBy('shards-on-named-peers')
  if (changes.some(({ row }) => row?.shards !== undefined)) return refusedBy('changed-meanwhile')

  const overflows = changes.some(({ row, next }) => row && isTooLarge(row, { ...row, ...next }, { owner: ADMIN_OWNER }))
  return overflows ? refusedBy('too-many-requests') : undefined
}

/** A sharded pin may ask only for copies that its shards will get. */
function checkShardCopies({ before, after, shardChanges: changes }: PlannedChange): Failure | undefined {
  if (after.pin.placement.kind !== 'shards') return undefined

  const wasSpread = before?.pin.placement.kind === 'shards' && before.pin.replicationFactorMax !== ALL_PEERS
  if (wasSpread && after.pin.replicationFactorMax === ALL_PEERS) return refusedBy('shards-everywhere')

  const needsMore = after.pin.replicationFactorMin > (before?.pin.replicationFactorMin ?? 0)
  return needsMore && changes.some(lacksPeers) ? refusedBy('shards-lack-peers') : undefined
}
