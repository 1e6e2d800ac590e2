/** A leader task: removes each pin request once its time has passed. */
import type { Consensus, LeaderTask, PinRecord, StoredRequest } from '@pinset/interface'
import { requestIdOf } from '@pinset/model'
import type { ReplicaComponents } from '@pinset/replica/internal'
import { Worker } from '@pinset/resources'

const INTERVAL_MS = 1000
/** Unpins that are under way at the same time. */
const MAX_PINS = 256
const WAITS =
  'Expired pins stay for up to 24 more hours, because the clock has jumped ahead, or this peer was off. If the clock is wrong, set it now'

export function expiry(
  consensus: Pick<Consensus, 'followChanges' | 'state' | 'logUnpin'>,
  clocks: { agreedMs(): number; passedMs(): number },
  { clock, logger }: Pick<ReplicaComponents, 'clock' | 'logger'>,
): LeaderTask {
  const duePins = async (beforeMs: number, limit: number, signal: AbortSignal): Promise<readonly PinRecord[]> => {
    const due: PinRecord[] = []
    await using view = await consensus.state({ signal })
    for await (const record of view.pins({ select: { by: 'due', beforeMs }, limit, signal })) due.push(record)
    return due
  }

  return async ({ signal }) => {
    let wasWaiting = false
    let removed = 0
    const wake = (): void => worker.wake()
    const subscribe = (): (() => void)[] => [consensus.followChanges({ onChanges: wake, onReset: wake })]
    const minPauseMs = (): number => (removed === 0 ? INTERVAL_MS : 0)

    const init = { task: 'remove expired pins', clock, logger, logLevel: 'warn', subscribe, minPauseMs } as const
    const worker = new Worker(init, async () => {
      removed = 0
      if ((await duePins(Number.MAX_SAFE_INTEGER, 1, signal)).length === 0) return Infinity

      const agreedMs = clocks.agreedMs()
      const beforeMs = Math.max(0, clocks.passedMs())
      const due = await duePins(beforeMs, MAX_PINS, signal)
      const hasJumped = agreedMs > beforeMs + INTERVAL_MS
      if (!hasJumped) {
        wasWaiting = false
      } else if (!wasWaiting && due.length === 0 && (await duePins(agreedMs, 1, signal)).length > 0) {
        wasWaiting = true
        logger.warn(WAITS, { clock: new Date(agreedMs).toISOString(), expected: new Date(beforeMs).toISOString() })
      }
      // Somebody may have changed the pin in the meantime. Then it stays.
      const unpins = due.map(({ pin, requests, modifiedIndex }) => {
        const expired = requests.find(({ expireAtMs }) => expireAtMs !== null && expireAtMs < beforeMs)
        const requestId = requestIdOf(expired as StoredRequest)
        return consensus.logUnpin(pin.cid, { requestId, ifModifiedIndex: modifiedIndex, signal })
      })
      removed = (await Promise.all(unpins)).filter(({ outcome }) => outcome.kind === 'unpinned').length
      if (removed > 0) logger.info('Removed expired pins', { pins: removed })
      return 0
    })
    await worker.runUntil(signal)
  }
}
