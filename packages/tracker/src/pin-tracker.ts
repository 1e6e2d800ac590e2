/** Makes the IPFS node follow the pinset, and knows the status of each pin on this peer. */
import {
  type CollectGarbageOptions,
  type FoundPins,
  type IpfsGarbage,
  isErrno,
  OnHoldError,
  type Pin,
  type PinCounts,
  type PinRecord,
  type PinStatus,
  type Startable,
  type WantedRoots,
} from '@pinset/interface'
import { type CheckRequest, type CopyStatus, type OpenCopy, WritePace } from '@pinset/members'
import { checkNotOnHold, shardsOf, UNFINISHED_STATUSES } from '@pinset/model'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { ChangedPins, type Changes } from './changed-pins.ts'
import { type PinTrackerComponents, type PinTrackerInit, TRACKER_DEFAULTS } from './context.ts'
import { countQueuedBytes, countStatuses } from './counts.ts'
import {
  desiredOf,
  hadCopy,
  isComplete,
  isKeptWhole,
  type KnownCopy,
  mayHaveSource,
  type Row,
  statusOf,
} from './machine/copy-row.ts'
import { NodeMarker } from './node-marker.ts'
import { type Attempt, describePin, withDetails, withoutCopy } from './pin-info.ts'
import { CopyStore } from './store/copy-store.ts'
import { Attempts } from './workers/attempts.ts'
import { ContentLocator } from './workers/content-locator.ts'
import { Cursor } from './workers/cursor.ts'
import { askForCopies, Jobs } from './workers/jobs.ts'
import { NodeWriter } from './workers/node-writer.ts'
import { QuotaGuard } from './workers/quota-guard.ts'
import { Reconciler } from './workers/reconciler.ts'
import { Reports } from './workers/reports.ts'
import { createSteps, type TrackerParts, type Steps } from './workers/steps.ts'
import { Uploads } from './workers/uploads.ts'
import { type PeerContentCheck, Verifier } from './workers/verifier.ts'
import { PinsetRoots, pinWaiting, waitForUnpins } from './workers/wanted-roots.ts'

/** A CID, and its record if it is in the pinset. */
interface Subject {
  readonly cid: CID
  readonly record: PinRecord | undefined
}

/**
 * Makes the IPFS node follow the pinset: it queues pins and unpins, retries failures, and reconciles the node with the
 * pinset. A slow or broken node never delays consensus. Methods that read the rows throw before the start and after
 * the stop.
 */
export class PinTracker implements Startable {
  readonly uploads: Uploads
  readonly pace = new WritePace()
  readonly #parts: TrackerParts
  readonly #steps: Steps
  readonly #marker: NodeMarker
  readonly #collectionGuard: Worker
  readonly #stopped = new AbortController()
  readonly #unsubscribe: (() => void)[] = []
  #catchingUp: Promise<void> | null = null

  constructor(components: PinTrackerComponents, init: PinTrackerInit) {
    const settings = { ...TRACKER_DEFAULTS, ...init }
    const changed = new ChangedPins()
    const wake = (): void => {
      this.#steps.wake()
      this.uploads.rowsChanged()
      cursor.wake()
    }
    const { retryDelayMs, maxRetryDelayMs, reportTurnMs } = settings
    const store: CopyStore = new CopyStore({
      directory: settings.directory,
      onChange: wake,
      pauses: {
        retryDelayMs,
        maxRetryDelayMs,
        reportTurnMs,
        maxBackoffFactor: components.ipfs.policy.maxBackoffFactor,
      },
      onTransition: (cid, before, after) => {
        this.#parts.jobs.announce(cid, before, after)
        this.#parts.ownReports.observe(before, after)
      },
      onFailure: (err) => {
        components.logger.error(`The pin tracker has stopped; ${this.#advice}`, { err })
        changed.addAll()
      },
    })

    const { consensus, findRemovedSizes, ipfs, ipfsConnections, logger, onBatch, reporter, reports, rpc, watch } =
      components
    const { pace } = this
    const stopping = this.#stopped.signal

    const jobs = new Jobs({ changed, consensus, logger, reporter, settings, store, watch })
    const quotas = new QuotaGuard({ consensus, ipfs, logger, settings, stopping, store })
    const attempts = new Attempts({ changed, consensus, ipfs, jobs, quotas, rpc, settings, store, wake, watch })
    const locator = new ContentLocator({
      attempts,
      consensus,
      ipfs,
      jobs,
      quotas,
      reports,
      rpc,
      settings,
      store,
      watch,
    })
    const writer = new NodeWriter({
      consensus,
      ipfs,
      jobs,
      logger,
      onBatch,
      pace,
      quotas,
      settings,
      locator,
      store,
      wake,
      watch,
    })
    const cursor: Cursor = new Cursor({
      consensus,
      ipfs,
      jobs,
      logger,
      pace,
      reporter,
      settings,
      store,
      wake,
      watch,
      isUploaded: (cid) => this.uploads.has(cid),
      onChanges: (count) => writer.expect(count),
      onPrivate: (cid) => attempts.restartAsPrivate(cid),
      onReset: () => reconciler.expectSurplus(),
    })
    const verifier = new Verifier({ changed, consensus, cursor, ipfs, jobs, logger, stopping, store })
    const reconciler: Reconciler = new Reconciler({
      consensus,
      cursor,
      ipfs,
      jobs,
      logger,
      stopping,
      store,
      verifier,
      wake,
      watch,
    })
    const ownReports = new Reports({ jobs, logger, reporter, settings })
    this.uploads = new Uploads({ consensus, cursor, jobs, logger, pace, stopping, store })

    this.#parts = {
      attempts,
      changed,
      consensus,
      cursor,
      findRemovedSizes,
      ipfs,
      ipfsConnections,
      jobs,
      logger,
      ownReports,
      quotas,
      reconciler,
      rpc,
      settings,
      locator,
      store,
      verifier,
      watch,
      writer,
    }
    this.#steps = createSteps(this.#parts)
    this.#marker = new NodeMarker(settings.directory)

    const { ownCollections } = ipfs
    this.#collectionGuard = new Worker({ task: 'prepare a garbage collection', logger }, async (round) => {
      if (ownCollections === undefined) return Infinity
      await ownCollections.next({ signal: round })
      try {
        await this.guardCollection((options) => ownCollections.run(options), round)
      } catch (error) {
        if (!(error instanceof OnHoldError)) throw error
        await ownCollections.refuse({ signal: round })
      }
      return 0
    })
  }

  async start(): Promise<void> {
    if (this.#catchingUp !== null) return

    const { watch, attempts, cursor, reconciler, store } = this.#parts
    await store.open()
    await this.#marker.open()
    const noteResponse = (): void => {
      if (watch.store !== null) this.#marker.noteResponse()
    }
    noteResponse()

    this.#unsubscribe.push(
      watch.onCheck(noteResponse),
      watch.onCheck(() => this.#steps.wake()),
      watch.onChange(() => {
        this.#parts.changed.addAll()
        if (watch.error !== null) void attempts.abort(new Error(watch.error))
      }),
    )

    for (const part of [reconciler, cursor, this.#steps, this.uploads, this.#collectionGuard]) await part.start()
    void watch.health()
    this.#catchingUp = this.#catchUp()
  }

  async stop(): Promise<void> {
    const { attempts, cursor, reconciler, store, verifier } = this.#parts
    for (const unsubscribe of this.#unsubscribe.splice(0)) unsubscribe()
    const reason = new Error('the pin tracker is stopping')
    this.#stopped.abort(reason)

    await Promise.all([reconciler, cursor, this.#steps, this.uploads, this.#collectionGuard].map((part) => part.stop()))
    await Promise.all([attempts.abort(reason), verifier.ended(), this.#marker.close(), this.#catchingUp])
    await store.close()
  }

  /**
   * The status of these CIDs on this peer. `record` comes from the pinset, and is undefined if the pinset does not have
   * the CID.
   */
  async statuses(subjects: readonly Subject[]): Promise<readonly CopyStatus[]> {
    const { reconciler, verifier } = this.#parts
    const responses = await this.recorded(subjects)
    const { isCompared } = reconciler

    // A row is no proof: the node may have lost the pin since, or found damage.
    const pins = responses.map(({ copy }, at) => (copy?.state === 'complete' ? subjects[at]?.record?.pin : undefined))
    const copies = await askForCopies(
      this.#parts,
      pins.filter((pin) => pin !== undefined),
    )

    const losses = [...copies].flatMap(([{ cid }, { state }]) => (state === 'complete' ? [] : { cid, state }))
    if (isCompared && losses.length > 0) {
      // A pin may also have been removed meanwhile. `lost` knows the difference.
      await verifier.lost(losses)
      return await this.recorded(subjects)
    }

    return responses.map((response, at) => {
      const pin = pins[at]
      const copy = pin && copies.get(pin)
      if (copy?.state === 'complete') return withDetails(response, copy)
      return pin === undefined || isCompared ? response : withoutCopy(response, copy?.state)
    })
  }

  /**
   * Does the same as `statuses`, but a pin is `pinned` only if it has passed the check that its request asks for. For
   * other complete copies, it starts this check and waits two seconds. Their status is `pinning` until it has passed.
   *
   * @param requests - one for each subject.
   */
  async check(
    subjects: readonly Subject[],
    requests: readonly CheckRequest[],
    signal: AbortSignal,
  ): Promise<readonly CopyStatus[]> {
    await this.#parts.watch.health()
    const before = await this.recorded(subjects)
    const checks = requests.map((request, at) => {
      const pin = subjects[at]?.record?.pin
      return pin !== undefined && before[at]?.status === 'pinned' ? { ...request, pin } : undefined
    })

    const passed = await this.#parts.verifier.check(
      checks.filter((check) => check !== undefined),
      signal,
    )
    return (await this.recorded(subjects)).map((response, at) => {
      const hasPassed = checks[at] !== undefined && passed.has(checks[at])
      return response.status !== 'pinned' || hasPassed ? response : { ...response, status: 'pinning' }
    })
  }

  /**
   * Records the damage that the node knows in this pin and its shards. Unlike `statuses`, it waits for a slow node, and
   * fails if the node fails.
   *
   * @param sinceMs - checks after this Unix time are not repeated.
   */
  async recordDamage(root: CID, sinceMs: number, signal: AbortSignal): Promise<void> {
    const { consensus, ipfs, verifier } = this.#parts
    const [record] = (await consensus.find([root], { signal })).records
    const { records, rows } = await this.#find([root, ...(shardsOf(record?.pin) ?? [])], signal)
    const pins = records.flatMap((each, at) => (each !== undefined && hadCopy(rows[at]) ? each.pin : []))

    // On a Kubo, only a walk shows whether a missing block belongs to a shard of this peer.
    if (!ipfs.policy.tracesDamage && record?.pin.placement.kind === 'shards') {
      for (const pin of pins) await verifier.verify(pin, { sinceMs, repairTimeoutMs: 0, signal })
    }

    const copies = await ipfs.copies(pins, { signal })
    const losses = pins.flatMap(({ cid }, at) => {
      const state = copies[at]?.state ?? 'missing'
      return state === 'complete' ? [] : { cid, state }
    })
    await verifier.lost(losses)
  }

  /** The bytes that `check` has read since the start. */
  get checkedBytes(): number {
    return this.#parts.verifier.checkedBytes
  }

  /**
   * The number of CIDs with each status.
   *
   * @param assigned - the number of pins that this peer has to hold.
   * @param remote - the number of pins that only other peers have to hold.
   */
  async counts(assigned: number, remote = 0): Promise<PinCounts> {
    const { attempts, cursor, reconciler, store, watch } = this.#parts
    const { isBehind } = cursor
    const counts = await store.counts()

    const unconfirmed = watch.error === null ? 'pin_queued' : 'pin_error'
    const complete = reconciler.isCompared ? 'pinned' : unconfirmed
    return countStatuses(counts, attempts.running, {
      assigned,
      remote,
      complete,
      isBehind: isBehind || store.failure !== null,
    })
  }

  /**
   * Calls one listener after each attempt for a pin that does not fit on this peer.
   *
   * @returns a function that ends this.
   */
  onNoSpace(listener: (pin: Pin) => void): () => void {
    return this.#parts.attempts.noSpaceListeners.add(listener)
  }

  /** The numbers of damaged and missing copies. */
  get damage(): Pick<PinCounts, 'damaged' | 'missing'> {
    const { store } = this.#parts
    return { damaged: store.countErrors('damaged'), missing: store.countErrors('missing') }
  }

  /** Bytes that this peer still has to fetch, as far as their sizes are known. Failed pins do not count. */
  get queuedBytes(): number {
    const { attempts, store } = this.#parts
    return countQueuedBytes(store.lastCounts, attempts.running)
  }

  /** The number of new pins that wait to be fetched from a member. An absent pin counts until its guess has failed. */
  get backlog(): number {
    const { store, watch } = this.#parts
    return watch.error === null ? store.countNewPins('batch') : 0
  }

  /**
   * The CIDs whose whole content this peer has verified. Unlike the status `pinned`, this stays true while a pin gets
   * new requests.
   */
  async complete(cids: readonly CID[]): Promise<readonly CID[]> {
    const { rows } = await this.#find(cids, this.#stopped.signal)
    return cids.filter((_, at) => rows[at]?.mode === 'recursive')
  }

  /** Unfinished CIDs with one of these statuses, in order, beginning after `after`. */
  async unfinished(statuses: ReadonlySet<PinStatus>, after: CID | null, limit: number): Promise<readonly CID[]> {
    return (await this.#parts.store.list(statuses, after, limit)).map(({ cid }) => cid)
  }

  /** All unfinished copies, in order, beginning after `after`. */
  async openCopies(after: CID | null, limit: number): Promise<readonly OpenCopy[]> {
    const { consensus, store } = this.#parts
    const rows = await store.list(new Set(UNFINISHED_STATUSES), after, limit)
    const cids = rows.map(({ cid }) => cid)
    const { records } = await consensus.find(cids, { signal: this.#stopped.signal })

    return rows.map(({ cid, row }, at) => ({
      cid,
      status: statusOf(row),
      has: this.#findStored({ cid, record: records[at] }, row),
      hadCopy: hadCopy(row),
      mayHaveSource: mayHaveSource(row),
      ...(row.failure && { errorCode: row.failure.code }),
    }))
  }

  #findStored({ cid, record }: Subject, row: Row): OpenCopy['has'] {
    const { attempts, cursor, watch } = this.#parts
    if (desiredOf(row) !== 'pin') {
      return isKeptWhole(row) && row.damage === 'none' ? (row.mode ?? 'recursive') : 'unknown'
    }
    if (row.mode !== undefined) return row.mode

    const isUnchecked = row.stage.state === 'fetching' && row.stage.source.kind !== 'single'
    if (isUnchecked || mayHideCopy(row, attempts.find(cid))) return 'unknown'
    if (row.damage === 'damaged' || this.uploads.has(cid)) return 'unknown'

    // A change that the tracker has missed may be an upload.
    if (record !== undefined && cursor.isNew(record)) return 'unknown'
    return row.absence === 'not-found' && watch.error === null ? 'never-found' : 'nothing'
  }

  /** False if the IPFS node has never responded. */
  get mayHaveCopies(): boolean {
    return this.#marker.mayHaveCopies
  }

  /** Pins whose status has changed. See `ChangedPins.since`. */
  changesSince(number: number): Changes {
    return this.#parts.changed.since(number)
  }

  /**
   * The tracker may have missed changes of the pinset. It still searches for them or for lost copies, or has stopped by
   * itself.
   */
  get isBehind(): boolean {
    const { cursor, reconciler, store, watch } = this.#parts
    // A broken node is never compared, and its peer must stay removable.
    const isComparing = !reconciler.isCompared && watch.error === null
    return store.failure !== null || cursor.isBehind || isComparing
  }

  /** Whether the counts include each copy that has to be handed over. After a reset, only the node knows these. */
  get isCurrent(): boolean {
    const mayHaveSurplus = this.#marker.mayHaveCopies && this.#parts.store.notes.hasSurplus === true
    return !this.isBehind && !mayHaveSurplus
  }

  /**
   * True if the tracker has stopped because its table has failed. When the disk accepts writes again, create a new
   * tracker.
   */
  get hasFailedWrite(): boolean {
    return isErrno(this.#parts.store.failure, 'EIO', 'ENOSPC', 'ERR_CORRUPT')
  }

  /**
   * Adopts the unnamed pins of a Kubo that are in the pinset at `minRevision` or later, with the same mode. Otherwise
   * the tracker would remove them at once. Copies that are not allocated to this peer are handed over.
   *
   * @returns the CIDs of these pins, also of those that were adopted before.
   */
  async adopt(cids: readonly CID[], minRevision: number, signal: AbortSignal): Promise<readonly CID[]> {
    const { consensus, ipfs, jobs, store } = this.#parts
    const records = (await consensus.find(cids, { minRevision, signal })).records.filter((each) => each !== undefined)
    const areAdopted = await ipfs.adopt(
      records.map(({ pin }) => pin),
      { signal },
    )
    const adopted = records.filter((_, at) => areAdopted[at]).map(({ pin }) => pin.cid)

    const present = (await consensus.find(adopted, { signal })).records
    const events = adopted.map((cid, at) => ({ cid, event: jobs.begin(present[at]) }))
    await store.send(events.filter(({ event }) => event.wanted.desired !== 'pin'))
    return adopted
  }

  /**
   * Retries the work for this CID now, or reads and repairs its complete copy. Waits up to two seconds for that check.
   */
  async recover(cid: CID): Promise<void> {
    const { attempts, jobs, store, verifier } = this.#parts
    const { rows, records } = await this.#find([cid], this.#stopped.signal)
    const [row] = rows
    const [record] = records

    if (row?.failure?.code === 'ERR_NO_SPACE') attempts.ignoreDeclaredSize(cid)
    if (!isComplete(row)) await store.send([{ cid, event: jobs.begin(record) }])
    if (record !== undefined && row?.mode !== undefined) await verifier.checkNow(record.pin)
  }

  /**
   * Begins the work again for those of the pins that lack a verified copy here, unless `dryRun` is set.
   *
   * @returns whether each CID has one.
   */
  async retry(cids: readonly CID[], dryRun: boolean, signal: AbortSignal): Promise<readonly boolean[]> {
    const { jobs, store } = this.#parts
    const { rows, records } = await this.#find(cids, signal)
    const arePinned = rows.map(isComplete)
    if (dryRun) return arePinned

    const waiting = records.flatMap((record, at) => (arePinned[at] === true ? [] : (record ?? [])))
    await store.send(
      waiting.map((record) => ({ cid: record.pin.cid, event: jobs.begin(record, { absence: 'unknown' }) })),
    )
    return arePinned
  }

  /** Reads and repairs the copies of these pins, or of all pins. The statuses show the result. May take hours. */
  async verify(cids: readonly CID[], signal: AbortSignal): Promise<PeerContentCheck> {
    return await this.#parts.verifier.verifyAll(cids, signal)
  }

  /** Collects the garbage of the IPFS node, inside `guardCollection`. */
  async collectGarbage(signal: AbortSignal): Promise<IpfsGarbage> {
    return await this.guardCollection((options) => this.#parts.ipfs.collectGarbage(options), signal)
  }

  /**
   * Runs a garbage collection once it is safe, and gives it the wanted roots.
   *
   * @throws {OnHoldError} when the cluster is on hold. The garbage may be the only copy of a pin that was lost.
   */
  async guardCollection<Result>(
    collect: (options: CollectGarbageOptions) => Promise<Result>,
    signal: AbortSignal,
  ): Promise<Result> {
    checkNotOnHold(this.#parts.consensus)

    await this.uploads.flush(signal)
    const wanted = await this.reconciled(signal)

    const { attempts, ipfs, writer } = this.#parts
    await writer.flushUnpins(signal)
    if (ipfs.policy.collectsDuringFetches) return await collect({ wanted, signal })

    // A Kubo collects only after all running pins have ended, and blocks uploads while it waits for them.
    return await attempts.pauseDuring(() => collect({ wanted, signal }))
  }

  /**
   * Resolves when the node has pinned all complete content that this peer has to keep. See `Reconciler.reconciled`.
   *
   * @returns the roots of the other content that a garbage collection has to keep.
   */
  async reconciled(signal: AbortSignal): Promise<WantedRoots> {
    const { cursor, reconciler } = this.#parts
    const wanted = new PinsetRoots(this.#parts, signal)
    await reconciler.reconciled(signal)
    await wanted.catchUp()
    // The peer may have caught up with a snapshot, whose pins have no rows yet.
    if (cursor.isBehind) await reconciler.reconciled(signal)
    await waitForUnpins(this.#parts, signal)
    await pinWaiting(this.#parts, signal)
    return wanted
  }

  /** Each complete copy was checked at this time or later, in Unix milliseconds. Null: no scrub has ended yet. */
  get oldestCheckMs(): number | null {
    const { settings, store } = this.#parts
    return settings.scrub === null ? null : (store.notes.scrub?.oldestMs ?? null)
  }

  async #find(
    cids: readonly CID[],
    signal: AbortSignal,
  ): Promise<Pick<FoundPins, 'records'> & { readonly rows: readonly (KnownCopy | undefined)[] }> {
    const { consensus, cursor } = this.#parts
    const { records } = await consensus.find(cids, { signal })
    return { records, rows: await cursor.findCopies(cids, records) }
  }

  /** Why the tracker has stopped, and what to do. Undefined while its table works. */
  get error(): string | undefined {
    const { failure } = this.#parts.store
    if (failure === null) return undefined
    return `the list of what has to be pinned cannot be read or written: ${failure.message}; ${this.#advice}`
  }

  get #advice(): string {
    if (isErrno(this.#parts.store.failure, 'ENOSPC')) return 'free some disk space'
    return this.hasFailedWrite ? 'check the disk' : 'restart this peer'
  }

  /** The statuses as the tracker has recorded them. Unlike `statuses`, this does not ask the IPFS node. */
  async recorded(subjects: readonly Subject[]): Promise<readonly CopyStatus[]> {
    const { watch, ipfsConnections, attempts, cursor, jobs } = this.#parts
    if (subjects.length === 0) return []

    const areNew = subjects.map(({ record }) => record !== undefined && cursor.isNew(record))
    const rows = await cursor.findCopies(
      subjects.map(({ cid }) => cid),
      subjects.map(({ record }) => record),
    )

    const context = {
      problem: this.error ?? watch.error,
      silentMs: this.#parts.settings.silentMs,
      disconnection: ipfsConnections?.own[0]?.message,
    }

    return subjects.map(({ cid, record }, at) => {
      const row = rows[at]
      const attempt = row && desiredOf(row) === 'pin' ? attempts.find(cid) : undefined
      const isWanted = jobs.desire(record) === 'pin'
      const isNew = areNew[at] === true
      const mayHaveCopy = this.#marker.mayHaveCopies && mayHideCopy(row, attempt)
      return {
        ...describePin({ row, attempt, pin: record?.pin, isWanted, isNew }, context),
        // Nobody can read the copies of a node that does not work.
        ...(watch.error === null && row?.mode === 'recursive' && { isComplete: true }),
        ...(record && (keepsCopy(row, record.pin) || mayHaveCopy) && { keepsCopy: true }),
        ...(row && { isAdvancing: attempts.isAdvancing(cid, row) }),
      }
    })
  }

  async #catchUp(): Promise<void> {
    try {
      await this.#parts.consensus.ready({ signal: this.#stopped.signal })
    } catch {
      return // this peer has stopped or halted
    }
    this.#parts.jobs.hasCaughtUp = true
    this.#parts.reconciler.resume()
    this.#steps.wake()
  }
}

/** See `CopyStatus.keepsCopy`. */
function keepsCopy(row: KnownCopy | undefined, { mode }: Pin): boolean {
  if (row?.stage === undefined) return false
  return row.mode === 'recursive' || row.mode === mode || row.damage === 'damaged'
}

/**
 * The row of a missed change knows no earlier copy, and a guess or an error skips the check on the node. So only an
 * attempt shows that blocks are missing.
 */
function mayHideCopy(row: KnownCopy | undefined, attempt: Attempt | undefined): boolean {
  if (row?.stage?.state !== 'fetching' || row.absence !== 'unknown') return false
  if (row.stage.source.kind !== 'single') return true

  // A failed batch counts as one turn.
  return row.attempts === 0 && row.turns <= 1 && attempt?.progress === undefined
}
