/** Ends the start of a replica only when it has a state, so that nobody serves an empty one or acts on it. */
import { type AbortOptions, CorruptError, DamagedStateError, diagnosedError, explain } from '@pinset/interface'

import type { RaftRuntime } from '../raft-runtime.ts'

const WARNING_PAUSE_MS = 60_000

/**
 * Resolves when the state has all entries up to `commitIndex`, or when the replica stops. A peer that halts before has
 * started too, unless it began with an empty state: it serves local reads.
 *
 * @throws {CorruptError} when the state is lost, and no leader can send a snapshot.
 * @throws {DamagedStateError} when the state is damaged, and the next start replaces it.
 */
export async function waitForFirstState(
  runtime: RaftRuntime,
  { appliedIndex, commitIndex }: { readonly appliedIndex: number; readonly commitIndex: number },
  { signal }: AbortOptions,
): Promise<void> {
  try {
    while (!runtime.hasState) await waitForSnapshot(runtime, { signal })
    await runtime.conditions.until(() => runtime.appliedIndex >= commitIndex, { signal })
  } catch (err) {
    if (err instanceof CorruptError || signal?.aborted === true) throw err

    const { haltCause } = runtime.driver
    if (haltCause !== null && appliedIndex === 0) throw haltCause
  }

  if (runtime.driver.haltCause instanceof DamagedStateError && runtime.canReplaceState) throw runtime.driver.haltCause
}

/** A start that finds damage in the state records this. The second start then replaces the state. */
export async function retryAfterDamage<Started>(start: () => Promise<Started>): Promise<Started> {
  try {
    return await start()
  } catch (err) {
    if (!(err instanceof DamagedStateError)) throw err
    return await start()
  }
}

async function waitForSnapshot(runtime: RaftRuntime, { signal }: AbortOptions): Promise<void> {
  const { advise, clock, conditions, logger } = runtime
  if (runtime.peerset.relation === 'removed') {
    const fact = 'this peer has lost its state, and was removed'
    throw diagnosedError(CorruptError, fact, { code: 'removed-without-state' }, advise)
  }
  if (!runtime.mayGetSnapshot) {
    const fact = 'this peer has lost its state, and no leader can send a snapshot'
    throw diagnosedError(CorruptError, fact, { code: 'no-snapshot' }, advise)
  }

  const fact =
    'This peer has no state, and waits for a snapshot. It votes, but serves nothing yet. Start the other peers'
  const diagnosis = { code: 'waiting-for-snapshot' } as const
  logger.warn(explain(fact, diagnosis, advise), { diagnosis })

  const deadlineMs = clock.nowMs() + WARNING_PAUSE_MS
  await conditions.until(() => runtime.hasState || !runtime.mayGetSnapshot, { deadlineMs, signal })
}
