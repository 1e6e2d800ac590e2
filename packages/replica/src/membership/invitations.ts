/** Decides who may join a cluster with an invitation. */
import {
  INVITATION_LIMITS,
  type Member,
  type Membership,
  PREPARED_INVITATION,
  type StoredInvitation,
  type MemberSettings,
} from '@pinset/interface'
import { invitationId, nameOf } from '@pinset/model'
import { hash } from 'node:crypto'

import { bytesEqual } from '../codec/fields.ts'
import type { AddPeer } from '../codec/membership-change.ts'
import { type MembershipRefusal, refused } from './refusal.ts'

export type Admission =
  | { readonly kind: 'admitted'; readonly next: Membership; readonly settings: MemberSettings }
  | MembershipRefusal

/**
 * Admits a peer that is not a member.
 *
 * @param nowMs - Unix milliseconds.
 */
export function admit(current: Membership, { newcomer, mayBeAway, ticket }: AddPeer, nowMs: number): Admission {
  // A member that comes back with a new database needs no invitation, and keeps its settings.
  const former = current.returning.find(({ peerId }) => peerId === newcomer.peerId)
  if (former !== undefined) {
    const { vote, mayBeAway: wasAway } = former
    return { kind: 'admitted', next: withoutReturning(current, former), settings: { vote, mayBeAway: wasAway } }
  }

  // Without a ticket, a member adds the peer.
  const settings = { vote: 'auto', mayBeAway } as const
  if (ticket === null) return { kind: 'admitted', next: current, settings }

  const invited = useInvitation(current, ticket, nameOf(newcomer), nowMs)
  return invited.kind === 'admitted' && mayBeAway ? { ...invited, settings } : invited
}

/** An invitation with a name does not work a second time. */
function useInvitation(current: Membership, ticket: Uint8Array, by: string, nowMs: number): Admission {
  if (ticket.length === 0) {
    const reason = `${by} is not a member of the cluster and has no invitation`
    return refused('not-invited', reason, { code: 'not-invited', name: by })
  }

  const { invitations } = current
  const ticketHash = hash('sha256', ticket, 'buffer')
  const found = invitations.find((each) => bytesEqual(each.ticketHash, ticketHash))
  if (found === undefined) return ended('does not work any more')

  const { name, used, expireAtMs, mayBeAway } = found
  if (used !== null) return ended(`was used on ${timeText(used.atMs)} by ${used.by}`)
  if (expireAtMs <= nowMs) return ended(`ended on ${timeText(expireAtMs)}`)

  const settings = { vote: 'auto', mayBeAway } as const
  if (name === '' || name === PREPARED_INVITATION) return { kind: 'admitted', next: current, settings }

  // The used invitation stays, so that a second user learns who was first.
  const spent = { ...found, used: { by, atMs: nowMs } }
  const next = { ...current, invitations: invitations.map((each) => (each === found ? spent : each)) }
  return { kind: 'admitted', next, settings }
}

/** Whether this is the ticket of the prepared secret. */
export function isPrepared({ invitations }: Membership, ticket: Uint8Array | null): boolean {
  const ticketHash = hash('sha256', ticket ?? '', 'buffer')
  return invitations.some((each) => each.name === PREPARED_INVITATION && bytesEqual(each.ticketHash, ticketHash))
}

/** @param former - one of the members that were expected with a new database. */
export function withoutReturning(current: Membership, former: Member): Membership {
  const returning = current.returning.filter((each) => each !== former)
  return { ...current, returning }
}

/** A new invitation evicts the expired ones. Null: there are too many. */
export function addInvitation(current: Membership, invitation: StoredInvitation, passedMs: number): Membership | null {
  const { maxInvitations } = INVITATION_LIMITS
  const valid = current.invitations.filter(({ expireAtMs }) => expireAtMs > passedMs)

  // Used invitations only explain a refusal, so they make room.
  const kept = valid.length < maxInvitations ? valid : valid.filter(({ used }) => used === null)
  return kept.length < maxInvitations ? { ...current, invitations: [...kept, invitation] } : null
}

/** Removes the unused invitations with this name or id. Null: there is no such invitation that still works. */
export function removeInvitation(current: Membership, invited: string): Membership | null {
  const invitations = current.invitations
  const others = invitations.filter(
    ({ name, ticketHash, used }) => used !== null || (name !== invited && invitationId(ticketHash) !== invited),
  )
  return others.length < invitations.length ? { ...current, invitations: others } : null
}

/** A removed peer may have the invitations that work for everybody. */
export function revokeUnnamedInvitations(current: Membership): Membership {
  return { ...current, invitations: current.invitations.filter(({ name }) => name !== '') }
}

function ended(how: string): MembershipRefusal {
  return refused('not-invited', `this invitation ${how}`, { code: 'invitation-ended' })
}

function timeText(milliseconds: number): string {
  return `${new Date(milliseconds).toISOString().slice(0, 16).replace('T', ' ')} UTC`
}
