/**
 * Messages in the encoding of protobuf. A table of fields gives the TypeScript type, the encoder, the decoder and the limits:
 *
 *     const requestId = message('request id', {
 *       storageId: [2, text({ min: 1, max: 64 })],
 *       serial: [3, uint({ min: 1 })],
 *     })
 *     type RequestId = ValueOf<typeof requestId>
 *
 * The number of a field never changes and is never used again. Fields that a newer version has added are skipped. Of a field that comes
 * twice the last one counts.
 */
import { CorruptError, InvalidRequestError } from '@pinset/interface'

import { Reader, Writer } from './bytes.ts'
import { compile, type Compiled, type Fields } from './compile.ts'
import { inField, refusal } from './refusal.ts'
import type { FieldType, ValueOf } from './types.ts'

/** One kind of message. It can also be the type of a field. */
export interface Message<Value> extends FieldType<Value> {
  /** @throws {InvalidRequestError} with the field that `decode` would refuse. */
  encode(this: void, value: Value): Uint8Array<ArrayBuffer>
  /** Byte strings in the value are views of `encoded`. @throws {CorruptError} with the wrong field. */
  decode(this: void, encoded: Uint8Array): Value
}

interface MessageInit<Value> {
  /** Limit for the whole message, if it is not a field of another message. */
  readonly maxBytes?: number
  /** Checks rules that concern several fields. Throws a `CorruptError` whose text begins with the name of a field. */
  readonly check?: (value: Value) => void
}

type ValueOfTable<Table extends Fields> = { readonly [Name in keyof Table]: ValueOf<Table[Name][1]> }

/** Declares a message. The table has the number and the type of each field, by name. */
export function message<const Table extends Fields>(
  name: string,
  fields: Table,
  { check, maxBytes }: MessageInit<ValueOfTable<Table>> = {},
): Message<ValueOfTable<Table>> {
  // Compile at the first use. Compiling takes a moment, and the security rules of a web page may forbid it.
  let compiled: Compiled<ValueOfTable<Table>> | undefined
  return messageOf(name, maxBytes, {
    read: (from) => (compiled ??= compile(fields, check)).read(from),
    write: (to, value) => (compiled ??= compile(fields, check)).write(to, value),
  })
}

/** For each kind: the number of its field, and its message, or the type and the name of its only value. */
type Kinds = Readonly<
  Record<
    string,
    readonly [number: number, type: Message<object>] | readonly [number: number, type: FieldType<unknown>, name: string]
  >
>
type ValueOfKinds<Table extends Kinds> = {
  readonly [Kind in keyof Table]: { readonly kind: Kind } & (Table[Kind] extends readonly [
    number,
    infer SomeType,
    infer Name extends string,
  ]
    ? { readonly [Key in Name]: ValueOf<SomeType> }
    : ValueOf<Table[Kind][1]>)
}[keyof Table]

/** A message of one of several kinds (`oneof`): an object with its `kind` and the fields of that kind. */
export function choice<const Table extends Kinds>(title: string, kinds: Table): Message<ValueOfKinds<Table>> {
  const tagOf = ([number, type]: Kinds[string]): number => number * 8 + type.wire
  const byTag = new Map(Object.entries(kinds).map(([kind, entry]) => [tagOf(entry), { kind, entry }]))
  return messageOf<{ readonly kind: string }>(title, undefined, {
    read: (from) => {
      let found: { readonly kind: string } | undefined
      while (from.at < from.end) {
        const known = byTag.get(from.number())
        if (known === undefined) throw refusal('not of a known kind')
        const {
          kind,
          entry: [, type, name],
        } = known
        try {
          const value = type.read(from)
          found = name === undefined ? { kind, ...(value as object) } : { kind, [name]: value }
        } catch (error) {
          throw inField(kind, error)
        }
      }
      if (found === undefined) throw refusal('not of a known kind')
      return found
    },
    write: (to, value) => {
      const entry = kinds[value.kind] as Kinds[string]
      const [, type, name] = entry
      ;(type as FieldType<unknown>).write(to, name === undefined ? value : (value as Record<string, unknown>)[name])
      to.number(tagOf(entry))
    },
  }) as Message<ValueOfKinds<Table>>
}

/** Undefined while a caller uses it. */
let spareWriter: Writer | undefined

function messageOf<Value>(name: string, maxBytes = Infinity, { read, write }: Compiled<Value>): Message<Value> {
  const checkLength = ({ length }: Uint8Array): void => {
    if (length > maxBytes) throw refusal(`${length} bytes, at most ${maxBytes} are allowed`)
  }
  return {
    encode: (value) => {
      const writer = spareWriter ?? new Writer()
      spareWriter = undefined
      writer.begin()
      try {
        write(writer, value)
        const encoded = writer.finish()
        spareWriter = writer
        checkLength(encoded)
        return encoded
      } catch (error) {
        const found = inField(name, error)
        throw found instanceof CorruptError ? new InvalidRequestError(found.message) : found
      }
    },
    decode: (encoded) => {
      try {
        checkLength(encoded)
        return read(new Reader(encoded))
      } catch (error) {
        throw inField(name, error)
      }
    },
    wire: 2,
    absent: undefined,
    read: (from) => {
      const end = from.open()
      const value = read(from)
      from.close(end)
      return value
    },
    write: (to, value) => {
      const after = to.length
      write(to, value)
      to.number(to.length - after)
    },
  }
}
