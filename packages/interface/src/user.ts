/** The users of a cluster: who may use the HTTP API of its peers, and for what. */

import type { AbortOptions, Written } from './options.ts'
import type { OwnerUsage } from './pins/pin-request.ts'
import type { Visibility } from './visibility.ts'

/**
 * What a user may do.
 *
 * - `read`: see everything, and change nothing.
 * - `add`: add pins and content for the user's owner, and list them. It cannot remove or weaken a pin, or read content.
 * - `pin`: see, add, change and remove the pins of the user's owner.
 * - `admin`: everything, also change peers, users and settings. Only a token gives this scope.
 */
export type Scope = 'read' | 'add' | 'pin' | 'admin'

/** All scopes. */
export const SCOPES: readonly Scope[] = Object.freeze(['read', 'add', 'pin', 'admin'])

/**
 * The permission that an action needs. Every scope includes `list`. All scopes except `add` include `read`.
 * `includesScope` of `@pinset/model` has the table.
 */
export type Permission = Scope | 'list'

/**
 * The user name for anybody who can read the data directory of a peer. This user needs no login, so its changes have no
 * `actor`.
 */
export const LOCAL_USER = 'local'

/** The prefix of a page token: a token of `LOCAL_USER` for the web page, which is valid until its peer stops. */
export const PAGE_TOKEN_PREFIX = 'pinset_page_'

/** The web page signs in with a page token that follows this text in its address. */
export const SIGN_IN_FRAGMENT = '#token='

/** Somebody who has a token for the HTTP API. All times are Unix milliseconds. */
export interface User {
  readonly name: string
  readonly scope: Scope
  /**
   * The owner of the pins that this user makes. Several users can have the same owner. `ADMIN_OWNER`: the
   * administrators.
   */
  readonly owner: string
  readonly createdMs: number
  /** The token is refused from this time on, by the clock of the peer that gets it. Null: never. */
  readonly expireAtMs: number | null
  /** The default visibility for the uploads of this user. Missing: the default of the cluster. */
  readonly visibility?: Visibility | undefined
}

/** A user, with the usage and the quota of the user's owner. */
export interface UserWithUsage extends User, OwnerUsage {}

/** The user who makes a request. */
export interface CurrentUser extends Omit<UserWithUsage, 'createdMs' | 'expireAtMs'> {
  /** True for the scopes `read` and `admin`, and for a program that needs no token. */
  readonly seesAllOwners: boolean
}

/** New limits for an owner. A missing limit stays as it is. Null: no limit. */
export interface QuotaChange {
  /** The number of pin requests. Each version counts. */
  readonly maxPins?: number | null | undefined
  /** Counted as `OwnerUsage.bytes`. */
  readonly maxBytes?: number | null | undefined
}

/** The argument of `Users.add`. The limits change the quota of the owner. */
export interface NewUser extends Pick<User, 'name' | 'scope' | 'expireAtMs' | 'visibility'>, QuotaChange {
  /** Basic authentication accepts this password, in addition to the token. At most 1,024 bytes. */
  readonly password?: string | undefined
  /**
   * The owner of the user's pins. `local` or empty: the administrators. Missing: the administrators for the scope
   * `admin`, otherwise the name of the user.
   */
  readonly owner?: string | undefined
}

/** The length of the id of a token. The id is the beginning of the hash of the token, and is not secret. */
export const TOKEN_ID_BYTES = 9

/** A URL that works without a token. It is signed with the token of a user. */
export interface SignedUrl {
  /** The signed URL stops working when this pin request is removed. */
  readonly requestId: string
  /** The signed URL opens only this file or folder in the pin, such as `album/one.jpg`. Empty: the whole pin. */
  readonly path: string
  readonly expireAtMs: number
  /** If this is the current epoch, the signed URL also works during the hold. The web page sets it for its own URLs. */
  readonly epoch?: number
}

/** A new user with its token. */
export interface AddedUser extends Written {
  readonly user: User
  /** The secret with which the user identifies itself. The cluster does not store it, so nobody can read it again. */
  readonly token: string
}

/**
 * The users of a cluster. `add`, `remove` and `setQuota` are writes: they throw the same errors as
 * `PinLog.logPin`.
 */
export interface Users {
  readonly count: number
  /**
   * True if this peer no longer belongs to its cluster, so its list of users may be stale. Accept only the token of
   * `LOCAL_USER` then.
   */
  readonly isLocalOnly: boolean
  /** All users, sorted by name. Reads only memory. */
  list(): readonly User[]
  /** The user with this name, also after the token has expired. Undefined: there is no such user. */
  find(name: string): User | undefined
  /**
   * Adds a user and creates its token, which every peer then accepts.
   *
   * @throws {RefusedError} when another user has this name, or there are too many users.
   */
  add(user: NewUser, options?: AbortOptions): Promise<AddedUser>
  /**
   * Removes a user. Each peer refuses the token as soon as it has applied this. The pins and the quota of the owner
   * stay.
   *
   * @throws {NotFoundError} when there is no such user.
   */
  remove(name: string, options?: AbortOptions): Promise<Written>
  /**
   * Changes the quota of this user's owner. A quota below the usage removes nothing.
   *
   * @throws {NotFoundError} when there is no such user.
   * @throws {InvalidRequestError} when the user's pins belong to the administrators, who have no quota.
   */
  setQuota(name: string, quota: QuotaChange, options?: AbortOptions): Promise<Written & { readonly user: User }>
  /**
   * The token of a user who has a password. Null if the name or the password is wrong. Takes about 0.2 s, unless this
   * password was verified before.
   *
   * @param address - the network address of the client. The checks wait in a fair queue, so one address cannot block
   *   others.
   * @throws {OverloadedError} when too many passwords wait for their check.
   */
  tokenOfPassword(name: string, password: string, address?: string): Promise<string | null>
  /**
   * The user with this token. Null if the token is wrong or has expired.
   *
   * @throws {DivergedError} when the state of this peer differs from that of other voters. `LOCAL_USER` still works.
   */
  authenticate(token: string): User | null
  /**
   * Verifies the signature of a signed URL, and returns what it allows and who has signed it. Checks neither
   * `expireAtMs` nor the pin.
   *
   * @returns null if the signature is wrong, or the token of the user is not valid any more.
   * @throws {NoLeaderError} when unapplied log entries may remove or deny the pin.
   * @throws {DivergedError} when `authenticate` would throw it for the signer.
   */
  openSignedUrl(signature: Uint8Array, name: string): (SignedUrl & { readonly signer: User }) | null
  /**
   * Returns the key that signs the URLs of `LOCAL_USER`. The token of this user cannot sign them, because only one peer
   * knows it. The first call in a cluster writes the key to the log.
   */
  localSigningKey(options?: AbortOptions): Promise<Uint8Array>
}

/**
 * Limits for users. Each peer keeps all users in memory. Adding a user also deletes up to `maxExpiredPerChange` expired
 * users.
 */
export const USER_LIMITS = Object.freeze({
  maxUsers: 100_000,
  maxNameBytes: 64,
  maxPasswordBytes: 1024,
  maxExpiredPerChange: 64,
})

/** The `actor` of a log entry that names no user. */
export const UNKNOWN_ACTOR = ''
