/**
 * Refuses new pins before the log has used up the disk, because the removal of a pin needs a log entry too.
 *
 * Content leaves 64 MiB free, and new pins may use the first part of it. A minority of full disks does not stop the cluster.
 */
import { type AbortOptions, type Consensus, NoSpaceError, type PeerId, type Rpc } from '@pinset/interface'
import { bytesText, nameOf } from '@pinset/model'

import { FREE_SPACE } from '../rpc/methods.ts'

/** LevelDB merges up to about 25 MB of tables at a time. */
const MIN_FREE_BYTES = 48 << 20
/** A measurement is valid until a log that grows at this speed could have reached the reserve. */
const MAX_BYTES_PER_MS = 50_000
const MAX_VALID_MS = 10_000
/** A write waits this long for a voter. The response then counts for later writes. */
const WAIT_MS = 50

export interface LogReserveComponents {
  readonly consensus: Pick<Consensus, 'peers'>
  readonly rpc: Pick<Rpc, 'call'>
}

interface Measurement {
  /** Infinity: not known. */
  freeBytes: number
  untilMs: number
  ready: Promise<void>
}

export class LogReserve {
  readonly #components: LogReserveComponents
  readonly #peerId: PeerId
  readonly #measurements = new Map<PeerId, Measurement>()

  constructor(components: LogReserveComponents, peerId: PeerId) {
    this.#components = components
    this.#peerId = peerId
  }

  /** @throws {NoSpaceError} when this peer has reached the reserve, or no majority of the voters is above it. */
  async check({ signal }: AbortOptions = {}): Promise<void> {
    const { members } = this.#components.consensus.peers().membership
    const voters = members.filter(({ suffrage }) => suffrage === 'voter')
    const asked = members.filter(({ peerId, suffrage }) => suffrage === 'voter' || peerId === this.#peerId)
    await Promise.all(asked.map(({ peerId }) => this.#measure(peerId).ready))
    signal?.throwIfAborted()
    const full = asked.filter(({ peerId }) => (this.#measurements.get(peerId)?.freeBytes ?? Infinity) < MIN_FREE_BYTES)
    const fullVoters = voters.filter((voter) => full.includes(voter))
    if (full.length === 0) return
    if (2 * fullVoters.length < voters.length && !full.some(({ peerId }) => peerId === this.#peerId)) return
    throw new NoSpaceError(
      `nothing was pinned: less than ${bytesText(MIN_FREE_BYTES)} are free on the disk of ${full.map(nameOf).join(', ')}, and the cluster needs the rest to record the removal of pins. ` +
        'Free some disk space, or remove pins and run `pinset ipfs gc`',
    )
  }

  #measure(peerId: PeerId): Measurement {
    const known = this.#measurements.get(peerId)
    if (known !== undefined && performance.now() < known.untilMs) return known
    const { promise: ready, resolve } = Promise.withResolvers<void>()
    const measurement = { freeBytes: known?.freeBytes ?? Infinity, untilMs: Infinity, ready }
    this.#measurements.set(peerId, measurement)
    const timer = peerId === this.#peerId ? undefined : setTimeout(resolve, WAIT_MS)
    void (async () => {
      const freeBytes = await this.#components.rpc.call(peerId, FREE_SPACE, null).catch(() => Infinity)
      measurement.freeBytes = freeBytes
      measurement.untilMs = performance.now() + Math.min((freeBytes - MIN_FREE_BYTES) / MAX_BYTES_PER_MS, MAX_VALID_MS)
      clearTimeout(timer)
      resolve()
    })()
    return measurement
  }
}
