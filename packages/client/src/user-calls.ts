/** The methods of the client for users, quotas and sizes. */
import type {
  AbortOptions,
  AddedUser,
  CurrentUser,
  QuotaChange,
  ReadOptions,
  Usage,
  UsageGroup,
  UserWithUsage,
} from '@pinset/interface'

import type { NewUser } from './options.ts'

/**
 * Users, their tokens and their quotas. Usage and quota belong to the owner of a user's pins, so several users can
 * share them.
 */
export interface UserCalls {
  /**
   * The user of this client, with usage and quota. A client without a token on the machine of the peer is the user
   * `local`.
   */
  me(options?: AbortOptions): Promise<CurrentUser>
  /** The token of this client, also if it logs in with a password. Empty: it has no credentials. */
  token(options?: AbortOptions): Promise<string>
  /** Lists all users by name, or only the user with `name`, without their tokens. Needs the scope `admin`. */
  users(options?: AbortOptions & { readonly name?: string }): AsyncIterable<UserWithUsage>
  /**
   * Adds a user. Keep the token in the result: nobody can read it later. A write; needs the scope `admin`.
   *
   * @example
   *   const { token } = await client.addUser({ name: 'alice', scope: 'pin', maxBytes: 10e9 })
   *
   * @throws {RefusedError} when another user has this name, or there are 100,000 users.
   */
  addUser(user: NewUser, options?: AbortOptions): Promise<AddedUser>
  /**
   * Changes the quota of this user's owner. A quota below the usage removes nothing. A write; needs the scope `admin`.
   *
   * @throws {NotFoundError} when there is no such user.
   */
  setQuota(name: string, quota: QuotaChange, options?: AbortOptions): Promise<UserWithUsage>
  /**
   * Removes a user and revokes the token. The pins and the quota of the owner stay. A write; needs the scope `admin`.
   *
   * @throws {NotFoundError} when there is no such user.
   */
  rmUser(name: string, options?: AbortOptions): Promise<void>
  /**
   * Sums the sizes of the pins that the caller may see, at one revision. By name, the peer reads all these pins.
   *
   * @example
   *   for await (const { owner, bytes } of client.usage('owner')) console.log(owner, bytes)
   */
  usage(by: UsageGroup, options?: ReadOptions): AsyncIterable<Usage>
}
