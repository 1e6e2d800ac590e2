/** Makes the IPFS node follow the pinset, and knows the status of each pin on this peer. */
import {
  type Consensus,
  type IpfsConnector,
  type IpfsCopy,
  type Logger,
  messageOf,
  type Pin,
  type PinCounts,
  type PinRecord,
  type PinStatus,
  type Rpc,
  type Startable,
} from '@pinset/interface'
import { isIoError, isOutOfSpace, type KeyValueEnvironment } from '@pinset/storage'
import type { CID } from 'multiformats/cid'

import { cidKey } from '../cid-key.ts'
import type { IpfsConnections } from '../monitor/ipfs-connections.ts'
import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import { Pause } from '../pause.ts'
import type { PinInfoResponse } from '../rpc/methods.ts'
import type { Changes } from '../rpc/methods.ts'
import { AdoptedPins } from './adopted-pins.ts'
import { HandOver } from './hand-over.ts'
import { JobRunner } from './job-runner.ts'
import { Jobs } from './jobs.ts'
import { pinInfoOf, withoutCopy } from './pin-info.ts'
import { pinQueued } from './pin-queued.ts'
import { QuotaGuard } from './quota-guard.ts'
import { Reconciler } from './reconciler.ts'
import { Scrubber } from './scrubber.ts'
import { SizeReporter } from './size-reporter.ts'
import { type PinTrackerInit, TRACKER_DEFAULTS } from './tracker-settings.ts'
import { Uploads } from './uploads.ts'
import { type PeerContentCheck, Verifier } from './verifier.ts'

export interface PinTrackerComponents {
  readonly consensus: Consensus
  readonly ipfs: IpfsConnector
  readonly watch: IpfsWatch
  readonly ipfsConnections?: Pick<IpfsConnections, 'own'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly environment: KeyValueEnvironment
  readonly logger: Logger
}

const LONGEST_PAUSE_MS = 60_000
/** How long a status waits for the IPFS node. Other peers wait five seconds for the status. */
const NODE_WAIT_MS = 3_000

/** A CID, and its record if it is in the pinset. */
interface Subject {
  readonly cid: CID
  readonly record: PinRecord | undefined
  /** For `check`: an earlier check does not count, in Unix milliseconds. */
  readonly checkedSinceMs?: number | undefined
}

/**
 * Makes the IPFS node follow the pinset: it queues pins and unpins, retries failures, and reconciles the node with the
 * pinset. Its queue is on disk. A slow or broken node never delays consensus.
 */
export class PinTracker implements Startable {
  readonly uploads: Uploads
  readonly #components: PinTrackerComponents
  readonly #init: Required<PinTrackerInit>
  readonly #jobs: Jobs
  readonly #adopted: AdoptedPins
  readonly #runner: JobRunner
  readonly #handOver: HandOver
  readonly #reconciler: Reconciler
  readonly #verifier: Verifier
  readonly #scrubber: Scrubber
  readonly #sizes: SizeReporter
  readonly #quotas: QuotaGuard
  readonly #stopped = new AbortController()
  readonly #unsubscribe: (() => void)[] = []
  readonly #pause = new Pause()
  #loop: Promise<unknown> | null = null
  /** Why the tracker has stopped by itself. */
  #failure: string | null = null
  #hasFailedWrite = false
  #hasCaughtUp = false
  /** The keys of `UnappliedEntries.pins`, until this peer has caught up. */
  #unapplied = new Set<string>()

  constructor(components: PinTrackerComponents, init: PinTrackerInit) {
    this.#components = components
    this.#init = { ...TRACKER_DEFAULTS, ...init }
    const { isAllocatedHere, reconcileIntervalMs, uploadDelayMs, freshMs, scrub, sizeTurnMs } = this.#init
    this.#jobs = new Jobs(components, {
      ...this.#init,
      isBehind: () => this.#reconciler.isBehind,
      hasDisconnections: () => (components.ipfsConnections?.own.length ?? 0) > 0,
      onCopy: (pin, { bytes }) => this.#sizes.add(pin, bytes),
      onResult: (key) => this.uploads.jobEnded(key),
      onChange: () => this.#pause.end(),
      signal: this.#stopped.signal,
    })
    this.#adopted = new AdoptedPins(components)
    const parts = { ...components, jobs: this.#jobs, adopted: this.#adopted }
    const { signal } = this.#stopped
    const onFree = (): void => this.#pause.end()
    const onRoom = (cid: CID): void => this.#jobs.change(cid, 'pin', undefined)
    this.#quotas = new QuotaGuard(components, { onRoom, pauseMs: this.#init.quotaPauseMs, signal })
    this.#sizes = new SizeReporter(parts, { turnMs: sizeTurnMs, capacity: 20 * this.#init.capacity, signal })
    this.#runner = new JobRunner({ ...parts, quotas: this.#quotas, onFree })
    this.#handOver = new HandOver(parts, { signal, onFree })
    this.#reconciler = new Reconciler(parts, {
      isAllocatedHere,
      intervalMs: reconcileIntervalMs,
      uploadDelayMs,
      onReconciled: onFree,
    })
    this.uploads = new Uploads(parts, { isNew: (record) => this.#isNew(record), signal })
    this.#verifier = new Verifier(parts, { freshMs, signal })
    this.#scrubber = new Scrubber({ ...parts, verifier: this.#verifier }, { settings: scrub, signal })
  }

  async start(): Promise<void> {
    if (this.#loop !== null) return
    const { consensus, watch, environment } = this.#components
    const jobs = this.#jobs
    await jobs.open(environment)
    await this.#adopted.open()
    // Before a crash, this peer may have stored the content of these pins for other peers.
    this.#unapplied = new Set((await consensus.unapplied()).pins()?.map(({ cid }) => cidKey(cid)))
    // These listeners only change memory, so a slow IPFS node or disk never delays consensus.
    this.#unsubscribe.push(
      consensus.events.on('pin:apply', ({ revision, pinned, moved, unpinned, changes }) => {
        jobs.followed(revision)
        for (const pin of pinned) if (jobs.wantedOf(pin) === 'pin') jobs.change(pin.cid, 'pin', pin)
        const restored = this.#unapplied.size === 0 ? [] : pinned.filter(({ cid }) => this.#unapplied.has(cidKey(cid)))
        for (const pin of [...moved, ...restored])
          if (jobs.wantedOf(pin) !== 'pin') jobs.change(pin.cid, 'hand-over', pin)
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
      watch.onCheck(() => this.#pause.end()),
      watch.onChange(() => {
        jobs.changed.addAll()
        if (watch.error !== null) void this.#runner.abort(new Error(watch.error))
        this.#pause.end()
      }),
    )
    this.#reconciler.missed(jobs.writtenRevision, Infinity)
    this.#reconciler.start()
    void watch.health()
    this.#loop = Promise.all([
      this.#run(),
      this.#catchUp(),
      this.#scrubber.run(),
      this.#sizes.run(),
      this.#quotas.run(),
    ])
  }

  async stop(): Promise<void> {
    for (const unsubscribe of this.#unsubscribe.splice(0)) unsubscribe()
    const { appliedIndex } = this.#loop === null ? { appliedIndex: 0 } : this.#components.consensus.status()
    const reason = new Error('the pin tracker is stopping')
    this.#stopped.abort(reason)
    this.#pause.end()
    await Promise.all([
      this.#reconciler.stop(),
      this.#loop,
      this.#runner.stop(reason),
      this.#handOver.ended(),
      this.#verifier.ended(),
      this.uploads.ended(),
    ])
    // The tracker has seen all changes up to here. The newest entries may have changed no pin.
    this.#jobs.followed(appliedIndex)
    await this.#adopted.close()
    await this.#jobs.close(this.#failure === null)
  }

  // ---- The next three methods throw before the start and after the stop. ----

  /** The status of these CIDs on this peer. `record` comes from the pinset, and is undefined if the pinset does not have the CID. */
  async statuses(subjects: readonly Subject[]): Promise<readonly PinInfoResponse[]> {
    const responses = await this.#recorded(subjects)
    if (this.#reconciler.isCompared) return responses
    // The node may have lost anything since its start, so it has to confirm each copy.
    const pins = subjects.flatMap(({ record }, at) =>
      responses[at]?.copy?.state === 'complete' ? (record?.pin ?? []) : [],
    )
    const copies = new Map<Pin | undefined, IpfsCopy | undefined>()
    if (pins.length > 0 && (await this.#components.watch.health()).error === '') {
      const found = await this.#components.ipfs
        .copies(pins, { signal: AbortSignal.timeout(NODE_WAIT_MS) })
        .catch(() => [])
      for (const [at, pin] of pins.entries()) copies.set(pin, found[at])
    }
    return responses.map((response, at) => {
      const state = copies.get(subjects[at]?.record?.pin)?.state
      return response.copy?.state !== 'complete' || state === 'complete' ? response : withoutCopy(response, state)
    })
  }

  /**
   * Does the same as `statuses`, but a pin is `pinned` only if its bytes were read and hashed lately. For other complete
   * copies, it starts such a check and waits two seconds. Their status is `pinning` until the check has passed.
   */
  async check(subjects: readonly Subject[], signal: AbortSignal): Promise<readonly PinInfoResponse[]> {
    await this.#components.watch.health()
    const before = await this.#recorded(subjects)
    const pins = subjects.flatMap(({ record, checkedSinceMs = 0 }, at) =>
      before[at]?.status === 'pinned' && record ? [[record.pin, checkedSinceMs] as const] : [],
    )
    const verified = await this.#verifier.check(new Map(pins), signal)
    return (await this.#recorded(subjects)).map((response, at) =>
      response.status !== 'pinned' || verified.has(subjects[at]?.record?.pin as Pin)
        ? response
        : { ...response, status: 'pinning' },
    )
  }

  /**
   * The number of CIDs with each status.
   *
   * @param held - the number of pins that this peer has to hold.
   * @param remote - the number of pins that only other peers have to hold.
   */
  counts(held: number, remote = 0): PinCounts {
    const counts = this.#jobs.store.counts(held, remote, this.#init.isAllocatedHere)
    const { pinned, ...byStatus } = counts.byStatus
    if (pinned === undefined || this.#reconciler.isCompared) return counts
    const status = this.#components.watch.error === null ? 'pin_queued' : 'pin_error'
    return { ...counts, byStatus: { ...byStatus, [status]: (byStatus[status] ?? 0) + pinned } }
  }

  /** The numbers of damaged and missing copies, as they are on disk. */
  get damage(): Pick<PinCounts, 'damaged' | 'missing'> {
    const { store } = this.#jobs
    const { damaged = 0, missing = 0 } = store.isOpen ? store.table.counts : {}
    return { damaged, missing }
  }

  /** See `Jobs.addedPins`. */
  get addedPins(): number {
    return this.#jobs.addedPins
  }

  /** See `JobStore.queuedBytes`. */
  get queuedBytes(): number {
    return this.#jobs.store.queuedBytes
  }

  /** See `Jobs.neverFound`. None if the IPFS node does not work. */
  async neverFound(cids: readonly CID[]): Promise<readonly CID[]> {
    return this.#components.watch.error !== null ? [] : await this.#jobs.neverFound(cids)
  }

  /** The CIDs whose whole content this peer has verified. Unlike the status `pinned`, this stays true while a pin gets new requests. */
  async complete(cids: readonly CID[]): Promise<readonly CID[]> {
    const tracked = await this.#jobs.store.find(cids)
    return cids.filter((_, at) => tracked[at]?.copy?.isDirect === false)
  }

  /** Unfinished CIDs with one of these statuses, in order, beginning after `after`. */
  unfinished(statuses: ReadonlySet<PinStatus>, after: CID | null, limit: number): Promise<readonly CID[]> {
    return this.#jobs.store.list(statuses, after, limit)
  }

  /** Pins whose status has changed. See `ChangedPins.since`. */
  changesSince(number: number): Changes {
    return this.#jobs.changed.since(number)
  }

  /** The tracker may have missed changes of the pinset. It still searches for them or for lost copies, or has stopped by itself. */
  get isBehind(): boolean {
    // A broken node is never compared, and its peer must stay removable.
    const isComparing = !this.#reconciler.isCompared && this.#components.watch.error === null
    return this.#failure !== null || this.#reconciler.isBehind || isComparing
  }

  /** True if the tracker has stopped because its table has failed. When the disk accepts writes again, create a new tracker. */
  get hasFailedWrite(): boolean {
    return this.#hasFailedWrite
  }

  /** This content was just added to the IPFS node. If only other peers are to hold its pin, this peer keeps it until they have it. */
  added(cid: CID): void {
    this.#jobs.added(cid)
  }

  /** See `AdoptedPins.adopt`. Copies that are not allocated to this peer are handed over. */
  async adopt(cids: readonly CID[], minRevision: number, signal: AbortSignal): Promise<readonly CID[]> {
    const adopted = await this.#adopted.adopt(cids, { minRevision, signal })
    const { records } = await this.#components.consensus.find(adopted, { signal })
    const surplus = adopted.filter((_, at) => !records[at] || !this.#init.isAllocatedHere(records[at].pin))
    await this.#jobs.addMissing(surplus, 'hand-over')
    return adopted
  }

  /** Retries the job of this CID now, or reads and repairs its complete copy. Waits up to two seconds for that check. */
  async recover(cid: CID): Promise<void> {
    const [tracked] = await this.#jobs.store.find([cid])
    const [record] = (await this.#components.consensus.find([cid], { signal: this.#stopped.signal })).records
    const isComplete = record !== undefined && tracked?.copy !== undefined
    if (!isComplete || tracked.work !== undefined) this.#jobs.change(cid, 'pin', undefined)
    if (isComplete) await this.#verifier.checkNow(record.pin)
  }

  /** Reads and repairs the copies of these pins, or of all pins. The statuses show the result. May take hours. */
  async verify(cids: readonly CID[], signal: AbortSignal): Promise<PeerContentCheck> {
    return await this.#verifier.verifyAll(cids, signal)
  }

  /** Resolves when garbage collection is safe: the node has pinned all stored content that this peer has to keep. See `Reconciler.reconciled`. */
  async reconciled(signal: AbortSignal): Promise<void> {
    await this.#reconciler.reconciled(signal)
    await pinQueued({ ...this.#components, jobs: this.#jobs, quotas: this.#quotas }, signal)
  }

  /** See `Scrubber.oldestCheckMs`. */
  get oldestCheckMs(): number | null {
    return this.#scrubber.oldestCheckMs
  }

  /** The statuses as the tracker has recorded them. */
  async #recorded(subjects: readonly Subject[]): Promise<readonly PinInfoResponse[]> {
    const { watch, ipfsConnections } = this.#components
    // The pinset may already show changes that the tracker does not know yet.
    const areNew = subjects.map(({ record }) => record !== undefined && this.#isNew(record))
    const tracked = await this.#jobs.store.find(subjects.map(({ cid }) => cid))
    const problem = this.#failure ?? watch.error
    const context = { problem, silentMs: this.#init.silentMs, disconnection: ipfsConnections?.own[0]?.message }
    return tracked.map((each, at) => {
      const pin = subjects[at]?.record?.pin
      const isWanted = pin !== undefined && this.#init.isAllocatedHere(pin)
      return pinInfoOf({ ...each, pin, isWanted, isNew: areNew[at] === true }, context)
    })
  }

  #isNew(record: PinRecord): boolean {
    return record.modifiedIndex > this.#jobs.revision || this.#reconciler.hasMissed(record)
  }

  // ---- the loop ----

  async #run(): Promise<void> {
    const jobs = this.#jobs
    let writeMs = 0
    try {
      while (!this.#stopped.signal.aborted) {
        this.#pause.reset()
        // An old pinset lacks pins. So nothing is removed from the IPFS node before this peer has caught up with the cluster.
        const slotsMs = this.#runner.fillSlots({ mayUnpin: this.#hasCaughtUp })
        // Before the reconciliation, the node may lack the pin of a copy that it still stores.
        if (this.#hasCaughtUp && this.#reconciler.isReconciled) this.#handOver.decide()
        if (performance.now() >= writeMs || jobs.store.hasManyUnwritten) {
          await jobs.write()
          writeMs = performance.now() + this.#init.writePauseMs
        }
        const readMs = await jobs.read()
        const restMs = jobs.store.hasUnwritten ? writeMs - performance.now() : LONGEST_PAUSE_MS
        await this.#pause.wait(Math.min(Math.min(slotsMs, readMs) - performance.now(), restMs))
      }
    } catch (error) {
      this.#hasFailedWrite = isOutOfSpace(error) || isIoError(error)
      const advice = isOutOfSpace(error)
        ? 'free some disk space'
        : this.#hasFailedWrite
          ? 'check the disk'
          : 'restart this peer'
      this.#failure = `the list of what has to be pinned cannot be read or written: ${messageOf(error)}; ${advice}`
      jobs.changed.addAll()
      this.#components.logger.error(`The pin tracker has stopped; ${advice}`, { err: error })
      // Without the disk, the number of jobs in memory would only grow.
      for (const unsubscribe of this.#unsubscribe.splice(0)) unsubscribe()
      // The reconciler continues, because a full disk needs its garbage collection.
      jobs.store.halt()
    }
  }

  async #catchUp(): Promise<void> {
    try {
      await this.#components.consensus.ready({ signal: this.#stopped.signal })
    } catch {
      return // this peer has stopped or halted
    }
    this.#hasCaughtUp = true
    this.#unapplied.clear()
    this.#reconciler.mayRemove()
    this.#pause.end()
  }
}
