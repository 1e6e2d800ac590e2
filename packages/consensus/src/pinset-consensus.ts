import {
  type AbortOptions,
  type AppliedChange,
  type ChangeListeners,
  type ChangeOutcome,
  type ClusterStatus,
  type Committed,
  type Consensus,
  type ConsensusEvents,
  type FoundPins,
  type LeaderTask,
  type LogPinOptions,
  NOT_PINNED_INDEX,
  type OwnedName,
  type PinDefaults,
  type PinLog,
  type PinManyOptions,
  type PinManyOutcome,
  type PinOutcome,
  type PinRequest,
  type PinRequestId,
  type PinsetPosition,
  type PinsetView,
  type PinAmendment,
  type QuotaChange,
  type ReadOptions,
  RefusedError,
  type RefusedOutcome,
  type RewriteOptions,
  type UnappliedEntries,
  type UnpinOutcome,
  type UnpinWriteOptions,
  type Visibility,
  type Written,
} from '@pinset/interface'
import { bytesKey, cidOfRequestId, requestWithId } from '@pinset/model'
import { Replica, type ReplicaComponents, type ReplicaInit } from '@pinset/replica/internal'
import { Conditions } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { listCids, type PinsetCommand, toCommand } from './codec/command-codec.ts'
import { type PinsetRequest, toLoggedRequest, toRemoval } from './codec/pin-codec.ts'
import { expiry } from './expiry.ts'
import type { CommandOutcome } from './machine/apply-command.ts'
import type { Allocate, AllocateAll } from './machine/complete-pin.ts'
import { DEFAULTS, rowToDefaults } from './machine/defaults-table.ts'
import { type Extension, type ExtensionHost, findReferences, toExtensionRequest } from './machine/extension.ts'
import { HOLD_EXTENSION, isEpochOnHold } from './machine/hold-table.ts'
import { type Admit, createPinsetMachine } from './machine/machine.ts'
import { SETTINGS, settingsKey } from './machine/name-table.ts'
import { recordOfRow } from './machine/pin-row.ts'
import { PINS } from './machine/pin-table.ts'
import { findSum, NO_TOTALS, TOTALS } from './machine/totals.ts'
import { SnapshotView } from './snapshot-view.ts'
import { findUnapplied } from './unapplied.ts'

const MAX_CHANGED_PINS = 100_000

/** The port `Consensus` has no event for changes, because its listeners could miss those of a snapshot. */
export interface PinsetEvents extends ConsensusEvents {
  'record:apply': { readonly revision: number; readonly changes: readonly AppliedChange[] }
}

/** Everything that the pinset uses to reach the outside. */
export interface PinsetConsensusComponents extends Omit<ReplicaComponents, 'machine'> {
  /** @default all peers keep every pin */
  readonly allocate?: Allocate | undefined
  /** By default, `allocate` gets each shard alone. */
  readonly allocateAll?: AllocateAll | undefined
  /** @default accepts every pin */
  readonly admit?: Admit | undefined
  /** More tables with their commands. Every peer needs the same list. */
  readonly extensions?: readonly Extension[] | undefined
}

/**
 * One peer of a replicated pinset: a `Replica` whose commands are LogPin and LogUnpin. AddPeer and RmPeer change its
 * members. `Consensus` and `PinLog` in `@pinset/interface` describe the methods.
 */
export class PinsetConsensus
  extends Replica<PinsetCommand, CommandOutcome, PinsetEvents>
  implements Consensus, ExtensionHost, PinLog
{
  readonly #extensions: readonly Extension[]
  readonly #storage: ReplicaComponents['storage']
  #unapplied: Promise<UnappliedEntries> | undefined

  constructor(
    { allocate, allocateAll, admit, extensions = [], ...components }: PinsetConsensusComponents,
    init: ReplicaInit,
  ) {
    // The machine reports changes while it applies an entry. Listeners get them later, when they can be read.
    const changes: AppliedChange[] = []
    const machine = createPinsetMachine({
      allocate,
      allocateAll,
      admit,
      extensions,
      onChange: (change) => changes.push(change),
    })
    super({ ...components, machine }, init)

    this.#extensions = extensions
    this.#storage = components.storage
    this.whileLeading(expiry(this, this.clocks, components))
    this.events.on('entries:apply', ({ revision }) => this.#emitChanges(revision, changes.splice(0)))
  }

  async logPin(request: PinRequest, options: LogPinOptions = {}): Promise<Committed<PinOutcome>> {
    return await this.#write({ kind: 'pin', pin: toLoggedRequest(request) }, options)
  }

  async logUnpin(cid: CID, options: UnpinWriteOptions = {}): Promise<Committed<UnpinOutcome>> {
    const { owner, requestId, ifRequestExists } = options
    return await this.#write({ kind: 'unpin', removal: { cid, owner, requestId, ifRequestExists } }, options)
  }

  async logPins(...[pins, options = {}]: Parameters<PinLog['logPins']>): ReturnType<PinLog['logPins']> {
    return await this.#write({ kind: 'pin-many', pins: pins.map(toLoggedRequest) }, options)
  }

  async logSuccessor(...[id, change, options]: Parameters<Consensus['logSuccessor']>): Promise<Committed<PinOutcome>> {
    return await this.#rewrite(id, { successor: change.successor, causedByKeep: change.causedByKeep }, options)
  }

  async logShards(...[id, content, options]: Parameters<Consensus['logShards']>): Promise<Committed<PinOutcome>> {
    return await this.#rewrite(id, { bytes: content.bytes }, options, content.shards)
  }

  /** Reads the request itself, so that the caller cannot pass other options. */
  async #rewrite(
    id: PinRequestId,
    change: Pick<PinRequest, 'bytes' | 'causedByKeep' | 'successor'>,
    { actor, ifModifiedIndex, signal }: RewriteOptions,
    shards?: LogPinOptions['shards'],
  ): Promise<Committed<PinOutcome>> {
    const cid = cidOfRequestId(id)
    const { records, revision } = await this.find(cid === null ? [] : [cid], { signal })
    const found = requestWithId(records[0], id)
    const modifiedIndex = records[0]?.modifiedIndex ?? NOT_PINNED_INDEX
    if (found === undefined || modifiedIndex !== ifModifiedIndex) {
      return { outcome: { kind: 'conflict', modifiedIndex }, revision }
    }

    const request = { ...found.request, ...change, pinUpdate: null }
    return await this.logPin(request, { actor, ifModifiedIndex, shards, signal })
  }

  async logUnpins(
    removed: readonly (CID | PinRequestId)[],
    options: PinManyOptions & Pick<UnpinWriteOptions, 'owner'> = {},
  ): Promise<Committed<PinManyOutcome | RefusedOutcome>> {
    return await this.#write({ kind: 'unpin-many', removals: removed.map((each) => toRemoval(each, options)) }, options)
  }

  async logUpdates(given: readonly PinAmendment[], options: PinManyOptions = {}): ReturnType<PinLog['logPins']> {
    const updates = given.map(({ cid, bytes, allocations = [], provenance, ifMode }) => ({
      cid,
      bytes,
      allocations,
      provenance,
      ifMode,
    }))
    return await this.#write({ kind: 'update-many', updates }, options)
  }

  async logRename(...[step, options]: Parameters<Consensus['logRename']>): ReturnType<Consensus['logRename']> {
    const { owner, name, to, cids, isLast } = step
    const [used] = findReferences(this.#extensions, this, { owner, name: to })
    if (used !== undefined) {
      throw new RefusedError(`the ${used.table} ${used.key} uses the name ${JSON.stringify(to)}; choose another name`)
    }

    const references = isLast ? findReferences(this.#extensions, this, step) : []
    return await this.#write({ kind: 'rename', owner, name, to, cids, references }, options)
  }

  async logQuota(owner: string, quota: QuotaChange, options: AbortOptions = {}): Promise<Written> {
    return await this.#write({ kind: 'set-quota', owner, quota }, options)
  }

  async logChange<Command>(
    extension: Extension<Command>,
    command: NoInfer<Command>,
    options: AbortOptions = {},
  ): Promise<Committed<ChangeOutcome>> {
    return await this.#write(toExtensionRequest(extension, command), options)
  }

  hasShards(): boolean {
    return (this.all(TOTALS).get('') ?? NO_TOTALS).shards > 0
  }

  defaultReplication(): ClusterStatus['replication'] {
    return rowToDefaults(this.all(DEFAULTS).get('')).replication
  }

  isOnHold(): boolean {
    return this.#extensions.includes(HOLD_EXTENSION) && isEpochOnHold(this.#storage.identity, this)
  }

  /**
   * The task starts only after the hold, because it may act on an outdated state. A running peer never enters a hold.
   *
   * @param options.runsOnHold - for a task that a restored cluster needs to get its content back.
   */
  override whileLeading(leaderTask: LeaderTask, { runsOnHold = false } = {}): void {
    super.whileLeading(async (leading) => {
      if (!runsOnHold && this.isOnHold()) await this.#untilResumed(leading.signal)
      await leaderTask(leading)
    })
  }

  async #untilResumed(signal: AbortSignal): Promise<void> {
    const conditions = new Conditions()
    const unsubscribe = this.events.on('entries:apply', () => conditions.check())
    await conditions.until(() => !this.isOnHold(), { signal }).finally(unsubscribe)
  }

  async logDefaults(defaults: Partial<PinDefaults>, options: AbortOptions = {}): Promise<Written> {
    const { revision } = await this.#write({ kind: 'defaults', defaults }, options)
    return { revision }
  }

  async defaultVisibility({ signal }: AbortOptions = {}): Promise<Visibility | undefined> {
    const applied = this.all(DEFAULTS).get('')?.visibility
    if (applied !== 'public') return applied

    // An old "public" could publish content, so the leader has to confirm it.
    const { values } = await this.get(DEFAULTS, [''], { consistency: 'linearizable', signal })
    return values[0]?.visibility
  }

  async hasSettings(name: OwnedName, { signal }: AbortOptions = {}): Promise<boolean> {
    const { values } = await this.get(SETTINGS, [settingsKey(name)], { signal })
    return values[0] !== undefined
  }

  async unapplied(): Promise<UnappliedEntries> {
    this.#unapplied ??= findUnapplied(this.#extensions, (visit) => this.visitUnapplied(visit))
    return await this.#unapplied.catch((err: unknown) => {
      this.#unapplied = undefined // This peer has not started yet.
      throw err
    })
  }

  followChanges(listeners: ChangeListeners): () => void {
    const endChanges = this.events.on('record:apply', ({ revision, changes }) => {
      if (changes.length > 0) listeners.onChanges(changes, revision)
      else listeners.onAdvance?.(revision)
    })
    const endResets = this.events.on('snapshot:install', ({ revision }) => listeners.onReset(revision))

    return () => {
      endChanges()
      endResets()
    }
  }

  position(): PinsetPosition {
    const { clusterId, epoch, storageId } = this.#storage.identity
    // A snapshot that repairs a state may have the same revision as this state.
    const history = `${clusterId}/${epoch}/${storageId}/${this.#storage.state.stateNumber}`
    return { history, revision: this.appliedIndex }
  }

  async changedPins(after: PinsetPosition, { signal }: AbortOptions = {}): Promise<readonly CID[] | null> {
    const { history, revision } = this.position()
    if (after.history !== history || after.revision > revision) return null

    const changed = new Map<string, CID>()
    const isComplete = await this.visitApplied(after.revision, ({ request }) => {
      signal?.throwIfAborted()
      for (const cid of listCids(request)) changed.set(bytesKey(cid.bytes), cid)
      return changed.size <= MAX_CHANGED_PINS
    })

    // The log does not name the shards that change together with their root.
    const { shardsIndex } = this.all(TOTALS).get('') ?? NO_TOTALS
    return isComplete && shardsIndex <= after.revision ? [...changed.values()] : null
  }

  async find(cids: readonly CID[], options?: ReadOptions): Promise<FoundPins> {
    const keys = cids.map(({ bytes }) => bytes)
    const { revision, values } = await this.get(PINS, keys, options)
    return { revision, records: values.map((row) => row && recordOfRow(row)) }
  }

  async waitForSync({ signal }: AbortOptions = {}): Promise<number> {
    return (await this.find([], { consistency: 'linearizable', signal })).revision
  }

  async waitForRevision(minRevision: number, { signal }: AbortOptions = {}): Promise<number> {
    return (await this.find([], { minRevision, signal })).revision
  }

  async state(options?: ReadOptions): Promise<PinsetView> {
    return await SnapshotView.open(await this.view(options))
  }

  override status(): ClusterStatus {
    const status = super.status()
    const totals = this.all(TOTALS).get('') ?? NO_TOTALS
    const members = status.members.map((each) => ({ ...each, allocatedPins: findSum(totals, each.peerId).pins }))
    return { ...status, members, ...rowToDefaults(this.all(DEFAULTS).get('')) }
  }

  #emitChanges(revision: number, changes: readonly AppliedChange[]): void {
    // If an entry has failed, its changes were undone.
    const applied = changes.filter((change) => change.revision <= revision)
    this.emitter.emit('record:apply', { revision, changes: applied })
  }

  /** The casts are safe: an idempotency key returns an earlier outcome only for the same kind of request. */
  async #write<Outcome>(request: PinsetRequest, options: LogPinOptions & PinManyOptions): Promise<Committed<Outcome>> {
    const committed = await this.propose(toCommand(request, options), { signal: options.signal })
    if (committed.outcome.revision === undefined) return committed as Committed<Outcome>

    // The request is a repetition, so it gets the revision of its first attempt.
    const { revision, ...outcome } = committed.outcome
    return { outcome: outcome as Outcome, revision }
  }
}
