/** Runs the peer of a data directory: takes the lock, starts the parts and the HTTP API, and writes `run.json`. */
import { describeUnusedSettings, type Environment, settingVariables, unknownVariables } from '@pinset/config'
import type { Admit } from '@pinset/consensus'
import { OPERATION_VERSION } from '@pinset/consensus/internal'
import { advise } from '@pinset/endpoints'
import { type Cluster, DataLossError, type LeaderTask, type Logger, type PeerId } from '@pinset/interface'
import { IpfsNodeProcess } from '@pinset/ipfs-node'
import {
  type BootstrapOptions,
  foundIfEmpty,
  lockForVersion,
  type Owned,
  parseBootstrap,
  retryAfterDamage,
  stopAll,
} from '@pinset/replica/internal'
import { type DirectoryLock, LevelEnvironment } from '@pinset/storage'
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'

import { writeSignInFile } from './auth/sign-in-file.ts'
import type { CoreStartOptions } from './create-core.ts'
import { createPeer, type Peer } from './create-peer.ts'
import { describeFounder, initPeer } from './offline/init-peer.ts'
import type { PeerOptions } from './peer-options.ts'
import { checkIdentity, readConfig } from './repo/config.ts'
import { dataDirectory, explainUnwritable, writeFileAtomic } from './repo/data-directory.ts'
import { REOPEN_PAUSE_MS, watchLock } from './repo/disk-check.ts'
import { readIdentity } from './repo/keys.ts'
import { RestartPauses } from './restart-pauses.ts'
import { type ApiUrls, startApis, startWaitingApi } from './start-apis.ts'

/** After this many failed restarts in a row, the peer ends. */
const MAX_RESTARTS = 12

/** The options of `startPeer`. */
export interface StartPeerOptions {
  /** A data directory that `initPeer` or `pinset init` has created. With `bootstrap`, it may be missing or empty. */
  readonly directory: string
  /**
   * Creates the peer if it is missing. A peer without data then joins the cluster of the listed peers, or forms a new
   * cluster with them if all of them are empty. A peer with data starts as usual.
   */
  readonly bootstrap?: BootstrapOptions | undefined
  /**
   * Your own rule for pins. It runs on the leader, so give the same rule to every peer.
   *
   * @default accepts every pin
   */
  readonly admit?: Admit | undefined
  readonly logger: Logger
  /**
   * Environment variables such as `PINSET_API_LISTEN`. They count more than `config.json`.
   *
   * @default none
   */
  readonly env?: Environment
  /**
   * Called when the start may take any time: the peer opens a large database, or it has lost its state. In the second
   * case it runs and votes, but its start ends only after a leader's snapshot.
   */
  readonly onWaiting?: (() => Promise<void>) | undefined
  /** Aborts the start. */
  readonly signal?: AbortSignal
}

/** A peer in this process. Call `stop()` before the process ends. */
export interface RunningPeer {
  readonly peerId: PeerId
  /** Read this property for each call. It is a new object after the peer has restarted by itself. */
  readonly cluster: Cluster
  /** The URL of the HTTP API. */
  readonly api: string
  /** The multiaddrs on which this peer listens for other peers. */
  readonly addresses: readonly string[]
  /** Rejects if the peer fails to restart by itself, or has stopped because its directory is gone. Never resolves. */
  readonly failed: Promise<never>
  /**
   * Runs this function whenever this peer leads, so on one machine of the cluster only. For a moment, two machines may
   * run it; `term` is then higher on the new leader. The function must end when its signal is aborted, because `stop()`
   * waits for it. It does not run while a restored cluster is on hold.
   */
  whileLeading(leaderTask: LeaderTask): void
  /** Stops the APIs, consensus and the IPFS node, and unlocks the directory. Idempotent. */
  stop(): Promise<void>
}

/** The content of `run.json` while a peer runs. */
export interface RunFile extends ApiUrls {
  readonly pid: number
  readonly peerId: PeerId
  readonly addresses: readonly string[]
  /** The settings that come from environment variables. */
  readonly environment: Environment
}

/**
 * Starts the peer. Resolves when its API responds and `run.json` is written. Does not wait for a leader, because a peer
 * without quorum can serve reads. Only a peer that has lost its state waits for the snapshot of a leader.
 *
 * If the database of the peer must not be used any more, all parts stop and start again with a new database. After a
 * failed write, they start again with the same database when the disk accepts writes. The API does not respond during
 * this time.
 *
 * @example
 *   const peer = await startPeer({ directory: './my-peer', logger: console })
 *   await peer.cluster.ready()
 *   await peer.cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid })
 *   await peer.stop()
 *
 * @throws {UpgradeRequiredError} when the directory has data of a newer version. Nothing was changed.
 * @throws {LockedError} when another process runs this peer.
 * @throws {InvalidRequestError} when the directory contains no peer, or its files are wrong.
 */
export async function startPeer(options: StartPeerOptions): Promise<RunningPeer> {
  return await startPeerWith(
    { createIpfsNode: (components, settings) => new IpfsNodeProcess(components, settings) },
    options,
  )
}

/** As `startPeer`, but the caller decides where the built-in IPFS node runs, and may add features. */
export async function startPeerWith(
  { createIpfsNode, extraFeatures }: Pick<PeerOptions, 'createIpfsNode' | 'extraFeatures'>,
  options: StartPeerOptions,
): Promise<RunningPeer> {
  const directory = dataDirectory(options.directory)
  const { logger, admit, onWaiting, env = {} } = options
  const owned: Owned = []
  try {
    const bootstrap = options.bootstrap && parseBootstrap(options.bootstrap)
    if (options.bootstrap !== undefined) {
      await initPeer({ directory: directory.path, env, ifMissing: true, mode: { kind: 'list', ...options.bootstrap } })
    }

    const { file, config } = await readConfig(directory, env)
    for (const problem of [...unknownVariables(env), ...describeUnusedSettings(file, env)]) logger.warn(problem)

    const lock = await lockForVersion(directory.path, OPERATION_VERSION, advise)
    owned.push(() => lock.release())
    // After a crash, the old file may have the id of this process, and a port that another program has taken.
    await rm(directory.run, { force: true })

    const identity = await readIdentity(directory)
    checkIdentity(identity.peerId, file, directory)
    const init = {
      directory,
      config,
      identity,
      logger,
      createIpfsNode,
      extraFeatures,
      admit,
      bootstrap,
      onWaiting,
      environment: settingVariables(env),
    }
    return await supervise({ ...init, lock }, owned, options.signal)
  } catch (error) {
    await stopAll(owned, logger)
    throw explainUnwritable(directory.path, error)
  }
}

type PartsInit = PeerOptions & Pick<RunFile, 'environment'> & Pick<StartPeerOptions, 'onWaiting'>

interface Parts {
  readonly peer: Peer
  readonly api: string
  readonly owned: Owned
}

/**
 * Starts the parts, and starts them again whenever the peer asks for it.
 *
 * @param owned - what `stop` releases after the parts.
 */
async function supervise(
  init: PartsInit & { readonly lock: DirectoryLock },
  owned: Owned,
  signal: AbortSignal | undefined,
): Promise<RunningPeer> {
  const { directory, config, identity, logger, bootstrap } = init
  let parts = await retryAfterDamage(() => startParts(init, signal))

  const leaderTasks: LeaderTask[] = []
  const stopping = new AbortController()
  const stopped = once(stopping.signal, 'abort')

  const keepRunning = async (): Promise<void> => {
    let hasNewDatabase = false
    const pauses = new RestartPauses()
    for (;;) {
      const reason = await Promise.race([parts.peer.ended, stopped])
      if (reason === 'is-writable' || reason === 'state-damaged') await pauses.wait(logger, stopping.signal)
      if (stopping.signal.aborted) return

      if (reason === 'is-writable') {
        logger.info('The disk accepts writes again, so this peer takes part again')
      } else if (reason === 'damaged' && hasNewDatabase) {
        // The disk may damage every new database, so this peer creates only one.
        logger.error('The new database of this peer is damaged, too. Check the disk, and start the peer again')
        return
      }
      hasNewDatabase ||= reason === 'damaged'

      await stopAll(parts.owned, logger)
      if (reason === 'founds' && bootstrap !== undefined) {
        const founder = describeFounder(identity.peerId, config)
        const isFounded = await foundIfEmpty(new LevelEnvironment(directory.path), founder, bootstrap, advise)
        if (isFounded) logger.info('All listed peers were empty, so this peer has created a new cluster')
      }

      parts = await restartParts(init, stopping.signal)
      for (const leaderTask of leaderTasks) parts.peer.whileLeading(leaderTask)
    }
  }

  const restarted = keepRunning()
  const stopParts = async (): Promise<void> => {
    stopping.abort()
    await restarted.catch(() => {})
    await stopAll([...owned, ...parts.owned], logger)
  }
  let stoppingAll: Promise<void> | undefined
  const stop = (): Promise<void> => {
    stoppingAll ??= stopParts()
    return stoppingAll
  }

  // Without its lock, this peer could restart in the directory of another peer.
  const lost = Promise.withResolvers<void>()
  const lockWatch = watchLock(init.lock, { report: lost.resolve, logger })
  owned.push(() => lockWatch.stop())
  const stoppedWithoutDirectory = lost.promise.then(async () => {
    await stop()
    throw new DataLossError(
      `${directory.path} or its lock file was deleted, moved or replaced, so the peer has stopped. Check that its disk is mounted, and start the peer again. If its data is gone, join the cluster as a new peer`,
    )
  })

  const failed = Promise.race([restarted.then(() => new Promise<never>(() => {})), stoppedWithoutDirectory])
  failed.catch(() => {}) // Avoid an unhandled rejection if no caller uses `failed`.

  return {
    peerId: identity.peerId,
    get cluster() {
      return parts.peer.cluster
    },
    api: parts.api,
    addresses: parts.peer.addresses,
    failed,
    whileLeading(leaderTask) {
      leaderTasks.push(leaderTask)
      parts.peer.whileLeading(leaderTask)
    },
    stop,
  }
}

/** A disk that has just failed may fail again while the databases are opened. */
async function restartParts(init: PartsInit, signal: AbortSignal): Promise<Parts> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await startParts(init, signal)
    } catch (err) {
      if (signal.aborted || attempt === MAX_RESTARTS) throw err
      init.logger.warn('This peer could not start again. It tries again in a few seconds; check its disk', { err })
      await sleep(REOPEN_PAUSE_MS, undefined, { signal })
    }
  }
}

/** The parts that run while the directory is locked. */
async function startParts(init: PartsInit, signal: AbortSignal | undefined): Promise<Parts> {
  const { directory, identity, logger, environment } = init
  const owned: Owned = []
  const untilState: Owned = []
  const writeRunFile = async (urls: ApiUrls, addresses: readonly string[], owner: Owned): Promise<void> => {
    const run: RunFile = { pid: process.pid, peerId: identity.peerId, ...urls, addresses, environment }
    await writeFileAtomic(directory.run, `${JSON.stringify(run, null, 2)}\n`)
    owner.push(() => rm(directory.run, { force: true }))
  }
  const onWaiting: CoreStartOptions['onWaiting'] = async (wait, addresses) => {
    await stopAll(untilState.splice(0), logger)
    const api = await startWaitingApi(wait, { directory, config: init.config, logger, owned: untilState })
    await writeRunFile({ api }, addresses, untilState)
    await init.onWaiting?.()
  }

  try {
    signal?.throwIfAborted()
    const peer = await createPeer(init, owned, { signal, onWaiting })
    await stopAll(untilState.splice(0), logger)
    signal?.throwIfAborted()

    const { api, local } = await startApis({ directory, config: init.config, logger, peer, owned })
    await writeSignInFile(directory, local.api, peer.pageToken)
    owned.push(() => rm(directory.signIn, { force: true }))
    await writeRunFile(local, peer.addresses, owned)
    signal?.throwIfAborted()
    return { peer, api, owned }
  } catch (error) {
    await stopAll([...owned, ...untilState], logger)
    throw error
  }
}
