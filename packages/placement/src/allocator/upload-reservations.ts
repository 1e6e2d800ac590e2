/** Runs on the leader: keeps room for content that has no pin yet. The sender renews it, also at the next leader. */
import { sumBy } from '@pinset/model'
import type { Clock } from '@pinset/replica/internal'
import type { CID } from 'multiformats/cid'

import { addLoad, type Candidate } from './allocate.ts'
import type { Shares } from './plan.ts'

/** A reservation ends if it is not renewed in this time. */
export const RESERVATION_MS = 8_000

export interface Reservation {
  readonly shares: Shares
  /** The content that is about to get its pin. Undefined while its blocks arrive. */
  readonly root: CID | undefined
  untilMs: number
  /** The members at its beginning. */
  readonly members: readonly Candidate[]
}

export class UploadReservations {
  readonly #clock: Clock
  readonly #byUpload = new Map<string, Reservation>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Replaces the reservation of this upload. */
  set(uploadId: string, shares: Shares, members: readonly Candidate[], root?: CID): void {
    this.#byUpload.set(uploadId, { shares, members, root, untilMs: this.#clock.nowMs() + RESERVATION_MS })
  }

  /** Returns false if this upload has no reservation. */
  renew(uploadId: string): boolean {
    const known = this.#byUpload.get(uploadId)
    if (known !== undefined) known.untilMs = this.#clock.nowMs() + RESERVATION_MS
    return known !== undefined
  }

  end(uploadId: string): void {
    this.#byUpload.delete(uploadId)
  }

  get(uploadId: string): Reservation | undefined {
    return this.#byUpload.get(uploadId)
  }

  /** The members with the load of all uploads, except this one. */
  addTo(members: readonly Candidate[], except?: string): readonly Candidate[] {
    if (this.#byUpload.size === 0) return members

    const others: Reservation[] = []
    for (const [uploadId, reservation] of this.#byUpload) {
      if (reservation.untilMs <= this.#clock.nowMs()) this.#byUpload.delete(uploadId)
      else if (uploadId !== except) others.push(reservation)
    }
    return members.map((member) =>
      addLoad(
        member,
        sumBy(others, (each) => countUnreportedBytes(each, member)),
      ),
    )
  }
}

/** A built-in node reports an upload as room until its pin. A Kubo reports it as used at once. */
function countUnreportedBytes(
  { shares, members }: Reservation,
  { peerId, roomBytes = 0, servesEverybody }: Candidate,
): number {
  const before = servesEverybody === true ? members.find((each) => each.peerId === peerId) : undefined
  const arrivedBytes = Math.max(0, (before?.roomBytes ?? 0) - roomBytes)
  return Math.max(0, (shares.get(peerId) ?? 0) - arrivedBytes)
}
