import { OverloadedError } from '@pinset/interface'
import { invariant } from '@pinset/raft'

import type { ReplicaStorage } from '../ports.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import { highestSerial, submitterKey, SUBMITTERS } from '../state/submitters.ts'

/** Three hours of 100 000 requests per second. 2^53 serials last for eight million starts. */
const SERIALS_PER_BLOCK = 2 ** 30

/**
 * Numbers for the requests of this peer. Together with the peer id and the storage id, a serial names one request for
 * good.
 *
 * The log database reserves a block of serials before the first of them is used. So no serial is used twice, whatever
 * this peer has applied, and whatever its clock says.
 */
export class Serials {
  readonly #reserve: ReplicaStorage['reserveSerials']
  #next = 1
  /** The first serial that is not reserved. */
  #end = 1
  #reserving: Promise<void> | null = null

  constructor(reserve: ReplicaStorage['reserveSerials']) {
    this.#reserve = reserve
  }

  /** The serial that `take` returns next. */
  get next(): number {
    return this.#next
  }

  /** Reserves a block above this serial. Call this before the first `take`. */
  async reserveAbove(above: number): Promise<void> {
    this.#reserving ??= this.#reserveBlock(above).finally(() => {
      this.#reserving = null
    })
    await this.#reserving
  }

  /** @throws {OverloadedError} when all reserved serials are used, because the disk has not responded for long. */
  take(): number {
    // Reserve early, so that no request waits for the disk. If the write fails, the peer halts, and all requests end.
    if (this.#end - this.#next < SERIALS_PER_BLOCK / 2) this.reserveAbove(0).catch(() => {})
    if (this.#next >= this.#end) {
      throw new OverloadedError('the disk of this peer does not answer; nothing was proposed, try again later')
    }

    this.#next += 1
    return this.#next - 1
  }

  async #reserveBlock(above: number): Promise<void> {
    const first = await this.#reserve({ count: SERIALS_PER_BLOCK, above })
    invariant(first >= this.#end, () => `serials are given out once: ${first} after ${this.#end}`)

    // If the new block follows the old one without a gap, the rest of the old one stays in use.
    if (first > this.#end) this.#next = first
    this.#end = first + SERIALS_PER_BLOCK
  }
}

/**
 * Reserves the first block, above all serials of this peer that the state knows. A peer that halts meanwhile can still
 * start, to serve reads.
 */
export async function resumeSerials(runtime: RaftRuntime, serials: Serials): Promise<void> {
  const { peerId, storage, applier, driver } = runtime
  const [row] = await applier.state.getMany(SUBMITTERS, [
    submitterKey({ peerId, storageId: storage.identity.storageId }),
  ])
  await serials.reserveAbove(highestSerial(row)).catch((err: unknown) => {
    if (driver.haltCause === null) throw err
  })
}
