/** Counts the bytes of each protocol. */
import type { Traffic } from '@pinset/interface'

import { type Protocol, PROTOCOLS } from './network.ts'

/** The rates are moving averages over about this time. */
const AVERAGE_MS = 10_000

class Meter {
  #bytes = 0
  /** Bytes of the last seconds. The older they are, the less they count. */
  #recentBytes = 0
  #updatedMs = performance.now()

  add(bytes: number): void {
    const nowMs = performance.now()
    this.#bytes += bytes
    this.#recentBytes = this.#recentAt(nowMs) + bytes
    this.#updatedMs = nowMs
  }

  get bytes(): number {
    return this.#bytes
  }

  get bytesPerSecond(): number {
    return Math.round((this.#recentAt(performance.now()) / AVERAGE_MS) * 1000)
  }

  #recentAt(nowMs: number): number {
    return this.#recentBytes * Math.exp((this.#updatedMs - nowMs) / AVERAGE_MS)
  }
}

export class ProtocolTraffic {
  readonly received = new Meter()
  readonly sent = new Meter()

  read(): Traffic {
    const { received, sent } = this
    const rates = { receivedBytesPerSecond: received.bytesPerSecond, sentBytesPerSecond: sent.bytesPerSecond }
    return { receivedBytes: received.bytes, sentBytes: sent.bytes, ...rates }
  }
}

export class TrafficMeters {
  readonly raft = new ProtocolTraffic()
  readonly snapshot = new ProtocolTraffic()
  readonly rpc = new ProtocolTraffic()
  readonly #others = new Map<string, ProtocolTraffic>()

  /** Adds the meters for a protocol of the program. */
  add(name: string): ProtocolTraffic {
    const traffic = new ProtocolTraffic()
    this.#others.set(name, traffic)
    return traffic
  }

  /** By the names of the protocols. */
  read(): Readonly<Record<string, Traffic>> {
    const protocols = Object.entries(PROTOCOLS) as [Protocol, string][]
    const own = protocols.map(([protocol, name]) => [name, this[protocol]] as const)
    return Object.fromEntries([...own, ...this.#others].map(([name, traffic]) => [name, traffic.read()]))
  }
}
