/**
 * The one way to follow the pinset without a gap.
 *
 * New changes come at once. Missed changes come in pages, when the consumer asks for them: from the log, or else after
 * a `reset` from the whole pinset.
 *
 * Invariant: a page never overwrites a newer change of the same CID.
 */
import type { Consensus, PinChange, PinsetPosition } from '@pinset/interface'
import { cidKey } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { pinsetPages } from './pinset-pages.ts'

/** The listeners run on Raft's thread, so they must be quick. */
export interface FeedListeners {
  /**
   * `changes` is empty if only the position has moved. Only `live` changes have a `before`. While the feed is behind,
   * the consumer may not have seen that record.
   */
  onChanges(changes: readonly PinChange[], source: 'live' | 'log' | 'pinset'): void
  /**
   * Any pin may have been removed. All pins that exist will follow. `isReplaced`: even a pin with an old revision may
   * be new, as after a snapshot or a rollback.
   */
  onReset(reset: { readonly isReplaced: boolean }): void
}

export type FeedSource = Pick<Consensus, 'changedPins' | 'find' | 'followChanges' | 'position' | 'state'>

/** Where the next missed changes are. */
type Gap =
  | { readonly kind: 'unread'; readonly after: PinsetPosition }
  | { readonly kind: 'log'; readonly cids: readonly CID[] }
  | { readonly kind: 'pinset'; readonly after?: CID | undefined }

interface Page {
  readonly changes: readonly PinChange[]
  readonly rest: Gap | undefined
}

const PAGE_PINS = 2048

/** A cursor in the changes of the pinset. Each consumer that stores a position has one. */
export class ChangeFeed {
  readonly #consensus: FeedSource
  readonly #listeners: FeedListeners
  #unsubscribe: (() => void) | undefined
  #head: PinsetPosition | undefined
  #gap: Gap | undefined
  /** The newest records of the CIDs that have changed while a page is read, by key. */
  #overtaken: Map<string, PinChange> | undefined

  constructor(consensus: FeedSource, listeners: FeedListeners) {
    this.#consensus = consensus
    this.#listeners = listeners
  }

  /** Follows the changes after this position, or the whole pinset. Call it again after dropping changes. */
  seek(after: PinsetPosition | undefined): void {
    this.#unsubscribe ??= this.#consensus.followChanges({
      onChanges: (changes, revision) => this.#receive(changes, revision),
      onAdvance: (revision) => this.#receive([], revision),
      onReset: () => this.seek(undefined),
    })

    const head = this.#consensus.position()
    this.#head = head
    if (after?.history !== head.history || after.revision > head.revision) this.#reset({ isReplaced: true })
    else this.#gap = after.revision < head.revision ? { kind: 'unread', after } : undefined
  }

  /** Delivers nothing until the next `seek`. */
  close(): void {
    this.#unsubscribe?.()
    this.#unsubscribe = undefined
    this.#head = undefined
    this.#gap = undefined
  }

  /** Missed changes wait for `readMissed`. */
  get isBehind(): boolean {
    return this.#gap !== undefined
  }

  /** All changes up to this position were delivered. Undefined while the feed is behind or closed. */
  get position(): PinsetPosition | undefined {
    return this.isBehind ? undefined : this.#head
  }

  /**
   * Delivers the next page of missed changes, or a reset. Make one call at a time.
   *
   * @throws the same errors as `Consensus.state`. The next call continues at the same place.
   */
  async readMissed(signal: AbortSignal): Promise<void> {
    const gap = this.#gap
    if (gap === undefined) return

    const overtaken = new Map<string, PinChange>()
    this.#overtaken = overtaken
    try {
      const page = await this.#read(gap, signal)
      if (gap !== this.#gap) return
      if (page === undefined) return this.#reset({ isReplaced: false })

      const changes =
        overtaken.size === 0 ? page.changes : page.changes.map((each) => overtaken.get(cidKey(each.cid)) ?? each)
      this.#listeners.onChanges(changes, gap.kind === 'pinset' ? 'pinset' : 'log')
      if (gap === this.#gap) this.#gap = page.rest
    } finally {
      this.#overtaken = undefined
    }
  }

  #receive(changes: readonly PinChange[], revision: number): void {
    if (this.#overtaken !== undefined) {
      for (const { cid, record } of changes) this.#overtaken.set(cidKey(cid), { cid, record })
    }

    this.#head &&= { history: this.#head.history, revision }
    this.#listeners.onChanges(changes, 'live')
  }

  #reset({ isReplaced }: { readonly isReplaced: boolean }): void {
    this.#gap = { kind: 'pinset' }
    this.#listeners.onReset({ isReplaced })
  }

  /** @returns undefined if the log lacks the changes. */
  async #read(gap: Gap, signal: AbortSignal): Promise<Page | undefined> {
    const consensus = this.#consensus
    if (gap.kind === 'pinset') {
      const { value } = await pinsetPages(consensus, { after: gap.after, pagePins: PAGE_PINS, signal }).next()
      const changes = value?.records.map((record) => ({ cid: record.pin.cid, record })) ?? []
      const after = changes[PAGE_PINS - 1]?.cid
      return { changes, rest: after && { kind: 'pinset', after } }
    }

    const all = gap.kind === 'log' ? gap.cids : await consensus.changedPins(gap.after, { signal })
    if (all === null) return undefined

    const cids = all.slice(0, PAGE_PINS)
    const { records } = await consensus.find(cids, { signal })
    const changes = cids.map((cid, at) => ({ cid, record: records[at] }))
    return { changes, rest: all.length > PAGE_PINS ? { kind: 'log', cids: all.slice(PAGE_PINS) } : undefined }
  }
}
