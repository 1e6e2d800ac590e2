/** JSON formats. One description writes a value as JSON, reads it again, and gives the JSON schema for OpenAPI. */
import { messageOf, type PeerId } from '@pinset/interface'
import { cidText } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { cidFromText, peerIdFromText, timeFromText, timeToText } from './values.ts'

export type JsonSchema = Readonly<Record<string, unknown>>

export interface Json<Value> {
  readonly schema: JsonSchema
  write(this: void, value: Value): unknown
  /** @throws {Error} with the field and the problem. */
  read(this: void, json: unknown): Value
}

export type ValueOf<Format> = Format extends Json<infer Value> ? Value : never

/** IPFS Cluster leaves out some empty texts, and writes others as null. */
export const text: Json<string> = {
  schema: { type: 'string' },
  write: (value) => value,
  read(json) {
    if (json === undefined || json === null) return ''
    if (typeof json !== 'string') throw new TypeError('must be a text')
    return json
  },
}

export const integer: Json<number> = {
  schema: { type: 'integer' },
  write: (value) => value,
  read(json) {
    if (!Number.isSafeInteger(json)) throw new TypeError('must be an integer')
    return json as number
  },
}

export const boolean: Json<boolean> = {
  schema: { type: 'boolean' },
  write: (value) => value,
  read(json) {
    if (typeof json !== 'boolean') throw new TypeError('must be true or false')
    return json
  },
}

/** Unix milliseconds, written in nanoseconds as Go does. */
export const nanoseconds: Json<number> = {
  schema: { type: 'integer' },
  write: (milliseconds) => milliseconds * 1e6,
  read(json) {
    if (typeof json !== 'number') throw new TypeError('must be an integer')
    return Math.round(json / 1e6)
  },
}

/** Unix milliseconds. Null is written as the zero time of Go, which means "never" or "unknown". */
export const time: Json<number | null> = {
  schema: { type: 'string', format: 'date-time' },
  write: timeToText,
  read: (json) => timeFromText(text.read(json)),
}

/** Also reads the form `{"/": text}` of older IPFS Cluster versions. */
export const cid: Json<CID> = {
  schema: { type: 'string', examples: ['bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4'] },
  write: cidText,
  read: (json) => cidFromText(text.read(isObject(json) ? json['/'] : json)),
}

export const peerId: Json<PeerId> = {
  schema: { type: 'string', examples: ['12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN'] },
  write: (value) => value,
  read: (json) => peerIdFromText(text.read(json)),
}

export const anyObject: Json<object> = {
  schema: { type: 'object' },
  write: (value) => value,
  read: objectOf,
}

/** @param other - the value for an unknown word, which a newer version may send. Undefined: an unknown word is an error. */
export function oneOf<Word extends string>(words: readonly Word[], other?: Word): Json<Word> {
  return {
    schema: { type: 'string', enum: words },
    write: (value) => value,
    read(json) {
      const word = words.find((each) => each === json) ?? other
      if (word === undefined) throw new TypeError(`must be ${words.join(' or ')}`)
      return word
    },
  }
}

/** Most pins have these values. It is much faster to compare an object with itself than with another empty one. */
const NO_ITEMS: readonly never[] = Object.freeze([])
const NO_FIELDS: Readonly<Record<string, never>> = Object.freeze({})

/** Also reads null and a missing list as an empty list. */
export function list<Item>(item: Json<Item>): Json<readonly Item[]> {
  return {
    schema: { type: 'array', items: item.schema },
    write: (items) => items.map((each) => item.write(each)),
    read(json) {
      if (!Array.isArray(json ?? NO_ITEMS)) throw new TypeError('must be a list')
      return isEmpty(json) ? NO_ITEMS : (json as readonly unknown[]).map((each) => item.read(each))
    },
  }
}

/** An object with any names. */
export function record<Value>(value: Json<Value>): Json<Readonly<Record<string, Value>>> {
  return {
    schema: { type: 'object', additionalProperties: value.schema },
    write: (all) => Object.fromEntries(Object.entries(all).map(([name, each]) => [name, value.write(each)])),
    read(json) {
      const fields = Object.entries(objectOf(json ?? NO_FIELDS))
      return fields.length === 0
        ? NO_FIELDS
        : Object.fromEntries(fields.map(([name, each]) => [name, value.read(each)]))
    },
  }
}

export const texts = list(text)
export const textRecord = record(text)

/** Writes null instead of an empty value. */
export function emptyAsNull<Value>(format: Json<Value>): Json<Value> {
  return { ...format, schema: nullable(format.schema), write: (value) => (isEmpty(value) ? null : format.write(value)) }
}

export function orNull<Value>(format: Json<Value>): Json<Value | null> {
  return {
    schema: nullable(format.schema),
    write: (value) => (value === null ? null : format.write(value)),
    read: (json) => (json === null || json === undefined ? null : format.read(json)),
  }
}

function nullable(schema: JsonSchema): JsonSchema {
  return { anyOf: [schema, { type: 'null' }] }
}

/** A format for values that have another structure in JSON. */
export function via<Value, Written>(
  format: Json<Written>,
  write: (value: Value) => Written,
  read: (written: Written) => Value,
): Json<Value> {
  return {
    schema: format.schema,
    write: (value) => format.write(write(value)),
    read: (json) => read(format.read(json)),
  }
}

interface Field<Value> {
  /** The name in JSON. @default the name of the property */
  readonly name?: string
  readonly format: Json<Value>
  /** The value if the field is missing. Undefined: the format decides. */
  readonly missing?: Value
  /** Leave out the field if it has the value `missing`. */
  readonly isOptional?: boolean
}

type Fields<Value> = {
  readonly [Name in keyof Value]-?: Field<Exclude<Value[Name], undefined>> | Json<Exclude<Value[Name], undefined>>
}

/** A field with another name in JSON. */
export function named<Value>(name: string, format: Json<Value>, missing?: Value): Field<Value> {
  return { name, format, ...(missing === undefined ? {} : { missing }) }
}

/** A field that may be missing in JSON. @param missing - its value then, which must be empty. Undefined: the property is missing, too. */
export function optional<Value>(name: string, format: Json<Value>, missing?: Value): Field<Value> {
  return { ...named(name, format, missing), isOptional: true }
}

/** @param constants - fields that only other programs need. */
export function object<Value extends object>(
  fields: Fields<Value>,
  constants: Readonly<Record<string, string | number | boolean | null>> = {},
): Json<Value> {
  const all = Object.entries<Field<unknown> | Json<unknown>>(fields).map(([key, field]) => ({
    key,
    name: key,
    isOptional: false,
    missing: undefined,
    ...('format' in field ? field : { format: field }),
  }))
  const fixed = Object.entries(constants)
  const properties = [
    ...all.map(({ name, format }) => [name, format.schema] as const),
    ...fixed.map(([name, value]) => [name, { const: value }] as const),
  ]
  const required = all.filter(({ isOptional }) => !isOptional).map(({ name }) => name)
  return {
    schema: { type: 'object', properties: Object.fromEntries(properties), required },
    write(value) {
      const json: Record<string, unknown> = { ...constants }
      for (let at = 0; at < all.length; at++) {
        const { key, name, format, isOptional, missing } = all[at] as (typeof all)[number]
        const item = value[key as keyof Value] as unknown
        const isMissing = isOptional && (missing === undefined ? item === undefined : isEmpty(item))
        if (!isMissing) json[name] = format.write(item)
      }
      return json
    },
    read(json) {
      const from = objectOf(json)
      const value: Record<string, unknown> = {}
      let at = ''
      try {
        for (const { key, name, format, isOptional, missing } of all) {
          at = name
          const item = from[name]
          if (item !== undefined) value[key] = format.read(item)
          else if (missing !== undefined) value[key] = missing
          else if (!isOptional) value[key] = format.read(item)
        }
      } catch (error) {
        throw new TypeError(`${at}: ${messageOf(error)}`, { cause: error })
      }
      return value as Value
    },
  }
}

/** A value that is of one of several kinds. */
export function oneOfKinds<Value extends { readonly kind: string }>(formats: {
  readonly [Kind in Value['kind']]: Json<Omit<Extract<Value, { readonly kind: Kind }>, 'kind'>>
}): Json<Value> {
  const all = Object.entries<Json<object>>(formats)
  return {
    schema: {
      oneOf: all.map(([kind, { schema }]) => ({
        ...schema,
        properties: { kind: { const: kind }, ...objectOf(schema['properties']) },
        required: ['kind', ...(schema['required'] as readonly string[])],
      })),
    },
    write: (value) => ({ kind: value.kind, ...objectOf(formats[value.kind as Value['kind']].write(value as never)) }),
    read(json) {
      const { kind } = objectOf(json)
      const [, format] = all.find(([name]) => name === kind) ?? []
      if (format === undefined) throw new TypeError(`kind: must be ${all.map(([name]) => name).join(' or ')}`)
      return { kind, ...format.read(json) } as Value
    },
  }
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

export function objectOf(value: unknown): Readonly<Record<string, unknown>> {
  if (!isObject(value)) throw new TypeError('must be an object')
  return value
}

function isEmpty(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return !value
  return Array.isArray(value) ? value.length === 0 : Object.keys(value).length === 0
}
