/**
 * The latest events in memory, for any number of readers. They all read the same objects, so a reader costs little.
 *
 * The oldest events leave the buffer when it is full, or when they are old and it has many. A reader that still needs
 * one of them gets a `RevisionGoneError`.
 */
import { type AbortOptions, type ClusterEvent, type PinsetChange, RevisionGoneError } from '@pinset/interface'
import { Conditions } from '@pinset/resources'

import { type PackedPin, PinPacker, unpack } from './packed-pins.ts'

/** Events that came together. */
interface Batch {
  /** The first reader unpacks them for all readers. */
  events: readonly (ClusterEvent | PackedPin)[]
  /** The revision of the pinset after these events. */
  readonly revision: number
  readonly bytes: number
  /** Of `performance.now()`. */
  readonly addedMs: number
}

/**
 * A reader that has lost its connection is back within this time. Without a limit, steady work would slowly fill the
 * whole buffer.
 */
const MAX_AGE_MS = 5 * 60_000
/** About 450 pins. So a program can ask a quiet cluster for its changes once a day. */
const ALWAYS_KEPT_BYTES = 1 << 20

export class EventBuffer {
  readonly #maxBytes: number
  /** By number. The numbers have no gaps. */
  readonly #kept = new Map<number, Batch>()
  readonly #readers = new Conditions()
  readonly #packer = new PinPacker()
  #first = 0
  #end = 0
  #bytes = 0
  /** The revision of the newest event. */
  #revision = 0
  /** All changes of the pinset after this revision are here. */
  #completeFrom = 0
  #closed: Error | null = null

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /**
   * Appends events, and wakes the readers.
   *
   * @param options.isRead - false: nobody reads now, so the events are packed to save memory.
   */
  add(events: readonly ClusterEvent[], { isRead = true } = {}): void {
    if (events.length === 0) return

    let bytes = 0
    for (const event of events) {
      if ('revision' in event) this.#revision = event.revision
      bytes += bytesOf(event)
    }

    const kept = isRead ? events : events.map((event) => this.#packer.pack(event))
    const addedMs = performance.now()
    this.#kept.set(this.#end, { events: kept, revision: this.#revision, bytes, addedMs })
    this.#end += 1
    this.#bytes += bytes

    const isFirstOld = (): boolean => (this.#kept.get(this.#first) as Batch).addedMs < addedMs - MAX_AGE_MS
    while (this.#bytes > this.#maxBytes || (this.#bytes > ALWAYS_KEPT_BYTES && isFirstOld())) this.#removeFirst()
    this.#readers.check()
  }

  /** Some changes up to this revision are missing. Present readers cannot continue, and new ones begin after it. */
  skipTo(revision: number): void {
    this.#kept.clear()
    this.#bytes = 0
    this.#end += 1
    this.#first = this.#end
    this.#revision = revision
    this.#completeFrom = revision
    this.#readers.check()
  }

  /** Ends all readers with this error. */
  close(cause: Error): void {
    this.#closed = cause
    this.#readers.check()
  }

  /**
   * All changes of the pinset after this revision, and all other events from now on.
   *
   * @param present - events that describe the present. They come first.
   * @throws {RevisionGoneError} when some of these changes are not here any more.
   */
  read(
    revision: number,
    present: readonly ClusterEvent[],
    { signal }: AbortOptions = {},
  ): AsyncGenerator<ClusterEvent> {
    if (this.#closed !== null) throw this.#closed
    if (revision < this.#completeFrom) {
      throw new RevisionGoneError(
        `this peer does not know all changes since revision ${revision} any more: list the pins again, and follow from the revision of the list`,
      )
    }
    return this.#read(revision, present, signal)
  }

  /** See `Cluster.changes`. */
  changes(after: number, until: number): readonly PinsetChange[] | undefined {
    if (after < this.#completeFrom || until < after) return undefined

    const batches: Batch[] = []
    for (let at = this.#findFirstAfter(after); at < this.#end; at += 1) batches.push(this.#kept.get(at) as Batch)
    return batches
      .flatMap(({ events }) => events.map(unpack))
      .filter((event) => event.kind === 'pin' || event.kind === 'unpin')
      .filter(({ revision }) => revision > after && revision <= until)
  }

  /** The number of the first batch that has a later revision. */
  #findFirstAfter(revision: number): number {
    let first = this.#end
    while ((this.#kept.get(first - 1)?.revision ?? 0) > revision) first -= 1
    return first
  }

  async *#read(revision: number, present: readonly ClusterEvent[], signal?: AbortSignal): AsyncGenerator<ClusterEvent> {
    const now = this.#end
    let next = this.#findFirstAfter(revision)
    yield* present

    for (;;) {
      signal?.throwIfAborted()
      if (this.#closed !== null) throw this.#closed

      const batch = this.#kept.get(next)
      if (batch !== undefined) {
        const isNew = next >= now
        next += 1
        const events = batch.events.map(unpack)
        batch.events = events
        for (const event of events) {
          if (isNew || ('revision' in event && event.revision > revision)) yield event
        }
      } else if (next === this.#end) {
        await this.#readers.until(() => next < this.#end || this.#closed !== null, { signal })
      } else {
        throw new RevisionGoneError(
          'events are missing, because this reader is too slow or this peer has received the whole pinset anew: list the pins again, and follow from the revision of the list',
        )
      }
    }
  }

  #removeFirst(): void {
    const { revision, bytes } = this.#kept.get(this.#first) as Batch
    this.#kept.delete(this.#first)
    this.#first += 1
    this.#bytes -= bytes
    this.#completeFrom = revision
  }
}

/** About how much memory an event needs, with the text that the HTTP API keeps for the next readers. */
function bytesOf(event: ClusterEvent): number {
  const before = 'before' in event ? event.before.requests : []
  const after = 'requests' in event ? event.requests : []
  // A new pin shares its options with its only request.
  const options = event.kind === 'pin' ? [event.pin, ...after.slice(1), ...before] : [...after, ...before]

  let bytes = event.kind === 'pin' ? 1800 : 1000
  for (const { name, metadata, origins } of options) {
    let characters = name.length
    for (const origin of origins) characters += origin.length
    for (const key in metadata) characters += key.length + (metadata[key]?.length ?? 0)
    bytes += 500 + 2 * characters
  }
  return bytes
}
