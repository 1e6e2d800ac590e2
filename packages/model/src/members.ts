/** Names and rights of peers, users and invitations. */
import { type Scope, SCOPES } from '@pinset/interface'

/** How people know this peer: by its name, or by its id if it has none. */
export function nameOf(
  peer: { readonly peerId: string } & ({ readonly name: string } | { readonly peerName: string }),
): string {
  return ('name' in peer ? peer.name : peer.peerName) || peer.peerId
}

/** Whether a user with the scope `given` may do what needs the scope `needed`. */
export function includesScope(given: Scope, needed: Scope): boolean {
  return SCOPES.indexOf(given) >= SCOPES.indexOf(needed)
}

/** The first 8 hex digits of the hash. */
export function invitationId(ticketHash: Uint8Array): string {
  return Array.from(ticketHash.subarray(0, 4), (byte) => byte.toString(16).padStart(2, '0')).join('')
}
