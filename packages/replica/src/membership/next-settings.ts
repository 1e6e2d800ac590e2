/** Computes the next settings of a cluster: its invitations and secrets. */
import { INVITATION_LIMITS, type Membership, type SettingsChange } from '@pinset/interface'

import { bytesEqual } from '../codec/fields.ts'
import { addInvitation, removeInvitation } from './invitations.ts'

type SettingsDecision =
  | { readonly kind: 'changed'; readonly next: Membership }
  | { readonly kind: 'unchanged' }
  | { readonly kind: 'refused'; readonly why: 'unknown-invitation' | 'full' | 'unfinished'; readonly reason: string }

export function nextSettings(current: Membership, change: SettingsChange, passedMs: number): SettingsDecision {
  const { secrets } = current
  switch (change.kind) {
    case 'add-invitation': {
      const { invitation } = change
      if (current.invitations.some(({ ticketHash }) => bytesEqual(ticketHash, invitation.ticketHash))) {
        return { kind: 'unchanged' }
      }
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
    'the secret was changed before, and not all members have the new one yet. Start the members that are away. If they are gone for good, see `pinset peers rm --help`'
  return { kind: 'refused', why: 'unfinished', reason }
}
