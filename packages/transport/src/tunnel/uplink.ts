/** What the legs of all tunnels of this peer share, because they send on the same line. */
import { TokenBucket } from 'limiter'

import type { ProtocolTraffic } from '../network/traffic.ts'

/** The smallest windows of all sending legs together. At 1 Mbit/s, they add a quarter of a second to the queue. */
const MIN_WINDOWS_BYTES = 32 << 10
/** Under a rate limit, legs take turns of at most this length. */
const TURN_SECONDS = 0.05
/** The bucket holds several turns, so that a late timer loses no bytes. */
const BURST_TURNS = 4

export class Uplink {
  /** Undefined without a rate limit. */
  readonly bucket: Pick<TokenBucket, 'removeTokens'> | undefined
  readonly maxFrameBytes: number
  readonly traffic: ProtocolTraffic
  /** The legs that have bytes in flight. */
  readonly sending = new Set<unknown>()

  /** @param bytesPerSecond - the rate limit, or Infinity. */
  constructor(bytesPerSecond: number, traffic: ProtocolTraffic) {
    this.traffic = traffic
    this.maxFrameBytes = Math.ceil(bytesPerSecond * TURN_SECONDS)
    const bucketSize = BURST_TURNS * this.maxFrameBytes
    if (Number.isFinite(bytesPerSecond)) {
      this.bucket = new TokenBucket({ bucketSize, tokensPerInterval: bytesPerSecond, interval: 'second' })
    }
  }

  get minWindowBytes(): number {
    return MIN_WINDOWS_BYTES / Math.max(1, this.sending.size)
  }
}
