/**
 * Opens the databases of a peer.
 *
 * A sound log is always kept, whatever has happened to the state (`damaged-state.ts`).
 *
 * A database with a damaged log is not repaired. It is read-only until a leader can replace it (`allowReplacement`).
 * Then the peer moves it to another directory, and joins its cluster again with an empty database, which has a new
 * storage id.
 */
import {
  type Advise,
  CorruptError,
  DamagedStateError,
  DataLossError,
  diagnosedError,
  EMPTY_STATE_META,
  explain,
  NotFoundError,
  type StateMeta,
} from '@pinset/interface'
import { randomUUID } from 'node:crypto'

import { ClusterFile, type ClusterRecord } from './cluster-file.ts'
import { createStorage } from './create-storage.ts'
import { hasMarker, removeDamagedState, resetState } from './damaged-state.ts'
import { DatabaseMissingError, StorageFormatError } from './errors.ts'
import { FailStop } from './fail-stop.ts'
import type { KeyValueEnvironment, KeyValueStore, OpenOptions } from './key-value.ts'
import { type BootedLog, bootLog, type LogRoots, readRoots } from './log/log-boot.ts'
import {
  CREATING_DIRECTORY,
  DAMAGE_MARKER,
  databasePath,
  DIFFERENCE_MARKER,
  DIRECTORY,
  LOG_NAME,
  SET_ASIDE_DIRECTORY,
  stateName,
  stateNumberOf,
} from './names.ts'
import { PeerStorage } from './peer-storage.ts'
import { EMPTY } from './record/bytes.ts'
import { checkFormat } from './record/format.ts'
import { readStateMeta } from './state/state-database.ts'
import type { Storage } from './types.ts'

interface OpenStorageInit {
  /**
   * Makes the id of a new database that replaces a damaged one.
   *
   * @default randomUUID
   */
  readonly newStorageId?: () => string
  /**
   * False: open the present database even if the peer should replace it, for example to save its data.
   *
   * @default true
   */
  readonly mayReplace?: boolean
  /** Adds the program's advice to messages. */
  readonly advise?: Advise | undefined
}

interface OpenContext {
  readonly environment: KeyValueEnvironment
  readonly clusterFile: ClusterFile
  /** The peer is about to run, and may have other members. */
  readonly mayGetSnapshot: boolean
  readonly advise: Advise | undefined
}

interface OpenState {
  readonly number: number
  readonly store: KeyValueStore
  readonly meta: StateMeta
}

const MAY_HAVE_LOST = 'it may have lost data that this peer had confirmed'

/**
 * Opens the databases that `createStorage` has made. If the log is damaged, only the state can be read. New ones
 * replace them after `allowReplacement`, or if nothing can be read.
 *
 * @throws {NotFoundError} when there are none.
 * @throws {StorageFormatError} when another program or a newer version has made them.
 * @throws {CorruptError} when they are damaged, and this peer cannot get the data again.
 * @throws {DamagedStateError} when the state is damaged, and neither the log nor another peer can replace it.
 * @throws {LockedError} when another process uses them.
 */
export async function openStorage(environment: KeyValueEnvironment, init: OpenStorageInit = {}): Promise<Storage> {
  const clusterFile = await ClusterFile.read(environment)
  const file = clusterFile.record
  const mayGetSnapshot = init.mayReplace !== false && file?.addresses.length !== 0
  const context = { environment, clusterFile, mayGetSnapshot, advise: init.advise }
  const isThere = (await environment.list(DIRECTORY)) !== null

  if (file?.canRejoin === true && init.mayReplace !== false) {
    if (!isThere) return await replace(context, file, 'it is missing', init)
    return await openReplaceable(context, file, init)
  }

  if (!isThere) {
    const directory = environment.location
    throw diagnosedError(NotFoundError, `no peer in ${directory}`, { code: 'no-database', directory }, init.advise)
  }
  return await openOnlyCopy(context, init)
}

/** Whether this directory has databases, or has lost them. If not, `createStorage` comes first. */
export async function hasStorage(environment: KeyValueEnvironment): Promise<boolean> {
  return (await environment.list(DIRECTORY)) !== null || (await ClusterFile.read(environment)).record !== null
}

/** The other members can send the data again. But they may be damaged too, so readable data stays until one leads. */
async function openReplaceable(context: OpenContext, file: ClusterRecord, init: OpenStorageInit): Promise<Storage> {
  const { environment, clusterFile, advise } = context
  if (clusterFile.status === 'replaceable') return await replace(context, file, MAY_HAVE_LOST, init)

  const found = await tryOpen(context, file)
  if (typeof found !== 'string') return found

  const fact =
    `the database cannot be used: ${found}. This peer is read-only. ` +
    'It gets a new database as soon as the other peers have a leader'
  const failure = diagnosedError(DataLossError, fact, { code: 'log-damaged', directory: environment.location }, advise)
  return (await openReadOnly(context, failure, init)) ?? (await replace(context, file, found, init))
}

/** Nobody can send the data again, so damaged databases are never replaced. */
async function openOnlyCopy(context: OpenContext, init: OpenStorageInit): Promise<Storage> {
  try {
    return await openDatabases(context, null)
  } catch (cause) {
    if (!isDamage(cause)) throw cause

    const diagnosis = { code: 'only-copy-damaged', directory: context.environment.location } as const
    const onlyCopy = explain('No other peer has all of its data', diagnosis, context.advise)
    const failure = new DataLossError(`${cause.message}. This peer is read-only. ${onlyCopy}`, { cause, diagnosis })

    const storage = await openReadOnly(context, failure, init)
    if (storage === null) throw new CorruptError(`${cause.message}. ${onlyCopy}`, { cause, diagnosis })
    return storage
  }
}

/** The storage, or the reason why it must not be used. */
async function tryOpen(context: OpenContext, file: ClusterRecord): Promise<Storage | string> {
  if (context.clusterFile.status !== 'in-use') return MAY_HAVE_LOST
  try {
    const storage = await openDatabases(context, null)
    if (storage.identity.storageId === file.storageId) return storage
    await storage.close()
    return 'it is not the last database of this peer'
  } catch (err) {
    if (isDamage(err)) return err.message
    throw err
  }
}

/** Sets the present databases aside, and opens empty ones with a new storage id. */
async function replace(
  context: OpenContext,
  file: ClusterRecord,
  why: string,
  { newStorageId = randomUUID }: OpenStorageInit,
): Promise<Storage> {
  const { environment, clusterFile } = context
  const next = { ...file, storageId: newStorageId() }

  // After this, the old database is never used again, even after a crash.
  await clusterFile.write(next)

  if ((await environment.list(DIRECTORY)) !== null) {
    await environment.remove(SET_ASIDE_DIRECTORY)
    await environment.rename(DIRECTORY, SET_ASIDE_DIRECTORY)
  }

  await createStorage(environment, { storageId: next.storageId, cluster: null })
  return await openDatabases(context, why)
}

function isDamage(err: unknown): err is Error {
  return err instanceof CorruptError || err instanceof DatabaseMissingError
}

async function openDatabases(context: OpenContext, setAside: string | null): Promise<Storage> {
  const { environment, clusterFile } = context
  // The start reads the whole log, and LevelDB does not check what it reads. So check the data first.
  const logStore = await environment.open(databasePath(LOG_NAME), { create: false, checkData: true, batches: 'synced' })
  let state: OpenState | undefined
  try {
    await checkFormat(logStore, 'pinset-log', logStore.path)
    const roots = await readRoots(logStore)
    const { stateNumber } = roots.head

    // A damaged state is reset only after the log has proved sound. Until then, it may be the best copy.
    let stateDamage: string | undefined
    try {
      state = await openStateOfLog(environment, roots)
    } catch (err) {
      if (!isDamage(err)) throw err
      stateDamage = err.message
    }

    const meta = state?.meta ?? EMPTY_STATE_META
    const log = await bootLog(logStore, roots, meta)
    const needsSnapshot = meta.appliedIndex < roots.base.index
    if (needsSnapshot && !context.mayGetSnapshot) throw noStateError(context, stateDamage)

    if (state === undefined) {
      await resetState(environment, stateNumber)
      state = await openState(environment, stateNumber)
    }
    await removeLeftovers(environment, stateName(stateNumber))
    if (!needsSnapshot) await removeDamagedState(environment)

    const failStop = new FailStop(environment.location)
    const wasDiverged = await hasMarker(environment, {
      file: DIFFERENCE_MARKER,
      storageId: roots.identity.storageId,
      stateNumber,
    })
    return new PeerStorage({
      environment,
      clusterFile,
      setAside,
      stateDamage,
      wasDiverged,
      failStop,
      logStore,
      log,
      stateStore: state.store,
      meta,
    })
  } catch (err) {
    await Promise.allSettled([logStore.close(), state?.store.close()])
    throw err
  }
}

/** @throws {CorruptError} when the state is damaged, or the log does not reach back to it. An empty state is valid. */
async function openStateOfLog(
  environment: KeyValueEnvironment,
  { head, base, identity }: LogRoots,
): Promise<OpenState> {
  const marker = { file: DAMAGE_MARKER, storageId: identity.storageId, stateNumber: head.stateNumber }
  if (await hasMarker(environment, marker)) {
    throw new CorruptError('the last run of this peer has found damage in its state')
  }

  const state = await openState(environment, head.stateNumber, { batches: 'replayable' })
  const { store, meta } = state
  if (meta.appliedIndex === 0 || meta.appliedIndex >= base.index) return state

  await store.close()
  throw new CorruptError(
    `the state in ${store.path} is at index ${meta.appliedIndex}, but the log begins after index ${base.index}: writes to the state are lost`,
  )
}

/** Only a state whose log can repeat the dropped writes may be opened as `replayable`. */
async function openState(
  environment: KeyValueEnvironment,
  number: number,
  options: Pick<OpenOptions, 'batches'> = {},
): Promise<OpenState> {
  const store = await environment.open(databasePath(stateName(number)), { ...options, create: false })
  try {
    // Damage in the first batch leaves no record at all, not even the format.
    const first = await Array.fromAsync(store.range({ limit: 1 }))
    if (first.length === 0) throw new CorruptError(`${store.path} has lost all of its records`)

    return { number, store, meta: await readStateMeta(store) }
  } catch (err) {
    await store.close().catch(() => {})
    throw err
  }
}

/** The log is compacted, and no leader can send a snapshot. */
function noStateError({ environment, advise }: OpenContext, damage = 'this peer has lost its state'): Error {
  const fact = `${damage}. The log does not reach back far enough to compute the state again`
  return diagnosedError(DamagedStateError, fact, { code: 'state-damaged', directory: environment.location }, advise)
}

/** Deletes what a crash has left. Call this only after log and state were checked. */
async function removeLeftovers(environment: KeyValueEnvironment, current: string): Promise<void> {
  for (const name of (await environment.list(DIRECTORY)) ?? []) {
    if (stateNumberOf(name) !== null && name !== current) await environment.remove(databasePath(name))
  }
  await environment.remove(CREATING_DIRECTORY)
}

/** Opens the newest state that is not damaged. Every write fails with `failure`. Null: all states are damaged. */
async function openReadOnly(
  { environment, clusterFile }: OpenContext,
  failure: DataLossError,
  { mayReplace = true, newStorageId = randomUUID }: OpenStorageInit,
): Promise<Storage | null> {
  const file = clusterFile.record
  if (file === null) return null

  const newest = await openNewestState(environment)
  if (newest === null) return null

  const { number, store, meta } = newest
  // This empty state only takes the place of a damaged one, so it must not be shown.
  if (meta.appliedIndex === 0) {
    await store.close()
    return null
  }

  const failStop = new FailStop(environment.location)
  failStop.fail(failure)
  // Whoever goes on with this state has lost confirmed entries, so this must be another database.
  const log = logOfState(mayReplace ? file : { ...file, storageId: newStorageId() }, number, meta)
  // The log is never read, so any open database can take its place.
  return new PeerStorage({
    environment,
    clusterFile,
    setAside: null,
    failStop,
    logStore: store,
    log,
    stateStore: store,
    meta,
  })
}

/** Compares applied indexes. The state with the highest number may be an old snapshot that this peer has never used. */
async function openNewestState(environment: KeyValueEnvironment): Promise<OpenState | null> {
  const names = (await environment.list(DIRECTORY)) ?? []
  const states: OpenState[] = []
  try {
    for (const number of names.flatMap((name) => stateNumberOf(name) ?? [])) {
      const state = await tryOpenState(environment, number)
      if (state !== null) states.push(state)
    }

    states.sort((a, b) => a.meta.appliedIndex - b.meta.appliedIndex)
    return states.pop() ?? null // Only this state stays open.
  } finally {
    for (const unused of states) await unused.store.close()
  }
}

/** Null: the state is damaged or incomplete. */
async function tryOpenState(environment: KeyValueEnvironment, number: number): Promise<OpenState | null> {
  try {
    return await openState(environment, number)
  } catch (err) {
    // An I/O error says nothing about the data.
    if (!isDamage(err) && !(err instanceof StorageFormatError)) throw err
    return null
  }
}

/** An empty log that begins after the state. */
function logOfState(file: ClusterRecord, stateNumber: number, meta: StateMeta): BootedLog {
  const { appliedIndex: index, appliedTerm: term, membership, membershipIndex } = meta
  const base = { index, term, membership, membershipIndex }
  const hardState = { term, vote: null }
  const { storageId, clusterId, epoch } = file
  const checksums = { lastChecksum: 0, baseChecksum: 0, identityChecksum: 0 }
  const head = { seq: 1, hardState, lastIndex: index, commitIndex: index, stateNumber, serialFloor: 1, ...checksums }
  return {
    state: { head, base, identity: { storageId, clusterId, epoch, admission: EMPTY }, lastTerm: term },
    boot: { hardState, base, termRuns: [], lastIndex: index, memberships: [], commitIndex: index },
    lowestStored: index + 1,
  }
}
