/**
 * Lets other members send the blocks for which the disk of this peer is late. The local read goes on, and the first
 * result counts. So a slow or sleeping disk costs some traffic, but fails no read.
 */
import type { GetBlock } from '@pinset/dag'
import { waitBriefly } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

/** Reads are late when none of them has ended for this long. */
export const LATE_MS = 2_000
const LENGTH_BYTES = 4

/**
 * False if the node waits for other nodes. A second request would only load a slow network. Blocks come in order, so
 * only the next block tells what the node waits for.
 */
type WaitsForDisk = (next: CID) => Promise<boolean>

export interface FailoverInit {
  readonly own: GetBlock
  readonly others: GetBlock
  readonly waitsForDisk: WaitsForDisk
  readonly isNodeDown: () => boolean
}

interface PendingRead {
  readonly cid: CID
  readonly resolve: (block: Uint8Array) => void
}

/** While the node is late or down, it gets only the reads that have failed at the others. */
export function readWithFailover({ own, others, waitsForDisk, isNodeDown }: FailoverInit, lateMs = LATE_MS): GetBlock {
  /** The local reads for which the others have not been asked. */
  const pending = new Set<PendingRead>()
  let timer: NodeJS.Timeout | undefined
  let endedReads = 0
  let isLate = false

  const failOver = async (): Promise<void> => {
    const before = endedReads
    const [oldest] = pending
    const isDiskLate = oldest !== undefined && (await waitsForDisk(oldest.cid))
    if (!isDiskLate || endedReads > before) {
      if (pending.size > 0) timer?.refresh()
      return
    }

    isLate = true
    for (const { cid, resolve } of pending) others(cid).then(resolve, () => {})
    pending.clear()
  }

  const end = (read: PendingRead): void => {
    endedReads += 1
    isLate = false
    pending.delete(read)
    if (pending.size > 0) timer?.refresh()
    else clearTimeout(timer)
  }

  return (cid) => {
    if (isLate || isNodeDown()) return others(cid).catch(() => own(cid))

    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>()
    const read = { cid, resolve }
    if (pending.size === 0) timer = setTimeout(() => void failOver(), lateMs).unref()
    pending.add(read)

    void own(cid)
      .then(resolve, reject)
      .then(() => end(read))
    return promise
  }
}

/**
 * Passes a block stream on without a copy, until the disk is late between two frames.
 *
 * @returns the CIDs whose frames have not come.
 */
export async function* streamUntilLate(
  cids: readonly CID[],
  open: (signal: AbortSignal) => AsyncIterable<Uint8Array>,
  waitsForDisk: WaitsForDisk,
): AsyncGenerator<Uint8Array, readonly CID[]> {
  const abandoned = new AbortController()
  const chunks = open(abandoned.signal)[Symbol.asyncIterator]()
  const frames = new FrameCounter()

  try {
    for (;;) {
      const next = chunks.next()
      const cid = frames.isBetween ? cids[frames.count] : undefined
      if (cid !== undefined && (await isBlockedByDisk(next, () => waitsForDisk(cid)))) {
        abandoned.abort()
        return cids.slice(frames.count)
      }

      const result = await next
      if (result.done === true) return []
      frames.add(result.value)
      yield result.value
    }
  } finally {
    // This must not wait, because the stream may hang.
    chunks.return?.().catch(() => {})
  }
}

/** Waits until the read ends, or until the disk is the reason why it is late. */
async function isBlockedByDisk(read: Promise<unknown>, waitsForDisk: () => Promise<boolean>): Promise<boolean> {
  while (!(await waitBriefly(read, LATE_MS))) {
    if (await waitsForDisk()) return true
  }
  return false
}

/** Counts the complete frames of a block stream. */
class FrameCounter {
  count = 0
  /** How much of the length of the present frame has come. */
  #lengthBytes = 0
  #restBytes = 0

  get isBetween(): boolean {
    return this.#lengthBytes === 0
  }

  add(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      if (this.#lengthBytes < LENGTH_BYTES) {
        this.#restBytes = this.#restBytes * 256 + (chunk[at] as number)
        this.#lengthBytes += 1
        at += 1
      } else {
        const bytes = Math.min(this.#restBytes, chunk.length - at)
        this.#restBytes -= bytes
        at += bytes
      }

      if (this.#lengthBytes === LENGTH_BYTES && this.#restBytes === 0) {
        this.#lengthBytes = 0
        this.count += 1
      }
    }
  }
}
