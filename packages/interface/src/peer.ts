/** The ids of peers, and the replicated membership. */
import type { StoredInvitation } from './invitation.ts'
import type { MemberSettings, Suffrage } from './suffrage.ts'

/**
 * A libp2p peer id in its canonical text form (`12D3Koo…`). Only `parsePeerId`, packages that use libp2p, and codecs
 * create this type.
 */
export type PeerId = string & { readonly __brand: 'PeerId' }

/** The text form of a multiaddr. It is validated where it enters the process. */
export type MultiaddrText = string

/** A peer in the replicated membership. */
export interface Member extends MemberSettings {
  readonly peerId: PeerId
  /**
   * A random id of the peer's database. A peer with a new database has a new id, and must be added again before it
   * takes part in Raft.
   */
  readonly storageId: string
  /** A name for people. Several peers may have the same name. */
  readonly name: string
  /** Cluster addresses, each ending in `/p2p/<peerId>`. */
  readonly addresses: readonly MultiaddrText[]
  readonly suffrage: Suffrage
  /** The tag `site` of the peer, or empty. Votes are spread over sites. */
  readonly site: string
  /** Highest operation version that this peer can apply, ≥ 1. */
  readonly supportedVersion: number
}

/** The members of the cluster, and the settings that all of them share. */
export interface Membership {
  /** Sorted by `peerId`. */
  readonly members: readonly Member[]
  /** The secrets that let peers connect, the newest first. The old one stays until all members have the new one. */
  readonly secrets: readonly Uint8Array[]
  /** The oldest first. */
  readonly invitations: readonly StoredInvitation[]
  /**
   * Members whose old database was removed, and whose new one is not added yet. These are two changes. If the leader
   * fails between them, the next leader finds the peer here and adds it without an invitation.
   */
  readonly returning: readonly Member[]
  /** Peers that have lost their key, each with the peer that has taken its place. The oldest first. */
  readonly replaced: readonly { readonly peerId: PeerId; readonly successor: PeerId }[]
}

/** The membership of a peer that has not joined a cluster yet. */
export const NO_MEMBERS: Membership = Object.freeze({
  members: [],
  secrets: [],
  invitations: [],
  returning: [],
  replaced: [],
})

/** A change of the settings that all members share. */
export type SharedSettingsChange =
  | { readonly kind: 'new-secret'; readonly secret: Uint8Array }
  | { readonly kind: 'add-invitation'; readonly invitation: StoredInvitation }
  /** `invited`: the name or the id of an invitation. Revokes all invitations with this name. */
  | { readonly kind: 'rm-invitation'; readonly invited: string }
  /** Removes the old secret. The leader proposes this when all members have the new secret. */
  | { readonly kind: 'rm-old-secret' }

/** A membership with the log index of its entry. Index 0: no entry is known yet. */
export interface MembershipAt {
  readonly index: number
  readonly membership: Membership
}

/** A member as this peer sees it now. Unlike `Member`, this is observed and not replicated. */
export interface ReplicaMemberStatus extends MemberSettings, Progress {
  readonly peerId: PeerId
  readonly name: string
  readonly suffrage: Suffrage
  /**
   * The suffrage that the member should have. It is `voter` for a learner that only has to catch up to get its vote.
   */
  readonly wanted: Suffrage
  /** The tag `site` of the peer, or empty. */
  readonly site: string
  readonly addresses: readonly MultiaddrText[]
}

/** A member of a pinset, as this peer sees it now. */
export interface MemberStatus extends ReplicaMemberStatus {
  /** The number of pins whose allocations name this member. Pins for all peers do not count. */
  readonly allocatedPins: number
}

/** The replication progress of a member, and what blocks it. */
export interface Progress {
  /**
   * Another member is reachable if a Raft message from it came within the last election timeout. This peer is reachable
   * if it has not halted.
   */
  readonly reachable: boolean
  /** Why this member cannot confirm writes although it is reachable. Missing if it can, or if it is not reachable. */
  readonly obstacle?: Obstacle | undefined
  /**
   * The highest log index that is certainly on the disk of that peer. Only the leader knows this, so it is null on
   * other peers.
   */
  readonly matchIndex: number | null
  /**
   * How long this member has been reachable without accepting any of the entries that it lacks. Only the leader knows
   * this, so it is missing on other peers.
   */
  readonly waitedMs?: number | undefined
  /**
   * The applied index that this member last reported. Members ask each other every 10 election timeouts. Null: not
   * known yet. For this peer, it is the current index.
   */
  readonly appliedIndex: number | null
  /**
   * When this member last reported `appliedIndex`, in Unix milliseconds. Null: not since this peer has started. Always
   * null for this peer.
   */
  readonly respondedAtMs: number | null
}

/**
 * The reasons why a reachable member cannot confirm writes. The member itself reports:
 *
 * - `disk`: a write or a read takes far too long.
 * - `unreadable`: it cannot decode the next log entry.
 * - `snapshot-failed`: it needs a snapshot, and cannot store it.
 * - `diverged`: its state differs from the state of other members.
 * - `no-state`: it has lost its state, and waits for a snapshot. It still votes.
 *
 * The leader reports:
 *
 * - `behind`: the member is catching up.
 * - `stalled`: the member responds, but has accepted no entry for ten election timeouts.
 * - `cut-off`: the member is connected, but does not respond to heartbeats.
 */
export const OBSTACLE_KINDS = [
  'disk',
  'unreadable',
  'snapshot-failed',
  'diverged',
  'no-state',
  'behind',
  'stalled',
  'cut-off',
] as const

/** Why a reachable member cannot confirm writes. */
export interface Obstacle {
  readonly kind: (typeof OBSTACLE_KINDS)[number]
  /** The message of the underlying error, for people. */
  readonly detail?: string | undefined
}

/** The `name` of a peer that has none, or whose name is not known. People then see its id. */
export const UNNAMED_PEER = ''
