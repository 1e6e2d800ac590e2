/**
 * The leader's part of a rollback (docs/decisions/history.md). It sends a backup file through the log in pieces, checks
 * the file, and proposes the switch. Raft sees only ordinary entries, and only the switch changes the program's tables.
 *
 * All steps belong to one term, and no step is sent twice. So they need no request ids.
 */
import {
  CommitOutcomeUnknownError,
  InvalidRequestError,
  messageOf,
  NoLeaderError,
  RefusedError,
  type Written,
} from '@pinset/interface'
import type { EntryId } from '@pinset/raft'

import { batch, type RollbackStep } from '../codec/entry-codec.ts'
import type { MemberClocks } from '../membership/member-clocks.ts'
import { checkMembersKnow } from '../membership/quorum.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import { checkBackup } from '../recovery/restore.ts'
import { type BackupSource, checkSignature } from '../snapshot/backup-file.ts'
import { type BackupBytes, ByteReader } from '../snapshot/byte-reader.ts'
import { readStagedBackup, STAGED_COUNT } from '../state/staged-backup.ts'

/** One call of `run`. */
interface Attempt {
  readonly term: number
  readonly signal: AbortSignal
}

export class Rollbacks {
  readonly #runtime: RaftRuntime
  readonly #clocks: MemberClocks
  readonly #stopping: AbortSignal
  #isRunning = false
  #isCleaning = false

  constructor(runtime: RaftRuntime, clocks: MemberClocks, stopping: AbortSignal) {
    this.#runtime = runtime
    this.#clocks = clocks
    this.#stopping = stopping
  }

  /** See `ClusterNode.rollback`. */
  async run(backup: BackupBytes, callerSignal?: AbortSignal): Promise<Written> {
    const signal = AbortSignal.any(callerSignal ? [callerSignal, this.#stopping] : [this.#stopping])
    using file = new ByteReader(backup, signal)

    // Read before any other wait. A file stream that fails without a reader would end the process.
    await file.hasMore()

    const attempt = { term: this.#runtime.term, signal }
    this.#checkLeading(attempt)
    if (this.#isRunning) throw new RefusedError('nothing was changed: another rollback is running; wait for its end')

    this.#isRunning = true
    try {
      await this.#discardAll(attempt)
      await this.#stage(file, attempt)
      const source = await this.#checkStaged(attempt)
      this.#checkFitsCluster(source)

      const id = await this.#propose({ kind: 'switch', term: attempt.term }, attempt, source.meta.operationVersion)
      await this.#confirmSwitch(id, callerSignal)
      return { revision: id.index }
    } finally {
      this.#isRunning = false
    }
  }

  /** Deletes some pieces of a rollback that has failed here or on a former leader. Call this at each heartbeat. */
  cleanUp(): void {
    const { isLeader, term, logger } = this.#runtime
    const isBusy = this.#isRunning || this.#isCleaning
    if (!isLeader || isBusy || !this.#hasPieces()) return

    this.#isCleaning = true
    void this.#commit({ kind: 'discard' }, { term, signal: this.#stopping })
      .catch((err: unknown) => logger.debug('The pieces of a failed rollback are deleted later', { err }))
      .finally(() => {
        this.#isCleaning = false
      })
  }

  /** The first step is always needed: the log may have pieces that this peer has not applied yet. */
  async #discardAll(attempt: Attempt): Promise<void> {
    do {
      await this.#commit({ kind: 'discard' }, attempt)
    } while (this.#hasPieces())
  }

  /** One piece at a time, so that other writes go on, and the memory holds only this piece. */
  async #stage(file: ByteReader, attempt: Attempt): Promise<void> {
    const { maxRollbackBytes } = this.#runtime.limits
    let bytes = 0

    for await (const piece of file.pieces()) {
      if (bytes === 0) checkSignature(piece)
      bytes += piece.length
      if (bytes > maxRollbackBytes) {
        throw new InvalidRequestError(
          `nothing was changed: the backup has more than ${maxRollbackBytes} bytes; raise the limit maxRollbackBytes`,
        )
      }

      await this.#commit({ kind: 'stage', piece }, attempt)
    }
  }

  /** A switch to an unreadable backup would halt every member. So the leader first reads the same rows as they will. */
  async #checkStaged(attempt: Attempt): Promise<BackupSource> {
    const { applier, machine } = this.#runtime
    await using snapshot = await applier.openSnapshot()

    // Another leader deletes the pieces, and a good backup would then look damaged.
    this.#checkLeading(attempt)
    return await checkBackup(readStagedBackup(snapshot), machine, { signal: attempt.signal })
  }

  #checkFitsCluster({ meta: backup, clusterId }: BackupSource): void {
    const { appliedIndex, peerset, storage } = this.#runtime
    if (clusterId !== storage.identity.clusterId) {
      const source = clusterId === null ? 'names no cluster' : `belongs to the cluster ${clusterId}`
      throw new InvalidRequestError(
        `nothing was changed: the backup ${source}; use a backup of the cluster ${storage.identity.clusterId}, or restore this backup as a new cluster`,
      )
    }
    checkMembersKnow(peerset.newest.membership.members, backup.operationVersion)

    // Rows may contain revisions, for example for conditional writes. These must not be in the future.
    if (backup.appliedIndex > appliedIndex) {
      throw new InvalidRequestError(
        `nothing was changed: the backup has the revision ${backup.appliedIndex}, but this cluster has reached only ${appliedIndex}; restore it as a new cluster`,
      )
    }
  }

  /** Resolves when this peer has applied a step before the switch. */
  async #commit(step: RollbackStep, attempt: Attempt): Promise<void> {
    const runtime = this.#runtime
    const { index } = await this.#propose(step, attempt)

    const hasEnded = (): boolean => runtime.appliedIndex >= index || !this.#isLeading(attempt)
    if (!(await this.#waitFor(hasEnded, attempt.signal))) throw notDone(runtime.describeQuorum())

    // A leader never replaces its own entries. So the applied entry is this step.
    this.#checkLeading(attempt)
  }

  /** Resolves when the step is in the log. After an error, it certainly is not. */
  async #propose(rollback: RollbackStep, attempt: Attempt, neededVersion = 1): Promise<EntryId> {
    const { driver, usedVersion } = this.#runtime
    this.#checkLeading(attempt)

    const version = Math.max(usedVersion, neededVersion)
    const data = batch.encode({ version, timeMs: this.#clocks.nowMs(), groups: [], rollback }).slice()
    return await new Promise((resolve, reject) => {
      driver.propose(data, { done: resolve, dropped: ({ detail }) => reject(notDone(detail)) })
    })
  }

  /** The next leader may commit the switch too. So only the applied log tells the result. */
  async #confirmSwitch(id: EntryId, signal: AbortSignal | undefined): Promise<void> {
    let isCommitted: boolean
    try {
      await this.#waitForDecision(id, signal)
      isCommitted = await this.#isApplied(id)
    } catch (cause) {
      signal?.throwIfAborted()
      throw new CommitOutcomeUnknownError(
        `the rollback may have taken effect (${messageOf(cause)}); read the state to find out`,
        { cause },
      )
    }

    if (!isCommitted) throw notDone('the leader has changed')
  }

  async #waitForDecision({ index, term }: EntryId, signal: AbortSignal | undefined): Promise<void> {
    const runtime = this.#runtime
    // Terms never decrease in a log. So an entry of a later term also decides, whatever its index.
    const isDecided = (): boolean => runtime.appliedIndex >= index || runtime.meta.appliedTerm > term

    // The time limit is for the commit only. Building a large state may take much longer.
    while (!(await this.#waitFor(isDecided, signal))) {
      if (runtime.status().commitIndex < index) throw new Error(runtime.describeQuorum())
    }
  }

  async #isApplied({ index, term }: EntryId): Promise<boolean> {
    const { appliedIndex, appliedTerm } = this.#runtime.meta
    if (appliedIndex < index) return false
    if (appliedTerm === term) return true

    const [entry] = await this.#runtime.readApplied(index, 0)
    if (entry === undefined) throw new Error('this peer no longer has that part of the log')
    return entry.term === term
  }

  /** Resolves false after `leaderWaitMs`. */
  async #waitFor(isMet: () => boolean, signal: AbortSignal | undefined): Promise<boolean> {
    const { clock, conditions, limits } = this.#runtime
    return await conditions.until(isMet, { deadlineMs: clock.nowMs() + limits.leaderWaitMs, signal })
  }

  #hasPieces(): boolean {
    return this.#runtime.applier.state.all(STAGED_COUNT).size > 0
  }

  #isLeading({ term }: Attempt): boolean {
    return this.#runtime.isLeader && this.#runtime.term === term
  }

  #checkLeading(attempt: Attempt): void {
    attempt.signal.throwIfAborted()
    if (this.#isLeading(attempt)) return

    const { leader } = this.#runtime
    throw notDone(leader === null ? 'this peer knows no leader' : `${leader} leads now`)
  }
}

function notDone(reason: string): NoLeaderError {
  return new NoLeaderError(`the rollback has changed nothing: ${reason}; repeat it on the leader`)
}
