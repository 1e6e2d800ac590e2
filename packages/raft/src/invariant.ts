/** The program has a bug. Do not handle this error: the node stops and prints its state. */
export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation'
  readonly code = 'ERR_INVARIANT'
}

/** Throws unless `condition` is true. `rule` says what should be true. These checks also run in production. */
export function invariant(condition: boolean, rule: string | (() => string)): asserts condition {
  if (!condition) {
    throw new InvariantViolation(typeof rule === 'string' ? rule : rule())
  }
}
