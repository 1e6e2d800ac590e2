/**
 * Reads the applied commands from the log of this peer. A watch is only a position in the log: it has no queue, and the
 * writes do not know of it. So a slow watch holds up nothing, but the log may be compacted past it.
 */
import { type AbortOptions, NoLeaderError } from '@pinset/interface'

import type { DecodedEntry } from './codec/entry-codec.ts'
import type { Gate } from './membership/gate.ts'
import type { RaftRuntime } from './raft-runtime.ts'
import { findSkipped, RING_SIZE, SKIPPED, skippedKey, type SkippedRow } from './state/skipped-commands.ts'
import { isRollback } from './state/staged-backup.ts'

/** A watch holds about this many bytes of the log at a time. */
const READ_BYTES = 64 * 1024
/** An ordinary election takes fewer election timeouts. See `WatchOptions.requireLeader`. */
const LEADER_WAIT_ELECTION_TIMEOUTS = 3

/** The options of `watch`. */
export interface WatchOptions extends AbortOptions {
  /**
   * Get the commands after this revision. Pass the result of a read, or the last item of an earlier watch.
   *
   * @default what this node has applied at the time of the call
   */
  readonly after?: { readonly revision: number } | undefined
  /**
   * End with a `NoLeaderError` when this node has known no leader for three election timeouts. Otherwise, a node that
   * is cut off looks like a cluster without writes.
   *
   * @default false
   */
  readonly requireLeader?: boolean | undefined
}

/** All commands that took effect at one revision. They are the same on every member. */
export interface AppliedCommands<Command> {
  readonly revision: number
  /** See `ApplyContext.timeMs`. */
  readonly timeMs: number
  /** A `StateMachine.version` that can apply these commands. */
  readonly version: number
  /** At least one, in the order in which they were applied, and as `prepare` has returned them. */
  readonly commands: readonly Command[]
}

/** A watch cannot go on without a gap. Read the state again, and watch after that read. */
export class CompactedError extends Error {
  override readonly name = 'CompactedError'
  readonly code = 'ERR_COMPACTED'
  /** A new watch on this node must begin after this revision. */
  readonly revision: number

  constructor(reason: string, revision: number) {
    super(`${reason} revision ${revision}; read the state again, and watch after that read`)
    this.revision = revision
  }
}

/** This is no generator, so that the default start is the time of the call, and not that of the first read. */
export function watch<Command>(
  runtime: RaftRuntime<Command>,
  gate: Gate,
  options: WatchOptions,
): AsyncIterable<AppliedCommands<Command>> {
  gate.check('read')
  return readAfter(runtime, gate, options.after?.revision ?? runtime.appliedIndex, options)
}

/** See `Replica.visitApplied`. Unlike a watch, it also visits commands that had no effect. */
export async function visitApplied<Command>(
  runtime: RaftRuntime<Command>,
  after: number,
  visit: (command: Command) => boolean,
): Promise<boolean> {
  const last = runtime.appliedIndex

  for (let next = after + 1; next <= last;) {
    const entries = await readEntries(runtime, next).catch(() => null)
    if (entries === null || entries.some(isRollback)) return false

    const groups = entries.flatMap(({ content }) => (content.kind === 'operations' ? content.groups : []))
    if (!groups.every(({ commands }) => commands.every(visit))) return false
    next += entries.length
  }
  return true
}

async function* readAfter<Command>(
  runtime: RaftRuntime<Command>,
  gate: Gate,
  revision: number,
  options: WatchOptions,
): AsyncGenerator<AppliedCommands<Command>> {
  for (let next = revision + 1; ;) {
    await waitForEntry(runtime, gate, next, options)

    const entries = await readEntries(runtime, next)
    const keys = entries.map(({ entry }) => skippedKey(entry.index))
    const skippedRows = await runtime.applier.read((state) => state.getMany(SKIPPED, keys))

    for (const [at, entry] of entries.entries()) {
      options.signal?.throwIfAborted()
      gate.check('read')
      const applied = selectCommands(entry, skippedRows[at], runtime.appliedIndex)
      if (applied !== undefined) yield applied
    }
    next += entries.length
  }
}

async function waitForEntry(
  runtime: RaftRuntime,
  gate: Gate,
  index: number,
  { requireLeader = false, signal }: WatchOptions,
): Promise<void> {
  const isApplied = (): boolean => runtime.hasState && runtime.appliedIndex >= index
  const lacksLeader = (): boolean => requireLeader && runtime.leader === null

  for (;;) {
    await gate.until('read', () => isApplied() || lacksLeader(), { signal })
    if (isApplied()) return

    const deadlineMs = runtime.clock.nowMs() + LEADER_WAIT_ELECTION_TIMEOUTS * runtime.timing.electionTimeoutMs
    const isInTime = await gate.until('read', () => isApplied() || !lacksLeader(), { deadlineMs, signal })
    if (!isInTime) throw new NoLeaderError(`resume the watch later, or on another node: ${runtime.describeQuorum()}`)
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

/** The commands of an entry that took effect. Undefined: there are none. */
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
