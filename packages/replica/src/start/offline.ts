/** The two ways back from a loss. Both prepare a directory in which no node runs, and `startReplica` then starts it. */
import {
  type AbortOptions,
  InvalidRequestError,
  type Member,
  NotFoundError,
  RefusedError,
  silentLogger,
  UNNAMED_PEER,
} from '@pinset/interface'
import { nameOf } from '@pinset/model'
import {
  CREATING_DIRECTORY,
  hasStorage,
  type KeyValueEnvironment,
  LevelEnvironment,
  lockDirectory,
  openStorage,
} from '@pinset/storage'
import type { SharedNodeTransportInit } from '@pinset/transport'
import { randomUUID } from 'node:crypto'
import { readdir } from 'node:fs/promises'
import * as z from 'zod'

import { assessLoss, type Loss, recoverCluster, type RecoveryObstacle } from '../recovery/recovery.ts'
import { restoreBackup } from '../recovery/restore.ts'
import { newestMembership } from '../recovery/stored-log.ts'
import { type BackupBytes, ByteReader } from '../snapshot/byte-reader.ts'
import type { StoredMachine } from '../state/replica-tables.ts'
import { BACKUP } from './arguments.ts'
import { initDirectoryVersion, lockForVersion, VERSION_FILE } from './directory-version.ts'
import { IDENTITY_FILE } from './identity.ts'
import { parsePreparedSecret, preparedInvitation } from './prepared-secret.ts'
import { checkOfflineOptions } from './start-arguments.ts'
import { openIdentity, type StartNetwork, type StartSettings } from './start-node.ts'
import { type Owned, stopAll } from './stop-all.ts'

/** Give these options the same values as at the start of the node. */
export interface OfflineOptions
  extends Pick<StartSettings, 'directory' | 'storage'>, Partial<Pick<SharedNodeTransportInit, 'libp2p' | 'group'>> {
  readonly machine: StoredMachine
}

/** The options of `restoreReplica`. */
export interface RestoreOptions extends OfflineOptions, AbortOptions {
  readonly backup: BackupBytes
  /** The secret of the new cluster, as in `startReplica`. */
  readonly secret: string
}

/** The options of `recoverReplica`. */
export interface RecoverOptions extends OfflineOptions {
  /**
   * Go on although the data of this node is damaged, differs, or is older than that of a member that responds.
   *
   * @default false
   */
  readonly force?: boolean
}

/** The result of `recoverReplica`. */
export interface Recovered {
  /** The peer ids of the members that were given up. */
  readonly lost: readonly string[]
  /** The reasons to doubt the data, which `force` has overruled. */
  readonly warnings: readonly string[]
}

/** What a failed restore leaves, and what a new volume has. */
const LEFTOVERS = new Set([
  'lock',
  'lock.sqlite',
  IDENTITY_FILE,
  `${IDENTITY_FILE}.new`,
  VERSION_FILE,
  `${VERSION_FILE}.new`,
  CREATING_DIRECTORY,
  'lost+found',
])

/**
 * Creates the directory of a new cluster with the tables of a backup. Start it with `startReplica`, and let new nodes
 * join. It refuses the members of the old cluster. Its revisions begin far after that of the backup.
 *
 * After an error or a crash, the directory has no database, and the call can be repeated.
 *
 * @example
 *   await restoreReplica({ directory, machine, secret, backup: createReadStream('monday.backup') })
 *
 * @throws {InvalidRequestError} when the directory is not empty, or the backup belongs to another state machine.
 * @throws {LockedError} when another process uses the directory.
 * @throws {CorruptError} when the backup is damaged or incomplete.
 * @throws {UpgradeRequiredError} when a newer release has written the backup.
 */
export async function restoreReplica(options: RestoreOptions): Promise<void> {
  checkOfflineOptions(options, { backup: BACKUP, secret: z.string() })

  const { directory, machine, signal } = options
  const environment = toEnvironment(options)

  // Read before any other wait. A file stream that fails without a reader would end the process.
  using file = new ByteReader(options.backup, signal)
  await file.hasMore()

  // Taking the lock writes files, and another process may fill the directory until then. So check before and after.
  await checkEmpty(environment)
  const lock = await lockDirectory(directory)
  try {
    await checkEmpty(environment)
    await initDirectoryVersion(directory, machine.version ?? 1)
    await createFounder(environment, { ...options, backup: file.pieces() })
  } finally {
    await lock.release()
  }
}

/**
 * Makes a stopped node the only member of its cluster, because the majority is lost for good. Everything in its log
 * counts as committed; writes that only the others had are lost. Start it with `startReplica`. The old members can
 * then join only with empty directories.
 *
 * It first asks the other members, for up to 10 seconds. It cannot tell a lost member from a broken network: if a
 * majority still runs elsewhere, there are two clusters. After a crash, the node is recovered completely or not at all.
 *
 * @throws {NotFoundError} when the directory has no data of a cluster.
 * @throws {LockedError} when the node runs.
 * @throws {RefusedError} when a majority can go on, another member was recovered already, or the data needs `force`.
 * @throws {DamagedStateError} when the state is damaged, and the log cannot rebuild it. Restore a backup.
 */
export async function recoverReplica(options: RecoverOptions): Promise<Recovered> {
  checkOfflineOptions(options, { force: z.boolean().optional() })

  const { directory, machine, force = false } = options
  const { version = 1 } = machine
  const environment = toEnvironment(options)
  if (!(await hasStorage(environment))) throw noCluster(directory)

  const owned: Owned = []
  try {
    const lock = await lockForVersion(directory, version)
    owned.push(() => lock.release())
    const { peerId, ...network } = await openIdentity(environment, toNetwork(options))
    const storage = await openStorage(environment, { mayReplace: false })
    owned.push(() => storage.close())

    const { secrets } = newestMembership(storage)
    const loss = await assessLoss(storage, peerId, { ...network, secrets, electionTimeoutMs: 1000 })
    if (loss === undefined) throw noCluster(directory)
    if (loss.obstacle !== undefined) throw new RefusedError(`nothing was changed: ${explainObstacle(loss.obstacle)}`)

    const warnings = [...listDoubts(loss)]
    if (warnings.length > 0 && !force) {
      throw new RefusedError(`nothing was recovered: ${warnings.join('; ')}. Recover another member, or pass force`)
    }

    await recoverCluster(storage, { peerId, name: UNNAMED_PEER, timeMs: Date.now(), version })
    return { lost: loss.lost.map((member) => member.peerId), warnings }
  } finally {
    await stopAll(owned, silentLogger)
  }
}

async function checkEmpty(environment: KeyValueEnvironment): Promise<void> {
  const directory = environment.location

  // If the directory cannot be read, taking its lock says why.
  const names = await readdir(directory).catch(() => [])
  const other = (await hasStorage(environment)) ? 'it has a database' : names.find((name) => !LEFTOVERS.has(name))
  if (other !== undefined) {
    throw new InvalidRequestError(`nothing was changed: ${directory} is not empty (${other}); choose a new directory`)
  }
}

/** The key is written first, and the database appears with one rename. So no crash leaves a database without a key. */
async function createFounder(environment: KeyValueEnvironment, options: RestoreOptions): Promise<void> {
  const { machine, backup, signal } = options
  const prepared = parsePreparedSecret(options.secret)
  const { peerId } = await openIdentity(environment, toNetwork(options))

  // At its start, the node records its name and its addresses.
  const member = {
    peerId,
    storageId: randomUUID(),
    name: UNNAMED_PEER,
    addresses: [],
    supportedVersion: machine.version ?? 1,
  }
  const cluster = { member, secret: prepared.secret, invitations: [preparedInvitation(prepared)], timeMs: Date.now() }
  await restoreBackup(environment, { machine, cluster, backup, signal })
}

function toEnvironment({ directory, storage }: OfflineOptions): KeyValueEnvironment {
  return storage?.(directory) ?? new LevelEnvironment(directory)
}

function toNetwork(options: OfflineOptions): StartNetwork {
  const { libp2p } = options
  return libp2p === undefined ? { listen: [] } : { ...options, libp2p }
}

function* listDoubts({ isDiverged, isDamaged, isRebuilt, newer }: Loss): Generator<string> {
  if (isDiverged) yield 'the state of this node differed from that of other voters, so it may be wrong'
  if (isDamaged) yield 'the log of this node is damaged, so its last changes may be missing'
  if (isRebuilt) yield 'the state of this node was damaged, and is computed again from its log'
  if (newer.length > 0) yield `there are newer changes on ${listNames(newer)}`
}

function explainObstacle(obstacle: RecoveryObstacle): string {
  if (obstacle.kind === 'refused') {
    return `${nameOf(obstacle.member)} still runs, but gives this node no response. This directory may be a copy of a running node. If the cluster is really lost, stop its nodes, and try again`
  }
  if (obstacle.kind === 'recovered-elsewhere') {
    return `the cluster was recovered on ${nameOf(obstacle.member)} already; join it with an empty directory`
  }
  if (obstacle.kind === 'may-resume') {
    return `${listNames(obstacle.voters)} could go on as a second cluster; stop these nodes for good, and try again`
  }
  if (obstacle.voters.length === 0) return 'this node needs no other one; start it'
  return `the cluster is not lost, because it has a majority with ${listNames(obstacle.voters)}; start this node`
}

function listNames(members: readonly Member[]): string {
  return members.map(nameOf).join(' and ')
}

function noCluster(directory: string): NotFoundError {
  return new NotFoundError(`${directory} has no data of a cluster; recover another member, or restore a backup`)
}
