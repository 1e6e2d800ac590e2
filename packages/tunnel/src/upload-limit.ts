import { TokenBucket } from 'limiter'

/** Senders take turns of at most this length. */
const TURN_SECONDS = 0.05
/** The bucket holds several turns, so that a late timer loses no bytes. */
const BURST_TURNS = 4

/** A rate limit that the tunnels share with other senders on the same line. */
export class UploadLimit {
  /** The most bytes of one turn. */
  readonly turnBytes: number
  readonly #bucket: TokenBucket

  constructor(bytesPerSecond: number) {
    this.turnBytes = Math.ceil(bytesPerSecond * TURN_SECONDS)
    const bucketSize = BURST_TURNS * this.turnBytes
    this.#bucket = new TokenBucket({ bucketSize, tokensPerInterval: bytesPerSecond, interval: 'second' })
  }

  /** Resolves when the bytes of one turn may be sent. Callers are served in order. */
  async acquire(bytes: number): Promise<void> {
    await this.#bucket.removeTokens(bytes)
  }
}
