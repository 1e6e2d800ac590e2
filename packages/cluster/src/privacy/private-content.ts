/**
 * Finds out whether a CID belongs to private content: an inner block of a private pin, a removed private pin, or
 * content that was added without a pin. Only the IPFS nodes know inner blocks, so the members are asked, unless the `BlockFilter` lacks the CID.
 *
 * In doubt, a CID is private. There is doubt if a silent member may have the only copy of a private pin.
 */
import { pinsetPages } from '@pinset/consensus'
import { waitBriefly } from '@pinset/dag'
import {
  type AbortOptions,
  type Consensus,
  type IpfsAccess,
  type Logger,
  type PeerId,
  type Pin,
  type PinsetChange,
  type Provenance,
  type Rpc,
  type Startable,
} from '@pinset/interface'
import { absenceText, bothVersionsOf, cidKey, FETCHING_STATUSES, isAllocatedTo, visibilityOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { addAbortListener } from 'node:events'

import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import { LIST_BLOCKS, MAX_PROVENANCES, MAX_UNFINISHED, PROVENANCE, splitList, UNFINISHED } from '../rpc/methods.ts'
import { BlockFilter } from './block-filter.ts'

/** `public`: the CID has a public pin. `foreign`: the cluster does not know it as private content. */
export type Verdict = 'private' | 'public' | 'foreign'

export interface PrivateContentComponents {
  readonly consensus: Pick<Consensus, 'events' | 'find' | 'state' | 'status'>
  readonly rpc: Rpc
  /** Undefined: the node knows nothing about privacy. */
  readonly access: Pick<IpfsAccess, 'listBlocks' | 'provenance'> | undefined
  readonly watch: Pick<IpfsWatch, 'error'>
  readonly logger: Logger
}

/** A member that needs longer is skipped until its call has ended. So a frozen IPFS node delays few pins. */
const RESPONSE_MS = 1_000
const NO_BLOCKS = { checksums: [], position: '', isComplete: true }

export class PrivateContent implements Startable {
  readonly #components: PrivateContentComponents
  readonly #self: PeerId
  readonly #filter: BlockFilter
  readonly #stopped = new AbortController()
  readonly #ends: (() => void)[] = []
  readonly #queue: ({ readonly cids: readonly CID[] } & PromiseWithResolvers<readonly Verdict[]>)[] = []
  #isAsking = false
  readonly #overdue = new Set<PeerId>()
  /** The different allocations of private pins. Those of removed and moved pins stay until the next scan. */
  #allocations = new Map<string, Pick<Pin, 'allocations'>>()
  #mayBeStale = false
  #scan: { readonly done: Promise<void>; readonly found: Map<string, Pick<Pin, 'allocations'>> } | null = null
  /** False until a scan has read the present pinset. */
  #isScanned = false
  /** Replaced when the leader changes, because this peer may have missed private pins meanwhile. */
  #leadership = { hasCaughtUp: false }

  constructor(components: PrivateContentComponents, self: PeerId) {
    this.#components = components
    this.#self = self
    this.#filter = new BlockFilter(components, (signal) => this.#chooseWitnesses(signal))
  }

  async start(): Promise<void> {
    const { consensus, rpc } = this.#components
    this.#ends.push(
      rpc.handle(PROVENANCE, (cids, { signal }) => this.#askOwnNode(cids, signal)),
      rpc.handle(
        LIST_BLOCKS,
        async (after, { signal }) => (await this.#node?.listBlocks(after, { signal })) ?? NO_BLOCKS,
      ),
      consensus.events.on('pin:apply', ({ changes }) => changes.forEach((change) => this.#follow(change))),
      // This includes a new leader, and a member that has become reachable.
      consensus.events.on('status:change', () => this.#filter.invalidate()),
      consensus.events.on('leader:change', () => void (this.#leadership = { hasCaughtUp: false })),
      consensus.events.on('snapshot:install', () => {
        this.#isScanned = false
        this.#scan = null
        this.#filter.invalidate()
      }),
    )
    await this.#filter.worker.start()
  }

  async stop(): Promise<void> {
    for (const end of this.#ends.splice(0)) end()
    this.#stopped.abort(new Error('the peer is stopping'))
    await Promise.all([this.#filter.worker.stop(), this.#scan?.done])
  }

  /** False if `check` would certainly not say `private`. Reads only memory. */
  mayBePrivate(cid: CID): boolean {
    return !this.#filter.lacks(cid)
  }

  /**
   * One verdict for each CID, in order. Calls that wait at the same time share their requests.
   *
   * @throws {NoLeaderError} {RevisionTimeoutError} this peer cannot catch up, so it may not know all private pins.
   */
  async check(cids: readonly CID[], { signal }: AbortOptions = {}): Promise<readonly Verdict[]> {
    if (cids.length === 0 || !(await this.#catchUp(signal))) return cids.map(() => 'private')
    const call = { cids, ...Promise.withResolvers<readonly Verdict[]>() }
    this.#queue.push(call)
    if (!this.#isAsking) void this.#drain()
    using _ = signal && addAbortListener(signal, () => call.reject(signal.reason))
    return await call.promise
  }

  #follow(change: PinsetChange): void {
    if (change.before !== undefined && this.#allocations.size > 0) this.#mayBeStale = true
    for (const pin of [change.before?.pin, change.kind === 'pin' ? change.pin : undefined]) {
      if (pin?.visibility !== 'private') continue
      // The node learns of a removed pin later than this peer.
      this.#filter.addPin(pin.cid)
      this.#filter.invalidate()
    }
    if (change.kind !== 'pin') return
    addAllocations(this.#allocations, change.pin)
    if (this.#scan !== null) addAllocations(this.#scan.found, change.pin)
  }

  /** @returns false if this peer is out of its cluster. */
  async #catchUp(signal: AbortSignal | undefined): Promise<boolean> {
    const { consensus } = this.#components
    const leadership = this.#leadership
    if (leadership.hasCaughtUp) return true
    if (absenceText(consensus.status()) !== null) return false
    await consensus.find([], { consistency: 'linearizable', signal })
    return (leadership.hasCaughtUp = true)
  }

  /** The members that would be asked about a CID, and those of them that are reachable. */
  async #chooseMembers(): Promise<{ count: number; reachable: readonly PeerId[]; hasPrivatePins: boolean }> {
    if (!this.#isScanned) await this.#scanBriefly()
    if (this.#isScanned && this.#allocations.size === 0)
      return { count: 1, reachable: [this.#self], hasPrivatePins: false }
    const { members } = this.#components.consensus.status()
    const reachable = members.flatMap((each) => (each.reachable || each.peerId === this.#self ? each.peerId : []))
    return { count: members.length, reachable, hasPrivatePins: true }
  }

  /** The members whose nodes together know all private blocks. Null: there is doubt. */
  async #chooseWitnesses(signal: AbortSignal): Promise<readonly PeerId[] | null> {
    if (!(await this.#catchUp(signal))) return null
    const { count, reachable } = await this.#chooseMembers()
    return this.#isScanned && (reachable.length === count || (await this.#haveAllPins(reachable))) ? reachable : null
  }

  async #drain(): Promise<void> {
    this.#isAsking = true
    while (this.#queue.length > 0) {
      const calls = this.#queue.splice(0)
      const cids = calls.flatMap((call) => call.cids)
      try {
        const verdicts: Verdict[] = []
        for (const part of splitList(cids, MAX_PROVENANCES)) verdicts.push(...(await this.#decide(part)))
        for (const call of calls) call.resolve(verdicts.splice(0, call.cids.length))
      } catch (err) {
        for (const { reject } of calls) reject(err)
      }
    }
    this.#isAsking = false
  }

  async #decide(cids: readonly CID[]): Promise<readonly Verdict[]> {
    const { consensus } = this.#components
    const versions = cids.map(bothVersionsOf)
    const { records } = await consensus.find(versions.flat(), { signal: this.#stopped.signal })
    let end = 0
    const pins = versions.map(({ length }) => records.slice(end, (end += length)).find(Boolean)?.pin)
    const unpinned = await this.#askMembers(cids.filter((_, at) => pins[at] === undefined))
    let next = 0
    return pins.map((pin) => (pin === undefined ? (unpinned[next++] ?? 'private') : visibilityOf(pin)))
  }

  async #askMembers(cids: readonly CID[]): Promise<readonly Verdict[]> {
    if (cids.length === 0) return []
    const { signal } = this.#stopped
    const { count, reachable, hasPrivatePins } = await this.#chooseMembers()
    const responses = await this.#ask(reachable, (peerId) =>
      peerId === this.#self
        ? this.#askOwnNode(cids, signal)
        : this.#components.rpc.call(peerId, PROVENANCE, cids, { signal }),
    )
    const isSure = !hasPrivatePins || responses.size === count || (await this.#haveAllPins([...responses.keys()]))
    const lists = [...responses.values()]
    return cids.map((_, at) => {
      const isKnownAs = (provenance: Provenance): boolean => lists.some((list) => list[at] === provenance)
      return isKnownAs('foreign') || (isSure && !isKnownAs('private')) ? 'foreign' : 'private'
    })
  }

  async #askOwnNode(cids: readonly CID[], signal: AbortSignal): Promise<readonly Provenance[]> {
    return (await this.#node?.provenance(cids, { signal })) ?? cids.map(() => 'unknown')
  }

  /** Undefined for a Kubo. @throws when the node does not work. */
  get #node(): PrivateContentComponents['access'] {
    const { access, watch } = this.#components
    if (watch.error !== null) throw new Error(watch.error)
    return access
  }

  /** Whether one of these members has a complete copy of each private pin. */
  async #haveAllPins(peerIds: readonly PeerId[]): Promise<boolean> {
    const { consensus, rpc } = this.#components
    const { signal } = this.#stopped
    const areAllocated = (peers: readonly PeerId[]): boolean =>
      [...this.#allocations.values()].every((pin) => peers.some((peerId) => isAllocatedTo(pin, peerId)))
    if (this.#isScanned && this.#mayBeStale && !areAllocated(peerIds)) await this.#scanBriefly()
    if (!this.#isScanned || !areAllocated(peerIds)) return false
    const lists = await this.#ask(peerIds, (peerId) =>
      rpc.call(peerId, UNFINISHED, { statuses: FETCHING_STATUSES, after: null }, { signal }),
    )
    const keys = [...lists].map(([peerId, list]) => ({ peerId, fetching: new Set(list.map(cidKey)) }))
    // A member with a longer list may lack any pin. Then only its first page is judged.
    const { records } = await consensus.find([...lists.values()].flat().slice(0, MAX_UNFINISHED), { signal })
    const isHeld = (pin: Pin): boolean =>
      keys.some(({ peerId, fetching }) => isAllocatedTo(pin, peerId) && !fetching.has(cidKey(pin.cid)))
    return (
      areAllocated([...lists.keys()]) &&
      records.every((record) => record?.pin.visibility !== 'private' || isHeld(record.pin))
    )
  }

  /** The responses that come in time. */
  async #ask<Reply>(peerIds: readonly PeerId[], call: (peerId: PeerId) => Promise<Reply>): Promise<Map<PeerId, Reply>> {
    const responses = new Map<PeerId, Reply>()
    const pending = new Set(peerIds.filter((peerId) => !this.#overdue.has(peerId)))
    const ask = async (peerId: PeerId): Promise<void> => {
      const response = await call(peerId).catch(() => undefined)
      if (response !== undefined) responses.set(peerId, response)
      pending.delete(peerId)
      this.#overdue.delete(peerId)
    }
    await waitBriefly(Promise.all([...pending].map(ask)), RESPONSE_MS)
    for (const peerId of pending) this.#overdue.add(peerId)
    return new Map(responses)
  }

  /** Reads the allocations again. Only the caller that starts the scan waits for it. */
  async #scanBriefly(): Promise<void> {
    if (this.#scan !== null) return
    const found = new Map<string, Pick<Pin, 'allocations'>>()
    const scan = async (): Promise<void> => {
      for await (const { records } of pinsetPages(this.#components.consensus, { signal: this.#stopped.signal })) {
        for (const { pin } of records) {
          addAllocations(found, pin)
          if (pin.visibility === 'private') this.#filter.addPin(pin.cid)
        }
      }
      if (this.#scan?.found !== found) return
      this.#allocations = found
      this.#isScanned = true
    }
    this.#mayBeStale = false
    const done = scan()
      .catch(() => void (this.#mayBeStale = true))
      .finally(() => this.#scan?.found === found && (this.#scan = null))
    this.#scan = { done, found }
    await waitBriefly(done, RESPONSE_MS)
  }
}

function addAllocations(found: Map<string, Pick<Pin, 'allocations'>>, { visibility, allocations }: Pin): void {
  if (visibility === 'private') found.set(allocations.join(), { allocations })
}
