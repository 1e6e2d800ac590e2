/** The interfaces that consensus needs. The packages `storage`, `transport` and `peer` implement them. */
import type { Dialer, Logger, PeerDatabase, PeerId, ReplicationFactors, Rpc } from '@pinset/interface'
import type { Raft, RaftBoot, RaftInit, RaftLogStore, RaftTransport } from '@pinset/raft'
import type { CID } from 'multiformats/cid'

/** The open database of one peer. Only consensus writes to it. */
export interface ConsensusStorage extends PeerDatabase {
  readonly log: RaftLogStore
}

/** Time for the driver. The core sees only ticks. */
export interface Clock {
  /** Monotonic milliseconds. */
  nowMs(): number
  /** Unix milliseconds. */
  wallMs(): number
  /** Call `callback` once, after `delayMs`. Returns a function that cancels the timer. */
  setTimer(delayMs: number, callback: () => void): () => void
}

/** Decides when the loop of the driver runs. A simulator has its own scheduler, with virtual time. */
export interface Scheduler {
  /** Run `task` once, soon, never before the call returns. Tasks run in the order of their calls. */
  schedule(task: () => void): void
}

/** What the leader needs to know to allocate a pin. */
export interface AllocationRequest extends ReplicationFactors {
  readonly cid: CID
  readonly userAllocations: readonly PeerId[]
  /** The current allocations of the pin, and of the pin that it updates. */
  readonly present: readonly PeerId[]
  /** Peers that probably have most of the blocks, such as those of the previous version. */
  readonly related?: readonly PeerId[] | undefined
  /** The size of the pin. Missing: not known. */
  readonly bytes?: number | undefined
}

/**
 * Everything that consensus uses to reach the outside. One `Transport` serves as `raftTransport`, `rpc` and `dialer`.
 */
export interface PinsetConsensusComponents {
  readonly storage: ConsensusStorage
  readonly raftTransport: RaftTransport
  readonly rpc: Rpc
  readonly dialer: Dialer
  readonly clock: Clock
  /** Unix milliseconds of a clock that follows a jump only after a wait. Nothing expires before this time. @default clock.wallMs */
  readonly steadyMs?: () => number
  readonly logger: Logger
  /**
   * Chooses the peers that keep a pin, sorted by id. Runs on the leader before the pin is in the log.
   *
   * @throws {RefusedError} too few peers can hold the pin.
   * @throws {OverloadedError} this peer does not know the others well enough yet. The request is repeated.
   */
  readonly allocate: (request: AllocationRequest) => readonly PeerId[]
  /** When the loop runs. @default once per turn of the event loop */
  readonly scheduler?: Scheduler
  /** A simulator creates a core that it can observe. @default createRaft */
  readonly createCore?: (init: RaftInit, boot: RaftBoot) => Raft
}
