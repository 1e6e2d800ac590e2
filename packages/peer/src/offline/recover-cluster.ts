/** Lets a peer that does not run go on alone, because the majority of its cluster is lost for good. */
import type { Environment } from '@pinset/config'
import { OPERATION_VERSION, readStoredPinset } from '@pinset/consensus/internal'
import { NotFoundError, type PeerId, RefusedError, type ReplicationFactors } from '@pinset/interface'
import { nameOf } from '@pinset/model'
import {
  assessLoss,
  newestMembership,
  recoverCluster as beginAlone,
  type RecoveryObstacle,
} from '@pinset/replica/internal'

import { EXTENSIONS } from '../extensions.ts'
import { checkIdentity, readConfig } from '../repo/config.ts'
import { dataDirectory } from '../repo/data-directory.ts'
import { readIdentity } from '../repo/keys.ts'
import { VERSION } from '../version.ts'
import { openStoppedPeer } from './stopped-peer.ts'

/** What `recoverCluster` keeps and what it gives up. */
export interface RecoveryPlan {
  readonly peerId: PeerId
  readonly name: string
  readonly pins: number
  /** Pins whose content this peer did not have to keep. */
  readonly pinsElsewhere: number
  /** The time of the newest entry in the log, in Unix milliseconds. */
  readonly lastChangeMs: number
  /** The members that the cluster gives up, by name. */
  readonly lost: readonly string[]
  /** The lost members that still respond. */
  readonly responding: readonly string[]
  /** The responding members that have newer changes than this peer, the newest first. */
  readonly newer: readonly string[]
  /** The log of this peer is damaged, so its last changes may be missing. */
  readonly isDamaged: boolean
  /** The state of this peer differed from that of other voters, so it may be wrong. */
  readonly isDiverged: boolean
  /** The state of this peer was damaged, and is computed again from the log. */
  readonly isRebuilt: boolean
  /** For pins without factors of their own. */
  readonly replication: ReplicationFactors
}

/** The options of `recoverCluster`. */
export interface RecoverClusterOptions {
  readonly directory: string
  /** Settings in environment variables. */
  readonly env?: Environment
  /** Called before anything changes. If it throws, nothing changes. */
  readonly confirm: (plan: RecoveryPlan) => Promise<void>
}

/**
 * Makes this peer the only member of its cluster. It keeps all pins, users and settings. The other peers cannot come
 * back with their old data.
 *
 * @returns the plan that `confirm` has accepted.
 * @throws {NotFoundError} when the peer has no data of a cluster.
 * @throws {LockedError} when the peer runs.
 * @throws {RefusedError} when the cluster can go on without this, or was recovered on another peer.
 * @throws {CorruptError} when the data of this peer is damaged.
 */
export async function recoverCluster(options: RecoverClusterOptions): Promise<RecoveryPlan> {
  const directory = dataDirectory(options.directory)
  const { file, config } = await readConfig(directory, options.env ?? {})
  const identity = await readIdentity(directory)
  checkIdentity(identity.peerId, file, directory)

  await using stopped = await openStoppedPeer(directory.path)
  const { storage } = stopped
  const { peerId, privateKey } = identity
  const { secrets } = newestMembership(storage)
  const pinset = await readStoredPinset(storage, EXTENSIONS)

  const network = { privateKey, secrets, listen: [], electionTimeoutMs: 1_000, release: VERSION }
  const loss = await assessLoss(storage, peerId, network)
  if (loss === undefined) throw emptyPeer(directory.consensus)
  if (loss.obstacle !== undefined) throw new RefusedError(explainObstacle(loss.obstacle))

  const plan: RecoveryPlan = {
    peerId,
    name: config.name,
    pins: pinset.count,
    pinsElsewhere: pinset.countElsewhere(peerId),
    lastChangeMs: pinset.lastChangeMs,
    lost: loss.lost.map(nameOf).sort(),
    responding: loss.responding.map(nameOf).sort(),
    newer: loss.newer.map(nameOf),
    isDamaged: loss.isDamaged,
    isDiverged: loss.isDiverged,
    isRebuilt: loss.isRebuilt,
    replication: pinset.defaults.replication,
  }
  await options.confirm(plan)

  await beginAlone(storage, { peerId, name: config.name, timeMs: Date.now(), version: OPERATION_VERSION })
  return plan
}

function emptyPeer(consensus: string): NotFoundError {
  return new NotFoundError(
    'this peer has no data of a cluster. Run the command on another peer that is left. ' +
      `If this peer has replaced a damaged database, the former one is in ${consensus}.set-aside: move it back to ${consensus}, and try again`,
  )
}

function explainObstacle(obstacle: RecoveryObstacle): string {
  if (obstacle.kind === 'refused') {
    return (
      `nothing has changed, because ${nameOf(obstacle.member)} still runs, but gives this peer no response. This directory may be a copy of a running peer. ` +
      'Run `pinset cluster status` there. If the cluster is really lost, stop its peers, and try again'
    )
  }

  if (obstacle.kind === 'recovered-elsewhere') {
    const name = nameOf(obstacle.member)
    return (
      `the cluster was recovered on ${name} already, without this peer. To bring this machine back, ` +
      'run `pinset invite` there, and then `pinset init --force --join INVITATION` here. ' +
      `If that recovery was a mistake, stop ${name}, and run this command again`
    )
  }

  const names = obstacle.voters.map(nameOf)
  if (obstacle.kind === 'may-resume') {
    return `nothing has changed, because ${names.join(' and ')} could go on as a second cluster. Stop the peer there, and try again`
  }
  if (names.length === 0) return 'nothing has changed, because this peer needs no other one. Start it again'

  const [verb, those] = names.length === 1 ? ['answers', 'that peer'] : ['answer', 'those peers']
  return (
    `nothing has changed, because the cluster is not lost: ${names.join(' and ')} still ${verb}. ` +
    `Start this peer again. To give up ${names.join(' and ')} anyway, stop ${those} first`
  )
}
