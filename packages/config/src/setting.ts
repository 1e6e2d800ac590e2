/**
 * A setting is a zod schema with a description. Its value also has a form as text, for environment variables and the
 * command line.
 */
import * as z from 'zod/mini'

/** Switches a part off, or means an empty list. */
export const OFF = 'off'

export interface Description<Value = unknown> {
  /** One sentence for the reference page. */
  readonly about: string
  /** Undefined: the setting has no value until somebody sets it. */
  readonly default: Value
  /** Replaces the default on the reference page if it depends on the machine. */
  readonly defaultIs?: string
  /** A value as text. */
  readonly example: string
}

export interface Kind<Value = unknown> {
  readonly schema: z.ZodMiniType<Value>
  /** The accepted values, as the end of a sentence that begins with `must be`. */
  readonly values: string
}

/** The settings, by the schema that `setting` has returned. */
export const SETTINGS = new WeakMap<z.core.$ZodType, Kind & Description>()

/** The schema of a field in `config.json`. A missing field has its default. */
export function setting<Value, Default extends Value | undefined>(
  kind: Kind<Value>,
  description: Description<Default>,
): z.ZodMiniType<undefined extends Default ? Value | undefined : Value> {
  const schema = z.prefault(z.optional(kind.schema), description.default)
  SETTINGS.set(schema, { ...kind, ...description })
  return schema as never
}

/** A group of settings. It may be missing, and has no other fields. */
export function group<Shape extends z.core.$ZodShape>(
  shape: Shape,
): z.ZodMiniType<Readonly<z.output<z.ZodMiniObject<Shape>>>> {
  return z.prefault(z.strictObject(shape), {} as never)
}

/**
 * Reads `8`, `true`, `a,b` or `site=berlin,rack=2`, as the schema expects. A wrong text stays a text, which the schema
 * refuses.
 */
export function valueFromText({ type }: z.ZodMiniType, text: string): unknown {
  if (type === 'number') return /^\d+$/u.test(text) ? Number(text) : text
  if (type === 'boolean') return ['true', 'false'].includes(text) ? text === 'true' : text
  if (type === 'string') return text

  const items = text === OFF || text === '' ? [] : text.split(',').map((item) => item.trim())
  if (type === 'array') return items

  const entries = items.map((each) => each.split(/=(.*)/su, 2))
  return entries.every(({ length }) => length === 2) ? Object.fromEntries(entries) : text
}

/** The inverse of `valueFromText`. */
export function valueToText(value: unknown): string {
  if (value === undefined) return ''
  if (typeof value === 'string') return value
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)

  const items = Array.isArray(value) ? value : Object.entries(value).map((pair) => pair.join('='))
  return items.length === 0 ? OFF : items.join(',')
}
