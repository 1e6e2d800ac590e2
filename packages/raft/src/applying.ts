/** Gives committed entries to the state machine, in order and each entry once. */
import { invariant } from './invariant.ts'
import { requestLoad } from './loading.ts'
import { entryBytes, firstEntries } from './settings.ts'
import { isInstalling, type Core } from './state.ts'
import type { Entry, Index } from './types.ts'

/**
 * An entry must be committed, and must be on the disk of this node (P9).
 *
 * The term of the commit must be on disk too. Otherwise, after a crash, this node could follow an earlier leader that
 * lacks the applied entry.
 */
function applicableTo(core: Core): Index {
  return Math.min(core.commitIndex, core.persistence.durableIndex, core.persistence.durableTermLimit)
}

/** Nothing is applied while a snapshot replaces the state (P38). The last entry may exceed `maxApplyingBytes`. */
function mayHandOut(core: Core): boolean {
  return (
    core.role.role !== 'halted' &&
    !core.isStateLost &&
    !isInstalling(core) &&
    core.apply.handedOutIndex < applicableTo(core) &&
    core.apply.outstandingBytes < core.settings.maxApplyingBytes
  )
}

/** Whether the state machine can get entries now. */
export function canApply(core: Core): boolean {
  const { handedOutIndex, staged } = core.apply
  return mayHandOut(core) && (staged.length > 0 || handedOutIndex + 1 >= core.log.cachedFrom)
}

/** Asks the host to read the next entries from disk if they are not in memory. */
export function loadForApply(core: Core): void {
  const { apply, log, settings } = core
  if (apply.loadRequest !== 0 || !mayHandOut(core) || canApply(core)) return

  const from = apply.handedOutIndex + 1
  const to = Math.min(applicableTo(core), log.cachedFrom - 1)
  apply.loadRequest = requestLoad(core, { from, to, node: null }, settings.maxApplyingBytes - apply.outstandingBytes)
}

/** The next entries for the state machine. */
export function handOut(core: Core): readonly Entry[] {
  if (!canApply(core)) return []

  const { apply, log, settings } = core
  const from = apply.handedOutIndex + 1
  const count = applicableTo(core) - apply.handedOutIndex
  const freeBytes = settings.maxApplyingBytes - apply.outstandingBytes
  const entries =
    apply.staged.length > 0 ? firstEntries(apply.staged, 0, count, freeBytes) : log.slice(from, count, freeBytes)
  invariant(entries[0]?.index === from, () => `entry ${from} must be applied next, not ${entries[0]?.index}`)
  apply.staged = apply.staged.slice(entries.length)

  let bytes = 0
  for (const entry of entries) bytes += entryBytes(entry)
  const lastIndex = from + entries.length - 1
  apply.handedOutIndex = lastIndex
  apply.outstandingBytes += bytes
  apply.outstanding.push({ lastIndex, bytes })
  return entries
}

/** The state machine has applied up to `index`. */
export function handleApplied(core: Core, index: Index): void {
  const { apply, receipt } = core

  // The state machine has switched to a snapshot. The entries that it got before do not matter any more.
  if (receipt?.kind === 'restoring' && index === receipt.snapshot.index) {
    core.receipt = null
    core.isStateLost = false
    apply.appliedIndex = index
    apply.handedOutIndex = index
    apply.outstanding.length = 0
    apply.outstandingBytes = 0
    apply.staged = []
    return
  }

  invariant(
    index <= apply.handedOutIndex,
    () => `the state machine can apply only what it got: up to ${apply.handedOutIndex}, not ${index}`,
  )
  if (index <= apply.appliedIndex) return

  apply.appliedIndex = index
  while ((apply.outstanding[0]?.lastIndex ?? Infinity) <= index) {
    apply.outstandingBytes -= (apply.outstanding.shift() as { readonly bytes: number }).bytes
  }
}
