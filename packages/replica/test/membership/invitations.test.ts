import {
  INVITATION_LIMITS,
  type Membership,
  NO_MEMBERS,
  PREPARED_INVITATION,
  type StoredInvitation,
} from '@pinset/interface'
import { invitationId } from '@pinset/model'
import { describe, expect, it } from 'vitest'

import { type MembershipChange, type Newcomer } from '../../src/codec/membership-change.ts'
import { type MembershipDecision, nextMembership } from '../../src/membership/next-membership.ts'
import { invitationOf, member, peer, START_MS, ticketOf } from '../support/samples.ts'

const DAY_MS = 86_400_000

function decide(current: Membership, change: MembershipChange, nowMs = START_MS): MembershipDecision {
  return nextMembership(current, change, { nowMs, passedMs: nowMs })
}

function after(current: Membership, change: MembershipChange, nowMs = START_MS): Membership {
  const decision = decide(current, change, nowMs)
  if (decision.kind !== 'changed') throw new Error(`not changed: ${JSON.stringify(decision)}`)
  return decision.next
}

function newcomer(name: string, storageId = 's1'): Newcomer {
  const { peerId, addresses, supportedVersion } = member(name)
  return { peerId, storageId, name, site: '', addresses, supportedVersion }
}

function join(name: string, ticket = '', storageId = 's1'): MembershipChange {
  const bytes = ticket === '' ? new Uint8Array(0) : ticketOf(ticket)
  return { kind: 'add-peer', newcomer: newcomer(name, storageId), mayBeAway: false, ticket: bytes }
}

function invited(ticket: string, options: Partial<StoredInvitation> = {}): StoredInvitation {
  return invitationOf(ticketOf(ticket), { expireAtMs: START_MS + DAY_MS, ...options })
}

describe('invitations', () => {
  const members = [member('a'), member('b')]
  const open: Membership = {
    ...NO_MEMBERS,
    members,
    invitations: [invited('everybody'), invited('carol', { name: 'carol' }), invited('nas', { mayBeAway: true })],
  }

  it('lets in several peers with the invitation for everybody, and only one with an invitation that has a name', () => {
    const four = after(after(open, join('c', 'everybody')), join('d', 'everybody'))
    expect(four.members).toHaveLength(4)
    expect(four.invitations).toEqual(open.invitations)

    const three = after(open, join('c', 'carol'))
    expect(decide(three, join('c', 'carol'))).toEqual({ kind: 'unchanged' })
    expect(decide(three, join('d', 'carol'))).toMatchObject({
      why: 'not-invited',
      reason: expect.stringMatching(/^this invitation was used on 2023-11-14 22:13 UTC by c$/u),
      diagnosis: { code: 'invitation-ended' },
    })
  })

  it('lets a new peer replace a member with its name and its addresses, or with its name and the prepared secret', () => {
    const prepared = invited('prepared', { name: PREPARED_INVITATION })
    const current = { ...open, invitations: [...open.invitations, prepared] }
    const asB = (id: string, ticket: string, port: number): MembershipChange => {
      const self = { ...newcomer(id), name: 'b', addresses: [`/ip4/127.0.0.1/tcp/${port}/p2p/${id}`] }
      return { ...join(id, ticket), newcomer: self } as MembershipChange
    }
    const twice = (from: Membership, change: MembershipChange): Membership => after(after(from, change), change)
    const ids = (membership: Membership): string => membership.members.map(({ peerId }) => peerId).join()

    expect(ids(after(current, asB('x', 'everybody', 2)))).toBe('a,b,x')
    expect(ids(twice(current, asB('x', 'carol', 1)))).toBe('a,x')
    expect(decide(current, asB('x', '', 1))).toMatchObject({ why: 'not-invited' })
    expect(decide(current, asB('x', 'other', 1))).toMatchObject({ why: 'not-invited' })

    const again = twice(twice(current, asB('x', 'prepared', 2)), asB('y', 'prepared', 3))
    expect(again).toMatchObject({ returning: [], invitations: current.invitations })
    expect(again.members).toMatchObject([{ peerId: 'a' }, { peerId: 'y', suffrage: 'learner' }])
    expect(again.replaced).toEqual(['b', 'x'].map((peerId) => ({ peerId, successor: 'y' })))
  })

  it('refuses a peer without an invitation, with an unknown one, and with one that has ended', () => {
    expect(decide(open, join('c'))).toMatchObject({ why: 'not-invited', diagnosis: { code: 'not-invited' } })
    expect(decide(open, join('c', 'other'))).toMatchObject({
      reason: expect.stringContaining('does not work any more'),
    })
    expect(decide(open, join('c', 'everybody'), START_MS + DAY_MS)).toMatchObject({
      reason: expect.stringMatching(/^this invitation ended on 2023-11-15 22:13 UTC/u),
    })
    expect(decide(open, { kind: 'add-peer', newcomer: newcomer('c'), mayBeAway: false, ticket: null }).kind).toBe(
      'changed',
    )
  })

  it('lets a peer be away if the invitation or the peer says so', () => {
    expect(after(open, join('c', 'nas')).members[2]).toMatchObject({ suffrage: 'learner', mayBeAway: true })
    const asked = { ...join('c', 'everybody'), mayBeAway: true } as MembershipChange
    expect(after(open, asked).members[2]).toMatchObject({ mayBeAway: true })
  })

  it('lets a member come back with a new database, also when another leader takes the second step', () => {
    const sleeper = member('c', { suffrage: 'learner', vote: 'off', mayBeAway: true })
    const silent = { ...NO_MEMBERS, members: [...members, sleeper] }
    const between = after(silent, join('c', '', 's2'))
    expect(between.members).toEqual(members)
    expect(after(between, join('c', '', 's3'))).toEqual({
      ...NO_MEMBERS,
      members: [...members, { ...sleeper, storageId: 's3' }],
    })
    const removed = after(between, { kind: 'rm-peer', peerId: peer('c'), force: false })
    expect(decide(removed, join('c', '', 's3'))).toMatchObject({ why: 'not-invited' })
  })

  it('ends the invitations for everybody when a peer is removed, and all of them when the secret changes', () => {
    const without = after(open, { kind: 'rm-peer', peerId: peer('b'), force: false })
    expect(decide(without, join('b', 'everybody'))).toMatchObject({ why: 'not-invited' })
    expect(without.invitations.map(({ name }) => name)).toEqual(['carol'])
    const renewed = after(open, { kind: 'new-secret', secret: new Uint8Array(32) })
    expect(renewed.invitations).toEqual([])
  })

  it('takes back invitations by name or id, and says so when there is none', () => {
    const remove = (text: string): MembershipChange => ({ kind: 'rm-invitation', invited: text })
    expect(after(open, remove('carol')).invitations).toHaveLength(2)
    expect(after(open, remove(invitationId(invited('everybody').ticketHash))).invitations).toHaveLength(2)
    expect(decide(open, remove('dave'))).toMatchObject({ why: 'unknown-invitation' })
    expect(decide(after(open, join('c', 'carol')), remove('carol'))).toMatchObject({ why: 'unknown-invitation' })
  })

  it('makes room for new invitations: first without those that have ended, then without those that were used', () => {
    const add = (invitation: StoredInvitation): MembershipChange => ({
      kind: 'add-invitation',
      invitation,
    })
    const all = Array.from({ length: INVITATION_LIMITS.maxInvitations }, (_, at) => invited(`${at}`, { name: `${at}` }))
    const full = { ...NO_MEMBERS, members, invitations: all }
    expect(decide(full, add(invited('new')))).toMatchObject({ why: 'full' })
    expect(decide(full, add(invited('3', { name: '3' })))).toEqual({ kind: 'unchanged' })
    expect(after(after(full, join('c', '5')), add(invited('new'))).invitations).toHaveLength(all.length)
    expect(after(full, add(invited('new')), START_MS + DAY_MS).invitations).toEqual([invited('new')])
  })
})
