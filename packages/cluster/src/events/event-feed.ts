/**
 * What `Cluster.watch` reports.
 *
 * - Changes of the pinset come from the log, also while nobody reads. So a reader can begin at an earlier revision.
 * - The status of pins is not replicated. This peer asks the members for it, but only while it has readers.
 */
import { changesToEvents } from '@pinset/consensus/internal'
import {
  type AppliedChange,
  type ClusterEvent,
  type ClusterStatus,
  type PinsetChange,
  type Rpc,
  type Startable,
  StoppedError,
  type WatchOptions,
} from '@pinset/interface'
import type { PinTracker } from '@pinset/tracker'

import { CHANGES, type ChangesResponse } from '../calls.ts'
import { EventBuffer } from './event-buffer.ts'
import { toVisibleChanges } from './visible-changes.ts'
import { type WatchComponents, watchStatuses } from './watch-statuses.ts'

/** Errors are cut to this many characters, so that the longest response fits into one message. */
const MAX_ERROR_CHARACTERS = 500

export interface EventFeedComponents extends WatchComponents {
  readonly tracker: Pick<PinTracker, 'changesSince' | 'statuses'>
  readonly rpc: Pick<Rpc, 'call' | 'handle'>
}

export interface EventFeedInit {
  /**
   * Memory for the latest events. A pin needs about 2.3 kB.
   *
   * @default 32 MiB
   */
  readonly maxBytes?: number
  /**
   * The pause between two requests to a member.
   *
   * @default 500
   */
  readonly pauseMs?: number
}

export class EventFeed implements Startable {
  readonly #components: EventFeedComponents
  readonly #pauseMs: number
  readonly #buffer: EventBuffer
  readonly #unsubscribe: (() => void)[] = []
  /** The present members and the present leader. */
  #present: readonly ClusterEvent[] = []
  #readers = 0
  /** Aborted when the last reader has left. */
  #following = new AbortController()

  constructor(components: EventFeedComponents, { maxBytes = 2 ** 25, pauseMs = 500 }: EventFeedInit = {}) {
    this.#components = components
    this.#pauseMs = pauseMs
    this.#buffer = new EventBuffer(maxBytes)
  }

  async start(): Promise<void> {
    const { consensus, rpc } = this.#components
    const status = consensus.status()
    this.#buffer.skipTo(status.appliedIndex)
    this.#compare(status)

    this.#unsubscribe.push(
      consensus.followChanges({
        onChanges: (changes) => this.#addChanges(changes),
        onReset: (revision) => this.#buffer.skipTo(revision),
      }),
      consensus.events.on('status:change', (changed) => this.#compare(changed)),
      rpc.handle(CHANGES, ({ after }, { signal }) => this.#respondWithChanges(after, signal)),
    )
  }

  /** Ends all readers with a `StoppedError`. */
  async stop(): Promise<void> {
    for (const unsubscribe of this.#unsubscribe.splice(0)) unsubscribe()
    this.#following.abort()
    this.#buffer.close(new StoppedError('this peer is stopping; follow another peer, or this one when it runs again'))
  }

  /** See `Cluster.watch`. */
  async *watch({ after, signal }: WatchOptions = {}): AsyncGenerator<ClusterEvent> {
    const { consensus } = this.#components
    if (after !== undefined) await consensus.waitForRevision(after, { signal })
    const revision = after ?? consensus.status().appliedIndex
    const events = this.#buffer.read(revision, [{ kind: 'begin', revision }, ...this.#present], { signal })

    this.#readers += 1
    if (this.#readers === 1) {
      this.#following = new AbortController()
      const report = (statuses: readonly ClusterEvent[]): void => this.#buffer.add(statuses)
      watchStatuses(this.#components, { pauseMs: this.#pauseMs, signal: this.#following.signal, report })
    }

    try {
      yield* events
    } finally {
      this.#readers -= 1
      if (this.#readers === 0) this.#following.abort()
    }
  }

  /** See `Cluster.changes`. */
  changes(after: number, until: number): readonly PinsetChange[] | undefined {
    return this.#buffer.changes(after, until)
  }

  #addChanges(changes: readonly AppliedChange[]): void {
    const events = changesToEvents(changes)
    if (events.length > 0) this.#buffer.add(toVisibleChanges(events), { isRead: this.#readers > 0 })
  }

  /** Reports the members or the leader if a reader can see a difference. */
  #compare({ members, leader, term }: ClusterStatus): void {
    const before = this.#present.map(toComparableText)
    this.#present = [
      { kind: 'members', members },
      { kind: 'leader', leader, term },
    ]
    this.#buffer.add(this.#present.filter((event, at) => toComparableText(event) !== before[at]))
  }

  async #respondWithChanges(after: number, signal: AbortSignal): Promise<ChangesResponse> {
    const { consensus, tracker } = this.#components
    const changes = tracker.changesSince(after)
    const { revision, records } = await consensus.find(changes.cids, { signal })
    const infos = await tracker.statuses(changes.cids.map((cid, at) => ({ cid, record: records[at] })))
    return {
      ...changes,
      revision,
      infos: infos.map((info) => ({ ...info, error: info.error.slice(0, MAX_ERROR_CHARACTERS) })),
    }
  }
}

/** A change of these fields causes no event, because they change all the time. */
const HIDDEN = new Set(['matchIndex', 'waitedMs', 'appliedIndex', 'respondedAtMs', 'allocatedPins', 'term'])

function toComparableText(event: ClusterEvent): string {
  return JSON.stringify(event, (key, value: unknown) => (HIDDEN.has(key) ? undefined : value))
}
