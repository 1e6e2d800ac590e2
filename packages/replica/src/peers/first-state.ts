/** Ends the start of a replica only when it has a state, so that nobody serves an empty one or acts on it. */
import { type AbortOptions, CorruptError, DamagedStateError } from '@pinset/interface'

import type { RaftRuntime } from '../raft-runtime.ts'

const WARNING_PAUSE_MS = 60_000
const ADVICE =
  'run "pinset cluster recover" on a peer with a sound state, or restore a backup with "pinset state import FILE"'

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
  const { clock, conditions, logger } = runtime
  if (runtime.peerset.relation === 'removed') {
    throw new CorruptError(
      'this peer has lost its state, and was removed; run "pinset up --force INVITATION" to join again',
    )
  }
  if (!runtime.mayGetSnapshot) {
    throw new CorruptError(`this peer has lost its state, and no leader can send a snapshot; ${ADVICE}`)
  }

  logger.warn(
    `This peer has no state, and waits for a snapshot. It votes, but serves nothing yet. Start the other peers. If they elect no leader, ${ADVICE}`,
  )
  const deadlineMs = clock.nowMs() + WARNING_PAUSE_MS
  await conditions.until(() => runtime.hasState || !runtime.mayGetSnapshot, { deadlineMs, signal })
}
