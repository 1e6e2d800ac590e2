/**
 * Applies a command so that an ordinary mistake in `apply` becomes an error before anybody gets the outcome.
 *
 * The comparison of the peers' digests is not enough: it comes seconds after the response, and needs several peers. So
 * each peer calls `apply` twice, and stores the changes only if both calls agree.
 */
import { messageOf } from '@pinset/interface'
import { isDeepStrictEqual } from 'node:util'

import type { ApplyContext, StateMachine } from '../state-machine.ts'
import type { AppliedState } from './applied-state.ts'
import { DraftRows } from './draft-rows.ts'

export const NOT_ASYNC = '`apply` cannot be async or return a promise; wait in `prepare`, or before `propose`'
export const ONLY_ARGUMENTS =
  'It may use only its arguments: take the time from `context.timeMs`, and add random values to the command in `prepare`'

interface Draft<Outcome> {
  readonly rows: DraftRows
  readonly outcome: Outcome
}

/**
 * @param copyCommand - returns the command as it was, because `apply` may change its argument.
 * @param beforeCommit - runs after all checks, and may still refuse the command.
 * @throws {InvalidRowError} when the command must be refused. Nothing was changed.
 * @throws {TypeError} when `apply` is async or not deterministic. Errors of `apply` itself pass through.
 */
export function applyChecked<Command, Outcome>(
  machine: StateMachine<Command, Outcome>,
  command: Command,
  copyCommand: () => Command,
  context: ApplyContext & { readonly rows: AppliedState },
  beforeCommit?: (outcome: Outcome) => void,
): Outcome {
  const first = applyToDraft(machine, command, context)
  const difference = findDifference(first, () => applyToDraft(machine, copyCommand(), context))
  if (difference !== undefined) {
    throw new TypeError(`\`apply\` is not deterministic: two calls differ in ${difference}. ${ONLY_ARGUMENTS}`)
  }

  first.rows.checkNothingIsLost()
  beforeCommit?.(first.outcome)
  first.rows.commit()
  return first.outcome
}

/** Names something in which another call of `apply` differs from the first one. */
function findDifference<Outcome>(first: Draft<Outcome>, applyAgain: () => Draft<Outcome>): string | undefined {
  try {
    const { rows, outcome } = applyAgain()
    return first.rows.findDifference(rows) ?? (isDeepStrictEqual(first.outcome, outcome) ? undefined : 'the outcome')
  } catch (error) {
    return `an error (${messageOf(error)})`
  }
}

function applyToDraft<Command, Outcome>(
  machine: StateMachine<Command, Outcome>,
  command: Command,
  context: ApplyContext & { readonly rows: AppliedState },
): Draft<Outcome> {
  const { index, timeMs, version, membership } = context
  const rows = new DraftRows(context.rows)
  try {
    const outcome: Outcome = machine.apply(command, { rows, index, timeMs, version, membership })
    if (outcome instanceof Promise) {
      outcome.catch(() => {}) // It rejects at its next use of `rows`, which must not end the process.
      throw new TypeError(NOT_ASYNC)
    }
    return { rows, outcome }
  } finally {
    rows.close()
  }
}
