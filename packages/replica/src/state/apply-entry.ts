/**
 * Applies one committed entry. The result depends only on the state and the entry. So all peers have the same state at
 * the same index, however many entries each of them applies or writes at a time.
 */
import { CorruptError, messageOf, RefusedError, type StateMeta } from '@pinset/interface'
import { invariant } from '@pinset/raft'
import { types } from 'node:util'

import { batch, type CommandGroup, type DecodedEntry } from '../codec/entry-codec.ts'
import type { Idempotency } from '../codec/idempotency-key.ts'
import { UpgradeRequiredError } from '../codec/limits.ts'
import { type MembershipEntry, membershipOrNone } from '../codec/membership-codec.ts'
import type { ApplyContext, StateMachine } from '../state-machine.ts'
import type { AppliedState, Position } from './applied-state.ts'
import { applyChecked, NOT_ASYNC } from './apply-checked.ts'
import { COMMAND_KEYS, decodeOutcome, MAX_OUTCOME_BYTES, tryEncodeOutcome } from './command-keys.ts'
import { extendChain } from './digests.ts'
import { SKIPPED, skippedKey } from './skipped-commands.ts'
import { changeStagedBackup } from './staged-backup.ts'
import { claimSerials } from './submitters.ts'
import { checkTableNames, InvalidRowError } from './tables.ts'
import type { TunedMachine } from './tuning.ts'

const KEY_EXPIRED =
  'the idempotency key is older than 15 minutes, so it can take no more effect; read the state to see whether an earlier attempt has'

/** What has become of a command. */
export type CommandResult<Outcome> =
  | { readonly kind: 'applied'; readonly outcome: Outcome }
  /** Not applied, on any peer: one of its rows cannot be stored, or its idempotency key cannot be used. */
  | { readonly kind: 'refused'; readonly cause: Error }
  /** Not applied: a command with the same idempotency key had this outcome. */
  | { readonly kind: 'known'; readonly outcome: Outcome; readonly revision: number }
  /** Not applied: its serial was used before, or its submitter has given it up. */
  | { readonly kind: 'repeated' }
  /** Not applied: its submitter is not a member with this database. */
  | { readonly kind: 'not-member' }

export interface AppliedEntry<Outcome> {
  readonly index: number
  /** With a result for each command. Empty for other kinds of entry. */
  readonly groups: readonly (readonly [CommandGroup<unknown>, readonly CommandResult<Outcome>[]])[]
  /** Null for other kinds of entry. */
  readonly membership: MembershipEntry | null
}

/** The state machine has thrown an error. The peer halts before this entry, and keeps its log. */
export class StateMachineError extends Error {
  override readonly name = 'StateMachineError'
  readonly code = 'ERR_STATE_MACHINE'

  /** @param where - such as `at entry 7`. */
  constructor(where: string, cause: unknown) {
    super(
      `the state machine has failed ${where}: ${messageOf(cause)}. The log is kept; correct the program, and start this peer again. A changed \`apply\` needs a new version`,
      { cause },
    )
  }
}

/** @throws {UpgradeRequiredError} when a newer version has written this state. */
export function checkStateVersion(
  { operationVersion }: StateMeta,
  { version = 1 }: { readonly version?: number },
): void {
  if (operationVersion > version) {
    throw new UpgradeRequiredError(
      'a newer release has written this data directory; install that release or a newer one, and start the peer again',
    )
  }
}

/** @throws {TypeError} when `apply` is an async function, `versionOf` is missing, or a table cannot have its name. */
export function checkMachine(machine: StateMachine<unknown, unknown>): void {
  // oxlint-disable-next-line typescript/unbound-method -- It is not called here.
  if (types.isAsyncFunction(machine.apply)) throw new TypeError(NOT_ASYNC)
  if ((machine.version ?? 1) > 1 && machine.versionOf === undefined) {
    throw new TypeError(
      'from version 2 on, a machine needs `versionOf`, so that writes go on during an upgrade; let it return the oldest version that can apply a command, such as `versionOf: () => 1`. `context.version` rises with the first command that needs a newer version',
    )
  }
  checkTableNames(machine.tables)
}

/**
 * Call this in a transaction.
 *
 * @throws {StateMachineError} when `apply` throws, returns a promise, or is not deterministic.
 * @throws {CorruptError} when the stored state is damaged.
 */
export function applyEntry<Command, Outcome>(
  machine: StateMachine<Command, Outcome>,
  state: AppliedState,
  decoded: DecodedEntry<Command>,
): AppliedEntry<Outcome> {
  const { entry, content } = decoded
  const { index } = entry
  state.position = positionAfter(state.position, decoded)
  if (content.kind !== 'operations') {
    return { index, groups: [], membership: content.kind === 'membership' ? content : null }
  }

  if (content.rollback !== undefined) changeStagedBackup(state, content.rollback)

  // The leader may have proposed this entry before it applied the first entry of a newer version.
  const { operationVersion: version, committedTimeMs: timeMs } = state.position
  const context = { rows: state, index, timeMs, version, membership: membershipOrNone(state.position.membership) }
  // The checks decode each command a second time.
  let encoded: readonly CommandGroup<Uint8Array>[] | undefined
  const decodeAgain = (groupAt: number, at: number): Command => {
    encoded ??= batch.decode(entry.data).groups
    return machine.decode(Buffer.from(encoded[groupAt]?.commands[at] as Uint8Array))
  }

  const groups = content.groups.map((group, groupAt) => {
    const results = applyGroup(group, context, (command, at, remember) =>
      applyCommand(machine, command, () => decodeAgain(groupAt, at), context, remember),
    )
    return [group, results] as const
  })

  const positions = listSkipped(machine, groups, version)
  if (positions.length > 0) state.set(SKIPPED, skippedKey(index), { index, positions })
  return { index, groups, membership: null }
}

/** The position of the state after this entry. */
export function positionAfter(before: Position, { entry, content }: DecodedEntry<unknown>): Position {
  const { term, index } = entry
  invariant(
    index === before.appliedIndex + 1 && term >= before.appliedTerm,
    () => `entry ${index} of term ${term} follows ${before.appliedIndex} of term ${before.appliedTerm}`,
  )

  const isMembership = content.kind === 'membership'
  return {
    appliedIndex: index,
    appliedTerm: term,
    head: extendChain(before.head, entry),
    membership: isMembership ? entry.data : before.membership,
    membershipIndex: isMembership ? index : before.membershipIndex,
    committedTimeMs: content.kind === 'noop' ? before.committedTimeMs : (isMembership ? content.cause : content).timeMs,
    operationVersion: Math.max(before.operationVersion, content.kind === 'noop' ? 0 : content.version),
  }
}

/** Stores the outcome of a command with its idempotency key, or throws an `InvalidRowError`. */
type Remember = (outcome: unknown) => void

/** Calls `apply` for those commands of one submitter that may take effect. */
function applyGroup<Command, Outcome>(
  group: CommandGroup<Command>,
  context: ApplyContext,
  apply: (command: Command, at: number, remember?: Remember) => CommandResult<Outcome>,
): readonly CommandResult<Outcome>[] {
  const { membership, rows } = context
  const { peerId, storageId, commands, serials, keys } = group
  // The leader has checked this too, but the submitter may have been removed while its commands waited.
  const isMember = membership.members.some((member) => member.peerId === peerId && member.storageId === storageId)
  if (!isMember) return commands.map(() => ({ kind: 'not-member' }))

  const areNew = claimSerials(rows, group)
  return commands.map((command, at) => {
    if (!areNew[at]) return { kind: 'repeated' }

    const idempotency = keys?.find(({ serial }) => serial === serials[at])
    if (idempotency === undefined) return apply(command, at)
    return applyOnce(idempotency, context, (remember) => apply(command, at, remember))
  })
}

/** Calls `apply` only if the idempotency key is new. */
function applyOnce<Outcome>(
  idempotency: Idempotency,
  { rows, index, timeMs }: ApplyContext,
  apply: (remember: Remember) => CommandResult<Outcome>,
): CommandResult<Outcome> {
  const remember: Remember = (outcome) => {
    const text = tryEncodeOutcome(outcome)
    if (text === undefined) {
      const problem = `cannot keep the outcome; let \`apply\` return plain JSON data of up to ${MAX_OUTCOME_BYTES} bytes`
      throw new InvalidRowError(COMMAND_KEYS.keys, idempotency.key, problem)
    }
    COMMAND_KEYS.remember(rows, idempotency, index, text)
  }

  COMMAND_KEYS.passTime(rows, timeMs)
  const use = COMMAND_KEYS.lookUp(rows, idempotency)
  switch (use.kind) {
    case 'new':
      return apply(remember)
    case 'known':
      return { ...use, outcome: decodeOutcome(use.outcome) as Outcome }
    case 'refused':
      return { kind: 'refused', cause: new RefusedError(use.reason) }
    case 'expired':
      return { kind: 'refused', cause: new RefusedError(KEY_EXPIRED) }
  }
}

function applyCommand<Command, Outcome>(
  machine: TunedMachine<Command, Outcome>,
  command: Command,
  copyCommand: () => Command,
  context: ApplyContext & { readonly rows: AppliedState },
  remember: Remember | undefined,
): CommandResult<Outcome> {
  const isChecked = remember !== undefined || machine.unchecked !== true || machine.needsChecks?.(command) === true
  try {
    const outcome = isChecked
      ? applyChecked(machine, command, copyCommand, context, remember)
      : machine.apply(command, context)
    return { kind: 'applied', outcome }
  } catch (cause) {
    // Without the checks, the command may have changed other rows already.
    if (isChecked && cause instanceof InvalidRowError) return { kind: 'refused', cause }

    // Any other error may happen only on this peer, which would get another state if it skipped the command.
    throw cause instanceof CorruptError ? cause : new StateMachineError(`at entry ${context.index}`, cause)
  }
}

/** The positions of the commands that had no effect, counted through all groups. */
function listSkipped<Outcome>(
  machine: StateMachine<unknown, Outcome>,
  groups: AppliedEntry<Outcome>['groups'],
  version: number,
): number[] {
  const positions: number[] = []
  let position = 0

  for (const [, results] of groups) {
    for (const result of results) {
      if (result.kind !== 'applied' || machine.tookEffect?.(result.outcome, version) === false) {
        positions.push(position)
      }
      position += 1
    }
  }
  return positions
}
