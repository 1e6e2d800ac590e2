/**
 * Ends an upload as soon as the running uploads of its owner on this peer are larger than the rest of the quota.
 * Garbage collection cannot delete their blocks. The state machine checks the exact size later, when a root is pinned.
 */
import { type AbortOptions, type Cluster, QuotaExceededError } from '@pinset/interface'
import { bytesText, ownerToName } from '@pinset/model'

/** For the header of a CAR file, and the CIDs of its blocks. */
const OVERHEAD_BYTES = 64 << 10

/** The bytes of running uploads, by peer and owner. All listeners of a peer share them. */
const runningBytes = new Map<string, number>()

/** Counts the bytes of one upload, until it is disposed of. */
export interface QuotaMeter extends Disposable {
  /**
   * Passes on chunks.
   *
   * @throws {QuotaExceededError} when the running uploads of the owner no longer fit into the quota.
   */
  count(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array>
}

export async function createQuotaMeter(cluster: Cluster, owner: string, options: AbortOptions): Promise<QuotaMeter> {
  await using view = await cluster.state({ signal: options.signal })
  const { bytes, maxBytes } = await view.usage(owner)
  if (maxBytes === null) return { count: (chunks) => chunks, [Symbol.dispose]: () => {} }

  const key = `${cluster.clusterStatus().peerId} ${owner}`
  const leftBytes = Math.max(0, maxBytes - bytes)
  let ownBytes = 0
  let hasEnded = false

  const add = (change: number): number => {
    const sum = (runningBytes.get(key) ?? 0) + change
    ownBytes += change
    if (sum === 0) runningBytes.delete(key)
    else runningBytes.set(key, sum)
    return sum
  }

  const refusal = (): QuotaExceededError => {
    const fitsAlone = ownBytes <= leftBytes + OVERHEAD_BYTES
    const removal = bytes === 0 ? '' : 'remove some pins, or '
    const advice = fitsAlone ? 'wait for your other uploads, or ' : removal
    return new QuotaExceededError(
      `the upload is too large for the quota of ${ownerToName(owner)}, which has ${bytesText(leftBytes)} of ${bytesText(maxBytes)} left; ${advice}ask an administrator for a larger quota`,
    )
  }

  const end = (): void => {
    hasEnded = true
    add(-ownBytes)
  }

  return {
    async *count(chunks) {
      for await (const chunk of chunks) {
        if (hasEnded) throw new Error('the upload has ended')
        if (add(chunk.byteLength) > leftBytes + OVERHEAD_BYTES) {
          const error = refusal()
          end() // at once, so that the other uploads can finish
          throw error
        }
        yield chunk
      }
    },
    [Symbol.dispose]: end,
  }
}
