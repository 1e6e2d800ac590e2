/** JavaScript lets a caller pass anything. A misspelt option must be an error, and not a wrong result. */
import { type AbortOptions, InvalidRequestError, type ReadOptions, VOTE_SETTINGS } from '@pinset/interface'

import { isKey } from '../state/tables.ts'
import type { WatchOptions } from '../watch.ts'

/** What a value must be. */
export interface Rule {
  /** Continues the sentence "it must be …". */
  readonly expected: string
  readonly accepts: (value: unknown) => boolean
  /** Whether an object may lack a field with this rule. */
  readonly mayBeMissing?: boolean
}

/** One rule for each field, so that the compiler finds a new option that has none. */
export type Rules<Options> = { readonly [Name in keyof Options & string]: Rule }

type AnyRules = Readonly<Record<string, Rule>>

export const TEXT: Rule = { expected: 'a string', accepts: (value) => typeof value === 'string' }
export const BOOLEAN: Rule = { expected: 'true or false', accepts: (value) => typeof value === 'boolean' }
export const NUMBER: Rule = { expected: 'a number from 0', accepts: (value) => typeof value === 'number' && value >= 0 }
export const FUNCTION: Rule = { expected: 'a function', accepts: (value) => typeof value === 'function' }
export const ARRAY: Rule = { expected: 'an array', accepts: Array.isArray }
export const OBJECT: Rule = { expected: 'an object', accepts: isObject }
export const KEY: Rule = { expected: 'a string or a Uint8Array', accepts: isKey }
export const VOTE = optional(oneOf(VOTE_SETTINGS))

export const TABLE: Rule = {
  expected: 'a table with name, encode and decode',
  accepts: (value) =>
    isObject(value) &&
    TEXT.accepts(value['name']) &&
    FUNCTION.accepts(value['encode']) &&
    FUNCTION.accepts(value['decode']),
}

export const BACKUP: Rule = {
  expected: 'bytes or a stream, such as createReadStream(path)',
  accepts: (value) => value instanceof Uint8Array || (isObject(value) && Symbol.asyncIterator in value),
}

export const ABORT_OPTIONS: Rules<AbortOptions> = {
  signal: optional({ expected: 'an AbortSignal', accepts: (value) => isObject(value) && 'aborted' in value }),
}

export const READ_OPTIONS: Rules<ReadOptions> = {
  ...ABORT_OPTIONS,
  minRevision: optional(NUMBER),
  consistency: optional(oneOf(['local', 'linearizable'])),
}

export const WATCH_OPTIONS: Rules<WatchOptions> = {
  ...ABORT_OPTIONS,
  after: optional({
    expected: 'an object with `epoch` and `revision`, such as the result of a read',
    accepts: (value) => isObject(value) && isCount(value['epoch']) && isCount(value['revision']),
  }),
}

/** The field may be missing or undefined. */
export function optional({ expected, accepts }: Rule): Rule {
  return { expected, accepts: (value) => value === undefined || accepts(value) }
}

/** The field may be missing, but not undefined. */
export function omittable({ expected, accepts }: Rule): Rule {
  return { expected: `${expected}, or be left out`, accepts, mayBeMissing: true }
}

export function oneOf(values: readonly unknown[]): Rule {
  return { expected: `one of "${values.join('", "')}"`, accepts: (value) => values.includes(value) }
}

export function arrayOf({ expected, accepts }: Rule): Rule {
  return {
    expected: `an array, with each item ${expected}`,
    accepts: (value) => Array.isArray(value) && value.every(accepts),
  }
}

/**
 * The message does not quote the value, which may be a secret.
 *
 * @throws {InvalidRequestError} when the value breaks the rule.
 */
export function checkValue(name: string, value: unknown, { expected, accepts }: Rule): void {
  if (!accepts(value)) throw new InvalidRequestError(`\`${name}\` must be ${expected}`)
}

/** @throws {InvalidRequestError} when the argument is no object, or has a field with another name. */
export function checkNames(name: string, given: object, known: readonly string[]): void {
  if (!isObject(given) || given instanceof AbortSignal) {
    throw new InvalidRequestError(`\`${name}\` must be an object with fields from: ${known.join(', ')}`)
  }

  const unknown = Object.keys(given).find((field) => !known.includes(field))
  if (unknown !== undefined) {
    throw new InvalidRequestError(`"${unknown}" is unknown in \`${name}\`; choose from: ${known.join(', ')}`)
  }
}

/** @throws {InvalidRequestError} when a field breaks its rule. Fields without a rule are allowed. */
export function checkFields(given: object, rules: AnyRules): void {
  for (const [field, rule] of Object.entries(rules)) {
    if (field in given || rule.mayBeMissing !== true) checkValue(field, Reflect.get(given, field), rule)
  }
}

/** @throws {InvalidRequestError} when the argument is no object, or one of its fields is unknown or wrong. */
export function checkObject(name: string, given: object, rules: AnyRules): void {
  checkNames(name, given, Object.keys(rules))
  checkFields(given, rules)
}

/** As `checkObject`, for a last argument that the caller may leave out. */
export function checkOptions(options: object | undefined, rules: AnyRules): void {
  if (options !== undefined) checkObject('options', options, rules)
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && Number(value) >= 0
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !(Symbol.iterator in value)
}
