/** Computes the next settings of a cluster: its replication factors, users, invitations and secrets. */
import {
  INVITATION_LIMITS,
  type Membership,
  type SettingsChange,
  type StoredUser,
  USER_LIMITS,
} from '@pinset/interface'

import { bytesEqual } from '../codec/fields.ts'
import { addInvitation, removeInvitation } from './invitations.ts'

type SettingsDecision =
  | { readonly kind: 'changed'; readonly next: Membership }
  | { readonly kind: 'unchanged' }
  | {
      readonly kind: 'refused'
      readonly why: 'unknown-user' | 'unknown-invitation' | 'user-exists' | 'full' | 'unfinished'
      readonly reason: string
    }

export function nextSettings(current: Membership, change: SettingsChange, passedMs: number): SettingsDecision {
  const { users, secrets } = current
  switch (change.kind) {
    case 'set-replication': {
      const { min, max } = current.replication
      if (min === change.replication.min && max === change.replication.max) return { kind: 'unchanged' }
      return { kind: 'changed', next: { ...current, replication: change.replication } }
    }
    case 'set-visibility':
      if (change.visibility === (current.visibility ?? 'private')) return { kind: 'unchanged' }
      return { kind: 'changed', next: { ...current, visibility: change.visibility } }
    case 'add-user':
      return addUser(current, change.user, passedMs)
    case 'rm-user': {
      const { userName } = change
      const others = users.filter(({ name }) => name !== userName)
      if (others.length < users.length) return withUsers(current, others)
      return { kind: 'refused', why: 'unknown-user', reason: `there is no user ${JSON.stringify(userName)}` }
    }
    case 'add-invitation': {
      const { invitation } = change
      if (current.invitations.some(({ ticketHash }) => bytesEqual(ticketHash, invitation.ticketHash)))
        return { kind: 'unchanged' }
      const next = addInvitation(current, invitation, passedMs)
      if (next !== null) return { kind: 'changed', next }
      const reason = `there are ${INVITATION_LIMITS.maxInvitations} open invitations already; take one back with \`pinset invitations rm\``
      return { kind: 'refused', why: 'full', reason }
    }
    case 'rm-invitation': {
      const next = removeInvitation(current, change.invited)
      if (next !== null) return { kind: 'changed', next }
      const reason = `there is no open invitation ${JSON.stringify(change.invited)}; \`pinset invitations\` lists them`
      return { kind: 'refused', why: 'unknown-invitation', reason }
    }
    case 'new-secret':
      return newSecret(current, change.secret)
    case 'rm-old-secret':
      if (secrets.length < 2) return { kind: 'unchanged' }
      return { kind: 'changed', next: { ...current, secrets: secrets.slice(0, 1) } }
  }
}

/** A new user evicts the expired ones. */
function addUser(current: Membership, user: StoredUser, passedMs: number): SettingsDecision {
  const { name, tokenHash } = user
  const users = current.users.filter(({ expireAtMs }) => expireAtMs === null || expireAtMs > passedMs)
  const known = users.find((each) => each.name === name)
  if (known !== undefined) {
    if (bytesEqual(known.tokenHash, tokenHash)) return { kind: 'unchanged' }
    const reason = `there is already a user ${JSON.stringify(name)}; remove it first, or choose another name`
    return { kind: 'refused', why: 'user-exists', reason }
  }
  if (users.length >= USER_LIMITS.maxUsers) {
    const reason = `the cluster has the maximum of ${USER_LIMITS.maxUsers} users; remove one before you add ${JSON.stringify(name)}`
    return { kind: 'refused', why: 'full', reason }
  }
  return withUsers(
    current,
    [...users, user].sort((a, b) => (a.name < b.name ? -1 : 1)),
  )
}

function withUsers(current: Membership, users: readonly StoredUser[]): SettingsDecision {
  return { kind: 'changed', next: { ...current, users } }
}

/** The old secret stays until all members have the new one. Otherwise a member that is away could not come back. */
function newSecret(current: Membership, secret: Uint8Array): SettingsDecision {
  const { secrets } = current
  if (secrets[0] !== undefined && bytesEqual(secrets[0], secret)) return { kind: 'unchanged' }
  if (secrets.length < 2) {
    // Invitations contain the old secret.
    const next = { ...current, invitations: [], secrets: [secret, ...secrets] }
    return { kind: 'changed', next }
  }
  const reason =
    'the secret was changed before, and not all members have the new one yet. Start the members that are away, or remove them with `pinset peers rm`'
  return { kind: 'refused', why: 'unfinished', reason }
}
