import type { CID } from 'multiformats/cid'

import type { AbortOptions } from '../options.ts'

/** The deny rules at one revision. All methods read only memory, and compute nothing if there are no rules. */
export interface Denylist {
  /** The rules as rows of text, by the key of each row. Empty: there are no rules. */
  readonly rows: ReadonlyMap<string, string>
  /** Whether a rule denies this block, or the path below it whose segments are `names`. */
  denies(cid: CID, names?: readonly string[]): boolean
  /** Whether a rule denies this IPNS key or domain, or the path below it whose segments are `names`. */
  deniesName(name: string, names?: readonly string[]): boolean
  /** Yields all rules in the format of IPIP-383. Rules about the same CID or name keep their order; others do not. */
  rules(): Iterable<string>
}

/** Adds or removes deny rules. A new rule replaces an equal rule or its exception. */
export interface DenyChange {
  /** In the format of IPIP-383, without hints. */
  readonly rules: readonly string[]
  readonly remove?: boolean | undefined
}

/** The part of `Cluster` that reads and changes the deny rules. */
export interface ClusterDenylist {
  /** The rules that this peer has applied. */
  denylist(): Denylist
  /**
   * Adds or removes deny rules. Rules that change nothing are not written. Many rules need several operations, so
   * repeat the call after an error.
   *
   * @throws {InvalidRequestError} when a rule is malformed. Nothing has changed.
   * @throws {NotFoundError} when none of the rules to remove exists.
   * @throws {RefusedError} when there are too many rules.
   * @throws the same errors as `PinLog.logPin`.
   */
  changeDenyRules(change: DenyChange, options?: AbortOptions): Promise<{ readonly revision: number }>
}
