/** The users of a cluster: who may use the HTTP API of its peers, and for what. */
import type { CID } from 'multiformats/cid'

import type { AbortOptions } from './options.ts'

/**
 * What a user may do.
 *
 * - `read`: see everything, and change nothing.
 * - `add`: add pins and content for the user's owner, and list them. It cannot remove or weaken a pin, or read content.
 * - `pin`: see, add, change and remove the pins of the user's owner.
 * - `admin`: everything, also change peers, users and settings.
 */
export type Scope = 'read' | 'add' | 'pin' | 'admin'

/** All scopes. */
export const SCOPES: readonly Scope[] = Object.freeze(['read', 'add', 'pin', 'admin'])

/** What an action needs. Every scope has `list`. All scopes but `add` have `read`. `includesScope` of `@pinset/model` has the table. */
export type Permission = Scope | 'list'

/** The name of everybody who can read the data directory of a peer. They do not have to log in, so changes do not name them. */
export const LOCAL_USER = 'local'

/** Somebody who has a token for the HTTP API. All times are Unix milliseconds. */
export interface User {
  readonly name: string
  readonly scope: Scope
  /** The owner of the pins that this user makes. Several users can have the same owner. Empty: the administrators. */
  readonly owner: string
  readonly createdMs: number
  /** The token is refused from this time on, by the clock of the peer that gets it. Null: never. */
  readonly expireAtMs: number | null
}

/** The argument of `Users.add`. */
export interface NewUser extends Pick<User, 'name' | 'scope' | 'expireAtMs'> {
  /** `local` or empty: the administrators. Missing: the administrators for the scope `admin`, otherwise the name of the user. */
  readonly owner?: string | undefined
}

/** A user as all peers store it. */
export interface StoredUser extends User {
  /** SHA-256 of the token. */
  readonly tokenHash: Uint8Array
}

/** A link to a CID that works without a token. It is signed with the token of a user. */
export interface SignedLink {
  readonly cid: CID
  /** The link opens only this file or folder below the CID, such as `album/one.jpg`. Missing or empty: the whole CID. */
  readonly path?: string
  readonly expireAtMs: number
  /** Proves that the user has made this link. */
  readonly code: string
}

/** A new user with its token. */
export interface AddedUser {
  readonly user: User
  /** The secret with which the user identifies itself. The cluster does not store it, so nobody can read it again. */
  readonly token: string
  readonly revision: number
}

/** The users of a cluster. `add` and `remove` are writes: they throw the same errors as `Consensus.changeSettings`. */
export interface Users {
  /** Sorted by name. Reads only memory, as `authenticate`. */
  list(): readonly User[]
  /**
   * Adds a user and creates its token, which every peer then accepts.
   *
   * @throws {RefusedError} when another user has this name, or there are too many users.
   */
  add(user: NewUser, options?: AbortOptions): Promise<AddedUser>
  /** Removes a user. Each peer refuses the token as soon as it has applied this. @throws {NotFoundError} */
  remove(name: string, options?: AbortOptions): Promise<{ readonly revision: number }>
  /** The user with this token. Null if the token is wrong or has expired. */
  authenticate(token: string): User | null
  /** The user who has signed this link. Null if the signature is wrong or the token of the user is not valid any more. Does not check `expireAtMs`. */
  signerOf(link: SignedLink): User | null
}

/** The state is written with all users in each batch, about 60 bytes for each user. */
export const USER_LIMITS = Object.freeze({ maxUsers: 64, maxNameBytes: 64 })
