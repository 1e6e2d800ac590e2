/** An in-memory pinset with the methods of `Consensus` that other parts of a peer use. Changes are visible at once. */
import {
  type ClusterStatus,
  type Committed,
  type Consensus,
  type ConsensusEvents,
  type FoundPins,
  type LeaderTask,
  type Member,
  type MembershipAt,
  NO_MEMBERS,
  type PeerId,
  type Pin,
  type PinManyOptions,
  type PinManyOutcome,
  type PinOutcome,
  type PinRecord,
  type PinRequest,
  type PinsetView,
  type PrivatePinCount,
  type ReadOptions,
  type RefusedOutcome,
  type SettingsChange,
  type StoredRequest,
  type UnpinOutcome,
  type UnpinWriteOptions,
} from '@pinset/interface'
import { cidOfRequestId, mergeRequests, ownedBy, requestWithId } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { raceSignal } from 'race-signal'

import {
  replacedBy,
  requestToStore,
  selectedBy,
  withoutRequests,
  withRequest,
  withUpdate,
} from '../../../consensus/src/machine/pin-row.ts'
import type { PinRow } from '../../../consensus/src/machine/pin-row.ts'
import { countPrivatePin } from '../../../consensus/src/machine/totals.ts'
import { type Quota, viewOf } from './fake-view.ts'
import { requestOf } from './samples.ts'

export class FakeConsensus implements Consensus {
  logRename = (): Promise<never> => Promise.reject(new Error('not used'))
  readonly #pins = new Map<string, PinRecord>()
  readonly #quotas = new Map<string, Quota>()
  readonly #listeners = new Map<string, Set<(event: never) => void>>()
  readonly members: Member[] = []
  /** Whether the members answer. */
  isReachable = true
  openViews = 0
  viewsOpened = 0
  /** `ready` waits for this promise. */
  caughtUp: Promise<void> = Promise.resolve()
  #revision = 0

  readonly events: Consensus['events'] = {
    on: (name, listener) => {
      const listeners = this.#listeners.get(name) ?? new Set()
      this.#listeners.set(name, listeners)
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
  }

  emit<Name extends keyof ConsensusEvents>(name: Name, event: ConsensusEvents[Name]): void {
    for (const listener of this.#listeners.get(name) ?? []) (listener as (event: ConsensusEvents[Name]) => void)(event)
  }

  listenerCount(): number {
    return [...this.#listeners.values()].reduce((sum, listeners) => sum + listeners.size, 0)
  }

  /**
   * Changes the pinset without an event, as if the event was lost.
   *
   * @param requests - by default, one of the administrators.
   */
  putSilently(pin: Pin, requests: readonly StoredRequest[] = [requestOf(pin)]): void {
    this.#revision += 1
    this.#pins.set(pin.cid.toString(), { pin, requests, modifiedIndex: this.#revision })
  }

  removeSilently(cid: CID): void {
    this.#revision += 1
    this.#pins.delete(cid.toString())
  }

  async allPins(): Promise<readonly Pin[]> {
    return [...this.#pins.values()].map(({ pin }) => pin)
  }

  /** Replaces the whole record of a CID. */
  put(
    pin: Pin,
    { isUpload = false, owner = '', requests = [requestOf(pin, owner)] as readonly StoredRequest[] } = {},
  ): void {
    const before = this.#pins.get(pin.cid.toString())
    this.putSilently(pin, requests)
    const revision = this.#revision
    const change = { revision, pin, requests, owners: ownersOf(requests), isNew: before === undefined }
    this.emit('pin:apply', {
      revision,
      changes: [{ kind: 'pin', ...change, ...(before && { before }), ...(isUpload && { isUpload }) }],
    })
  }

  remove(cid: CID): void {
    const record = this.#pins.get(cid.toString())
    this.removeSilently(cid)
    const revision = this.#revision
    this.emit('pin:apply', {
      revision,
      changes: [
        {
          kind: 'unpin',
          revision,
          cid,
          name: record?.pin.name ?? '',
          owners: ownersOf(record?.requests ?? []),
          ...(record && { before: record }),
        },
      ],
    })
  }

  /** Views show the quota. Writes are not refused. */
  setQuota(owner: string, quota: Quota): void {
    this.#revision += 1
    this.#quotas.set(owner, quota)
  }

  async transferLeadership(to: PeerId | null): Promise<PeerId | null> {
    return to
  }

  async find(cids: readonly CID[], { signal }: ReadOptions = {}): Promise<FoundPins> {
    signal?.throwIfAborted()
    return { revision: this.#revision, records: cids.map((cid) => this.#pins.get(cid.toString())) }
  }

  async state({ signal }: ReadOptions = {}): Promise<PinsetView> {
    signal?.throwIfAborted()
    const pins = new Map(this.#pins)
    const revision = this.#revision
    this.openViews += 1
    this.viewsOpened += 1
    let open = true
    const close = async (): Promise<void> => {
      if (open) this.openViews -= 1
      open = false
    }
    return viewOf(pins, { revision, quotas: new Map(this.#quotas), close })
  }

  /** All peers hold a new pin. Its time is its revision. */
  async logPin(asked: PinRequest, { isNew = false, isUpload = false } = {}): Promise<Committed<PinOutcome>> {
    const { owner = '', createdMs = 0, version = 0, isPartial = false } = asked
    const given = { ...asked, owner, createdMs, version, isPartial, allocations: [] }
    const row = this.#row(given.cid)
    const replaced = isNew ? undefined : replacedBy(given, row)
    const request = requestToStore(given, replaced?.createdMs ?? (createdMs || this.#revision + 1), row, replaced)
    const { requests, ...placed } = withRequest(row, request, replaced, given)
    this.put(mergeRequests(requests, placed), { requests, isUpload })
    const { pin, modifiedIndex } = ownedBy(this.#pins.get(given.cid.toString()), owner) as PinRecord
    return { outcome: { kind: 'pinned', pin, request, modifiedIndex, changed: true }, revision: this.#revision }
  }

  async logPins(
    pins: readonly PinRequest[],
    options?: PinManyOptions,
  ): Promise<Committed<PinManyOutcome | RefusedOutcome>> {
    const { wanted, refused } = this.#unlessChanged(pins, options)
    for (const pin of wanted) await this.logPin(pin)
    // One operation has one index.
    for (const key of wanted.map(({ cid }) => cid.toString())) {
      this.#pins.set(key, { ...(this.#pins.get(key) as PinRecord), modifiedIndex: this.#revision })
    }
    return { outcome: { kind: 'pinned-many', refused }, revision: this.#revision }
  }

  async logUnpin(cid: CID, options: UnpinWriteOptions = {}): Promise<Committed<UnpinOutcome>> {
    const { owner, requestId, ifRequestExists: needed } = options
    if (needed !== undefined && !requestWithId(this.#pins.get(String(cidOfRequestId(needed))), needed)) {
      return { outcome: { kind: 'refused', reason: 'the other request is gone' }, revision: this.#revision }
    }
    const row = this.#row(cid)
    const removed = selectedBy({ cid, owner, requestId }, row)
    if (row === undefined || removed.length === 0) return { outcome: { kind: 'not-pinned' }, revision: this.#revision }
    const rest = withoutRequests(row, removed)
    if (rest === undefined) this.remove(cid)
    else this.put(mergeRequests(rest.requests, rest), rest)
    return { outcome: { kind: 'unpinned', pin: mergeRequests(removed, row) }, revision: this.#revision }
  }

  async logUnpins(...[removed, options]: Parameters<Consensus['logUnpins']>): ReturnType<Consensus['logUnpins']> {
    const removals = removed.map((each) =>
      typeof each === 'string' ? { cid: cidOfRequestId(each) as CID, requestId: each } : { cid: each },
    )
    const { wanted, refused } = this.#unlessChanged(removals, options)
    for (const { cid, ...selector } of wanted) await this.logUnpin(cid, { ...selector, owner: options?.owner })
    return { outcome: { kind: 'pinned-many', refused }, revision: this.#revision }
  }

  async logUpdates(...[updates, options]: Parameters<Consensus['logUpdates']>): ReturnType<Consensus['logUpdates']> {
    const { wanted, refused } = this.#unlessChanged(updates, options)
    for (const { cid, bytes, allocations = [] } of wanted) {
      const row = this.#row(cid)
      if (row === undefined) continue
      const next = withUpdate(row, { cid, bytes, allocations }, this.peers().membership)
      const pin = mergeRequests(next.requests, next)
      if (next.allocations.join() !== row.allocations.join()) this.put(pin, next)
      else this.#pins.set(cid.toString(), { pin, requests: row.requests, modifiedIndex: row.modifiedIndex })
    }
    return { outcome: { kind: 'pinned-many', refused }, revision: this.#revision }
  }

  #row(cid: CID): PinRow | undefined {
    const record = this.#pins.get(cid.toString())
    return record && { ...record, allocations: record.pin.allocations, bytes: record.pin.bytes }
  }

  #unlessChanged<Request extends { readonly cid: CID }>(
    requests: readonly Request[],
    { ifUnchangedSince = Infinity }: PinManyOptions = {},
  ): { readonly wanted: readonly Request[]; readonly refused: PinManyOutcome['refused'] } {
    const isRefused = ({ cid }: Request): boolean =>
      (this.#pins.get(cid.toString())?.modifiedIndex ?? 0) > ifUnchangedSince
    return {
      wanted: requests.filter((request) => !isRefused(request)),
      refused: requests.filter(isRefused).map(({ cid }) => ({ cid, reason: 'changed meanwhile' })),
    }
  }

  async logDefaults(): Promise<{ readonly revision: number }> {
    return { revision: this.#revision }
  }

  async defaultVisibility(): ReturnType<Consensus['defaultVisibility']> {
    return this.status().visibility
  }

  async changeSettings(_change: SettingsChange): Promise<{ readonly revision: number }> {
    return { revision: this.#revision }
  }

  settings(): ReturnType<Consensus['settings']> {
    return NO_MEMBERS
  }

  async logQuota(): Promise<never> {
    throw new Error('this fake has no quotas')
  }

  async logChange(): Promise<never> {
    throw new Error('this fake has no extensions')
  }

  all(): ReadonlyMap<string, never> {
    return NO_ROWS
  }

  privateRemovals(): readonly never[] {
    return []
  }

  isOnHold(): boolean {
    return false
  }

  privatePins(): readonly PrivatePinCount[] {
    return [...this.#pins.values()]
      .filter(({ pin }) => pin.visibility === 'private')
      .reduce<readonly PrivatePinCount[]>((counts, { pin }) => countPrivatePin(counts, pin.allocations, 1), [])
  }

  /** This peer always leads. */
  whileLeading(leaderTask: LeaderTask): void {
    void leaderTask({ term: 1, signal: new AbortController().signal })
  }

  peers(): MembershipAt {
    return { index: 1, membership: { ...NO_MEMBERS, members: this.members } }
  }

  isDiverged(): boolean {
    return false
  }

  leader(): PeerId | null {
    return this.members[0]?.peerId ?? null
  }

  async unapplied(): ReturnType<Consensus['unapplied']> {
    return { lastIndex: 0, pins: () => [], mayChange: () => false }
  }

  async ready({ signal }: ReadOptions = {}): Promise<void> {
    await raceSignal(this.caughtUp, signal)
  }

  async start(): Promise<void> {}
  async stop(): Promise<void> {}

  async addPeer(): Promise<never> {
    throw new Error('not part of this fake')
  }

  async changeMember(): Promise<never> {
    throw new Error('not part of this fake')
  }

  async rmPeer(): Promise<never> {
    throw new Error('not part of this fake')
  }

  time(): ReturnType<Consensus['time']> {
    return { passedMs: Date.now(), latestMs: Date.now() }
  }

  status(): ClusterStatus {
    const progress = {
      allocatedPins: 0,
      reachable: this.isReachable,
      matchIndex: this.#revision,
      appliedIndex: this.#revision,
      respondedAtMs: null,
    }
    const members = this.members.map((member) => ({ ...member, wanted: member.suffrage, ...progress }))
    const status: Partial<ClusterStatus> = {
      members,
      leader: this.leader(),
      quorum: { size: 1, reachable: 1, tolerates: 0 },
      epoch: 1,
      term: 1,
      haltedReason: null,
      replication: { min: -1, max: -1 },
    }
    return { ...status, appliedIndex: this.#revision, relation: 'member' } as ClusterStatus
  }
}

function ownersOf(requests: readonly StoredRequest[]): readonly string[] {
  return [...new Set(requests.map(({ owner }) => owner))]
}

const NO_ROWS = new Map<string, never>()
