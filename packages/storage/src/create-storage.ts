/** Creates the databases of a peer. */
import { EMPTY_STATE_META, InvalidRequestError, type StateMeta, type StateReceiver } from '@pinset/interface'
import { type Entry, invariant } from '@pinset/raft'

import type { KeyValueEnvironment, BatchOperation } from './key-value.ts'
import {
  BASE_KEY,
  EMPTY_BASE,
  HEAD_KEY,
  IDENTITY_KEY,
  encodeBase,
  encodeEntry,
  encodeHead,
  encodeIdentity,
} from './log/log-records.ts'
import type { LogHead, LogState } from './log/log-records.ts'
import { CREATING_DIRECTORY, DIRECTORY, LOG_NAME, databasePath, stateName } from './names.ts'
import { EMPTY } from './record/bytes.ts'
import { formatOperation } from './record/format.ts'
import { ReceivedState } from './state/state-receiver.ts'
import { metaToPut } from './state/state-records.ts'
import type { StorageInit } from './types.ts'

const FIRST_STATE = 1

type WriteRows = (state: Pick<StateReceiver, 'write'>) => Promise<StateMeta>

/**
 * Creates the databases of a peer. They are created in a temporary directory, which is then renamed. So after a crash,
 * there are all or none.
 *
 * @example
 *   const environment = new LevelEnvironment(directory)
 *   await createStorage(environment, { storageId: randomUUID(), cluster: null }) // only once
 *   const storage = await openStorage(environment)
 *
 * @throws {InvalidRequestError} when the peer already has databases. They were not changed.
 */
export async function createStorage(environment: KeyValueEnvironment, init: StorageInit): Promise<void> {
  checkInit(init)
  if ((await environment.list(DIRECTORY)) !== null) {
    throw new InvalidRequestError(
      `there is already a peer in ${environment.location}. Start this peer, or choose another data directory`,
    )
  }

  await environment.remove(CREATING_DIRECTORY)
  await fill(environment, databasePath(stateName(FIRST_STATE), CREATING_DIRECTORY), emptyState())
  await fill(environment, databasePath(LOG_NAME, CREATING_DIRECTORY), logOperations(init))
  await environment.rename(CREATING_DIRECTORY, DIRECTORY)
}

/**
 * Creates databases with a given state, and an empty log after it. After a failure or a crash, there are none.
 *
 * @param writeRows - writes all rows, and returns the meta data of the state.
 */
export async function restoreStorage(
  environment: KeyValueEnvironment,
  ids: { readonly storageId: string; readonly clusterId: string; readonly epoch: number },
  writeRows: WriteRows,
): Promise<void> {
  await environment.remove(CREATING_DIRECTORY)
  try {
    const meta = await fillState(environment, databasePath(stateName(FIRST_STATE), CREATING_DIRECTORY), writeRows)

    const { appliedIndex: index, appliedTerm: term, membership, membershipIndex } = meta
    const roots = { identity: { ...ids, admission: EMPTY }, base: { index, term, membership, membershipIndex } }
    const head = { hardState: { term, vote: null }, commitIndex: index, stateNumber: FIRST_STATE }
    await fill(environment, databasePath(LOG_NAME, CREATING_DIRECTORY), newLog({ ...roots, ...head, entry: null }))

    await environment.rename(CREATING_DIRECTORY, DIRECTORY)
  } catch (err) {
    await environment.remove(CREATING_DIRECTORY).catch(() => {})
    throw err
  }
}

async function fillState(environment: KeyValueEnvironment, path: string, writeRows: WriteRows): Promise<StateMeta> {
  const store = await environment.open(path, { create: true })
  try {
    await store.batch([formatOperation('pinset-state')], { sync: false })
    const state = new ReceivedState(FIRST_STATE, store, () => environment.remove(path))
    const meta = await writeRows(state)
    await state.finish(meta)
    return meta
  } finally {
    await store.close()
  }
}

function checkInit(init: StorageInit): void {
  invariant(init.storageId !== '', 'a storage id must not be empty')
  if (init.cluster === null) return

  const { clusterId, epoch, entry } = init.cluster
  invariant(
    clusterId !== '' && Number.isSafeInteger(epoch) && epoch >= 1,
    () => `a cluster must have an id, and an epoch of at least 1: ${epoch}`,
  )
  invariant(
    entry.index === 1 && entry.term === 1 && entry.kind === 'membership',
    () =>
      `the first entry of a cluster must be a membership in term 1, not ${entry.kind} ${entry.index} in term ${entry.term}`,
  )
}

function logOperations({ storageId, cluster }: StorageInit): readonly BatchOperation[] {
  const { clusterId = null, epoch = 0, entry = null } = cluster ?? {}
  return newLog({
    identity: { storageId, clusterId, epoch, admission: EMPTY },
    base: EMPTY_BASE,
    entry,
    hardState: { term: entry?.term ?? 0, vote: null },
    commitIndex: 0,
    stateNumber: FIRST_STATE,
  })
}

/** All records of a state before the first entry. */
export function emptyState(): BatchOperation[] {
  return [formatOperation('pinset-state'), metaToPut(EMPTY_STATE_META)]
}

/** All records of a new log. `entry` is its only entry: the one after `base`. */
export function newLog({
  identity,
  base,
  entry,
  ...head
}: Pick<LogState, 'identity' | 'base'> &
  Pick<LogHead, 'hardState' | 'commitIndex' | 'stateNumber'> & { readonly entry: Entry | null }): BatchOperation[] {
  const baseRecord = encodeBase(base)
  const identityRecord = encodeIdentity(identity)
  const first = entry === null ? null : encodeEntry(entry, 1, 0)

  // The head has the checksums of the other records, so that a start notices if one of them is old.
  const headRecord = encodeHead({
    ...head,
    seq: 1,
    lastIndex: entry?.index ?? base.index,
    lastChecksum: first?.checksum ?? 0,
    serialFloor: 1,
    baseChecksum: baseRecord.checksum,
    identityChecksum: identityRecord.checksum,
  })

  return [
    formatOperation('pinset-log'),
    { kind: 'put', key: BASE_KEY, value: baseRecord.value },
    { kind: 'put', key: IDENTITY_KEY, value: identityRecord.value },
    ...(first === null ? [] : [{ kind: 'put', key: first.key, value: first.value } as const]),
    { kind: 'put', key: HEAD_KEY, value: headRecord },
  ]
}

/** Creates a database with this content. */
export async function fill(
  environment: KeyValueEnvironment,
  path: string,
  operations: readonly BatchOperation[],
): Promise<void> {
  const store = await environment.open(path, { create: true })
  try {
    await store.batch(operations, { sync: true })
  } finally {
    await store.close()
  }
}
