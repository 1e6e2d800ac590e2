/**
 * Finds the commands in the log that the state lacks after a start.
 *
 * The state and the commit index are not synced. So after a crash, this peer may have confirmed such commands already,
 * and only a leader can commit them again.
 */
import { DamagedStateError, DataLossError } from '@pinset/interface'

import type { RaftRuntime } from './raft-runtime.ts'
import { isRollback } from './state/staged-backup.ts'

const READ_BYTES = 256 << 10

/** What is known about the commands that were in the log at the start, but not applied. */
export interface UnappliedCommands {
  /** The index of the last entry that the log had. */
  readonly lastIndex: number
  /** False if an entry could not be read, or is a rollback. */
  readonly isComplete: boolean
  /** Whether a leader has committed or replaced all of them by now. */
  isDecided(): boolean
  /** Whether the log or the state is damaged, so that any other command may be missing. */
  isDataLost(): boolean
}

export async function visitUnapplied<Command>(
  runtime: RaftRuntime<Command>,
  visit: (command: Command) => void,
): Promise<UnappliedCommands> {
  const { log } = runtime.storage
  const last = { index: log.boot.lastIndex, term: log.boot.termRuns.at(-1)?.term ?? 0 }
  // Terms never decrease in a log. So after an entry of a newer term, no entry of the old log can be committed.
  const isDecided = (): boolean => runtime.appliedIndex >= last.index || runtime.meta.appliedTerm > last.term

  let isComplete = true
  for (let next = 0; isComplete && !isDecided() && next <= last.index;) {
    const from = Math.max(next, runtime.appliedIndex + 1)
    const entries = await log.read(from, last.index, READ_BYTES).catch(() => [])
    const { decoded, stopped } = runtime.codec.decodeEntries(entries)
    for (const { content } of decoded) {
      if (content.kind === 'operations') {
        for (const { commands } of content.groups) commands.forEach(visit)
      }
    }

    next = from + entries.length
    const isCompacted = runtime.appliedIndex >= from
    // A rollback may bring back any row, and no command names these rows.
    const isUnderstood = stopped === null && !decoded.some(isRollback)
    isComplete = isUnderstood && (entries.length > 0 || isCompacted)
  }

  return {
    lastIndex: last.index,
    isComplete,
    isDecided,
    isDataLost: () => [DataLossError, DamagedStateError].some((Loss) => runtime.driver.haltCause instanceof Loss),
  }
}
