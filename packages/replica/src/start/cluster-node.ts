/** What a program sees of a running replica. The secret and the inner parts stay hidden. */
import type {
  AbortOptions,
  AddPeerOptions,
  ReplicaStatus,
  Emitter,
  LeaderTask,
  MemberSettingsChange,
  ReadOptions,
  ReplicaMemberStatus,
  RemoveOptions,
  ReplicaEvents,
  Written,
} from '@pinset/interface'
import * as z from 'zod'

import type { AnyReplica } from '../replica.ts'
import type { BackupBytes } from '../snapshot/byte-reader.ts'
import { ABORT_OPTIONS, BACKUP, checkArgument, checkOptions, READ_OPTIONS, VOTE } from './arguments.ts'
import { type Address, type PeerIdInput, toPeerId } from './inputs.ts'
import type { StartedNode } from './start-node.ts'

/** The events of a node, by name. */
export type NodeEvents = Omit<ReplicaEvents, 'membership:change' | 'settings:change'>

/** A running node of a cluster, whatever its state machine. Call `stop()` before the process ends. */
export class ClusterNode implements AsyncDisposable {
  /** The libp2p peer id, such as `12D3Koo…`. */
  readonly peerId: string
  /** Where this node listens. Each address ends in `/p2p/<peerId>`. */
  readonly addresses: readonly string[]
  readonly events: Emitter<NodeEvents>
  readonly #replica: AnyReplica
  readonly #stop: () => Promise<void>

  constructor({ replica, peerId, addresses, stop }: StartedNode<AnyReplica>) {
    this.peerId = peerId
    this.addresses = addresses
    this.events = replica.events
    this.#replica = replica
    this.#stop = stop
  }

  /**
   * Resolves when this node is a member, knows a leader, and has applied everything that was committed before the call.
   * Only the signal limits this wait. After an upgrade, it then waits for up to `leaderWaitMs` until the cluster knows
   * the new version of this node.
   *
   * @throws {RefusedError} when this node was removed, or the cluster was recovered without it.
   * @throws {DivergedError} when this node knows that its state differs.
   */
  async ready(options?: AbortOptions): Promise<void> {
    checkOptions(options, ABORT_OPTIONS)
    await this.#replica.ready(options, 'ready')
  }

  /** The role, the log indexes and the quorum, as this node sees them. Reads only memory. */
  status(): ReplicaStatus {
    return this.#replica.status()
  }

  /** The members in the log of this node, with their votes and their progress. */
  members(): readonly ReplicaMemberStatus[] {
    return this.status().members
  }

  /** The peer id of the leader. Null: this node knows no leader, for example during an election. */
  leader(): string | null {
    return this.#replica.leader()
  }

  /**
   * Adds the node that waits at this address, with or without a peer id. It starts as a learner, and gets a vote when
   * it has caught up, unless `vote` is `off`. It is safe to repeat the call.
   *
   * @throws {PeerUnreachableError} when no node with the secret responds at the address.
   * @throws {InvalidRequestError} when the address is malformed, or the node is a member with another `vote`.
   * @throws {RefusedError} when the node belongs to another cluster.
   * @throws {NoLeaderError} when there was no leader in time. Nothing has changed.
   * @throws {CommitOutcomeUnknownError} when the change was not confirmed. It may have taken effect.
   */
  async addPeer(address: Address, options?: AddPeerOptions): Promise<Written & { readonly peerId: string }> {
    checkOptions(options, ABORT_OPTIONS.extend({ vote: VOTE }))
    return await this.#replica.addPeer(String(address), options)
  }

  /**
   * Removes a member. Resolves when the change is committed.
   *
   * @throws {InvalidRequestError} when the peer id is malformed.
   * @throws {NotFoundError} when the node is not a member.
   * @throws {RefusedError} when the node is the last voter, or too few of the other voters work.
   * @throws {NoLeaderError} when there was no leader in time. Nothing has changed.
   * @throws {CommitOutcomeUnknownError} when the change was not confirmed. It may have taken effect.
   */
  async rmPeer(peerId: PeerIdInput, options?: RemoveOptions): Promise<Written> {
    checkOptions(options, ABORT_OPTIONS.extend({ force: z.boolean().optional() }))
    return await this.#replica.rmPeer(toPeerId(peerId), options)
  }

  /**
   * Changes whether a member votes. It loses its vote at once, and gets a vote when it has caught up.
   *
   * @throws the same errors as `rmPeer`.
   */
  async changeMember(peerId: PeerIdInput, change: MemberSettingsChange, options?: AbortOptions): Promise<Written> {
    checkArgument('change', change, z.strictObject({ vote: VOTE, mayBeAway: z.boolean().optional() }))
    checkOptions(options, ABORT_OPTIONS)
    return await this.#replica.changeMember(toPeerId(peerId), change, options)
  }

  /**
   * Lets another voter lead: the given one, or else the voter with the newest log. Call this on the leader.
   *
   * @returns the new leader, or null if it is not known yet.
   * @throws {RefusedError} when that voter cannot lead now.
   */
  async transferLeadership(to?: PeerIdInput): Promise<string | null> {
    return await this.#replica.transferLeadership(to === undefined ? null : toPeerId(to))
  }

  /**
   * Runs a task whenever this node leads. The task starts when the node has applied all writes of earlier leaders.
   * Pass the task's signal to its writes, so that they end with the term.
   */
  whileLeading(task: LeaderTask): void {
    checkArgument('task', task, z.function())
    this.#replica.gate.check('inner')
    this.#replica.whileLeading(task)
  }

  /**
   * The bytes of a backup file: all tables at one revision, without the secret. Writes go on meanwhile. It needs no
   * leader, unless the options ask for one. Keep the file only if the end comes without an error. A halted node
   * gives its last stored state, which may lack the writes just before the halt.
   *
   * @example
   *   await writeFile('monday.backup', node.backup({ consistency: 'linearizable' }))
   *
   * @throws {DivergedError} when this node knows that its state differs.
   * @throws {RefusedError} when this node has not joined a cluster yet, or was removed.
   * @throws {CorruptError} when the stored rows do not match their digest.
   */
  backup(options?: ReadOptions): AsyncIterable<Uint8Array> {
    checkOptions(options, READ_OPTIONS)
    return this.#replica.backup(options)
  }

  /**
   * Replaces the tables of all members by those of a backup, at one new revision. The members stay. All writes before
   * that revision are undone, also those during this call. Call this on the leader.
   *
   * @param options.signal - after an abort, the rollback may still take effect.
   * @throws {NoLeaderError} when this node does not lead, or not to the end. Nothing has changed.
   * @throws {CorruptError} when the backup is damaged. Nothing has changed.
   * @throws {InvalidRequestError} when the backup is too large, belongs to another cluster, or has a higher
   *   revision than this cluster. Nothing has changed.
   * @throws {UpgradeRequiredError} when a newer release has written the backup. Nothing has changed.
   * @throws {RefusedError} when another rollback runs, or a member is too old for the backup. Nothing has changed.
   * @throws {CommitOutcomeUnknownError} when the rollback was not confirmed. It may have taken effect.
   */
  async rollback(backup: BackupBytes, options?: AbortOptions): Promise<Written> {
    checkArgument('backup', backup, BACKUP)
    checkOptions(options, ABORT_OPTIONS)
    return await this.#replica.rollback(backup, options)
  }

  /**
   * If a majority of the voters has another state, saves the state of this node in its folder `backups`, and replaces
   * it by a snapshot of the leader. The log and the vote stay.
   *
   * @param options.signal - ends the wait for the snapshot, which has no time limit.
   * @returns false if no difference is known, and nothing has changed.
   * @throws {RefusedError} when no state has a majority. Nothing has changed.
   * @throws {NoLeaderError} when there was no leader in time. Nothing has changed.
   */
  async repair(options?: AbortOptions): Promise<boolean> {
    checkOptions(options, ABORT_OPTIONS)
    return await this.#replica.repair(options)
  }

  /** Lets another node lead, stops all parts, and unlocks the directory. It is safe to repeat the call. */
  async stop(): Promise<void> {
    await this.#stop()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }
}
