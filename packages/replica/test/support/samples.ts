/** Members, invitations and entries for tests. */
import { type Member, NO_MEMBERS, type PeerId, type StoredInvitation, TICKET_BYTES } from '@pinset/interface'
import type { Entry, EntryKind } from '@pinset/raft'
import { hash } from 'node:crypto'

import { batch } from '../../src/codec/entry-codec.ts'
import type { RequestId } from '../../src/codec/fields.ts'
import { encodeMembershipEntry, type MembershipCause } from '../../src/codec/membership-codec.ts'

export const START_MS = 1_700_000_000_000

export function peer(name: string): PeerId {
  return name as PeerId
}

export function member(name: string, options: Partial<Member> = {}): Member {
  return {
    peerId: peer(name),
    storageId: 's1',
    name,
    addresses: [`/ip4/127.0.0.1/tcp/1/p2p/${name}`],
    suffrage: 'voter',
    vote: 'auto',
    mayBeAway: false,
    site: '',
    supportedVersion: 1,
    ...options,
  }
}

/** The ticket of an invitation. */
export function ticketOf(name: string): Uint8Array {
  return new Uint8Array(hash('sha256', name, 'buffer')).slice(0, TICKET_BYTES)
}

/** @returns an invitation for everybody that never ends, unless the options say otherwise. */
export function invitationOf(ticket: Uint8Array, options: Partial<StoredInvitation> = {}): StoredInvitation {
  const ticketHash = new Uint8Array(hash('sha256', ticket, 'buffer'))
  const expireAtMs = Number.MAX_SAFE_INTEGER
  return { name: '', ticketHash, createdMs: 0, expireAtMs, mayBeAway: false, used: null, ...options }
}

export function entryOf(index: number, kind: EntryKind, data: Uint8Array = new Uint8Array(0), term = 1): Entry {
  return { term, index, kind, data }
}

export function membershipEntry(
  index: number,
  members: readonly Member[],
  cause: Partial<MembershipCause> = {},
): Entry {
  const requestId = { peerId: members[0]?.peerId ?? 'a', storageId: 's1', startedMs: 0, serial: 1, lowWater: 0 }
  const data = encodeMembershipEntry({
    version: 1,
    next: { ...NO_MEMBERS, members },
    cause: { op: 'add-peer', requestId, timeMs: START_MS, ...cause },
  })
  return entryOf(index, 'membership', data)
}

/** `decoded`, or the name of the error. */
export function verdict(read: () => unknown): string {
  try {
    read()
    return 'decoded'
  } catch (error) {
    return error instanceof Error ? error.name : 'not an error'
  }
}

/** The verdicts that are correct for any bytes. */
export const DECODED_OR_REFUSED = /^(decoded|CorruptError|UpgradeRequiredError)$/

/** A request of the member `a`, unless the options say otherwise. */
export function requestId(serial: number, options: Partial<RequestId> = {}): RequestId {
  return { peerId: 'a', storageId: 's1', startedMs: 0, serial, lowWater: 0, ...options }
}

/** An entry with one group for each command. */
export function commandsEntry(
  index: number,
  commands: readonly (readonly [RequestId, Uint8Array])[],
  { timeMs = START_MS, version = 1 } = {},
): Entry {
  const groups = commands.map(([{ serial, ...submitter }, bytes]) => ({
    ...submitter,
    serials: [serial],
    commands: [bytes],
  }))
  return entryOf(index, 'operations', batch.encode({ version, timeMs, groups }).slice())
}
