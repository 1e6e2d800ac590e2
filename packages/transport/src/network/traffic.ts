/** Counts the bytes of each protocol. */
import type { Traffic } from '@pinset/interface'

import { PROTOCOLS } from './network.ts'

/** For tunnels, only the bytes of the IPFS nodes count, including relayed bytes. */
const NAMES = { ...PROTOCOLS, tunnel: '/pinset/tunnel/1' }
type Protocol = keyof typeof NAMES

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
  readonly tunnel = new ProtocolTraffic()

  /** By the names of the protocols. */
  read(): Readonly<Record<string, Traffic>> {
    const protocols = Object.entries(NAMES) as [Protocol, string][]
    return Object.fromEntries(protocols.map(([protocol, name]) => [name, this[protocol].read()]))
  }
}
