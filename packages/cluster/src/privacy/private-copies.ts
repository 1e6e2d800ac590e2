/** Finds out whether some members together have all private pins. Then their nodes know all blocks of these pins. */
import type { Consensus, PeerId, Pin, PinRecord, PrivatePinCount, Rpc } from '@pinset/interface'
import { cidKey, FETCHING_STATUSES, isAllocatedTo } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { LACKING_PRIVATE, MAX_UNFINISHED } from '../rpc/methods.ts'
import type { PinTracker } from '../tracker/pin-tracker.ts'
import { QuickPoll } from './quick-poll.ts'

export interface PrivateCopiesComponents {
  readonly consensus: Pick<Consensus, 'find' | 'privatePins' | 'privateRemovals' | 'status'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly tracker: Pick<PinTracker, 'isBehind' | 'statuses' | 'unfinished'>
}

/**
 * A search reads all unfinished pins of this peer. So its result is used for a multiple of its duration, also while
 * private pins change.
 */
const REUSE = { factor: 10, maxMs: 30_000 }
/** By default, a node keeps removed content for this time. */
export const REMOVED_MS = 7 * 86_400_000

interface Search {
  readonly lacking: Promise<readonly CID[] | null>
  /** As in `performance.now()`. */
  validUntilMs: number
  /** The private pins that have changed since the search began, by `cidKey`. */
  readonly changed: Map<string, CID>
}

export class PrivateCopies {
  readonly #components: PrivateCopiesComponents
  readonly #stopped: AbortSignal
  readonly #poll = new QuickPoll()
  #search: Search | undefined
  /** The last membership for which `haveSurvived` was true. */
  #survivedIndex: number | undefined

  constructor(components: PrivateCopiesComponents, stopped: AbortSignal) {
    this.#components = components
    this.#stopped = stopped
  }

  /**
   * True only if it is certain that no private content has left the cluster with a former member.
   * A pin without a size does not count: no peer has reported a complete copy, so its content may never come.
   *
   * @param members - all members.
   * @param index - the log index of this membership.
   */
  async haveSurvived(members: readonly PeerId[], index: number): Promise<boolean> {
    if (this.#survivedIndex === index) return true

    const knowsOlderPins = this.#components.consensus.status().appliedIndex >= index
    const mayHaveLeft = ({ pin, modifiedIndex, createdIndex = modifiedIndex }: PinRecord): boolean =>
      pin.bytes !== undefined && createdIndex <= index
    if (!(await this.areAllOn(members, mayHaveLeft))) return false

    if (knowsOlderPins) this.#survivedIndex = index
    return true
  }

  /** True only if it is certain that each private pin that needs a complete copy has one on one of these members. */
  async areAllOn(peerIds: readonly PeerId[], needsCopy = (_record: PinRecord): boolean => true): Promise<boolean> {
    const { consensus, rpc } = this.#components
    const signal = this.#stopped
    if (consensus.privatePins().length === 0) return true
    if (!areAllocated(consensus.privatePins(), peerIds)) return false

    const minRevision = consensus.status().appliedIndex
    const lists = await this.#poll.ask(peerIds, (peerId) =>
      rpc.call(peerId, LACKING_PRIVATE, { minRevision }, { signal }),
    )
    if (!areAllocated(consensus.privatePins(), [...lists.keys()])) return false

    const members = [...lists].map(([peerId, list]) => ({ peerId, lacking: new Set(list.map(cidKey)) }))
    const isHeld = (pin: Pin): boolean =>
      members.some(({ peerId, lacking }) => isAllocatedTo(pin, peerId) && !lacking.has(cidKey(pin.cid)))
    const { records } = await consensus.find([...lists.values()].flat(), { signal })
    return records.every((record) => record?.pin.visibility !== 'private' || !needsCopy(record) || isHeld(record.pin))
  }

  /** Whether each private pin that was removed lately had a holder among these members. */
  wereRemovedOn(peerIds: readonly PeerId[]): boolean {
    const removals = this.#components.consensus
      .privateRemovals()
      .filter(({ timeMs }) => Date.now() - timeMs < REMOVED_MS)
    return removals.length === 0 || areAllocated(removals, peerIds)
  }

  /** Responds to `LACKING_PRIVATE`. */
  async listLacking(minRevision: number, signal: AbortSignal): Promise<readonly CID[] | null> {
    const { consensus, tracker } = this.#components
    await consensus.find([], { minRevision, signal })
    if (tracker.isBehind) return null

    if (this.#search === undefined || performance.now() > this.#search.validUntilMs) {
      this.#search = this.#beginSearch()
    }

    const search = this.#search
    const found = await search.lacking
    if (found === null) return null

    const changed = new Map(search.changed)
    const unchanged = found.filter((cid) => !changed.has(cidKey(cid)))
    const lacking = [...unchanged, ...(await this.#selectLacking([...changed.values()], signal))]
    return lacking.length > MAX_UNFINISHED ? null : lacking
  }

  /** Call this when a private pin has changed. */
  noteChange(cid: CID): void {
    const changed = this.#search?.changed.set(cidKey(cid), cid)
    if (changed?.size === MAX_UNFINISHED) this.invalidate()
  }

  /** Call this when any private pin may have changed. */
  invalidate(): void {
    this.#search = undefined
  }

  #beginSearch(): Search {
    const startMs = performance.now()
    const search: Search = {
      validUntilMs: Infinity,
      changed: new Map(),
      lacking: this.#findLacking().finally(() => {
        const nowMs = performance.now()
        search.validUntilMs = nowMs + Math.min(REUSE.factor * (nowMs - startMs), REUSE.maxMs)
      }),
    }
    return search
  }

  async #selectLacking(cids: readonly CID[], signal: AbortSignal): Promise<readonly CID[]> {
    if (cids.length === 0) return []

    const { consensus, tracker } = this.#components
    const { records } = await consensus.find(cids, { signal })
    const subjects = records.flatMap((record) =>
      record?.pin.visibility === 'private' ? { cid: record.pin.cid, record } : [],
    )
    const infos = await tracker.statuses(subjects)
    return subjects.flatMap(({ cid }, at) => (FETCHING_STATUSES.includes(infos[at]?.status ?? 'pin_queued') ? cid : []))
  }

  async #findLacking(): Promise<readonly CID[] | null> {
    const { consensus, tracker } = this.#components
    const lacking: CID[] = []
    let page: readonly CID[] = []
    do {
      page = await tracker.unfinished(new Set(FETCHING_STATUSES), page.at(-1) ?? null, MAX_UNFINISHED)
      const { records } = await consensus.find(page, { signal: this.#stopped })
      lacking.push(...page.filter((_, at) => records[at]?.pin.visibility === 'private'))
      if (lacking.length > MAX_UNFINISHED) return null
    } while (page.length === MAX_UNFINISHED)
    return lacking
  }
}

/** A pin with N holders is certainly allocated to one of these peers if fewer than N other peers hold such pins. */
function areAllocated(counts: readonly Omit<PrivatePinCount, 'pins'>[], peerIds: readonly string[]): boolean {
  const elsewhere = counts.filter(({ peerId, holders }) => holders > 0 && !peerIds.includes(peerId))
  const groups = Map.groupBy(elsewhere, ({ holders }) => holders)
  return peerIds.length > 0 && [...groups].every(([holders, others]) => others.length < holders)
}
