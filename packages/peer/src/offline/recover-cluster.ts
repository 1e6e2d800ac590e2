/** Lets a peer that does not run go on alone, because the majority of its cluster is lost for good. */
import type { Environment } from '@pinset/config'
import { OPERATION_VERSION, readStoredPinset } from '@pinset/consensus'
import {
  type Member,
  NotFoundError,
  type PeerId,
  RefusedError,
  type ReplicationFactors,
  silentLogger,
  type StreamIdentity,
} from '@pinset/interface'
import { nameOf } from '@pinset/model'
import { CONSENSUS_METHODS, newestMembership, recoverCluster as beginAlone } from '@pinset/replica/internal'
import { createTransport, NOBODY } from '@pinset/transport'

import { atEnd } from '../at-end.ts'
import { EXTENSIONS } from '../extensions.ts'
import { checkIdentity, readConfig } from '../repo/config.ts'
import { dataDirectory } from '../repo/data-directory.ts'
import { type Identity, readIdentity } from '../repo/keys.ts'
import { VERSION } from '../version.ts'
import { openStoppedPeer } from './stopped-peer.ts'

/** The time for the other members to respond. Busy machines sometimes need more than 3 seconds. */
const RESPONSE_TIMEOUT_MS = 10_000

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
  /** Those that still respond. */
  readonly responding: readonly string[]
  /** Those that still respond and have newer changes than this peer, the newest first. */
  readonly newer: readonly string[]
  /** The log of this peer is damaged, so its last changes may be missing. */
  readonly isDamaged: boolean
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
  let isDamaged = false
  storage.onFailure(() => {
    isDamaged = true
  })
  const { peerId } = identity
  const { members, secrets } = newestMembership(storage)
  if (storage.identity.clusterId === null || members.length === 0) throw emptyPeer(directory.consensus)
  const others = members.filter((member) => member.peerId !== peerId)
  const pinset = await readStoredPinset(storage, EXTENSIONS)
  const responses = await askOthers(others, identity, secrets, storage.identity)
  checkNeeded(members, isDamaged ? null : peerId, responses, storage.identity.epoch)
  const plan: RecoveryPlan = {
    peerId,
    name: config.name,
    pins: pinset.count,
    pinsElsewhere: pinset.countElsewhere(peerId),
    lastChangeMs: pinset.lastChangeMs,
    lost: others.map(nameOf).sort(),
    responding: responses.map(({ member }) => nameOf(member)).sort(),
    newer: responses
      .filter(({ appliedIndex }) => appliedIndex > pinset.revision)
      .sort((a, b) => b.appliedIndex - a.appliedIndex)
      .map(({ member }) => nameOf(member)),
    isDamaged,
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

interface Reply {
  readonly member: Member
  readonly epoch: number
  readonly appliedIndex: number
}

/** Asks the other members, in case they are not lost. */
async function askOthers(
  members: readonly Member[],
  { privateKey }: Identity,
  secrets: readonly Uint8Array[],
  stream: StreamIdentity,
): Promise<readonly Reply[]> {
  const init = { privateKey, secrets, listen: [], electionTimeoutMs: 1_000, release: VERSION }
  const transport = await createTransport({ logger: silentLogger }, init)
  await using _ = atEnd(() => transport.stop())
  await transport.start({ ...NOBODY, identity: () => stream, refusal: () => 'this peer does not run' })
  const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS)
  const responses = members.map(async (member): Promise<Reply> => {
    const asked = member.addresses.map((address) =>
      transport.callAddress(address, CONSENSUS_METHODS.membership, null, { signal }),
    )
    const { clusterId, epoch, appliedIndex } = await Promise.any(asked)
    if (clusterId !== stream.clusterId) throw new Error('a peer of another cluster has this address now')
    return { member, epoch, appliedIndex }
  })
  return (await Promise.allSettled(responses)).flatMap((each) => (each.status === 'fulfilled' ? each.value : []))
}

/**
 * @param self - null if this peer cannot take part as it is.
 * @throws {RefusedError} when there would be two clusters.
 */
function checkNeeded(
  members: readonly Member[],
  self: PeerId | null,
  responses: readonly Reply[],
  epoch: number,
): void {
  const later = responses.find((response) => response.epoch > epoch)
  if (later !== undefined) {
    throw new RefusedError(
      `the cluster was recovered on ${nameOf(later.member)} already, without this peer. To bring this machine back, ` +
        'run `pinset invite` there, and then `pinset up --force INVITATION` here. ' +
        `If that recovery was a mistake, stop ${nameOf(later.member)}, and run this command again`,
    )
  }
  const voters = members.filter(({ suffrage }) => suffrage === 'voter')
  const alive = voters.filter(
    ({ peerId }) => peerId === self || responses.some(({ member }) => member.peerId === peerId),
  )
  if (alive.length <= voters.length / 2) return
  const names = alive.filter(({ peerId }) => peerId !== self).map(nameOf)
  if (names.length === 0) {
    throw new RefusedError('nothing has changed, because this peer needs no other one. Start it with `pinset up`')
  }
  const [verb, those] = names.length === 1 ? ['answers', 'that peer'] : ['answer', 'those peers']
  throw new RefusedError(
    `nothing has changed, because the cluster is not lost: ${names.join(' and ')} still ${verb}. ` +
      `Start this peer with \`pinset up\`. To give up ${names.join(' and ')} anyway, stop ${those} first`,
  )
}
