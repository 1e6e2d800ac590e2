/** Invitations: a new peer needs one to join a cluster. */
import type { AbortOptions, Written } from './options.ts'

/** The permission for a new peer to join the cluster. All times are Unix milliseconds. */
export interface Invitation {
  /**
   * The name of the invited peer or person. An invitation with a name works once. Empty: any number of peers can use it
   * until it expires.
   */
  readonly name: string
  readonly createdMs: number
  /** The invitation does not work from this time on, by the clocks of a majority. */
  readonly expireAtMs: number
  /** Peers that join with this invitation may be away. See `MemberSettings`. */
  readonly mayBeAway: boolean
}

/** An invitation as all peers store it. */
export interface StoredInvitation extends Invitation {
  /** SHA-256 of the ticket, which is the secret part of an invitation. */
  readonly ticketHash: Uint8Array
  /**
   * Which peer has used this invitation, and when. A used invitation stays in the list, so that a second peer learns
   * why it is refused. Null: it is not used up.
   */
  readonly used: { readonly by: string; readonly atMs: number } | null
}

/** An invitation that still works. */
export interface OpenInvitation extends Invitation {
  /** The first 8 hexadecimal digits of the hash of the ticket. It is not secret. */
  readonly id: string
}

/** A new invitation with its text. */
export interface CreatedInvitation extends Written {
  readonly invitation: OpenInvitation
  /**
   * The line for `pinset up INVITATION`. It contains the secret of the cluster and a ticket, so keep it secret. The
   * cluster does not store the ticket, so nobody can read the line again.
   */
  readonly token: string
}

/** The invitations of a cluster. */
export interface Invitations {
  /** Invitations that still work, the oldest first. Reads only memory. */
  list(): readonly OpenInvitation[]
  /**
   * Records an invitation, and returns its text.
   *
   * @throws {InvalidRequestError} when the name or the expiry is not valid, or this peer is not a member.
   * @throws {RefusedError} when there are too many invitations.
   */
  create(invitation: Omit<Invitation, 'createdMs'>, options?: AbortOptions): Promise<CreatedInvitation>
  /**
   * Revokes the invitation with this id, or all invitations with this name.
   *
   * @throws {NotFoundError} when there is no such invitation.
   */
  remove(invited: string, options?: AbortOptions): Promise<Written>
}

/** The length of a ticket, which is the random secret part of an invitation. */
export const TICKET_BYTES = 16

/**
 * Limits for invitations. They are low because each write of the state includes all invitations, about 80 bytes each.
 */
export const INVITATION_LIMITS = Object.freeze({ maxInvitations: 64, maxNameBytes: 64 })

/**
 * The name of the invitation whose ticket comes from the prepared secret of `pinset start --peers`. It admits any
 * number of peers, and never expires.
 */
export const PREPARED_INVITATION = 'prepared-secret'
