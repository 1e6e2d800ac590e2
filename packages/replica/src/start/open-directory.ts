/** Opens what a replica keeps in its directory. The caller has locked the directory. */
import type { Advise, Logger } from '@pinset/interface'
import { repeat } from '@pinset/resources'
import { openStorage, StateFile, type Storage } from '@pinset/storage'
import type { AddressBook } from '@pinset/transport'
import { randomInt } from 'node:crypto'
import { join } from 'node:path'

import type { Clock, ReplicaComponents } from '../ports.ts'
import { saveOutvoted } from '../recovery/save.ts'
import { finishRecovery } from '../recovery/skip-revisions.ts'
import { versionOfMembership } from '../recovery/stored-log.ts'
import type { StateMachine } from '../state-machine.ts'
import { openAddressBook } from './address-book.ts'
import { openDirectoryVersion } from './directory-version.ts'
import { type DirectoryComponents, updateIndexes } from './indexes.ts'
import { recordMachine } from './known-machine.ts'
import { startSteadyClock } from './steady-clock.ts'
import type { Owned } from './stop-all.ts'

const CHECK_PAUSE_MS = 60_000
/** Each check reads the new files. The first check, and then one check per day, reads all files. */
const CHECKS_PER_DAY = 24 * 60

export const clock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  setTimer: (delayMs, callback) => {
    const timer = setTimeout(callback, delayMs)
    return () => clearTimeout(timer)
  },
}

/** What a replica and its transport get from their directory and their computer. */
export interface OpenedDirectory {
  readonly storage: Storage
  readonly requireVersion: ReplicaComponents['requireVersion']
  readonly clock: Clock
  readonly steadyMs: () => number
  readonly random: () => number
  readonly addressBook: AddressBook
  /** Writes into the folder `backups`. */
  readonly saveOutvoted: NonNullable<ReplicaComponents['saveOutvoted']>
}

interface OpenComponents extends DirectoryComponents {
  readonly machine: StateMachine<unknown, unknown>
  readonly advise?: Advise | undefined
}

/** @param owned - gets each opened part. The caller stops them, also if a later part fails. */
export async function openDirectory(
  { environment, logger, machine, advise }: OpenComponents,
  owned: Owned,
): Promise<OpenedDirectory> {
  let storage = await openStorage(environment, { advise })
  owned.push(() => storage.close())
  await recordMachine({ environment, logger, machine }, storage.identity)

  // This release may just have created the cluster.
  const requireVersion = await openDirectoryVersion(environment.location, machine.version ?? 1)
  await requireVersion(Math.max(storage.state.meta.operationVersion, versionOfMembership(storage)))

  if (storage.setAside !== null) {
    logger.error(
      'This peer does not use its former database any more. It joins its cluster again with a new one, and gets all data from there',
      { reason: storage.setAside, formerDatabase: join(environment.location, 'consensus.set-aside') },
    )
  }
  if (storage.stateDamage !== undefined) {
    logger.error('The state of this peer was damaged. The peer keeps its log, and rebuilds the state; check the disk', {
      reason: storage.stateDamage,
    })
  }
  if (await finishRecovery(storage, machine)) {
    await storage.close()
    storage = await openStorage(environment, { advise })
  }
  await updateIndexes({ environment, logger, machine }, storage.state)
  owned.push(startDiskCheck(storage, logger))
  const time = {
    file: new StateFile({ environment, logger }, 'clock.json'),
    knownMs: storage.state.meta.committedTimeMs,
    appliedIndex: () => storage.state.meta.appliedIndex,
  }
  const steadyClock = await startSteadyClock(clock, time)
  owned.push(steadyClock.stop)
  const addressBook = await openAddressBook(new StateFile({ environment, logger }, 'addresses.json'))
  owned.push(() => addressBook.close())

  const folder = join(environment.location, 'backups')
  return {
    storage,
    requireVersion,
    clock,
    steadyMs: steadyClock.nowMs,
    random: () => randomInt(2 ** 48 - 1) / 2 ** 48,
    addressBook,
    saveOutvoted: (snapshot, options) =>
      saveOutvoted({ folder, clusterId: storage.identity.clusterId, logger }, snapshot, options),
  }
}

/** Compares the files of the database with their checksums, because LevelDB does not check them. */
function startDiskCheck(storage: Storage, logger: Logger): () => Promise<void> {
  let checks = 0
  return repeat(clock, CHECK_PAUSE_MS, async (signal) => {
    await storage
      .check({ all: ++checks % CHECKS_PER_DAY === 0, signal })
      .catch((err: unknown) => logger.debug('Cannot check the files of the database', { err }))
  })
}
