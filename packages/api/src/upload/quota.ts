/**
 * Ends an upload as soon as the running uploads of its owner on this peer are larger than the rest of the quota.
 * Garbage collection cannot delete their blocks. The state machine checks the exact size later, when a root is pinned.
 */
import { type Cluster, type ImportOptions, QuotaExceededError } from '@pinset/interface'
import { bytesText, ownerToName } from '@pinset/model'

/** For the header of a CAR file, and the CIDs of its blocks. */
const OVERHEAD_BYTES = 64 << 10

/** The bytes of running uploads, by peer and owner. All listeners of a peer share them. */
const runningBytes = new Map<string, number>()
/** The room that these uploads may have reserved, by the same key. */
const announcedBytes = new Map<string, number>()

/** Counts the bytes of one upload, until it is disposed of. */
export interface QuotaMeter extends Disposable {
  /** For `ImportOptions.maxNewBytes`: the rest of the quota, without what other running uploads have announced. */
  readonly maxNewBytes?: number
  /**
   * Passes on chunks.
   *
   * @throws {QuotaExceededError} when the running uploads of the owner no longer fit into the quota.
   */
  count(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array>
}

export async function createQuotaMeter(
  cluster: Cluster,
  owner: string,
  options: Pick<ImportOptions, 'expectedBytes' | 'signal'>,
): Promise<QuotaMeter> {
  await using view = await cluster.state({ signal: options.signal })
  const { bytes, maxBytes } = await view.usage(owner)
  if (maxBytes === null) return { count: (chunks) => chunks, [Symbol.dispose]: () => {} }

  const key = `${cluster.clusterStatus().peerId} ${owner}`
  const leftBytes = Math.max(0, maxBytes - bytes)
  const maxNewBytes = Math.max(0, leftBytes - (announcedBytes.get(key) ?? 0))
  const reservedBytes = Math.min(maxNewBytes, options.expectedBytes ?? 0)
  addTo(announcedBytes, key, reservedBytes)
  let ownBytes = 0
  let hasEnded = false

  const add = (change: number): number => {
    ownBytes += change
    return addTo(runningBytes, key, change)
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
    if (!hasEnded) addTo(announcedBytes, key, -reservedBytes)
    hasEnded = true
    add(-ownBytes)
  }

  return {
    maxNewBytes,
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

function addTo(sums: Map<string, number>, key: string, change: number): number {
  const sum = (sums.get(key) ?? 0) + change
  if (sum === 0) sums.delete(key)
  else sums.set(key, sum)
  return sum
}
