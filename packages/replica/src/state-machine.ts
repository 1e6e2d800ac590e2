/** What a program gives to a `Replica`: its commands, its tables, and how a command changes them. */
import type { Membership } from '@pinset/interface'

/** The key of a row, with at most 1 KiB. A text means its bytes in UTF-8. Rows are sorted by these bytes. */
export type Key = string | Uint8Array

/**
 * Returns the keys under which an index has a row: one, several or none. Many rows may have the same key. It must
 * depend only on the value.
 */
// The type of a method lets `tables` contain tables with different values.
export type TableIndex<Value> = { keysOf(value: Value): Key | readonly Key[] | undefined }['keysOf']

/** A sorted map on disk. Only `Rows.set` changes a row. Readers get copies, unless the machine is `unchecked`. */
export interface Table<Value> {
  /** Up to 32 small letters, digits and hyphens. `origin` and `replica-…` are reserved. */
  readonly name: string
  /**
   * Returns a new buffer. Equal values must give equal bytes on every peer and in every release, because peers compare
   * their hashes. At most 192 KiB.
   */
  encode(value: Value): Uint8Array
  decode(bytes: Uint8Array, key: Uint8Array): Value
  /**
   * Secondary indexes by name, for `range`. A node builds them again at its start when the text of these functions or
   * `StateMachine.version` has changed. So increase the version if you change only a function that they call.
   *
   * @example
   *   indexes: { city: (user) => user.city, tag: (user) => user.tags }
   */
  readonly indexes?: Readonly<Record<string, TableIndex<Value>>>
  /**
   * Keep all rows in memory too, for `Replica.all`. Their keys must be texts. Each change and each call copies the
   * map, so keep the table small.
   *
   * @default false
   */
  readonly inMemory?: boolean
  /**
   * Sync a change before the response. Then a crash cannot bring back the old row, not even until the next leader is
   * elected.
   *
   * @default false
   */
  readonly sync?: boolean
  /**
   * A rollback leaves this table as it is. Use this for rows that must never go back, such as the ids of requests.
   *
   * @default false
   */
  readonly survivesRollback?: boolean
}

/** Names a row. */
export type RowName = readonly [table: Table<unknown>, key: Key]

/** The state with the changes of all earlier commands. It can be used only until `apply` returns. */
export interface Rows {
  /**
   * The value of a row. Undefined: no such row. If you change the value, `set` it; otherwise the command is refused.
   */
  get<Value>(table: Table<Value>, key: Key): Value | undefined
  /**
   * Writes a row. The value undefined deletes the row. If the key or the value is too large, the command is refused and
   * changes nothing.
   */
  set<Value>(table: Table<Value>, key: Key, value: NoInfer<Value> | undefined): void
}

/** Everything that `StateMachine.apply` may use. It is the same on every peer. */
export interface ApplyContext {
  readonly rows: Rows
  /** The log index of the entry, which is the revision of the change. Many commands can share an entry. */
  readonly index: number
  /**
   * The leader's clock when it proposed the entry, in Unix milliseconds. The next leader's clock may be a little
   * behind.
   */
  readonly timeMs: number
  /**
   * The newest `StateMachine.version` that the cluster has used. It rises with the first command that needs a newer
   * one. To change what a command does, keep the old behaviour for the old versions.
   */
  readonly version: number
  /** The members and settings at this index. */
  readonly membership: Membership
}

/**
 * What the leader knows before a command is in the log. Commands that are not committed yet may still change the state.
 */
export interface PrepareContext {
  /** Unix milliseconds, corrected by the clocks of the other voters. */
  readonly timeMs: number
  /** The newest members and settings in the log. */
  readonly membership: Membership
  /** The values of some rows, in the order of their keys, after all committed commands. */
  get<Value>(table: Table<Value>, keys: readonly Key[]): Promise<readonly (Value | undefined)[]>
  /** See `Replica.all`. */
  all<Value>(table: Table<Value>): ReadonlyMap<string, Value>
  /**
   * Whether `all` has every committed change of the rows that `StateMachine.keys` names. False for a moment after an
   * election, and after such a change. Then use `get`, which waits.
   */
  readonly isAllCurrent: boolean
}

/** The outcome, unless it is a promise. The second part is for `void`, which alone would accept an async function. */
export type Synchronous<Outcome> = Exclude<Outcome, PromiseLike<unknown>> | (Outcome & undefined)

/**
 * A deterministic state machine. Every peer applies the same commands in the same order, so every peer has the same
 * rows. The replica stores the rows, sends snapshots of them, and compares their hashes.
 *
 * @see https://doi.org/10.1145/98163.98167 (Schneider, "Implementing fault-tolerant services using the state machine approach")
 */
export interface StateMachine<Command, Outcome> {
  readonly tables: readonly Table<unknown>[]
  /**
   * Increase this number when a release changes commands, rows or `apply`. A peer stops at an entry of a newer version
   * than its own, and refuses a directory with such an entry.
   *
   * @default 1
   */
  readonly version?: number
  /**
   * Identifies the code of this `version`, in at most 128 bytes. If it changes without a new version, the node does not
   * start, and cannot join. Set it yourself if `apply` calls other functions, or if a bundler rewrites its text: a hash
   * of the machine's source files covers both.
   *
   * @default a hash of the text of `apply`, without comments and layout. An `unchecked` machine has none
   */
  readonly fingerprint?: string
  /**
   * The oldest `version` that can apply this command with all its fields. The leader refuses the command until all
   * members run that version, and names the peers to upgrade. It gets commands before and after `prepare`.
   *
   * It is required from version 2 on. After the first command of a version, older releases cannot start any more.
   *
   * @param bytes - the encoded command.
   */
  versionOf?(command: Command, bytes: Uint8Array): number
  /**
   * Turns off the checks for mistakes, which call `apply` and `decode` again. Then `apply` runs once, and a row that
   * is too large halts the peers. Commands and values are shared instead of copied, so never change them. All members
   * need the same setting. The test kit always checks, and so does a command with an `idempotencyKey`.
   *
   * @default false
   */
  readonly unchecked?: boolean
  /** Returns a new buffer of at most 32 KiB. Throw to refuse an invalid command. */
  encode(command: Command): Uint8Array
  /**
   * Checks the bytes, and throws if they are no valid command. Every peer decodes a command before it appends it to its
   * log.
   */
  decode(bytes: Uint8Array): Command
  /**
   * The rows that a command is about. The replica reads them in the background before `apply`; any other read blocks
   * the thread. Commands with a common row get different revisions.
   */
  keys?(command: Command): readonly RowName[]
  /**
   * Runs on the leader, before the log. Adds what is not deterministic, such as random numbers. Throw to refuse the
   * command: the caller gets a `RefusedError` with the message. It can run more than once for a command, also on
   * different leaders. A promise that takes longer than `leaderWaitMs` may be given up. If the machine is `unchecked`,
   * a command of the leader's own caller has not passed `decode` yet.
   */
  prepare?(command: Command, context: PrepareContext): Command | Promise<Command>
  /**
   * Return false for an outcome with which `apply` refuses a command. Then `watch` leaves the command out. The result
   * is stored in the state, so keep the old result for entries of an old `version`, as in `apply`.
   *
   * @default true for every outcome
   */
  tookEffect?(outcome: Outcome, version: number): boolean
  /**
   * Changes the rows, and returns the outcome for the caller. It must use only its arguments: no clock, randomness, I/O
   * or other variables. To refuse a command here, return an outcome that says so.
   *
   * Each peer calls it twice, and compares the rows and the outcomes. So an outcome is data, without functions. If the
   * calls differ, or if it throws or returns a promise, the peer halts before the entry with this command, and keeps
   * its log. Correct the program, increase its `version`, and start the peer again.
   */
  apply(command: Command, context: ApplyContext): Synchronous<Outcome>
}
