/**
 * Refuses new pins before the log has used up the disk, because the removal of a pin needs a log entry too.
 *
 * Content leaves 64 MiB free, and new pins may use the first part of it. A minority of full disks does not stop the
 * cluster.
 */
import { type AbortOptions, type Consensus, type Member, NoSpaceError, type PeerId } from '@pinset/interface'
import type { MemberReports } from '@pinset/members'
import { bytesText, nameOf } from '@pinset/model'
import { setTimeout as sleep } from 'node:timers/promises'

/** LevelDB merges up to about 25 MB of tables at a time. */
const MIN_FREE_BYTES = 48 << 20
/** A measurement is valid until a log that grows at this speed could have reached the reserve. */
const MAX_BYTES_PER_MS = 50_000
const MAX_VALID_MS = 10_000
/** A write waits this long for a voter. The response then counts for later writes. */
const WAIT_MS = 50
/** A check that has passed counts for this part of the time in which its measurements are valid. */
const PASS_SHARE = 0.1

export interface LogReserveComponents {
  readonly consensus: Pick<Consensus, 'peers'>
  readonly reports: Pick<MemberReports, 'get' | 'refresh'>
  /** This peer measures its disk directly, because its report may wait for the IPFS node. */
  readonly freeLogBytes: () => Promise<number>
}

export class LogReserve {
  readonly #components: LogReserveComponents
  readonly #peerId: PeerId
  readonly #waits = new Map<PeerId, Promise<void>>()
  #own = { freeBytes: Promise.resolve(Infinity), untilMs: 0 }
  /** The last check that has passed. As in `performance.now()`. */
  #pass = { renewMs: 0, untilMs: 0 }

  constructor(components: LogReserveComponents, peerId: PeerId) {
    this.#components = components
    this.#peerId = peerId
  }

  /** Whether a recent check still counts. Renews it in the background, so a stream of pins never waits. */
  hasRoom(): boolean {
    const nowMs = performance.now()
    if (nowMs >= this.#pass.untilMs) return false

    if (nowMs >= this.#pass.renewMs) {
      this.#pass.renewMs = Infinity
      this.check().catch(() => {}) // the next pin gets this error
    }
    return true
  }

  /** @throws {NoSpaceError} when this peer has reached the reserve, or no majority of the voters is above it. */
  async check({ signal }: AbortOptions = {}): Promise<void> {
    const { members } = this.#components.consensus.peers().membership
    const voters = members.filter(({ suffrage }) => suffrage === 'voter')
    const asked = members.filter(({ peerId, suffrage }) => suffrage === 'voter' || peerId === this.#peerId)
    const free = await Promise.all(
      asked.map((each) => (each.peerId === this.#peerId ? this.#measure() : this.#ask(each))),
    )
    signal?.throwIfAborted()

    const passMs = PASS_SHARE * validMs(Math.min(...free))
    this.#pass = { renewMs: performance.now() + passMs / 2, untilMs: performance.now() + passMs }

    const full = asked.filter((_, at) => (free[at] ?? Infinity) < MIN_FREE_BYTES)
    if (full.length === 0) return

    const isMinority = 2 * voters.filter((voter) => full.includes(voter)).length < voters.length
    const isFullHere = full.some(({ peerId }) => peerId === this.#peerId)
    if (isMinority && !isFullHere) return

    throw new NoSpaceError(
      `nothing was pinned: less than ${bytesText(MIN_FREE_BYTES)} are free on the disk of ${full.map(nameOf).join(', ')}, and the cluster needs the rest to record the removal of pins. ` +
        'Free some disk space, or remove pins and see `pinset ipfs gc --help`',
    )
  }

  /** The free bytes of this peer. Infinity: not known. */
  #measure(): Promise<number> {
    if (performance.now() < this.#own.untilMs) return this.#own.freeBytes

    const own = { freeBytes: this.#components.freeLogBytes().catch(() => Infinity), untilMs: Infinity }
    void own.freeBytes.then((freeBytes) => {
      own.untilMs = performance.now() + validMs(freeBytes)
    })
    this.#own = own
    return own.freeBytes
  }

  /** The free bytes of another member. Infinity: not known. */
  async #ask(member: Member): Promise<number> {
    const { reports } = this.#components
    const reported = (): number => {
      const { response, failures } = reports.get(member.peerId)
      return failures > 0 ? Infinity : (response?.logFreeBytes ?? Infinity)
    }

    const refreshing = reports.refresh(member, validMs(reported()))
    if (refreshing !== null) this.#waits.set(member.peerId, Promise.race([refreshing, sleep(WAIT_MS)]))
    await this.#waits.get(member.peerId)
    return reported()
  }
}

function validMs(freeBytes: number): number {
  return Math.min((freeBytes - MIN_FREE_BYTES) / MAX_BYTES_PER_MS, MAX_VALID_MS)
}
