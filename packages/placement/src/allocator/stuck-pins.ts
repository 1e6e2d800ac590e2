/**
 * Runs on the leader: finds peers that respond, but cannot fetch or repair a pin.
 *
 * A peer is stuck only if the pin does not fit there, or if another member has a complete copy. So content that nobody
 * has stays where it is.
 */
import { type Consensus, NO_ERROR, type PeerId, type PinRecord, type Rpc } from '@pinset/interface'
import { askStatus, MAX_UNFINISHED, type MemberReports, UNFINISHED } from '@pinset/members'
import { allocationsOf, cidKey, hasCopy, spaceOf } from '@pinset/model'
import type { Clock } from '@pinset/replica/internal'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

export const STUCK_STATUSES = ['pinning', 'pin_error'] as const
const MAX_PINS = 100_000
/** A pin does not return to a replaced peer for this time, unless the cause of its failure ends. */
const FORGET_MS = 3_600_000
/** A full peer may have most blocks of a pin. So it may try again when it has gained room for this share of the pin. */
const RETRY_SHARE = 0.1

export interface StuckPinsComponents {
  readonly consensus: Pick<Consensus, 'find' | 'peers'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly reports: Pick<MemberReports, 'get'>
  readonly clock: Clock
}

export interface StuckPin {
  readonly record: PinRecord
  readonly peerId: PeerId
  /** The members with a complete copy. */
  readonly holders: readonly PeerId[]
  /** How long no data has come, as far as this leader knows. Infinity if the peer is full, or cannot write. */
  readonly stuckMs: number
}

interface Failure {
  /** The most bytes of the pin that the peer has fetched, and since when it has got no further. */
  readonly bytes: number
  readonly sinceMs: number
  /** The last survey that has found it stuck. */
  readonly seenMs: number
  readonly wasUnwritable: boolean
  /** The free space that ends this failure. Undefined: space is not the problem, or the pin has no size. */
  readonly retryAtBytes: number | undefined
}

type Failures = Map<PeerId, Failure>

export class StuckPins {
  readonly #components: StuckPinsComponents
  readonly #failures: LRUCache<string, Failures>
  /** Where the next survey continues in the list of each peer. */
  readonly #cursors = new Map<PeerId, CID>()

  constructor(components: StuckPinsComponents) {
    this.#components = components
    const expiry = { ttl: FORGET_MS, ttlResolution: 0, perf: { now: () => components.clock.nowMs() } }
    this.#failures = new LRUCache({ maxSize: MAX_PINS, sizeCalculation: () => 1, ...expiry })
  }

  /** The peers that are stuck on this pin, or were replaced for that reason. */
  failedPeers(cid: CID): readonly PeerId[] {
    if (this.#failures.size === 0) return []

    const failures = [...(this.#failures.get(cidKey(cid)) ?? [])]
    return failures.flatMap(([peerId, failure]) => (this.#mayTryAgain(peerId, failure) ? [] : peerId))
  }

  /** Looks at the next page of unfinished pins of each of these peers. */
  async survey(peerIds: readonly PeerId[], signal: AbortSignal): Promise<readonly StuckPin[]> {
    const { consensus, rpc } = this.#components
    this.#failures.purgeStale()

    const stuck: StuckPin[] = []
    for (const peerId of peerIds) {
      const request = { statuses: STUCK_STATUSES, after: this.#cursors.get(peerId) ?? null }
      const cids = await rpc.call(peerId, UNFINISHED, request, { signal }).catch(() => [])
      const last = cids[MAX_UNFINISHED - 1]
      if (last === undefined) this.#cursors.delete(peerId)
      else this.#cursors.set(peerId, last)

      const { records } = await consensus.find(cids, { signal })
      const allocated = records.flatMap((record) =>
        record && allocationsOf(record.pin).includes(peerId) ? record : [],
      )
      stuck.push(...(await this.#stuckAmong(allocated, peerId, signal)))
    }
    return stuck
  }

  #mayTryAgain(peerId: PeerId, { retryAtBytes = Infinity, seenMs, wasUnwritable }: Failure): boolean {
    if (this.#isUnwritable(peerId)) return false

    const hasExpired = this.#components.clock.nowMs() - seenMs >= FORGET_MS
    return wasUnwritable || hasExpired || this.#freeBytesOf(peerId) >= retryAtBytes
  }

  #isUnwritable(peerId: PeerId): boolean {
    return this.#components.reports.get(peerId).response?.writeError !== undefined
  }

  #freeBytesOf(peerId: PeerId): number {
    const { response } = this.#components.reports.get(peerId)
    return response?.storage ? Math.max(0, spaceOf(response.storage).roomBytes - response.queuedBytes) : 0
  }

  #findRetryBytes({ pin: { bytes } }: PinRecord, peerId: PeerId): number | undefined {
    return bytes === undefined ? undefined : Math.min(bytes, this.#freeBytesOf(peerId) + RETRY_SHARE * bytes)
  }

  async #stuckAmong(records: readonly PinRecord[], peerId: PeerId, signal: AbortSignal): Promise<readonly StuckPin[]> {
    const { clock, consensus, rpc } = this.#components
    const members = consensus.peers().membership.members
    const cids = records.map(({ pin }) => pin.cid)
    const responses = await Promise.all(members.map((member) => askStatus(rpc, member.peerId, cids, { signal })))
    const own = responses.find((each) => each.peerId === peerId)?.results

    const nowMs = clock.nowMs()
    const isUnwritable = this.#isUnwritable(peerId)
    return records.flatMap((record, at) => {
      const info = own?.[at]
      if (info === undefined) return []

      const key = cidKey(record.pin.cid)
      const failures: Failures = this.#failures.get(key) ?? new Map()
      const known = failures.get(peerId)
      const bytes = info.progress?.bytes ?? 0
      const doesNotFit = info.errorCode === 'ERR_NO_SPACE'
      const holders = responses.flatMap((each) => (each.results[at] && hasCopy(each.results[at]) ? each.peerId : []))
      if (info.error === NO_ERROR || !(doesNotFit || holders.length > 0)) {
        failures.delete(peerId)
        return []
      }

      // Each attempt counts its bytes from 0, so only a new maximum is progress.
      const failure =
        known === undefined || known.wasUnwritable || bytes > known.bytes ? { sinceMs: nowMs, bytes } : known
      failures.set(peerId, {
        ...failure,
        seenMs: nowMs,
        wasUnwritable: isUnwritable,
        retryAtBytes: doesNotFit ? this.#findRetryBytes(record, peerId) : undefined,
      })
      if (this.#failures.size < MAX_PINS || this.#failures.has(key)) this.#failures.set(key, failures)
      return { record, peerId, holders, stuckMs: doesNotFit || isUnwritable ? Infinity : nowMs - failure.sinceMs }
    })
  }
}
