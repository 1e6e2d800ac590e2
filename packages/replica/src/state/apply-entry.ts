/**
 * Applies one committed entry. The result depends only on the state and the entry. So all peers have the same state at
 * the same index, however many entries each of them applies or writes at a time.
 */
import { CorruptError, messageOf, type StateMeta, TABLE_NAME } from '@pinset/interface'
import { invariant } from '@pinset/raft'

import type { CommandGroup, DecodedEntry } from '../codec/entry-codec.ts'
import { UpgradeRequiredError } from '../codec/limits.ts'
import { type MembershipEntry, membershipOrNone } from '../codec/membership-codec.ts'
import type { ApplyContext, StateMachine } from '../state-machine.ts'
import type { AppliedState } from './applied-state.ts'
import { extendChain } from './digests.ts'
import { claimSerials, ORIGINS } from './origins.ts'

/** What has become of a command. */
export type CommandResult<Outcome> =
  | { readonly kind: 'applied'; readonly outcome: Outcome }
  /** Not applied: its serial was used before, or its origin has given it up. */
  | { readonly kind: 'repeated' }
  /** Not applied: its origin is not a member with this database. */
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
      `the state machine has failed ${where}: ${messageOf(cause)}. The log is kept; correct the program, and start this peer again`,
      { cause },
    )
  }
}

/** @throws {UpgradeRequiredError} a newer version has written this state. */
export function checkStateVersion(
  { operationVersion }: StateMeta,
  { version = 1 }: { readonly version?: number },
): void {
  if (operationVersion > version) {
    throw new UpgradeRequiredError(
      'a newer release of Pinset has written this data directory; install that release or a newer one, and start the peer again',
    )
  }
}

/** @throws {TypeError} a table cannot have its name. */
export function checkTables({ tables }: Pick<StateMachine<unknown, unknown>, 'tables'>): void {
  const names = tables.map(({ name }) => name)
  for (const [at, name] of names.entries()) {
    if (!TABLE_NAME.test(name)) {
      throw new TypeError(
        `"${name}" cannot name a table; use up to 32 small letters, digits and hyphens, with a letter first`,
      )
    }
    if (name === ORIGINS.name) throw new TypeError(`the table name "${name}" is reserved; choose another one`)
    if (names.indexOf(name) < at) throw new TypeError(`the table name "${name}" is used twice; choose another one`)
  }
}

/**
 * Call this in a transaction.
 *
 * @throws {StateMachineError} when `apply` of the state machine throws.
 * @throws {CorruptError} when the stored state is damaged.
 */
export function applyEntry<Command, Outcome>(
  machine: StateMachine<Command, Outcome>,
  state: AppliedState,
  { entry, content }: DecodedEntry<Command>,
): AppliedEntry<Outcome> {
  const { term, index } = entry
  const before = state.position
  invariant(
    index === before.appliedIndex + 1 && term >= before.appliedTerm,
    () => `entry ${index} of term ${term} follows ${before.appliedIndex} of term ${before.appliedTerm}`,
  )
  const isMembership = content.kind === 'membership'
  state.position = {
    appliedIndex: index,
    appliedTerm: term,
    head: extendChain(before.head, entry),
    membership: isMembership ? entry.data : before.membership,
    membershipIndex: isMembership ? index : before.membershipIndex,
    committedTimeMs: content.kind === 'noop' ? before.committedTimeMs : (isMembership ? content.cause : content).timeMs,
    operationVersion: Math.max(before.operationVersion, content.kind === 'noop' ? 0 : content.version),
  }
  if (content.kind !== 'operations') return { index, groups: [], membership: isMembership ? content : null }

  const { timeMs, version } = content
  const context = { rows: state, index, timeMs, version, membership: membershipOrNone(before.membership) }
  const groups = content.groups.map((group) => [group, applyGroup(machine, group, context)] as const)
  return { index, groups, membership: null }
}

function applyGroup<Command, Outcome>(
  machine: StateMachine<Command, Outcome>,
  group: CommandGroup<Command>,
  context: ApplyContext,
): readonly CommandResult<Outcome>[] {
  const { peerId, storageId, commands } = group
  if (!context.membership.members.some((member) => member.peerId === peerId && member.storageId === storageId)) {
    return commands.map(() => ({ kind: 'not-member' }))
  }
  const areNew = claimSerials(context.rows, group)
  try {
    return commands.map((command, at) =>
      areNew[at] ? { kind: 'applied', outcome: machine.apply(command, context) } : { kind: 'repeated' },
    )
  } catch (err) {
    throw err instanceof CorruptError ? err : new StateMachineError(`at entry ${context.index}`, err)
  }
}
