/**
 * The pinset of `FakeCluster`. The rules for rows, versions and lists are the real ones. No leader removes replaced
 * requests.
 */
import {
  type ClusterEvent,
  type ClusterStatus,
  type ClusterVersions,
  type Committed,
  type ContentVisibility,
  type FoundPins,
  InvalidRequestError,
  type ListedPin,
  type PeerId,
  type PinListOptions,
  type PinManyOutcome,
  type PinManyProgress,
  type PinOutcome,
  type PinRecord,
  type PinRequest,
  type PinsetView,
  type PinWriteOptions,
  type ReadOptions,
  RevisionTimeoutError,
  silentLogger,
  type UnpinOptions,
  type UnpinOutcome,
} from '@pinset/interface'
import { cidOfRequestId, mergeRequests, ownedBy } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { pinMany } from '../../cluster/src/pins/pin-many.ts'
import { clusterVersions, unpinAfter } from '../../cluster/src/versions/cluster-versions.ts'
import { withCopiesOf } from '../../cluster/src/versions/decide-version.ts'
import type { VersionComponents } from '../../cluster/src/versions/request-store.ts'
import { toLoggedRequest } from '../../consensus/src/codec/pin-codec.ts'
import * as rows from '../../consensus/src/machine/pin-row.ts'
import { type PinRow, recordOfRow } from '../../consensus/src/machine/pin-row.ts'
import { FakeContent } from './fake-content.ts'
import { PEERS } from './fake-peers.ts'
import { viewOf } from './fake-view.ts'

export abstract class FakePinset extends FakeContent implements ClusterVersions {
  readonly records = new Map<string, PinRecord>()
  /** The next write returns this outcome and changes nothing. */
  outcome: PinOutcome | UnpinOutcome | null = null
  revision = 0
  openViews = 0
  /** Entries of the indexes of requests that were read. */
  readRequests = 0
  peerIds: PeerId[] = [...PEERS]
  /** The date of the next request. Each request takes one millisecond. */
  nowMs = Date.UTC(2026, 0, 1)
  readonly happened: ClusterEvent[] = []
  #next = Promise.withResolvers<void>()

  abstract clusterStatus(): ClusterStatus

  async pin(asked: PinRequest, options: PinWriteOptions = {}): Promise<Committed<PinOutcome>> {
    await this.enter('pin', { request: asked, ...options }, options.signal)
    const present = options.isUpload === true ? undefined : this.records.get(asked.cid.toString())
    const request = withCopiesOf(present?.pin, asked)
    const row = this.#rowOf(request.cid)
    const stopped = this.#stopped(row, options)
    if (stopped !== null) return this.#committed(stopped as PinOutcome)
    if (request.name.length > 1024) throw new InvalidRequestError('the name is longer than 1024 bytes')
    const { replicationFactorMin: min, replicationFactorMax: max } = request
    const given = {
      ...toLoggedRequest({ ...request, replicationFactorMin: min || -1, replicationFactorMax: max || -1 }),
      allocations: this.peerIds.slice(0, Math.max(0, max)),
    }
    const replaced = options.isNew === true ? undefined : rows.replacedBy(given, row)
    const exactMs = replaced?.createdMs ?? (options.isNew === true ? 0 : given.createdMs)
    const stored = rows.requestToStore(given, exactMs || Math.max(given.createdMs, this.nowMs++), row, replaced)
    const record = this.#write(rows.withRequest(row, stored, replaced, given), row === undefined, [given.owner])
    const { pin, modifiedIndex } = ownedBy(record, given.owner) as PinRecord
    return this.#committed({ kind: 'pinned', pin, request: stored, modifiedIndex, changed: true })
  }

  async unpin(cid: CID, options: UnpinOptions = {}): Promise<Committed<UnpinOutcome>> {
    await this.enter('unpin', { cid, ...options }, options.signal)
    if (options.successor !== undefined) return await unpinAfter(this.#consensus, cid, options.successor, options)
    const row = this.#rowOf(cid)
    const stopped = this.#stopped(row, options)
    if (stopped !== null) return this.#committed(stopped as UnpinOutcome)
    const removed = rows.selectedBy({ cid, ...options }, row)
    if (row === undefined || removed.length === 0) return this.#committed({ kind: 'not-pinned' })
    const rest = rows.withoutRequests(row, removed)
    const owners = [...new Set(removed.map(({ owner }) => owner))]
    const pin = mergeRequests(removed, row)
    if (rest === undefined) {
      this.records.delete(cid.toString())
      this.happen({ kind: 'unpin', revision: this.nextRevision(), owners, cid, name: pin.name })
    } else {
      this.#write(rest, false, owners)
    }
    return this.#committed({ kind: 'unpinned', pin })
  }

  async *pinMany<Request extends ListedPin>(
    requests: AsyncIterable<Request>,
    options: PinListOptions = {},
  ): AsyncGenerator<PinManyProgress<Request>> {
    await this.enter('pinMany', options, options.signal)
    yield* pinMany(
      {
        find: (...query) => this.find(...query),
        state: (...query) => this.state(...query),
        status: () => this.clusterStatus(),
        logPins: (pins, { ifUnchangedSince, ...write } = {}) =>
          this.#eachUnchanged(pins, ifUnchangedSince, (pin) => this.pin(pin, write)),
        logUnpins: (cids, { ifUnchangedSince, ...write } = {}) =>
          this.#eachUnchanged(
            cids.map((each) =>
              typeof each === 'string' ? { cid: cidOfRequestId(each) as CID, requestId: each } : { cid: each },
            ),
            ifUnchangedSince,
            ({ cid, ...selected }) => this.unpin(cid, { ...write, ...selected }),
          ),
      },
      requests,
      options,
    )
  }

  async #eachUnchanged<Request extends { readonly cid: CID }>(
    requests: readonly Request[],
    since = Infinity,
    write: (request: Request) => Promise<unknown>,
  ): Promise<Committed<PinManyOutcome>> {
    const refused: PinManyOutcome['refused'][number][] = []
    for (const request of requests) {
      const modifiedIndex = this.records.get(request.cid.toString())?.modifiedIndex ?? 0
      if (modifiedIndex > since) refused.push({ cid: request.cid, reason: 'changed meanwhile' })
      else await write(request)
    }
    return this.#committed({ kind: 'pinned-many', refused })
  }

  async find(cids: readonly CID[], options: ReadOptions = {}): Promise<FoundPins> {
    await this.enter('find', options, options.signal)
    return { revision: this.revision, records: cids.map((cid) => this.records.get(cid.toString())) }
  }

  async visibility(cid: CID): Promise<ContentVisibility> {
    await this.enter('visibility', { cid })
    const pin = this.records.get(cid.toString())?.pin
    const isPublic = pin !== undefined && pin.visibility !== 'private'
    return isPublic ? { visibility: 'public', reason: 'pin', publicPin: cid } : { visibility: 'private' }
  }

  async state(options: ReadOptions = {}): Promise<PinsetView> {
    await this.enter('state', options, options.signal)
    if ((options.minRevision ?? 0) > this.revision) {
      throw new RevisionTimeoutError(`revision ${options.minRevision} is not applied here yet`)
    }
    this.openViews += 1
    return viewOf([...this.records.values()], {
      revision: this.revision,
      failAfterItems: this.failAfterItems,
      onRequest: () => {
        this.readRequests += 1
      },
      onClose: () => {
        this.openViews -= 1
      },
    })
  }

  addVersion(...call: Parameters<ClusterVersions['addVersion']>): ReturnType<ClusterVersions['addVersion']> {
    return this.#versions.addVersion(...call)
  }

  rollback(...call: Parameters<ClusterVersions['rollback']>): ReturnType<ClusterVersions['rollback']> {
    return this.#versions.rollback(...call)
  }

  prune(...call: Parameters<ClusterVersions['prune']>): ReturnType<ClusterVersions['prune']> {
    return this.#versions.prune(...call)
  }

  changeRequest(...call: Parameters<ClusterVersions['changeRequest']>): ReturnType<ClusterVersions['changeRequest']> {
    return this.#versions.changeRequest(...call)
  }

  rmRequest(...call: Parameters<ClusterVersions['rmRequest']>): ReturnType<ClusterVersions['rmRequest']> {
    return this.#versions.rmRequest(...call)
  }

  /** Reports an event to all readers of `watch`. Writes do this by themselves. */
  happen(event: ClusterEvent): void {
    this.happened.push(event)
    this.#next.resolve()
    this.#next = Promise.withResolvers()
  }

  protected get nextEvent(): Promise<void> {
    return this.#next.promise
  }

  get #consensus(): VersionComponents['consensus'] {
    return {
      find: (...query) => this.find(...query),
      state: (...query) => this.state(...query),
      logRename: () => Promise.reject(new Error('not used')),
      logPin: (...write) => this.pin(...write),
      logUnpin: (...write) => this.unpin(...write),
    }
  }

  get #versions(): ClusterVersions {
    return clusterVersions({
      ipfs: this.content,
      consensus: this.#consensus,
      gate: { admit: async (request) => request },
      record: (...write) => this.pin(...write),
      logger: silentLogger,
    })
  }

  rename: ClusterVersions['rename'] = (...call) => this.#versions.rename(...call)

  nextRevision(): number {
    this.revision += 1
    return this.revision
  }

  #rowOf(cid: CID): PinRow | undefined {
    const record = this.records.get(cid.toString())
    return record && { ...record, allocations: record.pin.allocations, bytes: record.pin.bytes }
  }

  #write(row: Omit<PinRow, 'modifiedIndex'>, isNew: boolean, owners: readonly string[]): PinRecord {
    const revision = this.nextRevision()
    const allocations = this.peerIds.filter((peerId) => row.allocations.includes(peerId))
    const record = recordOfRow({ ...row, allocations, modifiedIndex: revision })
    this.records.set(record.pin.cid.toString(), record)
    this.happen({ kind: 'pin', revision, owners, pin: record.pin, requests: record.requests, isNew })
    return record
  }

  /** The outcome of a write that changes nothing. */
  #stopped(row: PinRow | undefined, { ifModifiedIndex }: PinWriteOptions): PinOutcome | UnpinOutcome | null {
    const { outcome } = this
    this.outcome = null
    const modifiedIndex = row?.modifiedIndex ?? 0
    return (
      outcome ?? ((ifModifiedIndex ?? modifiedIndex) === modifiedIndex ? null : { kind: 'conflict', modifiedIndex })
    )
  }

  #committed<Outcome>(outcome: Outcome): Committed<Outcome> {
    return { outcome, revision: this.revision }
  }
}
