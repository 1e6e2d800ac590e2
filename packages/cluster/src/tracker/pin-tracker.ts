/** Makes the IPFS node follow the pinset, and knows the status of each pin on this peer. */
import {
  CHECK_THE_CID,
  type Consensus,
  type IpfsConnector,
  type Logger,
  messageOf,
  type Pin,
  type PinCounts,
  type PinRecord,
  type PinStatus,
  type Rpc,
  type Startable,
} from '@pinset/interface'
import { isOutOfSpace, type KeyValueEnvironment } from '@pinset/storage'
import type { CID } from 'multiformats/cid'

import type { IpfsConnections } from '../monitor/ipfs-connections.ts'
import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import { Pause } from '../pause.ts'
import type { PinInfoResponse } from '../rpc/methods.ts'
import type { Changes } from '../rpc/methods.ts'
import { HandOver } from './hand-over.ts'
import { type Attempt, currentStatus } from './job-queue.ts'
import { JobRunner, nothingCame } from './job-runner.ts'
import { Jobs } from './jobs.ts'
import { Reconciler } from './reconciler.ts'
import type { Work } from './work-table.ts'

export interface PinTrackerComponents {
  readonly consensus: Consensus
  readonly ipfs: IpfsConnector
  readonly watch: IpfsWatch
  readonly ipfsConnections?: Pick<IpfsConnections, 'own'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly environment: KeyValueEnvironment
  readonly logger: Logger
}

export interface PinTrackerInit {
  /** The number of jobs that may run at the same time, for each queue. */
  readonly concurrency: number
  /** Whether this peer has to pin the content. */
  readonly isAllocatedHere: (pin: Pin) => boolean
  /** The pause before the first retry. It doubles up to `maxRetryDelayMs`. @default 1000 */
  readonly retryDelayMs?: number
  /** @default 300000 */
  readonly maxRetryDelayMs?: number
  /** The pause between two comparisons of the whole pinset with the IPFS node. @default 3600000 */
  readonly reconcileIntervalMs?: number
  /** Time until the temporary pin of an upload is removed if the upload is not in the pinset. @default 600000 */
  readonly uploadDelayMs?: number
  /** How long a new pin may run while others wait. @default 2000 */
  readonly newSliceMs?: number
  /** After this time without data, the status of a pin says so. @default 10000 */
  readonly silentMs?: number
  /** The number of jobs that may wait in memory, for each queue. @default 1000 */
  readonly capacity?: number
  /** The pause between two writes to disk. Most pins are complete before the next write, and need no row. @default 100 */
  readonly writePauseMs?: number
}

const LONGEST_PAUSE_MS = 60_000

/** A CID, and its record if it is in the pinset. */
interface Subject {
  readonly cid: CID
  readonly record: PinRecord | undefined
}

/**
 * Makes the IPFS node follow the pinset: it queues pins and unpins, retries failures, and reconciles the node with the
 * pinset. Its queue is on disk. A slow or broken node never delays consensus.
 */
export class PinTracker implements Startable {
  readonly #components: PinTrackerComponents
  readonly #init: Required<PinTrackerInit>
  readonly #jobs: Jobs
  readonly #runner: JobRunner
  readonly #handOver: HandOver
  readonly #reconciler: Reconciler
  readonly #stopped = new AbortController()
  readonly #unsubscribe: (() => void)[] = []
  readonly #pause = new Pause()
  #loop: Promise<unknown> | null = null
  /** Why the tracker has stopped by itself. */
  #failure: string | null = null
  #isDiskFull = false
  #hasCaughtUp = false

  constructor(components: PinTrackerComponents, init: PinTrackerInit) {
    this.#components = components
    this.#init = {
      retryDelayMs: 1_000,
      maxRetryDelayMs: 300_000,
      reconcileIntervalMs: 3_600_000,
      uploadDelayMs: 600_000,
      newSliceMs: 2_000,
      silentMs: 10_000,
      capacity: 1_000,
      writePauseMs: 100,
      ...init,
    }
    const { isAllocatedHere, reconcileIntervalMs, uploadDelayMs } = this.#init
    this.#jobs = new Jobs(components, {
      ...this.#init,
      isBehind: () => this.#reconciler.isBehind,
      hasDisconnections: () => (components.ipfsConnections?.own.length ?? 0) > 0,
      onChange: () => this.#pause.end(),
      signal: this.#stopped.signal,
    })
    this.#runner = new JobRunner({ ...components, jobs: this.#jobs })
    this.#handOver = new HandOver(
      { ...components, jobs: this.#jobs },
      { signal: this.#stopped.signal, onFree: () => this.#pause.end() },
    )
    this.#reconciler = new Reconciler(components, {
      isAllocatedHere,
      intervalMs: reconcileIntervalMs,
      uploadDelayMs,
      followed: (revision) => this.#jobs.followed(revision),
      withoutJob: (cids) => this.#jobs.withoutJob(cids, 'pin'),
      found: (cids, wanted, dueMs) => this.#jobs.addMissing(cids, wanted, dueMs),
    })
  }

  async start(): Promise<void> {
    if (this.#loop !== null) return
    const { consensus, watch, environment } = this.#components
    const jobs = this.#jobs
    await jobs.open(environment)
    // These listeners only change memory, so a slow IPFS node or disk never delays consensus.
    this.#unsubscribe.push(
      consensus.events.on('pin:apply', ({ revision, pinned, moved, unpinned, changes }) => {
        jobs.followed(revision)
        for (const pin of pinned) if (jobs.wantedOf(pin) === 'pin') jobs.change(pin.cid, 'pin', pin)
        for (const pin of moved) if (jobs.wantedOf(pin) !== 'pin') jobs.change(pin.cid, 'hand-over', pin)
        for (const cid of unpinned) jobs.change(cid, 'unpin', null)
        for (const change of changes) {
          if (change.kind !== 'pin' || (!change.isNew && change.isUpload !== true)) continue
          // A peer that catches up sees old pins as new ones.
          const isNew = change.isUpload !== true && this.#hasCaughtUp
          jobs.setSearch(change.pin.cid, isNew ? 'new' : 'unknown')
        }
      }),
      consensus.events.on('snapshot:install', ({ revision }) => {
        jobs.followed(revision)
        this.#reconciler.missed(jobs.writtenRevision, revision)
      }),
      watch.onChange(() => {
        jobs.changed.addAll()
        if (watch.error !== null) void this.#runner.abort(new Error(watch.error))
        this.#pause.end()
      }),
    )
    this.#reconciler.missed(jobs.writtenRevision, Infinity)
    this.#reconciler.start()
    this.#loop = Promise.all([this.#run(), this.#catchUp()])
  }

  async stop(): Promise<void> {
    for (const unsubscribe of this.#unsubscribe.splice(0)) unsubscribe()
    const { appliedIndex } = this.#loop === null ? { appliedIndex: 0 } : this.#components.consensus.status()
    const reason = new Error('the pin tracker is stopping')
    this.#stopped.abort(reason)
    this.#pause.end()
    await Promise.all([this.#reconciler.stop(), this.#loop, this.#runner.stop(reason), this.#handOver.ended()])
    // The tracker has seen all changes up to here. The newest entries may have changed no pin.
    this.#jobs.followed(appliedIndex)
    await this.#jobs.close(this.#failure === null)
  }

  // ---- The next three methods throw before the start and after the stop. ----

  /** The status of these CIDs on this peer. `record` comes from the pinset, and is undefined if the pinset does not have the CID. */
  async statuses(subjects: readonly Subject[]): Promise<readonly PinInfoResponse[]> {
    // The pinset may already show changes that the tracker does not know yet.
    const asked = subjects.map(({ record }) => ({ record, isNew: record !== undefined && this.#isNew(record) }))
    const found = await this.#jobs.find(subjects.map(({ cid }) => cid))
    return asked.map((subject, at) => this.#respond(subject, found[at]?.work, found[at]?.attempt ?? null))
  }

  /** Does the same as `statuses`, but asks the IPFS node whether it still has the pins. The tracker repairs pins that are lost. */
  async check(subjects: readonly Subject[], signal: AbortSignal): Promise<readonly PinInfoResponse[]> {
    const responses = await this.statuses(subjects)
    const cids = subjects.map(({ cid }) => cid)
    const states = await this.#components.ipfs.statuses(cids, { signal })
    return responses.map((response, at) => {
      if (response.status !== 'pinned' || states[at]?.kind === 'pinned') return response
      this.recover(cids[at] as CID)
      return { ...response, status: 'pin_queued' }
    })
  }

  /**
   * The number of CIDs with each status.
   *
   * @param held - the number of pins that this peer has to hold.
   * @param remote - the number of pins that only other peers have to hold.
   */
  counts(held: number, remote = 0): PinCounts {
    return this.#jobs.counts(held, remote)
  }

  /** See `Jobs.addedPins`. */
  get addedPins(): number {
    return this.#jobs.addedPins
  }

  /** See `Jobs.neverFound`. None if the IPFS node does not work. */
  async neverFound(cids: readonly CID[]): Promise<readonly CID[]> {
    return this.#components.watch.error !== null ? [] : await this.#jobs.neverFound(cids)
  }

  /** Unfinished CIDs with one of these statuses, in order, beginning after `after`. */
  unfinished(statuses: ReadonlySet<PinStatus>, after: CID | null, limit: number): Promise<readonly CID[]> {
    return this.#jobs.list(statuses, after, limit)
  }

  /** Pins whose status has changed. See `ChangedPins.since`. */
  changesSince(number: number): Changes {
    return this.#jobs.changed.since(number)
  }

  /** The tracker may have missed changes of the pinset. It still searches for them, or has stopped by itself. */
  get isBehind(): boolean {
    return this.#failure !== null || this.#reconciler.isBehind
  }

  /** True if the tracker has stopped because the disk was full. When there is free space again, create a new tracker. */
  get isDiskFull(): boolean {
    return this.#isDiskFull
  }

  /** This content was just added to the IPFS node. If only other peers are to hold its pin, this peer keeps it until they have it. */
  added(cid: CID): void {
    this.#jobs.added(cid)
  }

  /** Checks this CID again now, even if it seemed complete. */
  recover(cid: CID): void {
    this.#jobs.change(cid, 'pin', undefined)
  }

  #isNew(record: PinRecord): boolean {
    return record.modifiedIndex > this.#jobs.revision || this.#reconciler.hasMissed(record)
  }

  #respond(
    { record, isNew }: { readonly record: PinRecord | undefined; readonly isNew: boolean },
    work: Work | undefined,
    attempt: Attempt | null,
  ): PinInfoResponse {
    const isWanted = record !== undefined && this.#init.isAllocatedHere(record.pin)
    const timestampMs = work?.sinceMs ?? record?.pin.timestampMs ?? Date.now()
    const response = { timestampMs, error: '', attemptCount: work?.attempts ?? 0, ipfsPeerId: '', ipfsAddresses: [] }
    const problem = this.#failure ?? this.#components.watch.error
    if (problem !== null && (work !== undefined || isWanted))
      return { ...response, status: isWanted ? 'pin_error' : 'unpin_error', error: problem }
    if (work !== undefined) {
      const current = { ...response, status: currentStatus(work, attempt), error: this.#advise(work.error) }
      if (attempt === null) return current
      const { progress, searched } = attempt
      if (progress !== undefined) return { ...current, progress }
      const isSilent = work.wanted === 'pin' && Date.now() - work.sinceMs >= this.#init.silentMs
      const isNews = searched !== '' || (isSilent && work.error === '')
      return isNews ? { ...current, error: this.#advise(nothingCame(searched)) } : current
    }
    if (record === undefined) return { ...response, status: 'unpinned' }
    if (!isWanted) return { ...response, status: 'remote' }
    return { ...response, status: isNew ? 'pin_queued' : 'pinned' }
  }

  /** If this peer cannot reach the content of a member, that is a more likely reason than a wrong CID. */
  #advise(error: string): string {
    const [first] = this.#components.ipfsConnections?.own ?? []
    return first !== undefined && error.includes(CHECK_THE_CID) ? first.message : error
  }

  // ---- the loop ----

  async #run(): Promise<void> {
    const jobs = this.#jobs
    const { watch } = this.#components
    let writeMs = 0
    try {
      while (!this.#stopped.signal.aborted) {
        this.#pause.reset()
        // An old pinset lacks pins. So nothing is removed from the IPFS node before this peer has caught up with the cluster.
        const slotsMs = this.#runner.fillSlots({ mayUnpin: this.#hasCaughtUp })
        if (this.#hasCaughtUp && watch.error === null) this.#handOver.decide()
        if (performance.now() >= writeMs || jobs.hasManyUnwritten) {
          await jobs.write()
          writeMs = performance.now() + this.#init.writePauseMs
        }
        const readMs = await jobs.read()
        const restMs = jobs.hasUnwritten ? writeMs - performance.now() : LONGEST_PAUSE_MS
        await this.#pause.wait(Math.min(Math.min(slotsMs, readMs) - performance.now(), restMs))
      }
    } catch (error) {
      this.#isDiskFull = isOutOfSpace(error)
      const advice = this.#isDiskFull ? 'free some disk space' : 'restart this peer'
      this.#failure = `the list of what has to be pinned cannot be read or written: ${messageOf(error)}; ${advice}`
      jobs.changed.addAll()
      this.#components.logger.error(`The pin tracker has stopped; ${advice}`, { err: error })
      // Without the disk, the number of jobs in memory would only grow.
      for (const unsubscribe of this.#unsubscribe.splice(0)) unsubscribe()
      void this.#reconciler.stop()
    }
  }

  async #catchUp(): Promise<void> {
    try {
      await this.#components.consensus.ready({ signal: this.#stopped.signal })
    } catch {
      return // this peer has stopped or halted
    }
    this.#hasCaughtUp = true
    this.#reconciler.mayRemove()
    this.#pause.end()
  }
}
