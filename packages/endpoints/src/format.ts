/**
 * Formats: zod codecs between JSON, or the text of an option, and the values in the program. The same schema reads,
 * writes and gives OpenAPI.
 *
 * The import is `zod/mini`, because the web page and every command load these schemas.
 */
import { InvalidRequestError, messageOf } from '@pinset/interface'
import * as z from 'zod/mini'

/** A schema, with a function for each direction. */
export interface Format<Value, Written> {
  readonly schema: z.ZodMiniType<Value>
  /**
   * Returns the value for a text or for JSON. Ignores unknown fields.
   *
   * @throws {InvalidRequestError} when the input does not fit the schema. The message is like `name: must be a text`.
   */
  read(this: void, written: Written): Value
  /**
   * Returns the text or the JSON for a value. Leaves out unknown properties.
   *
   * @throws {TypeError} when the value does not fit the schema. The message names the field.
   */
  write(this: void, value: Value): Written
  /** For long lists: a faster way to the text `JSON.stringify(write(value))`. */
  stringify?(this: void, value: Value): string
}

/** The format of a body. `write` returns a value for `JSON.stringify`, and `read` takes the result of `JSON.parse`. */
export type Json<Value> = Format<Value, unknown>

/** The value that a format has in the program. */
export type Infer<Of> = Of extends { read(written: never): infer Value } ? Value : never

/**
 * Creates the format of a schema.
 *
 * @param id - the name in the `components` of OpenAPI. Without it, the schema is written where it is used.
 */
export function format<Value, Written = unknown>(schema: z.ZodMiniType<Value>, id?: string): Format<Value, Written> {
  if (id !== undefined) z.globalRegistry.add(schema, { id })

  return {
    schema,
    read(written) {
      let result = z.safeDecode(schema, written, MESSAGES)
      if (!result.success) result = z.safeDecode(schema, withEmptyValues(written, result.error.issues), MESSAGES)
      if (!result.success) throw new InvalidRequestError(firstProblem(result.error))
      return result.data
    },
    write(value) {
      const result = z.safeEncode(schema, value, MESSAGES)
      if (!result.success) throw new TypeError(firstProblem(result.error))
      return result.data as Written
    },
  }
}

const TYPES: Readonly<Record<string, string>> = {
  string: 'a text',
  number: 'an integer',
  int: 'an integer',
  boolean: 'true or false',
  array: 'a list',
}

const MESSAGES: z.core.ParseContext<z.core.$ZodIssue> = {
  error(issue) {
    if (issue.code === 'invalid_type') return `must be ${TYPES[issue.expected] ?? 'an object'}`
    if (issue.code === 'invalid_value') return `must be ${issue.values.join(' or ')}`
    return issue.code === 'invalid_union' ? 'must be a known kind' : 'must be in the allowed range'
  },
}

function firstProblem({ issues: [issue] }: z.core.$ZodError): string {
  const field = issue?.path.filter((name) => typeof name === 'string').join('.')
  return field ? `${field}: ${issue?.message}` : String(issue?.message)
}

const EMPTY_VALUES: Readonly<Record<string, unknown>> = { string: '', array: [], record: {} }

/**
 * IPFS Cluster leaves out empty texts, lists and maps, or writes them as null. Returns a copy of the JSON that has
 * them.
 */
function withEmptyValues(json: unknown, issues: readonly z.core.$ZodIssue[]): unknown {
  type Parent = Record<PropertyKey, unknown>
  const copy: Parent = { json }
  const copies = new Set<unknown>()

  // Copies only the parents of missing values. The rest of the JSON may be large or deep.
  const copyChild = (parent: Parent, name: PropertyKey): Parent => {
    const child = parent[name] as Parent
    if (!copies.has(child)) {
      const copy = Array.isArray(child) ? [...child] : { ...child }
      parent[name] = copy
      copies.add(copy)
    }
    return parent[name] as Parent
  }

  for (const issue of issues) {
    if (issue.code !== 'invalid_type') continue

    const path = ['json', ...issue.path]
    const parent = path.slice(0, -1).reduce(copyChild, copy)
    parent[path.at(-1) ?? ''] ??= EMPTY_VALUES[issue.expected]
  }
  return copy['json']
}

/** The side of a codec that only the compiler checks. */
const UNCHECKED = z.unknown()

/** `z.codec` for two plain functions. An error of `decode` becomes an issue of the field. */
export function convert<Schema extends z.ZodMiniType, Value>(
  schema: Schema,
  decode: (written: z.output<Schema>) => Value,
  encode: (value: Value) => z.output<Schema>,
): z.ZodMiniType<Value> {
  return z.codec(schema, UNCHECKED as z.ZodMiniType<Value, Value>, {
    decode(input, { issues }) {
      try {
        return decode(input)
      } catch (error) {
        issues.push({ code: 'custom', message: messageOf(error), input })
        return z.NEVER
      }
    },
    encode,
  })
}

/**
 * The schema of a field. If its name in the program is not its name in camel case, that name comes first: `['peerName',
 * text]`.
 */
type Field = z.core.$ZodType | readonly [name: string, schema: z.core.$ZodType]
type ProgramShape<Fields> = {
  -readonly [
    Name in keyof Fields as Fields[Name] extends readonly [infer Own extends string, unknown] ? Own : CamelCase<Name>
  ]: Extract<Fields[Name] extends readonly [string, infer Schema] ? Schema : Fields[Name], z.core.$ZodType>
}

export type CamelCase<Name, Separator extends string = '_'> = Name extends `${infer Head}${Separator}${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail, Separator>>}`
  : Name

/** `total_bytes` and `total-bytes` become `totalBytes`. */
export function toCamelCase(name: string): string {
  return name.replaceAll(/[_-]./gu, (part) => part.slice(1).toUpperCase())
}

/**
 * An object whose fields have other names in the program.
 *
 * @param fields - by their names in JSON.
 * @param constants - fields that only other programs need. They are always written, and ignored in reading.
 */
export function renamed<const Fields extends Readonly<Record<string, Field>>>(
  fields: Fields,
  constants: Readonly<Record<string, string | number | boolean | null>> = {},
): z.ZodMiniType<z.output<z.ZodMiniObject<ProgramShape<Fields>>>> {
  const shape: Record<string, z.core.$ZodType> = {}
  const toProgram: Renaming[] = []
  const toJson: Renaming[] = []
  for (const [name, field] of Object.entries(fields)) {
    const [own, schema] = '_zod' in field ? [toCamelCase(name), field] : field
    shape[name] = schema
    toProgram.push({ from: name, to: own })
    toJson.push({ from: own, to: name })
  }

  const literals = Object.entries(constants).map(([name, value]) => [name, fallback(z.literal(value), value)])
  return convert(
    z.object({ ...Object.fromEntries(literals), ...shape } as z.core.$ZodShape),
    (json) => copyFields(json, {}, toProgram),
    (value) => copyFields(value, { ...constants }, toJson),
  ) as never
}

interface Renaming {
  readonly from: string
  readonly to: string
}

/** Copies the defined fields under their new names, and returns `target`. */
function copyFields(
  source: Record<string, unknown>,
  target: Record<string, unknown>,
  renamings: readonly Renaming[],
): Record<string, unknown> {
  for (const { from, to } of renamings) {
    if (source[from] !== undefined) target[to] = source[from]
  }
  return target
}

/**
 * The format of an object with these fields, as in `renamed`.
 *
 * @param id - its name in the `components` of OpenAPI.
 */
export function message<const Fields extends Readonly<Record<string, Field>>>(
  id: string,
  fields: Fields,
): Json<z.output<z.ZodMiniObject<ProgramShape<Fields>>>> {
  return format(renamed(fields), id)
}

/** `z.catch`: reads any other JSON as the given value. The linter takes that name for the method of promises. */
export const fallback = z.catch

/**
 * `z.optional` for properties that are declared as `name?: Value`. Unlike `z.exactOptional`, it also writes a property
 * that is undefined.
 */
export const optional = z.optional as unknown as typeof z.exactOptional

/**
 * A field that is left out if it is empty, like `omitempty` in Go.
 *
 * @param empty - its value if it is missing.
 */
export function omitEmpty<Value>(schema: z.ZodMiniType<Value>, empty: NoInfer<Value>): z.ZodMiniType<Value> {
  return convert(
    z.optional(schema),
    (value) => value ?? empty,
    (value) => (isEmpty(value) ? undefined : value),
  )
}

/**
 * A list or map that is null if it is empty, as in Go.
 *
 * @param empty - shared by all values, which makes them quick to compare.
 */
export function nullIfEmpty<Value>(schema: z.ZodMiniType<Value>, empty: NoInfer<Value>): z.ZodMiniType<Value> {
  Object.freeze(empty)
  return convert(
    z.nullable(schema),
    (value) => (value === null || isEmpty(value) ? empty : value),
    (value) => (isEmpty(value) ? null : value),
  )
}

function isEmpty(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return !value
  return (Array.isArray(value) ? value : Object.keys(value)).length === 0
}
