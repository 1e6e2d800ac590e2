/**
 * The host reads entries from disk that are not in memory any more.
 *
 * Meanwhile these entries are not removed from the log: compaction, truncation and snapshots wait.
 */
import type { Core, LoadRequest } from './state.ts'
import type { Entry, Index } from './types.ts'

export function requestLoad(core: Core, load: LoadRequest, maxBytes: number): number {
  core.nextLoad += 1
  const request = core.nextLoad
  core.loads.set(request, load)
  core.outbox.load({ request, from: load.from, to: load.to, maxBytes })
  return request
}

/** The lowest index that is being read; Infinity if there is none. */
export function lowestLoading(core: Core): Index {
  let lowest = Infinity
  for (const load of core.loads.values()) lowest = Math.min(lowest, load.from)
  return lowest
}

/** The highest index that is being read; 0 if there is none. */
export function highestLoading(core: Core): Index {
  let highest = 0
  for (const load of core.loads.values()) highest = Math.max(highest, load.to)
  return highest
}

export function handleEntriesLoaded(core: Core, request: number, entries: readonly Entry[]): void {
  const load = core.loads.get(request)
  if (load === undefined) return
  core.loads.delete(request)

  const usable = isPartOfLog(core, load, entries) ? entries : []
  if (load.node === null) {
    if (core.apply.loadRequest !== request) return
    core.apply.loadRequest = 0
    core.apply.staged = usable
    return
  }

  const { role } = core
  if (role.role !== 'leader') return
  const progress = role.progress.get(load.node)
  if (progress === undefined || progress.loadRequest !== request) return

  progress.loadRequest = 0
  progress.staged = usable
  // If the entries are not usable, the next heartbeat asks for them again.
  if (usable.length > 0) role.dirty = true
}

function isPartOfLog(core: Core, load: LoadRequest, entries: readonly Entry[]): boolean {
  return entries.every((entry, at) => entry.index === load.from + at && core.log.matches(entry))
}
