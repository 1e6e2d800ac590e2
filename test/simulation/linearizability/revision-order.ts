/**
 * Checks that revisions follow real time, in a whole history with all its CIDs.
 *
 * - A read that begins after a write has returned shows at least the revision of the write. It also shows at least the
 *   revision of any earlier read.
 * - A write that begins after a response gets a later revision than this response.
 */
import { describeResponse, describeCall, hasResponse, type Responded, type Operation } from './history.ts'

/** What is wrong with the first operation that breaks a rule; null when none does. Cost: sorting the history. */
export function findRevisionOutOfOrder(operations: readonly Operation[]): string | null {
  const responded = operations.filter(hasResponse).filter(({ fate }) => fate.response.revision !== null)
  const byCall = responded.toSorted((one, other) => one.invokedAt - other.invokedAt)
  const byReturn = responded.toSorted((one, other) => one.fate.returnedAt - other.fate.returnedAt)
  let returned = 0
  let newest: Responded | null = null
  for (const operation of byCall) {
    for (;;) {
      const next = byReturn[returned]
      if (next === undefined || next.fate.returnedAt >= operation.invokedAt) {
        break
      }
      newest = newest === null || revisionOf(next) > revisionOf(newest) ? next : newest
      returned += 1
    }
    if (newest === null) {
      continue
    }
    const least = operation.call.kind === 'read' ? revisionOf(newest) : revisionOf(newest) + 1
    if (revisionOf(operation) < least) {
      return `${describe(operation)} is before revision ${least}, although it was invoked after the return of ${describe(newest)}`
    }
  }
  return null
}

function revisionOf({ fate }: Responded): number {
  return fate.response.revision ?? 0
}

function describe({ client, key, call, fate, note }: Responded): string {
  return `${client} ${describeCall(call)} of ${key} -> ${describeResponse(fate.response)}${note === '' ? '' : ` (${note})`}`
}
