/**
 * Applies a command so that an ordinary mistake in `apply` becomes an error before anybody gets the outcome.
 *
 * The comparison of the peers' digests is not enough: it comes seconds after the response, and needs several peers. So
 * each peer calls `apply` twice, and stores the changes only if both calls agree.
 */
import { isDeepStrictEqual } from 'node:util'

import type { ApplyContext, StateMachine } from '../state-machine.ts'
import type { AppliedState } from './applied-state.ts'
import { DraftRows } from './draft-rows.ts'

export const NOT_ASYNC = '`apply` cannot be async or return a promise; wait in `prepare`, or before `propose`'
const ONLY_ARGUMENTS =
  'It may use only its arguments: take the time from `context.timeMs`, and add random values to the command in `prepare`'

/** About 30 years. It is no round number, so that the month, the day and the time of day change too. */
const CLOCK_SHIFT_MS = 959_876_543_210

const ShiftedDate = new Proxy(Date, {
  get: (RealDate, name) => (name === 'now' ? () => RealDate.now() + CLOCK_SHIFT_MS : Reflect.get(RealDate, name)),
  construct: (RealDate, given, Class) =>
    Reflect.construct(RealDate, given.length === 0 ? [RealDate.now() + CLOCK_SHIFT_MS] : given, Class),
})

/**
 * @param commands - two copies of the command, because `apply` may change its argument.
 * @throws {InvalidRowError} when the command must be refused. Nothing was changed.
 * @throws {TypeError} when `apply` is async or not deterministic. Errors of `apply` itself pass through.
 */
export function applyChecked<Command, Outcome>(
  machine: StateMachine<Command, Outcome>,
  commands: readonly [Command, Command],
  context: ApplyContext & { readonly rows: AppliedState },
): Outcome {
  const first = applyToDraft(machine, commands[0], context)
  const { result: second, hasUsedRandom } = withOtherGlobals(() => applyToDraft(machine, commands[1], context))

  const differentRow = first.rows.findDifference(second.rows)
  if (differentRow !== undefined || !isDeepStrictEqual(first.outcome, second.outcome)) {
    throw new TypeError(
      `\`apply\` is not deterministic: two calls differ in ${differentRow ?? 'the outcome'}. ${ONLY_ARGUMENTS}`,
    )
  }
  // Two tosses of a coin often agree.
  if (hasUsedRandom) throw new TypeError(`\`apply\` has called Math.random(). ${ONLY_ARGUMENTS}`)

  first.rows.checkNothingIsLost()
  first.rows.commit()
  return first.outcome
}

function applyToDraft<Command, Outcome>(
  machine: StateMachine<Command, Outcome>,
  command: Command,
  context: ApplyContext & { readonly rows: AppliedState },
): { readonly rows: DraftRows; readonly outcome: Outcome } {
  const rows = new DraftRows(context.rows)
  try {
    const outcome: Outcome = machine.apply(command, { ...context, rows })
    if (outcome instanceof Promise) {
      outcome.catch(() => {}) // It rejects at its next use of `rows`, which must not end the process.
      throw new TypeError(NOT_ASYNC)
    }
    return { rows, outcome }
  } finally {
    rows.close()
  }
}

/**
 * Shifts `Date`, because two calls usually fall into the same millisecond, and observes `Math.random`. The call is
 * synchronous, so no other code sees these globals. `Reflect.set` does nothing if the program has frozen them.
 */
function withOtherGlobals<Result>(call: () => Result): { readonly result: Result; readonly hasUsedRandom: boolean } {
  const real = { Date, random: Math.random }
  let hasUsedRandom = false
  const observedRandom = (): number => {
    hasUsedRandom = true
    return real.random()
  }

  Reflect.set(globalThis, 'Date', ShiftedDate)
  Reflect.set(Math, 'random', observedRandom)
  try {
    const result = call()
    return { result, hasUsedRandom }
  } finally {
    Reflect.set(globalThis, 'Date', real.Date)
    Reflect.set(Math, 'random', real.random)
  }
}
