/** The interfaces that a replica needs. The packages `storage`, `transport` and `peer` implement them. */
import type { AbortOptions, Dialer, Logger, PeerDatabase, Rpc, Signer, StateSnapshot } from '@pinset/interface'
import type { Raft, RaftBoot, RaftInit, RaftLogStore, RaftTransport } from '@pinset/raft'

import type { StateMachine } from './state-machine.ts'

/** The open database of one peer. Only the replica writes to it. */
export interface ReplicaStorage extends PeerDatabase {
  readonly log: RaftLogStore
}

/** Time for the driver. The core sees only ticks. */
export interface Clock {
  /** Monotonic milliseconds. */
  nowMs(): number
  /** Unix milliseconds. */
  wallMs(): number
  /** Calls `callback` once, after `delayMs`. Returns a function that cancels the timer. */
  setTimer(delayMs: number, callback: () => void): () => void
}

/** Decides when the loop of the driver runs. A simulator has its own scheduler, with virtual time. */
export interface Scheduler {
  /** Runs `task` once, soon, never before the call returns. Tasks run in the order of their calls. */
  schedule(task: () => void): void
}

/**
 * Everything that a replica uses to reach the outside. One `Transport` serves as `raftTransport`, `rpc` and `dialer`.
 */
export interface ReplicaComponents<Command = unknown, Outcome = unknown> {
  readonly machine: StateMachine<Command, Outcome>
  readonly storage: ReplicaStorage
  /** Keeps releases before this `StateMachine.version` from opening the storage. Resolves when that is on disk. */
  readonly requireVersion?: ((version: number) => Promise<void>) | undefined
  readonly raftTransport: RaftTransport
  readonly rpc: Rpc
  readonly dialer: Dialer
  readonly signer: Signer
  readonly clock: Clock
  /**
   * Unix milliseconds of a clock that follows a jump only after a wait. Nothing expires before this time.
   *
   * @default clock.wallMs
   */
  readonly steadyMs?: () => number
  readonly logger: Logger
  /**
   * Saves an outvoted state before a snapshot replaces it, because the majority may be wrong. If this fails, the state
   * stays.
   */
  readonly saveOutvoted?: (snapshot: StateSnapshot, options: AbortOptions) => Promise<void>
  /**
   * When the loop runs.
   *
   * @default once per turn of the event loop
   */
  readonly scheduler?: Scheduler
  /**
   * A simulator creates a core that it can observe.
   *
   * @default createRaft
   */
  readonly createCore?: (init: RaftInit, boot: RaftBoot) => Raft
}
