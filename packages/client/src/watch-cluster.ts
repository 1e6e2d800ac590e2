/** Watches the cluster for as long as a program runs. */
import { type ClusterEvent, RevisionGoneError, type WatchOptions } from '@pinset/interface'

import type { PinsetClient } from './client.ts'
import type { FailureFields } from './errors.ts'

const RETRY_MS = 1000
/** These responses stay the same until a person changes something. */
const FINAL_STATUSES = new Set([400, 401, 403])

/** An event of `watchCluster`: an event of the cluster, or a change of the connection. */
export type WatchedEvent =
  | Exclude<ClusterEvent, { readonly kind: 'begin' }>
  /**
   * A connection begins. If it does not resume the one before, changes until this revision may be missing: read the
   * pins now.
   */
  | { readonly kind: 'begin'; readonly revision: number; readonly isResumed: boolean }
  /** There is no connection. This comes again after each attempt, about once a second. */
  | { readonly kind: 'lost'; readonly error: unknown }

/**
 * Like `events()` of the client, but connects again when the connection breaks, and continues after the last change.
 * Ends when the signal is aborted.
 *
 * @param connect - called before each connection, because the peer may have a new address after a restart.
 * @throws {UnauthorizedError} when the peer refuses the credentials.
 * @throws {InvalidRequestError} when the peer refuses the options.
 */
export async function* watchCluster(
  connect: () => PinsetClient | Promise<PinsetClient>,
  { after, signal }: WatchOptions = {},
): AsyncGenerator<WatchedEvent, void> {
  const isAborted = (): boolean => signal?.aborted === true
  while (!isAborted()) {
    try {
      const client = await connect()
      const isResumed = after !== undefined
      for await (const event of client.events({ after, signal })) {
        if ('revision' in event) after = event.revision
        yield event.kind === 'begin' ? { ...event, isResumed } : event
      }
    } catch (error) {
      if (isAborted()) return
      if (FINAL_STATUSES.has((error as Partial<FailureFields>).status ?? 0)) throw error

      if (error instanceof RevisionGoneError) {
        after = undefined
      } else {
        yield { kind: 'lost', error }
        await pause(signal)
      }
    }
  }
}

/** Ends early when the signal is aborted. */
async function pause(signal: AbortSignal | undefined): Promise<void> {
  await new Promise<void>((resolve) => {
    const end = (): void => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const timer = setTimeout(end, RETRY_MS)
    signal?.addEventListener('abort', end)
  })
}
