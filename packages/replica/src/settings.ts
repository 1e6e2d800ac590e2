/** Settings of a replica, each with its unit and its default. */
import type { Advise, MultiaddrText, PeerId, VoteSetting } from '@pinset/interface'

/** Where a new peer asks to be added. */
export interface JoinInit {
  /**
   * The cluster to join.
   *
   * @default the cluster of the first peer that responds
   */
  readonly clusterId?: string
  /** Addresses of members. One member that responds is enough. */
  readonly addresses: readonly MultiaddrText[]
  /**
   * Finds the addresses again before each attempt. Its result replaces `addresses`. Rejects only when the signal is
   * aborted.
   */
  readonly discover?: (signal: AbortSignal) => Promise<readonly MultiaddrText[]>
  /** The secret part of the invitation. Missing: this peer is a member already. */
  readonly ticket?: Uint8Array
  /**
   * This peer may be off for weeks. See `MemberSettings`.
   *
   * @default false
   */
  readonly mayBeAway?: boolean
  /** See `AddPeerOptions`. */
  readonly vote?: VoteSetting | undefined
}

/** The settings of one node. All durations are milliseconds. */
export interface ReplicaInit {
  readonly peerId: PeerId
  /** A name for people. All members see it. */
  readonly name: string
  /**
   * The place of this peer. Votes are spread over sites. At most 256 bytes.
   *
   * @default ''
   */
  readonly site?: string
  /**
   * Where other peers reach this one. Each address ends in `/p2p/<peerId>`.
   *
   * @default the addresses that the transport listens on
   */
  readonly addresses?: readonly string[]
  /**
   * The shortest election timeout. Each timeout is random, up to twice as long.
   *
   * @default 1000
   */
  readonly electionTimeoutMs?: number
  /** @default a quarter of the election timeout */
  readonly heartbeatMs?: number
  /** Returns random numbers in [0, 1). A replica has no other source of randomness. */
  readonly random: () => number
  /** How a new peer joins a cluster. Null: wait until a member adds it. */
  readonly join?: JoinInit | null
  readonly limits?: Partial<ReplicaLimits>
  /**
   * Adds your program's advice to errors, log lines and the status. Give the same function to every node.
   *
   * @default messages have the code of their diagnosis in brackets
   */
  readonly advise?: Advise | undefined
}

/** Time limits and memory limits. Above a limit for waiting calls, new calls throw `OverloadedError`. */
export type ReplicaLimits = { readonly [Name in keyof typeof DEFAULT_LIMITS]: number }

/** The limits that count where `ReplicaInit.limits` has none. */
export const DEFAULT_LIMITS = Object.freeze({
  /** How long a call looks for a leader and waits for its response. The default is at least 15 election timeouts. */
  leaderWaitMs: 15_000,
  /** How long a read waits for its revision. The default is at least 30 election timeouts. */
  revisionWaitMs: 30_000,
  /** How long stop() waits until another peer leads. */
  handoverWaitMs: 2_000,
  /** Writes that may wait on this peer. */
  maxPendingCalls: 4096,
  /** Commands that may wait on the leader until it proposes them. */
  maxQueuedOperations: 32_768,
  /** Calls that may wait for a revision. */
  maxWaiters: 65_536,
  /** Views of the state open at the same time. */
  maxViews: 1024,
  /** How long applied changes stay only in memory and in the log. */
  writeBehindMs: 500,
  /** Compact the log when it has more entries than this. */
  compactAfterEntries: 50_000,
  /** Compact the log when it has more bytes of applied entries than this. */
  compactAfterBytes: 64 * 1024 * 1024,
  /** Entries kept for slow followers when the log is compacted. */
  trailingEntries: 10_000,
  /** The leader keeps up to about this many bytes of the log for members that are catching up. */
  maxRetainedBytes: 512 * 1024 * 1024,
  /** The largest backup file for a rollback. Each member stores it until the switch. */
  maxRollbackBytes: 1024 * 1024 * 1024,
  /** How long a broken snapshot transfer can be resumed. */
  snapshotResumeMs: 600_000,
  /** How long the leader waits before it moves a vote from a voter that does not work, or to another site. */
  moveVoteAfterMs: 60_000,
})

export interface Timing {
  readonly electionTimeoutMs: number
  readonly heartbeatMs: number
  readonly tickMs: number
  readonly electionTicks: number
  readonly heartbeatTicks: number
}

/**
 * A heartbeat interval has two ticks.
 *
 * @throws {RangeError} when the heartbeat is more than a third of the election timeout.
 */
export function timingOf(init: Pick<ReplicaInit, 'electionTimeoutMs' | 'heartbeatMs'>): Timing {
  const electionTimeoutMs = init.electionTimeoutMs ?? 1000
  const heartbeatMs = init.heartbeatMs ?? electionTimeoutMs / 4
  if (!(heartbeatMs > 0) || heartbeatMs * 3 > electionTimeoutMs) {
    throw new RangeError(
      `heartbeatMs (${heartbeatMs}) must be at most a third of electionTimeoutMs (${electionTimeoutMs})`,
    )
  }
  const tickMs = heartbeatMs / 2
  return {
    electionTimeoutMs,
    heartbeatMs,
    tickMs,
    electionTicks: Math.max(3, Math.round(electionTimeoutMs / tickMs)),
    heartbeatTicks: 2,
  }
}
