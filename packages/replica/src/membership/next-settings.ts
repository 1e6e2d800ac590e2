/** Computes the next settings of a cluster: its invitations and secrets. */
import { INVITATION_LIMITS, type Membership, type SharedSettingsChange, type StoredInvitation } from '@pinset/interface'

import { bytesEqual } from '../codec/fields.ts'
import { addInvitation, removeInvitation } from './invitations.ts'
import { type MembershipRefusal, refused } from './refusal.ts'

type SettingsDecision =
  | { readonly kind: 'changed'; readonly next: Membership }
  | { readonly kind: 'unchanged' }
  | MembershipRefusal

/** @param passedMs - this time has certainly passed, in Unix milliseconds. */
export function nextSettings(current: Membership, change: SharedSettingsChange, passedMs: number): SettingsDecision {
  switch (change.kind) {
    case 'add-invitation':
      return invite(current, change.invitation, passedMs)
    case 'rm-invitation':
      return takeBack(current, change.invited)
    case 'new-secret':
      return newSecret(current, change.secret)
    case 'rm-old-secret':
      if (current.secrets.length < 2) return { kind: 'unchanged' }
      return { kind: 'changed', next: { ...current, secrets: current.secrets.slice(0, 1) } }
  }
}

function invite(current: Membership, invitation: StoredInvitation, passedMs: number): SettingsDecision {
  const isRepeated = current.invitations.some(({ ticketHash }) => bytesEqual(ticketHash, invitation.ticketHash))
  if (isRepeated) return { kind: 'unchanged' }

  const next = addInvitation(current, invitation, passedMs)
  if (next !== null) return { kind: 'changed', next }

  const reason = `there are ${INVITATION_LIMITS.maxInvitations} open invitations already`
  return refused('full', reason, { code: 'too-many-invitations' })
}

function takeBack(current: Membership, invited: string): SettingsDecision {
  const next = removeInvitation(current, invited)
  if (next !== null) return { kind: 'changed', next }

  const reason = `there is no open invitation ${JSON.stringify(invited)}`
  return refused('unknown-invitation', reason, { code: 'unknown-invitation', invited })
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
    'the secret was changed before, and not all members have the new one yet. Start the members that are away'
  return refused('unfinished', reason, { code: 'secret-is-changing' })
}
