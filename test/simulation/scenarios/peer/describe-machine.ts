/** Prints the outcomes, rows and meta data of the pinset machine. */
import type { Row, StateMeta, StoredRequest } from '@pinset/interface'
import { CID } from 'multiformats/cid'

import { listCids, type PinsetCommand } from '../../../../packages/consensus/src/codec/command-codec.ts'
import type { OperationOutcome } from '../../../../packages/consensus/src/codec/pin-codec.ts'
import type { CommandOutcome } from '../../../../packages/consensus/src/machine/apply-command.ts'
import { PIN_KEYS } from '../../../../packages/consensus/src/machine/idempotency-table.ts'
import { NAMES } from '../../../../packages/consensus/src/machine/name-changes.ts'
import { decodeUsage } from '../../../../packages/consensus/src/machine/owner-table.ts'
import { decodePinRecord } from '../../../../packages/consensus/src/machine/pin-table.ts'
import { TOTALS } from '../../../../packages/consensus/src/machine/totals.ts'
import { UNIQUE_TIMES } from '../../../../packages/consensus/src/machine/unique-times.ts'
import type { DecodedEntry } from '../../../../packages/replica/src/codec/entry-codec.ts'
import { membershipOf } from '../../../../packages/replica/src/codec/membership-codec.ts'
import type { AppliedEntry, CommandResult } from '../../../../packages/replica/src/state/apply-entry.ts'
import { SUBMITTERS } from '../../../../packages/replica/src/state/submitters.ts'
import { DOMAIN_EXTENSION, DOMAINS } from '../../../../packages/sharing/src/domains/domain-table.ts'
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

function describeCommand({ request }: PinsetCommand): string {
  if (request.kind === 'extension') return `${request.name} ${DOMAIN_EXTENSION.codec.decode(request.bytes).kind}`
  return `${request.kind} ${listCids(request).map(nameOfCid).join(' ')}`
}

function describeResult(result: CommandResult<CommandOutcome>): string {
  if (result.kind !== 'applied') return `not applied: ${result.kind}`
  const { revision } = result.outcome
  return `${describeOutcome(result.outcome)}${revision === undefined ? '' : ` (decided before, at ${revision})`}`
}

/** Prints one line per command, or one line for another kind of entry. */
export function describeEntry(
  { entry: { term, index }, content }: DecodedEntry<PinsetCommand>,
  { groups }: AppliedEntry<CommandOutcome>,
): readonly string[] {
  if (content.kind === 'noop') return [`${term}/${index} noop`]
  if (content.kind === 'membership') return [`${term}/${index} members ${describeMembers(content.next.members)}`]
  return groups.flatMap(([{ peerId, storageId, serials, commands }, results]) =>
    results.map((result, at) => {
      const by = `${peerId}${storageId === 's1' ? '' : `@${storageId}`}/${serials[at]}`
      return `${term}/${index} ${describeCommand(commands[at] as PinsetCommand)} by ${by}: ${describeResult(result)}`
    }),
  )
}

function describeMembers(members: readonly { peerId: string; storageId: string; suffrage: string }[]): string {
  return members
    .map(({ peerId, storageId, suffrage }) => `${peerId}@${storageId}${suffrage === 'learner' ? ':learner' : ''}`)
    .join(' ')
}

export function describeMeta(meta: StateMeta, pins?: number): string {
  const members = meta.membership.length === 0 ? '' : describeMembers(membershipOf(meta.membership).members)
  return (
    `applied=${meta.appliedTerm}/${meta.appliedIndex} head=${short(meta.head)} digest=${short(meta.digest)} ` +
    `${pins === undefined ? '' : `pins=${pins} `}time=${describeTime(meta.committedTimeMs)} version=${meta.operationVersion} ` +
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
      return `name ${Buffer.from(key).toString('hex')} modified=${NAMES.decode(value, key).modifiedIndex}`
    case 'origin': {
      const { lowWater, offsets } = SUBMITTERS.decode(value, key)
      const serials = describeNumbers(offsets.map((offset) => lowWater + offset))
      return `origin ${textOf(key).replace('\0', '@')} low=${lowWater} applied=(${serials})`
    }
    case 'totals':
      return `totals pins=${TOTALS.decode(value, key).pins}`
    case 'unique-times': {
      const bits = Array.from(UNIQUE_TIMES.decode(value, key).taken, (byte) => byte.toString(2)).join('')
      return `unique-times ${JSON.stringify(textOf(key))} taken=${bits.replaceAll('0', '').length}`
    }
    case 'idempotency': {
      const { revision, outcome, dueMs } = PIN_KEYS.keys.decode(value, key)
      return `idempotency ${nameOfKey(key)} ${outcome.kind}@${revision} due=${describeTime(dueMs)}`
    }
    case 'user':
      return `user ${textOf(key)}`
    case 'domain': {
      const { owner, name } = DOMAINS.decode(value, key)
      return `domain ${textOf(key)} serves ${owner}:${name}`
    }
    case 'expiry': {
      const row = PIN_KEYS.expiries.decode(value, key)
      return `expiry ${Buffer.from(key).readDoubleBE()} ${nameOfKey(row.key)} due=${describeTime(row.dueMs)}`
    }
    case 'expiry-queue': {
      const { head, tail, headDueMs, timeMs } = PIN_KEYS.queue.decode(value, key)
      return `expiry-queue [${head}, ${tail})${head === tail ? '' : ` due=${describeTime(headDueMs)}`} time=${describeTime(timeMs)}`
    }
    default:
      throw new Error(`unknown table ${table}`)
  }
}

/** `alice:site@+1ms`: the owner, the name and the creation time. */
function describeRequest({ owner, name, createdMs }: StoredRequest): string {
  return `${owner}:${name}@${createdMs < START_MS ? createdMs : `+${createdMs - START_MS}ms`}`
}

/** `1 2 5..9` */
function describeNumbers(numbers: readonly number[]): string {
  const isInner = (number: number): boolean => numbers.includes(number - 1) && numbers.includes(number + 1)
  const words = numbers.toSorted((a, b) => a - b).map((number) => (isInner(number) ? '.' : number))
  return words.join(' ').replaceAll(/( \.)+ /g, '..')
}

function textOf(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes)
}
