/** Creates log entries from the commands of a scenario. */
import { type Member, type PeerId, NO_MEMBERS } from '@pinset/interface'
import { requestIdOf } from '@pinset/model'
import type { Entry, EntryKind } from '@pinset/raft'

import { commandCodec, type PinsetCommand, toCommand } from '../../../../packages/consensus/src/codec/command-codec.ts'
import { type PinsetRequest, toLoggedRequest } from '../../../../packages/consensus/src/codec/pin-codec.ts'
import { toExtensionRequest } from '../../../../packages/consensus/src/machine/extension.ts'
import { type RequestId } from '../../../../packages/replica/src/codec/fields.ts'
import { encodeMembershipEntry } from '../../../../packages/replica/src/codec/membership-codec.ts'
import { commandsEntry } from '../../../../packages/replica/test/support/samples.ts'
import { DOMAIN_EXTENSION } from '../../../../packages/sharing/src/domains/domain-table.ts'
import type { Command } from '../scenario-file.ts'
import { cidOf, keyOf, ON_ALL_PEERS } from './names.ts'

export interface EntryPlace {
  readonly term: number
  readonly index: number
  /** The time of the leader. */
  readonly timeMs: number
}

/** A command with its id, and the version that its entry needs. */
export interface Operation {
  readonly command: PinsetCommand
  readonly requestId: RequestId
  readonly version: number
}

export function entryOf({ term, index }: EntryPlace, kind: EntryKind, data: Uint8Array = new Uint8Array(0)): Entry {
  return { term, index, kind, data }
}

export function operationsEntry(place: EntryPlace, operations: readonly Operation[]): Entry {
  const commands = operations.map(({ requestId, command }) => [requestId, commandCodec.encode(command)] as const)
  const version = Math.max(...operations.map((each) => each.version))
  return { ...commandsEntry(place.index, commands, { timeMs: place.timeMs, version }), term: place.term }
}

/** `a b:learner c@s2`: the peer, its role and its database. */
export function readMember(word: string): Member {
  const match = /^(\w+)(?:@(\w+))?(?::(learner|voter))?$/.exec(word)
  const [, name = word, storageId = 's1', suffrage = 'voter'] = match ?? []
  return {
    peerId: name as PeerId,
    storageId,
    name,
    addresses: [`/memory/${name}/p2p/${name}`],
    suffrage: suffrage === 'learner' ? 'learner' : 'voter',
    vote: 'auto',
    mayBeAway: false,
    site: '',
    supportedVersion: 1,
  }
}

/** `a/3` or `a@s2/3`: the peer that asks, its database, and a serial number. */
function readRequestId(command: Command, low = 0): RequestId {
  const by = command.option('by') ?? 'a/1'
  const match = /^(\w+)(?:@(\w+))?\/(\d+)$/.exec(by)
  if (match === null) throw command.mistake(`by=${by} is not a submitter and a serial, such as a/1`)
  const [, peerId = '', storageId = 's1', serial] = match
  return { peerId, storageId, startedMs: 0, serial: Number(serial), lowWater: command.integer('low') ?? low }
}

export function membershipEntry(
  place: EntryPlace,
  members: readonly Member[],
  change: { readonly version?: number } = {},
): Entry {
  const requestId = { peerId: members[0]?.peerId ?? 'a', storageId: 's1', startedMs: 0, serial: 1, lowWater: 0 }
  return entryOf(
    place,
    'membership',
    encodeMembershipEntry({
      version: change.version ?? 1,
      next: { ...NO_MEMBERS, members },
      cause: { op: 'add-peer', requestId, timeMs: place.timeMs },
    }),
  )
}

/**
 * Reads `pin x by=a/1 name=one mode=direct if=3 key=k1` or `unpin x by=a/2 …`.
 *
 * `owner=alice` names the owner, and `date=7` the creation time in Unix milliseconds. With both and the name, `unpin`
 * removes only this request. `new` always adds a request, and `name-since=3` only if nobody has written the name after
 * this revision. `bytes=9` is the size.
 *
 * Also reads `publish HOST name=site owner=alice replace` and `unpublish HOST`.
 */
export function readOperation(command: Command): Operation {
  const request = readRequest(command)
  const key = command.option('key')
  const options = {
    isNew: command.flag('new'),
    ifModifiedIndex: command.integer('if'),
    ifNameUnchangedSince: command.integer('name-since'),
    ...(key !== undefined && { idempotencyKey: keyOf(key) }),
  }
  return {
    command: toCommand(request, options),
    requestId: readRequestId(command),
    version: command.integer('version') ?? 1,
  }
}

function readRequest(command: Command): PinsetRequest {
  const { verb } = command
  const owner = command.option('owner')
  const name = command.option('name') ?? ''
  if (verb === 'unpublish') {
    return toExtensionRequest(DOMAIN_EXTENSION, { kind: verb, domain: command.argument('HOST') })
  }
  if (verb === 'publish') {
    const domain = { domain: command.argument('HOST'), owner: owner ?? '', name }
    return toExtensionRequest(DOMAIN_EXTENSION, { kind: verb, domain, replace: command.flag('replace') })
  }
  if (verb !== 'pin' && verb !== 'unpin') throw command.mistake(`"${verb}" is no operation; pin or unpin is`)
  const cid = cidOf(command.argument('CID'))
  const pin = toLoggedRequest({
    ...ON_ALL_PEERS,
    cid,
    owner,
    name,
    mode: command.option('mode') === 'direct' ? 'direct' : 'recursive',
    createdMs: command.integer('date'),
    bytes: command.integer('bytes'),
  })
  const removal = { cid, owner, requestId: pin.createdMs === 0 ? undefined : requestIdOf(pin) }
  return verb === 'pin' ? { kind: 'pin', pin } : { kind: 'unpin', removal }
}
