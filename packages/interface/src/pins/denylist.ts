import type { CID } from 'multiformats/cid'

import type { AbortOptions } from '../options.ts'

/** The deny rules at one revision. All methods read only memory, and compute nothing if there are no rules. */
export interface Denylist {
  /** The rules as peers store them. Empty: there are none. */
  readonly rows: ReadonlyMap<string, string>
  /** Whether a rule denies this block, or this path below it. */
  denies(cid: CID, names?: readonly string[]): boolean
  /** Whether a rule denies this IPNS key or domain, or this path below it. */
  deniesName(name: string, names?: readonly string[]): boolean
  /** In the format of IPIP-383. Only the rules about one CID or name keep their order. */
  rules(): Iterable<string>
}

/** Adds or removes deny rules. A new rule replaces an equal rule or its exception. */
export interface DenyChange {
  /** In the format of IPIP-383, without hints. */
  readonly rules: readonly string[]
  readonly remove?: boolean | undefined
}

/** The part of `Cluster` that blocks content. */
export interface ClusterDenylist {
  /** The rules that this peer has applied. */
  denylist(): Denylist
  /**
   * Adds or removes deny rules. Rules that change nothing are not written. Many rules need several operations, so
   * repeat the call after an error. Throws the errors of `logPin` too.
   *
   * @throws {InvalidRequestError} when a rule is malformed. Nothing has changed.
   * @throws {NotFoundError} when none of the rules to remove exists.
   * @throws {RefusedError} when there are too many rules.
   */
  changeDenyRules(change: DenyChange, options?: AbortOptions): Promise<{ readonly revision: number }>
}
