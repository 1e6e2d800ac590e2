/**
 * Keeps the queue of a slow line short, so that heartbeats are not late. All senders of a peer use it.
 *
 * TCP alone fills the queue of a router. So each sender has a delay-based window, as LEDBAT has (RFC 6817): it keeps
 * only as many bytes in flight as were acknowledged in the shortest round trip plus a target delay. If the queue is
 * shorter than that, the window grows; if it is longer, the window shrinks.
 */

/** A round trip of more target delays comes from a queue, not from the distance. */
const MAX_BASE_DELAYS = 3
/** The smallest windows of all senders together. At 1 Mbit/s, they add a quarter of a second to the queue. */
const MIN_WINDOWS_BYTES = 32 << 10
/** Allows 80 MB/s at a round trip of 100 ms. */
export const MAX_WINDOW_BYTES = 8 << 20
/** A write may exceed the window to reach this size. Smaller writes would waste packets. */
export const MIN_WRITE_BYTES = 4 << 10

/** What the windows of one peer share, because they send on the same line. */
export interface SendWindowGroup {
  readonly electionTimeoutMs: number
  /** The windows that have bytes in flight. */
  readonly sending: Set<SendWindow>
  readonly nowMs: () => number
}

export function createSendWindowGroup(
  electionTimeoutMs: number,
  nowMs = (): number => performance.now(),
): SendWindowGroup {
  return { electionTimeoutMs, sending: new Set(), nowMs }
}

interface SendWindowInit {
  readonly targetDelayMs: number
  /** What all windows together may send beyond the acknowledged bytes. It lets small windows grow. */
  readonly growthBytes: number
  /** Other senders fill the queue already. So the first round trips contain the target delay. */
  readonly isLate?: boolean
}

export class SendWindow {
  readonly #windowGroup: SendWindowGroup
  readonly #init: SendWindowInit
  #isLate: boolean
  #bytesInFlight = 0
  /** The acknowledged bytes, with exponential decay. */
  #recent = { bytes: 0, atMs: 0 }
  #baseDelayMs: number
  /** When bytes were sent while no others were in flight. */
  #probeAtMs: number | undefined

  constructor(windowGroup: SendWindowGroup, init: SendWindowInit) {
    this.#windowGroup = windowGroup
    this.#init = init
    this.#isLate = init.isLate ?? false
    this.#baseDelayMs = MAX_BASE_DELAYS * init.targetDelayMs
  }

  get bytesInFlight(): number {
    return this.#bytesInFlight
  }

  /** How many bytes may be in flight now. */
  get sizeBytes(): number {
    const senders = Math.max(1, this.#windowGroup.sending.size)
    const bytes = Math.max(MIN_WINDOWS_BYTES / senders, this.#init.growthBytes / senders + this.#recentBytes())
    return Math.min(MAX_WINDOW_BYTES, Math.ceil(bytes))
  }

  sent(bytes: number): void {
    if (this.#bytesInFlight === 0) this.#probeAtMs = this.#windowGroup.nowMs()
    if (this.#windowGroup.sending.size === 0) this.#isLate = false

    this.#bytesInFlight += bytes
    this.#windowGroup.sending.add(this)
  }

  acknowledged(bytes: number): void {
    const nowMs = this.#windowGroup.nowMs()
    this.#baseDelayMs = Math.min(this.#baseDelayMs, nowMs - (this.#probeAtMs ?? -Infinity))
    this.#probeAtMs = undefined

    this.#recent = { bytes: this.#recentBytes() + bytes, atMs: nowMs }
    this.#bytesInFlight -= bytes
    if (this.#bytesInFlight === 0) this.#windowGroup.sending.delete(this)
  }

  close(): void {
    this.#windowGroup.sending.delete(this)
  }

  #recentBytes(): number {
    const { bytes, atMs } = this.#recent
    const { targetDelayMs } = this.#init
    const spanMs = this.#isLate ? Math.max(this.#baseDelayMs, targetDelayMs) : this.#baseDelayMs + targetDelayMs
    return bytes * Math.exp((atMs - this.#windowGroup.nowMs()) / spanMs)
  }
}
