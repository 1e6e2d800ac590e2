/** Logs for the tests of the invariants. */
import type { Entry } from '@pinset/raft'

import { emptyBase, SimulatedLog } from '../simulated-log.ts'

export function entry(term: number, index: number, content = 0, kind: Entry['kind'] = 'operations'): Entry {
  return { term, index, kind, data: Uint8Array.of(0, 0, 0, content) }
}

/** The log with an entry of each of these terms. */
export function log(...terms: number[]): SimulatedLog {
  return new SimulatedLog(
    emptyBase,
    terms.map((term, at) => entry(term, at + 1)),
  )
}
