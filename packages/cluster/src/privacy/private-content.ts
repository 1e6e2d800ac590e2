/**
 * Finds out whether a CID belongs to private content: an inner block of a private pin, a removed private pin, or
 * content that was added without a pin. Only the IPFS nodes know inner blocks, so the members are asked, unless the
 * `BlockFilter` lacks the CID.
 *
 * A CID is undecided while the only copy of private content may be on a silent member, or on a former member.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import {
  type AbortOptions,
  type Consensus,
  type IpfsAccess,
  type Logger,
  type PeerId,
  type PinRecord,
  type PinsetChange,
  type PinVisibility,
  type Provenance,
  type Rpc,
  type Startable,
} from '@pinset/interface'
import { absenceText, bothVersionsOf, visibilityOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { addAbortListener } from 'node:events'

import { catchUp } from '../catch-up.ts'
import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import { LACKING_PRIVATE, LIST_BLOCKS, MAX_PROVENANCES, PROVENANCE, splitList } from '../rpc/methods.ts'
import { BlockFilter } from './block-filter.ts'
import { PrivateCopies, type PrivateCopiesComponents } from './private-copies.ts'
import { QuickPoll } from './quick-poll.ts'
import { UploadAnnouncer } from './upload-announcer.ts'
import { hasAnnounced, listUploaders } from './uploaders.ts'

/** `public`: the CID has a public pin. `foreign`: the cluster does not know it as private content. */
export type Verdict = PinVisibility | 'foreign'

export interface PrivateContentComponents extends PrivateCopiesComponents {
  readonly consensus: PrivateCopiesComponents['consensus'] &
    Pick<Consensus & ExtensionHost, 'all' | 'events' | 'isDiverged' | 'logChange' | 'peers'>
  readonly rpc: Rpc
  /** Undefined: the node knows nothing about privacy. */
  readonly access: Pick<IpfsAccess, 'listBlocks' | 'provenance'> | undefined
  /** See `PublicRoots.hasListed`. */
  readonly hasListedRoots: () => boolean
  /** See `PublicRoots.untilHidden`. */
  readonly untilHidden: (signal: AbortSignal) => Promise<void>
  /** See `PublicRoots.untilPrivate`. */
  readonly untilPrivate: (signal: AbortSignal) => Promise<void>
  readonly watch: Pick<IpfsWatch, 'error'>
  readonly logger: Logger
}

interface Question {
  readonly cid: CID
  /** The revision at which the CID was pinned, or `NOW`. */
  readonly since: number
  /** The members that must respond, because only their nodes know the blocks of refused or unfinished uploads. */
  readonly required: readonly PeerId[]
}

interface Responses {
  readonly lists: readonly (readonly Provenance[])[]
  readonly responders: readonly PeerId[]
  readonly certainAfter: number
}

const NOW = Number.MAX_SAFE_INTEGER
/** The longest wait of an undecided pin for the nodes of all running members. One of them may be broken. */
const NODE_WAIT_MS = 10 * 60_000
/** A follower may fall behind, so it catches up again after this time. */
const CURRENT_MS = 3_000
const NO_BLOCKS = { checksums: [], position: '', isComplete: true }

/** Tells whether a CID belongs to private content, and responds to the same question from other members. */
export class PrivateContent implements Startable {
  /** Undefined: the node knows nothing about privacy. */
  readonly announcer: UploadAnnouncer | undefined
  readonly #components: PrivateContentComponents
  readonly #self: PeerId
  readonly #filter: BlockFilter
  readonly #stopped = new AbortController()
  readonly #ends: (() => void)[] = []
  readonly #queue: ({ readonly cids: readonly CID[] } & PromiseWithResolvers<readonly Verdict[]>)[] = []
  #isAsking = false
  readonly #poll = new QuickPoll()
  readonly #copies: PrivateCopies
  /** Replaced when the leader changes, because this peer may have missed private pins meanwhile. */
  #leadership = { currentUntilMs: -Infinity }
  /** No private pin was removed after this revision. */
  #lastRemoval = 0
  /** The revision at which a pin has last stopped being public. A member must have applied it before it responds. */
  #lastHiding = 0

  constructor(components: PrivateContentComponents, self: PeerId) {
    this.#components = components
    this.#self = self
    this.#copies = new PrivateCopies(components, this.#stopped.signal)
    this.#filter = new BlockFilter(components, (failed, signal) => this.#chooseWitnesses(failed, signal))
    this.announcer = components.access && new UploadAnnouncer(components, self)
  }

  async start(): Promise<void> {
    const { consensus, rpc } = this.#components
    this.#lastRemoval = consensus.status().appliedIndex
    this.#lastHiding = this.#lastRemoval

    let uploaders = listUploaders(consensus)
    this.#ends.push(
      rpc.handle(PROVENANCE, async ({ cids, minRevision }, { signal }) => {
        await consensus.find([], { minRevision, signal })
        return await this.#askOwnNode(cids, signal)
      }),
      rpc.handle(LACKING_PRIVATE, ({ minRevision }, { signal }) => this.#copies.listLacking(minRevision, signal)),
      rpc.handle(
        LIST_BLOCKS,
        async (after, { signal }) => (await this.#node?.listBlocks(after, { signal })) ?? NO_BLOCKS,
      ),
      consensus.events.on('pin:apply', ({ changes }) => changes.forEach((change) => this.#pinChanged(change))),
      consensus.events.on('entries:apply', () => {
        if (listUploaders(consensus) === uploaders) return
        uploaders = listUploaders(consensus)
        this.#filter.invalidate()
      }),
      // This includes a new leader, and a member that has become reachable.
      consensus.events.on('status:change', () => this.#filter.invalidate()),
      consensus.events.on('leader:change', () => {
        this.#leadership = { currentUntilMs: -Infinity }
      }),
      consensus.events.on('snapshot:install', ({ revision }) => {
        this.#lastRemoval = revision
        this.#lastHiding = revision
        this.#copies.invalidate()
        this.#filter.invalidate()
      }),
    )

    await this.#filter.worker.start()
    await this.announcer?.start()
  }

  async stop(): Promise<void> {
    for (const end of this.#ends.splice(0)) end()
    this.#stopped.abort(new Error('the peer is stopping'))
    await Promise.all([this.#filter.worker.stop(), this.announcer?.stop()])
  }

  /** False if a request for this CID needs no `check`. Reads only memory. */
  mayBePrivate(cid: CID): boolean {
    this.#filter.countLookup()
    // The state machine keeps the visibility of the same CID, but does not look at its other version.
    const mayHavePrivateTwin = this.#hasPrivatePins && bothVersionsOf(cid).length > 1
    return this.#components.consensus.isDiverged() || mayHavePrivateTwin || !this.#filter.lacks(cid)
  }

  /** True if the lists of the members' blocks are current, and lack this CID. Reads only memory. */
  isOnNoMember(cid: CID): boolean {
    return this.#filter.lacks(cid)
  }

  /**
   * Returns one verdict for each CID, in order. Calls that wait at the same time share their requests. This peer
   * catches up first, because it must know all private pins.
   *
   * @throws {NoLeaderError} when no leader confirms that this peer is up to date.
   * @throws {RevisionTimeoutError} when this peer does not catch up in time.
   */
  async check(cids: readonly CID[], { signal }: AbortOptions = {}): Promise<readonly Verdict[]> {
    if (cids.length === 0 || !(await this.#catchUp(signal))) return cids.map(() => 'undecided')

    const call = { cids, ...Promise.withResolvers<readonly Verdict[]>() }
    this.#queue.push(call)
    if (!this.#isAsking) void this.#drain()
    using _ = signal && addAbortListener(signal, () => call.reject(signal.reason))
    return await call.promise
  }

  /**
   * Like `check`, but for undecided pins. The caller must have caught up.
   * All reachable members must respond, because each of them may have had the doubt.
   *
   * @param records - at most `MAX_PROVENANCES`.
   */
  async checkAgain(records: readonly PinRecord[]): Promise<readonly Verdict[]> {
    if (this.#components.consensus.isDiverged()) return records.map(() => 'undecided')

    const reachable = this.#listReachable()
    const questions = records.map(({ pin, createdIndex, modifiedIndex }) => ({
      cid: pin.cid,
      since: createdIndex ?? modifiedIndex,
      required: Date.now() - pin.timestampMs < NODE_WAIT_MS ? reachable : [],
    }))
    return await this.#askMembers(reachable, questions)
  }

  #pinChanged(change: PinsetChange): void {
    if (endsPrivatePin(change)) this.#lastRemoval = change.revision
    if (endsPublicPin(change)) this.#lastHiding = change.revision

    for (const pin of [change.before?.pin, change.kind === 'pin' ? change.pin : undefined]) {
      if (pin?.visibility !== 'private') continue
      // The node learns of a removed pin later than this peer.
      this.#filter.addPin(pin.cid)
      this.#filter.invalidate()
      this.#copies.noteChange(pin.cid)
    }
  }

  /** @returns false if this peer is out of its cluster, or if its different state may lack private pins. */
  async #catchUp(signal: AbortSignal | undefined): Promise<boolean> {
    const { consensus } = this.#components
    if (consensus.isDiverged()) return false

    const leadership = this.#leadership
    const nowMs = performance.now()
    if (nowMs < leadership.currentUntilMs) return true
    if (absenceText(consensus.status(), undefined) !== null) return false

    await consensus.find([], { consistency: 'linearizable', signal })
    leadership.currentUntilMs = consensus.status().role === 'leader' ? Infinity : nowMs + CURRENT_MS
    return true
  }

  /** `Question.required` for a new CID. */
  get #required(): readonly PeerId[] {
    return this.#components.access === undefined ? [] : [this.#self]
  }

  get #hasPrivatePins(): boolean {
    return this.#components.consensus.privatePins().length > 0
  }

  /** Any of their nodes may have the blocks of an upload, also in a cluster without private pins. */
  #listReachable(): readonly PeerId[] {
    const { members } = this.#components.consensus.status()
    return members.flatMap((each) => (each.reachable || each.peerId === this.#self ? each.peerId : []))
  }

  /**
   * The one rule for certainty: a CID that these members do not know is in no private pin, if it was pinned after the
   * returned revision. Infinity: nothing is certain.
   *
   * @param oldest - the caller has no question about an earlier revision.
   */
  async #findCertainAfter(peerIds: readonly PeerId[], oldest: number): Promise<number> {
    // No node could fetch the content now, so waiting costs nothing.
    if (peerIds.length === 0 && this.#components.access !== undefined) return Infinity

    const { consensus } = this.#components
    const { membership, index } = consensus.peers()
    const silent = membership.members.filter(({ peerId }) => !peerIds.includes(peerId))
    if (silent.length > 0) {
      // A silent member may have announced an upload a moment ago.
      const isCurrent = await catchUp(consensus, { signal: this.#stopped.signal })
      if (!isCurrent || silent.some(({ peerId }) => hasAnnounced(consensus, peerId))) return Infinity

      // A silent member may be the only one that knows the blocks of a removed pin.
      const knowAll = (await this.#copies.areAllOn(peerIds)) && this.#copies.wereRemovedOn(peerIds)
      return knowAll ? this.#lastRemoval : Infinity
    }
    if (!(await this.#copies.haveSurvived(peerIds, index))) return Infinity

    // An older doubt may be about a former member, which has left before it could report the size of its copy.
    return oldest > index || (await this.#copies.areAllOn(peerIds)) ? 0 : index
  }

  /** See `ChooseMembers` in block-filter.ts. */
  async #chooseWitnesses(failed: readonly PeerId[], signal: AbortSignal): Promise<readonly PeerId[] | null> {
    if (this.#required.some((peerId) => failed.includes(peerId)) || !(await this.#catchUp(signal))) return null

    const members = this.#listReachable().filter((peerId) => !failed.includes(peerId))
    return (await this.#findCertainAfter(members, NOW)) < NOW ? members : null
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
    const pinned = await findVisibilities(this.#components.consensus, cids, this.#stopped.signal)
    const suspects = cids.filter((cid, at) => pinned[at] === undefined && !this.#filter.lacks(cid))

    const required = this.#required
    const questions = suspects.map((cid) => ({ cid, since: NOW, required }))
    const verdicts = await this.#askMembers(this.#listReachable(), questions)

    const asked = new Map(suspects.map((cid, at) => [cid, verdicts[at]]))
    return cids.map((cid, at) => pinned[at] ?? asked.get(cid) ?? 'foreign')
  }

  async #askMembers(peerIds: readonly PeerId[], questions: readonly Question[]): Promise<readonly Verdict[]> {
    if (questions.length === 0) return []
    const { lists, responders, certainAfter } = await this.#collectResponses(peerIds, questions)

    return questions.map(({ since, required }, at) => {
      const isSure = since > certainAfter && required.every((peerId) => responders.includes(peerId))
      const isKnownAs = (provenance: Provenance): boolean => lists.some((list) => list[at] === provenance)
      if (isKnownAs('in-private-pin')) return 'private'
      // A member that has read foreign content through another member takes it for private.
      if (isKnownAs('private') && !isKnownAs('foreign')) return 'private'
      return isSure && !isKnownAs('undecided') ? 'foreign' : 'undecided'
    })
  }

  /** Checks the copies first. Otherwise a copy could arrive after its node has said that it does not know a block. */
  async #collectResponses(peerIds: readonly PeerId[], questions: readonly Question[]): Promise<Responses> {
    const { signal } = this.#stopped
    const certainAfter = await this.#findCertainAfter(peerIds, Math.min(...questions.map(({ since }) => since)))

    const cids = questions.map(({ cid }) => cid)
    const responses = await this.#poll.ask(peerIds, (peerId) =>
      peerId === this.#self
        ? this.#askOwnNode(cids, signal)
        : this.#components.rpc.call(peerId, PROVENANCE, { cids, minRevision: this.#lastHiding }, { signal }),
    )
    const lists = [...responses.values()]
    if (responses.size === peerIds.length) return { lists, responders: peerIds, certainAfter }

    const again = await this.#collectResponses([...responses.keys()], questions)
    return { ...again, lists: [...lists, ...again.lists] }
  }

  async #askOwnNode(cids: readonly CID[], signal: AbortSignal): Promise<readonly Provenance[]> {
    const { hasListedRoots, untilHidden, untilPrivate } = this.#components
    // Otherwise a pin of a file could publish it again, just after its folder has become private.
    await untilHidden(signal)

    const hadListed = hasListedRoots()
    const ask = async (): Promise<readonly Provenance[]> =>
      (await this.#node?.provenance(cids, { signal })) ?? cids.map(() => 'unknown')

    let known = await ask()
    // Foreign content may have got a private pin of which the node has not heard yet.
    if (known.includes('foreign')) known = await untilPrivate(signal).then(ask)
    if (hadListed && hasListedRoots()) return known

    // The node may not have heard of the public or private pin above a block yet.
    return known.map((each) => (each === 'unknown' ? each : 'undecided'))
  }

  /**
   * Undefined for a Kubo.
   *
   * @throws when the node does not work.
   */
  get #node(): PrivateContentComponents['access'] {
    const { access, watch } = this.#components
    if (watch.error !== null) throw new Error(watch.error)
    return access
  }
}

/** Whether some blocks may have lost their public pin. */
export function endsPublicPin(change: PinsetChange): boolean {
  const before = change.before?.pin
  if (before === undefined || visibilityOf(before) !== 'public') return false
  return change.kind !== 'pin' || visibilityOf(change.pin) !== 'public' || change.pin.mode !== before.mode
}

/** Whether some blocks may have lost their private pin. */
function endsPrivatePin(change: PinsetChange): boolean {
  const before = change.before?.pin
  if (before?.visibility !== 'private') return false
  return change.kind !== 'pin' || change.pin.visibility !== 'private' || change.pin.mode !== before.mode
}

/** Whether outsiders must not learn the CID. */
export function isHidden(verdict: Verdict): verdict is 'private' | 'undecided' {
  return verdict === 'private' || verdict === 'undecided'
}

/** For each CID, the visibility of its pin in either CID version. A decided pin comes first. Undefined: no pin. */
export async function findVisibilities(
  consensus: Pick<Consensus, 'find'>,
  cids: readonly CID[],
  signal: AbortSignal,
): Promise<readonly (PinVisibility | undefined)[]> {
  const versions = cids.map(bothVersionsOf)
  const records = [...(await consensus.find(versions.flat(), { signal })).records]
  return versions.map(({ length }) => {
    const found = records.splice(0, length).flatMap((record) => (record ? (record.pin.visibility ?? 'public') : []))
    return found.find((visibility) => visibility !== 'undecided') ?? found[0]
  })
}
