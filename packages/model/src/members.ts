/** Names and rights of peers, users and invitations. */
import { ADMIN_OWNER, LOCAL_USER, type NewUser, type Permission, type Scope } from '@pinset/interface'

/** How people know this peer: by its name, or by its id if it has none. */
export function nameOf(
  peer: { readonly peerId: string } & ({ readonly name: string } | { readonly peerName: string }),
): string {
  return ('name' in peer ? peer.name : peer.peerName) || peer.peerId
}

const PERMISSIONS: Readonly<Record<Scope, readonly Permission[]>> = {
  read: ['list', 'read'],
  add: ['list', 'add'],
  pin: ['list', 'read', 'add', 'pin'],
  admin: ['list', 'read', 'add', 'pin', 'admin'],
}

/** Whether a user with the scope `given` may do an action that needs the permission `needed`. */
export function includesScope(given: Scope, needed: Permission): boolean {
  return PERMISSIONS[given].includes(needed)
}

/** Whether a user with this scope sees the pins of all owners. */
export function seesAllOwners(scope: Scope): boolean {
  return scope === 'read' || scope === 'admin'
}

/**
 * The owner that people mean with this name. They call the administrators `local`; the cluster stores an empty text.
 */
export function nameToOwner(name: string): string {
  return name === LOCAL_USER ? ADMIN_OWNER : name
}

/** The reverse of `nameToOwner`. */
export function ownerToName(owner: string): string {
  return owner === ADMIN_OWNER ? LOCAL_USER : owner
}

/** Whether the pins of this owner belong to a feature of the cluster. No user can have such an owner. */
export function isReservedOwner(owner = ADMIN_OWNER): boolean {
  return owner.includes(':')
}

/** The owner that a new user gets. */
export function ownerOfNewUser({ name, scope, owner }: NewUser): string {
  return nameToOwner(owner ?? (scope === 'admin' ? '' : name))
}

/** Returns the id under which people see an invitation: the first 8 hex digits of the hash of its ticket. */
export function invitationId(ticketHash: Uint8Array): string {
  return Array.from(ticketHash.subarray(0, 4), (byte) => byte.toString(16).padStart(2, '0')).join('')
}
