/** What Pinset adds to the status of a replica. */
import type { MemberStatus, PeerId } from '../peer.ts'
import type { PinDefaults } from '../pins/defaults.ts'
import type { ReplicaStatus } from './replication.ts'

/**
 * The cluster as this peer sees it. In `Cluster.clusterStatus`, `quorum.tolerates` also considers the failure of
 * members that relay for others.
 */
export interface ClusterStatus extends ReplicaStatus, PinDefaults {
  readonly members: readonly MemberStatus[]
  /**
   * The connection of each pair of members, unless this peer can reach neither of the two. Missing if this peer is
   * alone, or not a member.
   */
  readonly connections?: readonly MemberConnection[]
  /** Missing if this peer writes no backups. */
  readonly backup?: BackupStatus
  /** The problems that features report. Missing if there are none, or if the caller sees only the pins of one owner. */
  readonly problems?: readonly FeatureProblem[]
  /** The pairs of members whose IPFS nodes cannot connect. Missing if there are none. */
  readonly ipfsDisconnections?: readonly IpfsDisconnection[]
  /**
   * The problems of the members' IPFS nodes. Those of other members may be ten seconds old. Missing if there are none.
   */
  readonly ipfsProblems?: readonly IpfsProblem[]
}

/** How two members are connected. */
export interface MemberConnection {
  readonly peerIds: readonly [PeerId, PeerId]
  readonly state: 'direct' | 'relayed' | 'down'
  /** The member that relays. Only in the state `relayed`. */
  readonly relay?: PeerId
  /** Why the last direct dial has failed, for people. Only for connections of this peer that are not direct. */
  readonly problem?: string
}

/** A member whose IPFS node does not work, has damaged or missing copies, or is the node of another member too. */
export interface IpfsProblem {
  readonly peerId: PeerId
  /** A sentence for people, which says what to do. */
  readonly message: string
}

/** Two members whose IPFS nodes run, but cannot connect. So they cannot exchange content. */
export interface IpfsDisconnection {
  /** The two members. */
  readonly peerIds: readonly PeerId[]
  /** Names the machines and their ports, and says what to do. */
  readonly message: string
}

/** The backups that this peer writes at regular times. */
export interface BackupStatus {
  /** When the newest backup was written, in Unix milliseconds. Null: there is none. */
  readonly lastMs: number | null
  /** Why the last attempt has failed. Null: it has not failed. */
  readonly failure: string | null
}

/** A current failure of a feature above the core. Status, alerts and metrics show it. */
export interface FeatureProblem {
  /** The name of the feature: one word in lowercase. */
  readonly feature: string
  /** Identifies what fails, such as the key of a row. Each subject causes only one alert, even if its texts change. */
  readonly subject: string
  /** A heading for people, which names the subject. */
  readonly title: string
  /** When the subject has last worked, in Unix milliseconds. Null: not known. */
  readonly lastSuccessMs: number | null
  /** The cause. It must contain no timestamps or durations, because it becomes the label of a metric. */
  readonly reason: string
  /** A whole sentence for people, with the subject and the reason. */
  readonly message: string
}
