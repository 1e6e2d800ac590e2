import type { Committed, ReadOptions } from '@pinset/interface'
import * as z from 'zod'

import type { FoundRows } from '../reads.ts'
import { type ProposeOptions, Replica } from '../replica.ts'
import type { Key, StateMachine, Table } from '../state-machine.ts'
import { checkMachine } from '../state/apply-entry.ts'
import { type RangeOptions, type RangePage } from '../state/ranges.ts'
import type { AppliedCommands, WatchOptions } from '../watch.ts'
import {
  ABORT_OPTIONS,
  checkArgument,
  checkOptions,
  READ_OPTIONS,
  type Shape,
  TABLE,
  WATCH_OPTIONS,
} from './arguments.ts'
import { ClusterNode } from './cluster-node.ts'
import { checkStartOptions, MACHINE } from './start-arguments.ts'
import { type StartedNode, startNode, type StartOptions } from './start-node.ts'

const KEY = z.union([z.string(), z.instanceof(Uint8Array)], 'expected a string or a Uint8Array')
const KEYS = z.array(KEY)

const PROPOSE_OPTIONS = z.strictObject({
  idempotencyKey: z.string().optional(),
  ...ABORT_OPTIONS.shape,
} satisfies Shape<ProposeOptions>)

const RANGE_OPTIONS = z.strictObject({
  index: z.string().optional(),
  // A variable that is undefined by mistake must not select all rows.
  equals: KEY.exactOptional(),
  prefix: KEY.exactOptional(),
  gte: KEY.optional(),
  lt: KEY.optional(),
  reverse: z.boolean().optional(),
  limit: z.number().optional(),
  cursor: z.string().optional(),
  ...READ_OPTIONS.shape,
} satisfies Shape<RangeOptions>)

/** The options of `startReplica`. */
export type StartReplicaOptions<Command, Outcome> = StartOptions & { readonly machine: StateMachine<Command, Outcome> }

/**
 * Starts one node of a replicated state machine. Resolves when the node listens. A member then serves local reads.
 * `ready()` also waits until it is a member and has a leader. After a crash, local reads can lack the last
 * writes until then. If the start fails, nothing keeps running, and the directory is unlocked.
 *
 * @example
 *   const listen = ['/ip4/0.0.0.0/tcp/9096']
 *   const mode = {
 *     kind: 'list',
 *     addresses: ['/dns/alice/tcp/9096', '/dns/bob/tcp/9096', '/dns/carol/tcp/9096'],
 *   } as const
 *   const node = await startReplica({ name: 'alice', directory, listen, secret, mode, machine })
 *   const { outcome } = await node.propose(command)
 *   await node.stop()
 *
 * @throws {InvalidRequestError} when an option is wrong, or the directory belongs to another node.
 * @throws {UpgradeRequiredError} when the directory has data of a newer version. Nothing was changed.
 * @throws {LockedError} when another node uses the directory.
 * @throws {DamagedStateError} when the state is damaged, the log is compacted, and there is no other member.
 * @throws {CorruptError} when the database is damaged, and no other member can replace it.
 */
export async function startReplica<Command, Outcome>(
  options: StartReplicaOptions<Command, Outcome>,
): Promise<ReplicaNode<Command, Outcome>> {
  checkStartOptions(options, { machine: MACHINE })

  const { machine } = options
  checkMachine(machine)
  const started = await startNode(options, {
    machine,
    create: (components, init) => new Replica({ ...components, machine }, init),
  })
  return new ReplicaNode(started)
}

/** A running node of a replicated state machine. Every node takes commands, and forwards them to the leader. */
export class ReplicaNode<Command, Outcome> extends ClusterNode {
  readonly #replica: Replica<Command, Outcome>

  constructor(started: StartedNode<Replica<Command, Outcome>>) {
    super(started)
    this.#replica = started.replica
  }

  /**
   * Has the leader append a command to the log. Resolves with the outcome when the command is applied on this node. If
   * the leader changes, the replica sends the command again; it is applied at most once. To repeat a call
   * yourself, give each attempt the same `idempotencyKey`. An error then says nothing about the earlier attempts.
   *
   * @param options.signal - ends the waiting, not the command, which may still be committed.
   * @throws {NoLeaderError} when there was no leader in time. Nothing was proposed.
   * @throws {OverloadedError} when too many commands wait. Nothing was proposed.
   * @throws {InvalidRequestError} when the command cannot be encoded or decoded, or one of its rows cannot be stored.
   *   Nothing was changed.
   * @throws {RefusedError} when `prepare` has refused the command, a member is too old for it, or this node was
   *   removed. Nothing was proposed.
   * @throws {DivergedError} when this node knows that its state differs. Nothing was proposed.
   * @throws {CommitOutcomeUnknownError} when the command was proposed, but its outcome is unknown.
   */
  async propose(command: Command, options?: ProposeOptions): Promise<Committed<Outcome>> {
    checkOptions(options, PROPOSE_OPTIONS)
    return await this.#replica.propose(command, options)
  }

  /**
   * The commands that took effect, in order and each once. The loop waits for new commands, and reads them from the log
   * of this node at its own pace. It can be resumed after a restart, or on another member.
   *
   * @example
   *   for await (const { revision, commands } of node.watch({ after: saved, signal })) {
   *     await handle(commands)
   *     saved = { revision }
   *   }
   *
   * @throws {CompactedError} when this node no longer has the next revision, or after a rollback or a recovery.
   * @throws {RefusedError} when this node is no member.
   * @throws {DivergedError} when this node knows that its state differs.
   * @throws {NoLeaderError} when there is no leader, and `requireLeader` is set.
   * @throws {StoppedError} when this node stops or halts.
   */
  watch(options?: WatchOptions): AsyncIterable<AppliedCommands<Command>> {
    checkOptions(options, WATCH_OPTIONS)
    return this.#replica.watch(options)
  }

  /**
   * Reads some rows at one revision, as new as the options require.
   *
   * @throws {RevisionTimeoutError} when this node did not reach `minRevision` in time.
   * @throws {NoLeaderError} when the read is `linearizable`, and no leader has confirmed it in time.
   * @throws {RefusedError} when this node is no member.
   * @throws {DivergedError} when this node knows that its state differs.
   */
  async get<Value>(table: Table<Value>, keys: readonly Key[], options?: ReadOptions): Promise<FoundRows<Value>> {
    checkArgument('table', table, TABLE)
    checkArgument('keys', keys, KEYS)
    checkOptions(options, READ_OPTIONS)
    return await this.#replica.gate.guardRead(() => this.#replica.get(table, keys, options))
  }

  /**
   * Reads rows at one revision, in the order of their keys or of an index. There is nothing to close afterwards.
   *
   * @example
   *   const { rows, cursor } = await node.range(users, { index: 'city', equals: 'Oslo', limit: 100 })
   *
   * @throws {InvalidRequestError} when an option is wrong, or a range without a `limit` does not fit into one page.
   * @throws the same errors as `get`.
   */
  async range<Value>(table: Table<Value>, options?: RangeOptions): Promise<RangePage<Value>> {
    checkArgument('table', table, TABLE)
    checkOptions(options, RANGE_OPTIONS)
    return await this.#replica.gate.guardRead(() => this.#replica.range(table, options))
  }

  /** A copy of the applied rows of a table with `inMemory`, by key. Works without a quorum. */
  all<Value>(table: Table<Value>): ReadonlyMap<string, Value> {
    checkArgument('table', table, TABLE)
    this.#replica.gate.check('read')
    return this.#replica.all(table)
  }
}
