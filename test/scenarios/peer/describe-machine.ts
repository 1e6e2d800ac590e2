/** Prints the outcomes, rows and meta data of the pinset machine. */
import type { Row, StateMeta, StoredRequest } from '@pinset/interface'
import { CID } from 'multiformats/cid'

import { listCids } from '../../../packages/consensus/src/codec/command-codec.ts'
import { domainRow } from '../../../packages/consensus/src/codec/domain-codec.ts'
import { type Operation } from '../../../packages/consensus/src/codec/entry-codec.ts'
import { decodePin, type OperationOutcome } from '../../../packages/consensus/src/codec/pin-codec.ts'
import { decodeUsage } from '../../../packages/consensus/src/machine/owner-table.ts'
import { decodePinRecord } from '../../../packages/consensus/src/machine/pin-table.ts'
import type { AppliedOperation } from '../../../packages/consensus/src/machine/rows.ts'
import {
  decodeExpiryQueue,
  decodeExpiryRow,
  decodeIdempotencyRow,
  decodeNameRow,
  decodeOriginRow,
  EXPIRY_QUEUE_KEY,
} from '../../../packages/consensus/src/machine/rows.ts'
import { membershipOf } from '../../../packages/replica/src/codec/membership-codec.ts'
import type { AppliedEntry } from '../../../packages/replica/src/state/apply-entry.ts'
import { describeTime, nameOfCid, nameOfKey, short, START_MS } from './names.ts'

export function describeOutcome(outcome: OperationOutcome): string {
  switch (outcome.kind) {
    case 'pinned':
      return `pinned${outcome.changed ? '' : ' already'}, modified at ${outcome.modifiedIndex}, name=${JSON.stringify(outcome.pin.name)}`
    case 'unpinned':
      return `unpinned, was name=${JSON.stringify(outcome.pin.name)}`
    case 'conflict':
      return `conflict, modified at ${outcome.modifiedIndex}`
    case 'refused':
      return `refused: ${outcome.reason}`
    case 'pinned-many':
      return ['pinned', ...outcome.refused.map(({ cid, reason }) => `but not ${nameOfCid(cid)}: ${reason}`)].join(', ')
    case 'done':
    case 'not-pinned':
    case 'expired':
      return outcome.kind
  }
}

function describeOperation(operation: Operation): string {
  const { kind, envelope } = operation
  const { peerId, storageId, serial } = envelope.requestId
  const what = kind === 'domain' ? operation.change.kind : listCids(operation).map(nameOfCid).join(' ')
  return `${kind} ${what} by ${peerId}${storageId === 's1' ? '' : `@${storageId}`}/${serial}`
}

function describeApplied({ operation, outcome, revision, repeated }: AppliedOperation): string {
  return `${describeOperation(operation)}: ${describeOutcome(outcome)}${repeated ? ` (decided before, at ${revision})` : ''}`
}

/** Prints one line per operation, or one line for another kind of entry. */
export function describeEntry({ term, index, operations, membership }: AppliedEntry): readonly string[] {
  if (operations.length > 0) return operations.map((each) => `${term}/${index} ${describeApplied(each)}`)
  if (membership === null) return [`${term}/${index} noop`]
  return [`${term}/${index} members ${describeMembers(membership.next.members)}`]
}

function describeMembers(members: readonly { peerId: string; storageId: string; suffrage: string }[]): string {
  return members
    .map(({ peerId, storageId, suffrage }) => `${peerId}@${storageId}${suffrage === 'learner' ? ':learner' : ''}`)
    .join(' ')
}

export function describeMeta(meta: StateMeta): string {
  const members = meta.membership.length === 0 ? '' : describeMembers(membershipOf(meta.membership).members)
  return (
    `applied=${meta.appliedTerm}/${meta.appliedIndex} head=${short(meta.head)} digest=${short(meta.digest)} ` +
    `pins=${meta.pinCount} time=${describeTime(meta.committedTimeMs)} version=${meta.operationVersion} ` +
    `membership@${meta.membershipIndex}=(${members})`
  )
}

export function describeRow({ table, key, value }: Row): string {
  switch (table) {
    case 'pin': {
      const { pin, requests, modifiedIndex } = decodePinRecord(value)
      const options = `${pin.mode === 'direct' ? ' direct' : ''}${pin.bytes === undefined ? '' : ` bytes=${pin.bytes}`}`
      const wanted = requests.map(describeRequest).join(', ')
      return `pin ${nameOfCid(CID.decode(key))} name=${JSON.stringify(pin.name)} modified=${modifiedIndex}${options} requests=(${wanted})`
    }
    case 'owner': {
      const { owner, pins, bytes } = decodeUsage(key, value)
      return `owner ${JSON.stringify(owner)} pins=${pins} bytes=${bytes}`
    }
    case 'name':
      return `name ${Buffer.from(key).toString('hex')} modified=${decodeNameRow(value).modifiedIndex}`
    case 'origin': {
      const { lowWater, open } = decodeOriginRow(value)
      const responses = [...open].map(([serial, { kind, revision }]) => `${serial}:${kind}@${revision}`)
      return `origin ${textOf(key).replace('\0', '@')} low=${lowWater} open=(${responses.join(' ')})`
    }
    case 'request': {
      const serial = Number(Buffer.from(key.subarray(-8)).readBigUInt64BE())
      const pin = decodePin(value)
      return `request ${textOf(key.subarray(0, -9)).replace('\0', '@')}/${serial} removed ${nameOfCid(pin.cid)} name=${JSON.stringify(pin.name)}`
    }
    case 'idempotency': {
      const { revision, outcome, dueMs } = decodeIdempotencyRow(value)
      return `idempotency ${nameOfKey(key)} ${outcome.kind}@${revision} due=${describeTime(dueMs)}`
    }
    case 'user':
      return `user ${textOf(key)}`
    case 'domain': {
      const { owner, name } = domainRow.decode(value)
      return `domain ${textOf(key)} serves ${owner}:${name}`
    }
    case 'expiry':
      return describeExpiry(key, value)
  }
}

/** `alice:site@+1ms`: the owner, the name and the creation time. */
function describeRequest({ owner, name, createdMs }: StoredRequest): string {
  return `${owner}:${name}@${createdMs < START_MS ? createdMs : `+${createdMs - START_MS}ms`}`
}

function describeExpiry(key: Uint8Array, value: Uint8Array): string {
  if (key.length === EXPIRY_QUEUE_KEY.key.length) {
    const { head, tail, headDueMs } = decodeExpiryQueue(value)
    return `expiry queue [${head}, ${tail})${head === tail ? '' : ` due=${describeTime(headDueMs)}`}`
  }
  const row = decodeExpiryRow(value)
  return `expiry ${Number(Buffer.from(key.subarray(1)).readBigUInt64BE())} ${nameOfKey(row.key)} due=${describeTime(row.dueMs)}`
}

function textOf(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes)
}
