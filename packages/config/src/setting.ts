/** The kinds of settings. Each one has a form in `config.json`, and a form as text for environment variables and the command line. */
import { parseDuration } from '@pinset/model'

/** Switches a part off, or means an empty list. */
export const OFF = 'off'

export interface Setting<Value = unknown> {
  /** One sentence for the reference page. */
  readonly about: string
  readonly default: Value
  /** Replaces the default on the reference page if it depends on the machine. */
  readonly defaultIs?: string
  /** A value as text. */
  readonly example: string
  /** The accepted values, as the end of a sentence that begins with `must be`. */
  readonly values: string
  readonly accepts: (value: unknown) => boolean
  /** @returns any value for a wrong text; `accepts` refuses it. */
  readonly fromText: (text: string) => unknown
}

interface Description<Value> {
  readonly about: string
  readonly default: Value
  readonly defaultIs?: string
  readonly example: string
}

interface TextForm {
  /** Such as `an address`. */
  readonly values: string
  readonly accepts: (text: string) => boolean
}

/** @param default - undefined: the setting has no value until somebody sets it. */
export function text<Default extends string | undefined>(
  { values, accepts }: TextForm,
  description: Description<Default>,
): Setting<string | Default> {
  return {
    ...description,
    values,
    accepts: (value) => typeof value === 'string' && value !== '' && accepts(value),
    fromText: (given) => given,
  }
}

export function integer(min: number, max: number, description: Description<number>): Setting<number> {
  return {
    ...description,
    values: `a whole number from ${min} to ${max}`,
    accepts: (value) => Number.isInteger(value) && Number(value) >= min && Number(value) <= max,
    fromText: (given) => (/^\d+$/u.test(given) ? Number(given) : given),
  }
}

export function flag(description: Omit<Description<boolean>, 'example'>): Setting<boolean> {
  return {
    ...description,
    example: String(!description.default),
    values: 'true or false',
    accepts: (value) => typeof value === 'boolean',
    fromText: (given) => (['true', 'false'].includes(given) ? given === 'true' : given),
  }
}

/** A duration such as `10m`. */
export function duration(min: string, max: string, description: Description<string>): Setting<string> {
  const isBetween = (value: string): boolean => {
    try {
      return parseDuration(value) >= parseDuration(min) && parseDuration(value) <= parseDuration(max)
    } catch {
      return false
    }
  }
  return text({ values: `a duration from ${min} to ${max}`, accepts: isBetween }, description)
}

/** Texts, separated by commas. */
export function list(
  maxItems: number,
  item: TextForm,
  description: Description<readonly string[]>,
): Setting<readonly string[]> {
  return {
    ...description,
    values: `a list of at most ${maxItems} ${item.values}`,
    accepts: (value) =>
      Array.isArray(value) &&
      value.length <= maxItems &&
      value.every((each) => typeof each === 'string' && item.accepts(each)),
    fromText: itemsOf,
  }
}

/** Names and values: `site=berlin,rack=2`. */
export function pairs(
  maxPairs: number,
  part: TextForm,
  description: Description<Readonly<Record<string, string>>>,
): Setting<Readonly<Record<string, string>>> {
  const isPart = (value: unknown): boolean => typeof value === 'string' && value !== '' && part.accepts(value)
  return {
    ...description,
    values: `at most ${maxPairs} ${part.values}`,
    accepts: (value) =>
      typeof value === 'object' &&
      value !== null &&
      !Array.isArray(value) &&
      Object.keys(value).length <= maxPairs &&
      Object.entries(value).every((pair) => pair.every(isPart)),
    fromText: (given) => {
      const entries = itemsOf(given).map((each) => each.split(/=(.*)/su, 2))
      return entries.every(({ length }) => length === 2) ? Object.fromEntries(entries) : given
    },
  }
}

function itemsOf(given: string): readonly string[] {
  return given === OFF || given === '' ? [] : given.split(',').map((item) => item.trim())
}

/** The inverse of `fromText`. */
export function valueToText(value: unknown): string {
  if (value === undefined) return ''
  if (typeof value !== 'object' || value === null) return typeof value === 'string' ? value : JSON.stringify(value)
  const items = Array.isArray(value) ? value : Object.entries(value).map((pair) => pair.join('='))
  return items.length === 0 ? OFF : items.join(',')
}
