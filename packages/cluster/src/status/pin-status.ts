/**
 * The status of pins on every peer.
 *
 * - It reads the pinset in pages, so memory does not grow with the pinset.
 * - Each member lists its unfinished pins. All its other pins are complete, so it is asked only about the unfinished
 *   ones.
 * - A list has the root of a sharded pin instead of its shards. In a list of unfinished pins, these roots come last.
 * - Members know how many pins have each status. If no pin has a wanted status, nothing else is read.
 * - A member that does not answer gets the status `cluster_error`. The same listing does not ask this member again. A
 *   member that may be away is listed in `away` instead, and in both places if the allocations name it.
 * - A removed peer gets `cluster_error` while the allocations name it, so that every count misses its copy.
 */
import { pinsetPages } from '@pinset/consensus/internal'
import {
  type Consensus,
  type GlobalPinInfo,
  type Member,
  NO_ERROR,
  NO_REVISION,
  type PeerId,
  type PinInfo,
  type PinRecord,
  type PinStatus,
  type Rpc,
  type StatusFilter,
  UNNAMED,
} from '@pinset/interface'
import {
  askMember,
  askStatus,
  failureText,
  MAX_CIDS_PER_REQUEST,
  type MemberReports,
  mergeUnfinished,
  type PeerResponse,
  type PinInfoResponse,
  UNFINISHED,
  UnfinishedPins,
} from '@pinset/members'
import {
  allocationsOf,
  cidKey,
  countStatuses,
  isAllocatedTo,
  isShard,
  rootsOfShard,
  shardsOf,
  splitList,
  UNFINISHED_STATUSES,
  UNPINNING_STATUSES,
} from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { withAdvice } from './pin-advice.ts'
import { withWeakestShard } from './shard-status.ts'

/** Limit of CIDs in one page. The first page of unfinished pins is smaller, so that the first responses come soon. */
const MAX_PAGE_CIDS = 4 * MAX_CIDS_PER_REQUEST

export interface StatusComponents {
  readonly consensus: Pick<Consensus, 'find' | 'peers' | 'state' | 'status'>
  readonly reports: Pick<MemberReports, 'ask'>
  readonly rpc: Pick<Rpc, 'call'>
  /** Only for the advice. */
  readonly watch?: { readonly isRoutingOff: boolean }
}

/** A CID and its entry in the pinset. */
interface Subject {
  readonly cid: CID
  readonly revision: number
  readonly record: PinRecord | undefined
}

/** What a member has told about itself, and those CIDs of a page that it has not finished. */
interface MemberPage {
  readonly info: PeerResponse
  readonly unfinished: ReadonlySet<string>
}

interface Page {
  readonly subjects: readonly Subject[]
  /** Other members are asked about all pins of the page. */
  readonly members?: ReadonlyMap<PeerId, MemberPage>
}

/**
 * The status of pins on these members, or on all members. A CID in the filter has a status even if it is not in the
 * pinset.
 */
export function listStatuses(
  components: StatusComponents,
  filter: StatusFilter = {},
  members = components.consensus.peers().membership.members,
): AsyncIterable<GlobalPinInfo> {
  return new Listing(components, members, filter).infos()
}

/** Like `listStatuses`, for the pins that peers store: it has the shards instead of their roots. */
export function listStoredStatuses(components: StatusComponents, filter: StatusFilter): AsyncIterable<GlobalPinInfo> {
  return new Listing(components, components.consensus.peers().membership.members, filter).storedInfos()
}

class Listing {
  readonly #components: StatusComponents
  readonly #members: readonly Member[]
  readonly #filter: StatusFilter
  /** Members that have not answered, and why. */
  readonly #failed = new Map<PeerId, string>()

  constructor(components: StatusComponents, members: readonly Member[], filter: StatusFilter) {
    this.#components = components
    this.#members = members
    this.#filter = filter
  }

  async *infos(): AsyncGenerator<GlobalPinInfo> {
    const { cids } = this.#filter
    /** The sharded pins that a page has listed. */
    const listed = new Set<string>()
    /** The roots of the shards in the pages. */
    const roots = new Map<string, CID>()

    for await (const page of this.#pages()) {
      const isHidden = ({ record }: Subject): boolean => cids === undefined && record !== undefined && isShard(record)
      for (const { cid, record } of cids === undefined ? page.subjects : []) {
        if (record?.pin.placement.kind === 'shards') listed.add(cidKey(cid))
        for (const root of record === undefined ? [] : rootsOfShard(record)) roots.set(cidKey(root), root)
      }

      const subjects = page.subjects.filter((subject) => !isHidden(subject))
      for (const info of await this.#describe({ ...page, subjects })) yield info
    }

    const rest = [...roots].flatMap(([key, root]) => (listed.has(key) ? [] : root))
    for await (const page of this.#lookUp(rest)) yield* await this.#describe(page)
  }

  async *storedInfos(): AsyncGenerator<GlobalPinInfo> {
    for await (const page of this.#pages()) {
      const subjects = page.subjects.filter(({ record }) => record?.pin.placement.kind !== 'shards')
      for (const info of await this.#describe({ ...page, subjects })) yield info
    }
  }

  /** Returns the status of those pins of the page that fit the filter. */
  async #describe(page: Page): Promise<readonly GlobalPinInfo[]> {
    const { statuses } = this.#filter
    const unfinished = statuses?.filter((status) => UNFINISHED_STATUSES.includes(status))
    const isLocal = this.#filter.local === true && this.#components.consensus.peers().membership.members.length > 1
    const infos: GlobalPinInfo[] = []

    for (const [at, own] of (await this.#infosOf(page)).entries()) {
      const cids = shardsOf(page.subjects[at]?.record?.pin)
      if (cids === undefined) {
        if (hasStatus(own, statuses)) infos.push(own)
        continue
      }

      for await (const found of this.#lookUp(cids, cids.length)) {
        const shards = await this.#infosOf(found)
        const info = withWeakestShard(own, shards, { isLocal })
        if (hasStatus(info, statuses) || shards.some((shard) => hasStatus(shard, unfinished))) infos.push(info)
      }
    }

    const isRoutingOff = this.#components.watch?.isRoutingOff === true
    return infos.map((info) =>
      withAdvice(info, { isLocal, isRoutingOff, removed: this.#findRemoved(info.allocations) }),
    )
  }

  async *#pages(): AsyncGenerator<Page> {
    const { cids, statuses } = this.#filter
    if (cids !== undefined) return yield* this.#lookUp(cids)
    if (statuses?.every((status) => UNFINISHED_STATUSES.includes(status)) === true) {
      return yield* this.#unfinished(statuses)
    }

    const infos = await this.#askForReports()
    const hasErrors =
      statuses?.includes('cluster_error') === true && (this.#failed.size > 0 || (await this.#hasRemovedHolder()))
    const isPresent = (status: PinStatus): boolean =>
      status === 'cluster_error' ? hasErrors : [...infos.values()].some(({ pins }) => (pins.byStatus[status] ?? 0) > 0)
    const present = statuses?.filter(isPresent)
    if (present?.every((status) => UNFINISHED_STATUSES.includes(status)) === true) {
      return yield* this.#unfinished(present)
    }

    yield* this.#wholePinset(infos)
    for await (const { subjects } of this.#unfinished(UNPINNING_STATUSES)) {
      const gone = subjects.filter(({ record }) => record === undefined)
      if (gone.length > 0) yield { subjects: gone }
    }
  }

  async *#wholePinset(infos: ReadonlyMap<PeerId, PeerResponse>): AsyncGenerator<Page> {
    const lists = [...infos]
      // A member without an IPFS node, or that still searches for missed changes, cannot tell which pins are complete.
      .filter(([, info]) => info.revision !== NO_REVISION && info.ipfs !== null && isMostlyComplete(info))
      .map(([peerId, info]) => ({ peerId, info, pins: this.#unfinishedOn(peerId, UNFINISHED_STATUSES) }))

    const { minRevision, consistency, signal } = this.#filter
    const range = { minRevision, consistency, signal, pagePins: MAX_PAGE_CIDS }
    for await (const { revision, records } of pinsetPages(this.#components.consensus, range)) {
      const subjects = records.map((record) => ({ cid: record.pin.cid, revision, record }))
      const last = (subjects.at(-1) as Subject).cid
      const members = await Promise.all(
        lists.map(async ({ peerId, info, pins }) => {
          const unfinished = new Set((await pins.upTo(last)).map(cidKey))
          return [peerId, { info, unfinished }] as const
        }),
      )
      yield { subjects, members: new Map(members) }
    }
  }

  async *#lookUp(cids: readonly CID[], pageSize = MAX_CIDS_PER_REQUEST): AsyncGenerator<Page> {
    for (const page of splitList(cids, pageSize)) {
      const { revision, records } = await this.#components.consensus.find(page, this.#filter)
      yield { subjects: page.map((cid, at) => ({ cid, revision, record: records[at] })) }
    }
  }

  /** CIDs that have one of these statuses on any member, in order. They may already be removed from the pinset. */
  async *#unfinished(statuses: readonly PinStatus[]): AsyncGenerator<Page> {
    if (statuses.length === 0) return

    const lists = this.#members.map(({ peerId }) => this.#unfinishedOn(peerId, statuses))
    let pageSize = MAX_CIDS_PER_REQUEST
    for await (const cids of mergeUnfinished(lists)) {
      yield* this.#lookUp(cids, pageSize)
      pageSize = MAX_PAGE_CIDS
    }
  }

  #unfinishedOn(peerId: PeerId, statuses: readonly PinStatus[]): UnfinishedPins {
    return new UnfinishedPins(async (after) => {
      const member = this.#findResponsive(peerId)
      if (member === undefined) return []

      const method = { ...UNFINISHED, timeoutMs: this.#timeoutMs }
      const { response, error } = await askMember(
        this.#components.rpc,
        member,
        method,
        { statuses, after },
        this.#filter,
      )
      if (response === null) this.#fail(peerId, error)
      return response ?? []
    })
  }

  async #infosOf({ subjects, members }: Page): Promise<readonly GlobalPinInfo[]> {
    const responses = await Promise.all(this.#members.map(({ peerId }) => this.#responses(peerId, subjects, members)))
    const nowMs = Date.now()

    const absent = this.#members
      .filter(({ peerId, mayBeAway }) => mayBeAway && this.#failed.has(peerId))
      .map(({ peerId, name }) => ({ peerId, peerName: name }))
    const findAway = (record: PinRecord): Pick<GlobalPinInfo, 'away'> => {
      const away = absent.filter(({ peerId }) => isAllocatedTo(record.pin, peerId))
      return away.length === 0 ? {} : { away }
    }

    return subjects.map(({ cid, revision, record }, row) => ({
      cid,
      revision,
      name: record?.pin.name ?? UNNAMED,
      allocations: allocationsOf(record?.pin),
      origins: record?.pin.origins ?? [],
      ...(record?.pin.visibility && { visibility: record.pin.visibility }),
      ...(record?.pin.isForeign === true && { isForeign: true }),
      ...(record?.pin.bytes !== undefined && { bytes: record.pin.bytes }),
      createdMs: record?.pin.timestampMs ?? nowMs,
      metadata: record?.pin.metadata ?? {},
      ...(record && findAway(record)),
      peers: this.#members
        .flatMap((member, at): PinInfo | [] => {
          const { peerId, name } = member
          const found = responses[at]?.[row]
          if (found === undefined && member.mayBeAway && !allocationsOf(record?.pin).includes(peerId)) return []

          const response = found ?? unanswered(nowMs, this.#failed.get(peerId))
          const info = { ...response, peerId, peerName: name, priorityPin: false }
          if (info.status !== 'unpinned' || record === undefined) return info
          // A member that is behind does not know the pin yet.
          return { ...info, status: isAllocatedTo(record.pin, peerId) ? 'pin_queued' : 'remote' }
        })
        .concat(this.#findRemoved(allocationsOf(record?.pin)).map((peerId) => describeRemoved(peerId, nowMs))),
    }))
  }

  /** Empty for a local status, which says nothing about other peers. */
  #findRemoved(peerIds: readonly PeerId[]): readonly PeerId[] {
    if (this.#filter.local === true) return []

    const isAmong = (members: readonly Member[], id: PeerId): boolean => members.some(({ peerId }) => peerId === id)
    // A member may have joined during the listing.
    return peerIds.filter(
      (id) => !isAmong(this.#members, id) && !isAmong(this.#components.consensus.peers().membership.members, id),
    )
  }

  async #hasRemovedHolder(): Promise<boolean> {
    await using view = await this.#components.consensus.state({ signal: this.#filter.signal })
    return this.#findRemoved(view.allocatedPeers).length > 0
  }

  /** The status of each pin on this member. Undefined: no response. */
  async #responses(
    peerId: PeerId,
    subjects: readonly Subject[],
    pages: Page['members'],
  ): Promise<readonly (PinInfoResponse | undefined)[]> {
    const page = this.#failed.has(peerId) ? undefined : pages?.get(peerId)
    const responses = subjects.map(({ record }) => page && completeResponse(record, peerId, page))

    const open = [...responses.keys()].filter((row) => responses[row] === undefined)
    const ask = async (rows: readonly number[]): Promise<void> => {
      const cids = rows.map((row) => (subjects[row] as Subject).cid)
      const found = await this.#askStatus(peerId, cids)
      for (const [at, row] of rows.entries()) responses[row] = found[at]
    }
    await Promise.all(splitList(open, MAX_CIDS_PER_REQUEST).map(ask))
    return responses
  }

  async #askForReports(): Promise<ReadonlyMap<PeerId, PeerResponse>> {
    const options = { timeoutMs: this.#filter.peerTimeoutMs, signal: this.#filter.signal }
    const responses = await Promise.all(this.#members.map((member) => this.#components.reports.ask(member, options)))
    for (const { peerId, response, error } of responses) {
      if (response === null) this.#fail(peerId, error)
    }
    return new Map(responses.flatMap(({ peerId, response }) => (response === null ? [] : [[peerId, response]])))
  }

  #fail(peerId: PeerId, error: string): void {
    this.#failed.set(peerId, error)
    this.#filter.onSilent?.(peerId)
  }

  /** Empty if the member fails, or has failed before. */
  async #askStatus(peerId: PeerId, cids: readonly CID[]): Promise<readonly PinInfoResponse[]> {
    const member = this.#findResponsive(peerId)
    if (member === undefined) return []

    const options = { timeoutMs: this.#timeoutMs, signal: this.#filter.signal }
    const { results, error } = await askStatus(this.#components.rpc, peerId, cids, options)
    if (error !== undefined) this.#fail(peerId, failureText(error, member))
    return results.map(({ isComplete: _complete, keepsCopy: _kept, isAdvancing: _advancing, ...info }) => info)
  }

  #findResponsive(peerId: PeerId): Member | undefined {
    return this.#failed.has(peerId) ? undefined : this.#members.find((each) => each.peerId === peerId)
  }

  get #timeoutMs(): number {
    return Math.min(UNFINISHED.timeoutMs, this.#filter.peerTimeoutMs ?? Infinity)
  }
}

function hasStatus({ peers }: GlobalPinInfo, statuses: StatusFilter['statuses']): boolean {
  return statuses === undefined || peers.some(({ status }) => statuses.includes(status))
}

/** Undefined if the pin is not complete on the member, or if the member may not have known it yet. */
function completeResponse(
  record: PinRecord | undefined,
  peerId: PeerId,
  { info: { revision, ipfs }, unfinished }: MemberPage,
): PinInfoResponse | undefined {
  if (record === undefined || record.modifiedIndex > revision || unfinished.has(cidKey(record.pin.cid))) {
    return undefined
  }
  return {
    ...(isAllocatedTo(record.pin, peerId) ? { status: 'pinned', copy: { state: 'complete' } } : { status: 'remote' }),
    timestampMs: record.pin.timestampMs,
    error: NO_ERROR,
    attemptCount: 0,
    ipfsPeerId: ipfs?.id ?? '',
    ipfsAddresses: ipfs?.addresses ?? [],
  }
}

/** If most pins of a member are unfinished, listing them takes longer than asking about each pin. */
function isMostlyComplete({ pins }: PeerResponse): boolean {
  return countStatuses(pins, UNFINISHED_STATUSES) <= countStatuses(pins, ['pinned', 'remote'])
}

function describeRemoved(peerId: PeerId, nowMs: number): PinInfo {
  const error = 'no other peer has taken over its copy yet; if this does not change, add a peer or make room'
  return {
    ...unanswered(nowMs, error),
    errorCode: 'ERR_PEER_REMOVED',
    peerId,
    peerName: 'a removed peer',
    priorityPin: false,
  }
}

function unanswered(timestampMs: number, error = 'the peer did not answer for this CID'): PinInfoResponse {
  return { status: 'cluster_error', timestampMs, error, attemptCount: 0, ipfsPeerId: '', ipfsAddresses: [] }
}
