/** What the legs of all tunnels of this peer share, because they send on the same line. */
import type { ProtocolTraffic } from '../network/traffic.ts'
import type { UploadLimit } from '../upload-limit.ts'

/** The smallest windows of all sending legs together. At 1 Mbit/s, they add a quarter of a second to the queue. */
const MIN_WINDOWS_BYTES = 32 << 10

export class Uplink {
  readonly limit: UploadLimit | undefined
  readonly traffic: ProtocolTraffic
  /** The legs that have bytes in flight. */
  readonly sending = new Set<unknown>()

  constructor(limit: UploadLimit | undefined, traffic: ProtocolTraffic) {
    this.limit = limit
    this.traffic = traffic
  }

  get minWindowBytes(): number {
    return MIN_WINDOWS_BYTES / Math.max(1, this.sending.size)
  }
}
