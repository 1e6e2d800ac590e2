/** An in-memory pinset with the methods of `Consensus` that other parts of a peer use. Changes are visible at once. */
import {
  type ClusterStatus,
  type Committed,
  type Consensus,
  type ConsensusEvents,
  type LeaderTask,
  type Member,
  type MembershipAt,
  type PeerId,
  type Pin,
  type PinManyOptions,
  type PinManyOutcome,
  type PinOutcome,
  type PinRecord,
  type PinRequest,
  type FoundPins,
  type PinsetView,
  type ReadOptions,
  type RefusedOutcome,
  type SettingsChange,
  type StoredUser,
  type UnpinOutcome,
  NO_MEMBERS,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

export class FakeConsensus implements Consensus {
  readonly #pins = new Map<string, PinRecord>()
  readonly #listeners = new Map<string, Set<(event: never) => void>>()
  readonly members: Member[] = []
  readonly storedUsers: StoredUser[] = []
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

  /** Changes the pinset without an event, as if the event was lost. */
  putSilently(pin: Pin): void {
    this.#revision += 1
    this.#pins.set(pin.cid.toString(), { pin, modifiedIndex: this.#revision })
  }

  removeSilently(cid: CID): void {
    this.#revision += 1
    this.#pins.delete(cid.toString())
  }

  async all(): Promise<readonly Pin[]> {
    return [...this.#pins.values()].map(({ pin }) => pin)
  }

  put(pin: Pin, { isUpload = false } = {}): void {
    const before = this.#pins.get(pin.cid.toString())?.pin.allocations
    this.putSilently(pin)
    const moved = before === undefined || before.join() === pin.allocations.join() ? [] : [pin]
    const revision = this.#revision
    this.emit('pin:apply', {
      revision,
      pinned: [pin],
      moved,
      unpinned: [],
      changes: [{ kind: 'pin', revision, pin, isNew: before === undefined, ...(isUpload && { isUpload }) }],
    })
  }

  remove(cid: CID): void {
    const name = this.#pins.get(cid.toString())?.pin.name ?? ''
    this.removeSilently(cid)
    const revision = this.#revision
    this.emit('pin:apply', {
      revision,
      pinned: [],
      moved: [],
      unpinned: [cid],
      changes: [{ kind: 'unpin', revision, cid, name }],
    })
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
    return {
      revision,
      count: pins.size,
      allocatedPeers: [...new Set([...pins.values()].flatMap(({ pin }) => pin.allocations))].sort(),
      held: (peerId) => {
        const all = [...pins.values()].map(({ pin }) => pin.allocations)
        const allocated = all.filter((allocations) => allocations.includes(peerId)).length
        return { allocated, everywhere: all.filter(({ length }) => length === 0).length }
      },
      async *pins({ after, limit = Number.POSITIVE_INFINITY } = {}) {
        const sorted = [...pins.values()].toSorted((a, b) => Buffer.compare(a.pin.cid.bytes, b.pin.cid.bytes))
        let count = 0
        for (const record of sorted) {
          if (after !== undefined && Buffer.compare(record.pin.cid.bytes, after.bytes) <= 0) continue
          if (count >= limit) return
          count += 1
          yield record
        }
      },
      async *requests() {},
      close,
      [Symbol.asyncDispose]: close,
    }
  }

  async logPin(request: PinRequest): Promise<Committed<PinOutcome>> {
    const pin: Pin = { ...request, allocations: [], timestampMs: 1 }
    this.put(pin)
    return {
      outcome: { kind: 'pinned', pin, modifiedIndex: this.#revision, changed: true },
      revision: this.#revision,
    }
  }

  async logPins(
    pins: readonly PinRequest[],
    options?: PinManyOptions,
  ): Promise<Committed<PinManyOutcome | RefusedOutcome>> {
    const { wanted, refused } = this.#unlessChanged(pins, options)
    for (const pin of wanted) await this.logPin(pin)
    return { outcome: { kind: 'pinned-many', refused }, revision: this.#revision }
  }

  async logUnpin(cid: CID): Promise<Committed<UnpinOutcome>> {
    const record = this.#pins.get(cid.toString())
    if (record === undefined) return { outcome: { kind: 'not-pinned' }, revision: this.#revision }
    this.remove(cid)
    return { outcome: { kind: 'unpinned', pin: record.pin }, revision: this.#revision }
  }

  async logUnpins(cids: readonly CID[], options?: PinManyOptions): Promise<Committed<PinManyOutcome | RefusedOutcome>> {
    const requests = cids.map((cid) => ({ cid }))
    const { wanted, refused } = this.#unlessChanged(requests, options)
    for (const { cid } of wanted) await this.logUnpin(cid)
    return { outcome: { kind: 'pinned-many', refused }, revision: this.#revision }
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

  async changeSettings(change: SettingsChange): Promise<{ readonly revision: number }> {
    if (change.kind === 'add-user') this.storedUsers.push(change.user)
    return { revision: this.#revision }
  }

  settings(): ReturnType<Consensus['settings']> {
    return { ...NO_MEMBERS, users: this.storedUsers }
  }

  /** This peer always leads. */
  whileLeading(leaderTask: LeaderTask): void {
    void leaderTask({ term: 1, signal: new AbortController().signal })
  }

  peers(): MembershipAt {
    return { index: 1, membership: { ...NO_MEMBERS, members: this.members } }
  }

  leader(): PeerId | null {
    return this.members[0]?.peerId ?? null
  }

  async ready(): Promise<void> {
    await this.caughtUp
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
      term: 1,
      haltedReason: null,
      replication: { min: -1, max: -1 },
    }
    return { ...status, appliedIndex: this.#revision, relation: 'member' } as ClusterStatus
  }
}
