/**
 * zod schemas for the fields of messages. The input of each is what protobufjs or `JSON.parse` returns, and the output
 * is the decoded value.
 */
import { type PeerId, PIN_LIMITS } from '@pinset/interface'
import { cidFromBytes, isUsualCid } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import * as z from 'zod'

/** Both limits are inclusive. */
interface Range {
  /** @default 0 */
  readonly min?: number
  readonly max?: number
}

/** An integer, by default from 0 to 2⁵³ − 1. protobufjs rounds larger numbers, so they are refused. */
export function int({ min = 0, max = Number.MAX_SAFE_INTEGER }: Range = {}): z.ZodType<number, number> {
  return checked(
    `int ${min}..${max}`,
    (value) => Number.isSafeInteger(value) && value >= min && value <= max,
    (value) => `${value} is not an integer from ${min} to ${max}`,
  )
}

/** A byte array. The limits are for its length. */
export function bytes({ min = 0, max = Infinity }: Range = {}): z.ZodType<Uint8Array, Uint8Array> {
  return checked(
    `bytes ${min}..${max}`,
    (value) => value instanceof Uint8Array && value.length >= min && value.length <= max,
    (value) => (value instanceof Uint8Array ? `${value.length} bytes, must be ${min} to ${max}` : 'not bytes'),
  )
}

/** A text whose limits count bytes of UTF-8. Half of a surrogate pair is refused, because UTF-8 cannot express it. */
export function text({ min = 0, max = Infinity }: Range = {}): z.ZodType<string, string> {
  const fits = (length: number): boolean => length >= min && length <= max
  return checked(
    `text ${min}..${max}`,
    (value) => fits(Buffer.byteLength(value)) && value.isWellFormed(),
    (value) =>
      value.isWellFormed() ? `${Buffer.byteLength(value)} bytes, must be ${min} to ${max}` : 'not a Unicode text',
  )
}

/** A text for people. The encoder cuts it to at most `max` bytes instead of refusing it. */
export function note(max: number): z.ZodType<string, string> {
  return mapped(text({ max }), {
    decode: (value) => value,
    encode: (value: string) => value.slice(0, max / 3).toWellFormed(),
  })
}

/** A text that matches the pattern. The pattern must limit the length, and allow only ASCII. */
export function id<Id extends string = string>(pattern: RegExp): z.ZodType<Id, Id> {
  return checked(
    `text ${pattern.source}`,
    (value) => typeof value === 'string' && pattern.test(value),
    (value) => (value === '' ? 'missing' : `${JSON.stringify(value.slice(0, 64))} does not match ${pattern.source}`),
  )
}

/** A peer id as text, of at most 128 bytes. */
export const peerId = id<PeerId>(/^[\w-]{1,128}$/)

/** A SHA-256 hash, or a sum of such hashes. */
export const hash = bytes({ min: 32, max: 32 })

/** A CID in its binary form. The decoded CID has its own copy of the bytes. */
export const cid: z.ZodType<CID, Uint8Array> = mapped(bytes({ min: 1, max: PIN_LIMITS.maxCidBytes }), {
  decode: (value, context) => tryDecodeCid(value) ?? refuse(context, 'not a CID'),
  // A program can create a CID object whose bytes no peer can decode.
  encode: ({ bytes }: CID, context) =>
    isUsualCid(bytes) || tryDecodeCid(bytes) !== null ? bytes : refuse(context, 'not a CID'),
})

/** A CID in JSON: its bytes in base64. The usual text of a CID takes much longer to write and to read. */
export const jsonCid: z.ZodType<CID, string> = mapped(text({ max: 4 * Math.ceil(PIN_LIMITS.maxCidBytes / 3) }), {
  decode: (value, context) => tryDecodeCid(Buffer.from(value, 'base64')) ?? refuse(context, 'not a CID'),
  encode: ({ bytes: { buffer, byteOffset, length } }: CID) =>
    Buffer.from(buffer, byteOffset, length).toString('base64'),
})

function tryDecodeCid(value: Uint8Array): CID | null {
  try {
    const decoded = cidFromBytes(value)
    // The result must have the same bytes, or it might not be readable after it was stored.
    return decoded.bytes.length === value.length ? decoded : null
  } catch {
    return null
  }
}

/** A `repeated` field. The length is checked first, so a list that is too long costs no further work. */
export function list<Value, Input>(
  item: z.ZodType<Value, Input>,
  maxItems: number,
): z.ZodType<readonly Value[], readonly Input[]> {
  const short = checked<Input[]>(
    `0..${maxItems}`,
    ({ length }) => length <= maxItems,
    () => `more than ${maxItems} items`,
  )
  return short.pipe(z.array(item))
}

/** A `repeated MapEntry` field. The encoder sorts the keys, and the decoder refuses any other order. */
export function textMap(limits: {
  readonly maxEntries: number
  readonly maxKeyBytes: number
  readonly maxValueBytes: number
}): z.ZodType<Readonly<Record<string, string>>, readonly { key: string; value: string }[]> {
  const entry = z.object({ key: text({ min: 1, max: limits.maxKeyBytes }), value: text({ max: limits.maxValueBytes }) })
  return mapped(list(entry, limits.maxEntries), {
    decode: (entries, context) =>
      isAscending(entries.map(({ key }) => key))
        ? Object.fromEntries(entries.map(({ key, value }) => [key, value]))
        : refuse(context, 'a key is out of order or twice'),
    encode: (map: Readonly<Record<string, string>>) =>
      Object.keys(map)
        .sort()
        .map((key) => ({ key, value: map[key] ?? '' })),
  })
}

/** Whether the texts are sorted, and none occurs twice. */
export function isAscending(texts: readonly string[]): boolean {
  return texts.every((each, at) => at === 0 || (texts[at - 1] ?? '') < each)
}

type Prefix<Name> = Name extends `${infer Start}UNSPECIFIED` ? Start : never
type KebabCase<Name> = Name extends `${infer A}_${infer B}` ? `${A}-${KebabCase<B>}` : Name
type Word<Name, Start extends string> = Name extends `${Start}${infer Rest}` ? KebabCase<Lowercase<Rest>> : never
type WordOf<Enum> = Exclude<Word<keyof Enum, Prefix<keyof Enum>>, 'unspecified'>

/**
 * An enum of `pb` as words: `OUTCOME_KIND_NOT_PINNED` is `not-pinned`. Unknown numbers are refused, and 0 unless
 * `unspecified` is given.
 */
export function word<Enum extends object>(values: Enum, unspecified?: WordOf<Enum>): z.ZodType<WordOf<Enum>, number> {
  const [[zero], ...others] = Object.entries(values) as [[string, 0], ...[string, number][]]
  const toWord = (name: string): WordOf<Enum> =>
    name.slice(zero.indexOf('UNSPECIFIED')).toLowerCase().replaceAll('_', '-') as WordOf<Enum>

  const words = new Map(others.map(([name, number]) => [number, toWord(name)]))
  const numbers = new Map(others.map(([name, number]) => [toWord(name), number]))
  // Older messages lack the field.
  if (unspecified !== undefined) words.set(0, unspecified)

  const known = checked<number>(
    'enum',
    (number) => words.has(number),
    (number) => `${number} is not the number of ${[...numbers.keys()].join(', ')}`,
  )
  return mapped(known, {
    decode: (number) => words.get(number) as WordOf<Enum>,
    encode: (value: WordOf<Enum>) => numbers.get(value) ?? 0,
  })
}

/** For each kind: the schema of its message, or the name and the schema of its only value. */
type Kinds = Readonly<Record<string, z.ZodType | readonly [name: string, schema: z.ZodType]>>
type CamelCase<Name> = Name extends `${infer A}-${infer B}` ? `${A}${Capitalize<CamelCase<B>>}` : Name
type OneofInput<Table extends Kinds> = {
  [Kind in keyof Table & string as CamelCase<Kind>]?: z.input<
    Table[Kind] extends readonly [string, infer Schema] ? Schema : Table[Kind]
  >
}
type OneofValue<Table extends Kinds> = {
  [Kind in keyof Table]: { readonly kind: Kind } & (Table[Kind] extends readonly [infer Name extends string, infer Of]
    ? { readonly [Key in Name]: z.output<Of> }
    : Readonly<z.output<Table[Kind]>>)
}[keyof Table]

/**
 * A message with one `oneof`, as a union by `kind`. The kind `not-pinned` is the field `not_pinned`. Unknown kinds are
 * refused.
 */
export function oneof<const Table extends Kinds>(table: Table): z.ZodType<OneofValue<Table>, OneofInput<Table>> {
  const kinds = Object.entries(table).map(([kind, entry]) => {
    const [name, schema] = entry instanceof z.ZodType ? [null, entry] : entry
    return { kind, name, schema, key: kind.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase()) }
  })
  const message = z.object(Object.fromEntries(kinds.map(({ key, schema }) => [key, schema.nullish()])))

  return mapped(message, {
    decode: (fields, context) => {
      const found = kinds.find(({ key }) => (fields[key] ?? null) !== null)
      if (found === undefined) return refuse(context, 'not of a known kind')
      const { kind, name, key } = found
      return name === null ? { kind, ...(fields[key] as object) } : { kind, [name]: fields[key] }
    },
    encode: (value: Record<string, unknown>, context) => {
      const found = kinds.find(({ kind }) => kind === value['kind'])
      if (found === undefined) return refuse(context, 'not of a known kind')
      return { [found.key]: found.name === null ? value : value[found.name] }
    },
  }) as unknown as z.ZodType<OneofValue<Table>, OneofInput<Table>>
}

/** An `Empty` message. */
export const empty = z.object({}) as z.ZodType<object, object>

/** A message with one field, as the value of that field. */
export function single<Key extends string, Value, Input>(
  key: Key,
  schema: z.ZodType<Value, Input>,
): z.ZodType<Value, Record<Key, Input>> {
  return mapped(z.object({ [key]: schema }), {
    decode: (message) => message[key] as Value,
    encode: (value: Value) => ({ [key]: value }),
  }) as z.ZodType<Value, Record<Key, Input>>
}

/**
 * `z.codec` for decoded values that have another shape than their message. `schema` checks the message in both
 * directions.
 */
export function mapped<Value, Message, Input>(
  schema: z.ZodType<Message, Input>,
  mapping: {
    decode: (message: Message, context: z.core.ParsePayload) => NoInfer<Value>
    encode: (value: Value, context: z.core.ParsePayload) => NoInfer<Message>
  },
): z.ZodType<Value, Input> {
  return z.codec(schema, z.any(), mapping)
}

/**
 * Refuses the value inside of a `check` or of a mapping.
 *
 * @param path - the wrong field, from the checked message.
 */
export function refuse(context: z.core.ParsePayload, message: string, ...path: (string | number)[]): never {
  context.issues.push({ code: 'custom', input: context.value, message, path })
  return z.NEVER
}

/** @param format - the type and its limits, for `describeSchema`. */
function checked<Value>(
  format: string,
  isValid: (value: Value) => boolean,
  why: (value: Value) => string,
): z.ZodType<Value, Value> {
  return z.custom<Value>(isValid as (value: unknown) => boolean, {
    params: { format },
    error: ({ input }) => why(input as Value),
  })
}
