/**
 * Reads the applied commands from the log of this peer. A watch is only a position in the log: it has no queue, and the
 * writes do not know of it. So a slow watch holds up nothing, but the log may be compacted past it.
 */
import { type AbortOptions, InvalidRequestError } from '@pinset/interface'

import type { DecodedEntry } from './codec/entry-codec.ts'
import type { RaftRuntime } from './raft-runtime.ts'
import { findSkipped, RING_SIZE, SKIPPED, skippedKey, type SkippedRow } from './state/skipped-commands.ts'
import { isRollback } from './state/staged-backup.ts'

/** A watch holds about so many bytes of the log at a time. */
const READ_BYTES = 64 * 1024

/** The options of `watch`. */
export interface WatchOptions extends AbortOptions {
  /**
   * The first revision to get, from 1. To resume a watch or to continue a read, pass its revision plus 1.
   *
   * @default the next revision that this node applies
   */
  readonly fromRevision?: number | undefined
  /**
   * The `status().epoch` in which you got that revision. Store both together: a recovery begins a new epoch, which uses
   * the revisions of the lost writes again. A watch of another epoch throws a `CompactedError`.
   *
   * @default the present epoch
   */
  readonly epoch?: number | undefined
}

/** All commands that took effect at one revision. They are the same on every member. */
export interface AppliedCommands<Command> {
  readonly revision: number
  /** See `ApplyContext.timeMs`. */
  readonly timeMs: number
  /** See `ApplyContext.version`. */
  readonly version: number
  /** At least one, in the order in which they were applied, and as `prepare` has returned them. */
  readonly commands: readonly Command[]
}

/** A watch cannot go on without a gap. Read the state again, and watch from the revision of that read plus 1. */
export class CompactedError extends Error {
  override readonly name = 'CompactedError'
  readonly code = 'ERR_COMPACTED'
  /** A new watch on this node must begin after this revision. */
  readonly revision: number

  constructor(reason: string, revision: number) {
    super(`${reason} revision ${revision}; read the state again, and watch from the revision of that read plus 1`)
    this.revision = revision
  }
}

/** This is no generator, so that the default start is the time of the call, and not that of the first read. */
export function watch<Command>(
  runtime: RaftRuntime<Command>,
  { fromRevision = runtime.appliedIndex + 1, epoch, signal }: WatchOptions,
  stopping: AbortSignal,
): AsyncIterable<AppliedCommands<Command>> {
  if (!Number.isSafeInteger(fromRevision) || fromRevision < 1) {
    throw new InvalidRequestError(`fromRevision must be an integer from 1, not ${fromRevision}`)
  }
  return readFrom(runtime, fromRevision, epoch, AbortSignal.any(signal ? [signal, stopping] : [stopping]))
}

async function* readFrom<Command>(
  runtime: RaftRuntime<Command>,
  fromRevision: number,
  epoch: number | undefined,
  signal: AbortSignal,
): AsyncGenerator<AppliedCommands<Command>> {
  // A node that is still joining does not know its epoch.
  await runtime.conditions.until(() => runtime.appliedIndex > 0, { signal })
  if (epoch !== undefined && epoch !== runtime.storage.identity.epoch) {
    throw new CompactedError('a recovery may have changed the history up to', runtime.appliedIndex)
  }

  let next = fromRevision
  const isNextApplied = (): boolean => runtime.hasState && runtime.appliedIndex >= next

  for (;;) {
    await runtime.conditions.until(isNextApplied, { signal })

    const entries = await readEntries(runtime, next)
    const keys = entries.map(({ entry }) => skippedKey(entry.index))
    const skippedRows = await runtime.applier.read((state) => state.getMany(SKIPPED, keys))

    for (const [at, entry] of entries.entries()) {
      signal.throwIfAborted()
      const applied = selectCommands(entry, skippedRows[at], runtime.appliedIndex)
      if (applied !== undefined) yield applied
    }
    next += entries.length
  }
}

async function readEntries<Command>(
  runtime: RaftRuntime<Command>,
  from: number,
): Promise<readonly DecodedEntry<Command>[]> {
  const entries = await runtime.readApplied(from, READ_BYTES)
  if (entries.length === 0) throw compactedUpTo(runtime.status().base.index)

  const { decoded, stopped } = runtime.codec.decodeEntries(entries)
  if (stopped !== null) throw stopped
  return decoded
}

/** Undefined: no command of this entry took effect. */
function selectCommands<Command>(
  decoded: DecodedEntry<Command>,
  skippedRow: SkippedRow | undefined,
  appliedIndex: number,
): AppliedCommands<Command> | undefined {
  const { entry, content } = decoded
  if (content.kind !== 'operations') return undefined
  // No command describes this change, so a copy that the watcher keeps would be wrong from here on.
  if (isRollback(decoded)) throw new CompactedError('a rollback has replaced the state at', entry.index)

  const skipped = findSkipped(skippedRow, entry.index)
  if (skipped === undefined) throw compactedUpTo(appliedIndex - RING_SIZE)

  const { timeMs, version, groups } = content
  const commands = groups.flatMap((group) => group.commands).filter((_, position) => !skipped.includes(position))
  return commands.length === 0 ? undefined : { revision: entry.index, timeMs, version, commands }
}

function compactedUpTo(revision: number): CompactedError {
  return new CompactedError('this node has only the commands after', revision)
}
