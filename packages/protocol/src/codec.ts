/** Joins a generated protobuf class with the checks of its values. */
import { CorruptError, InvalidRequestError, messageOf } from '@pinset/interface'
import * as z from 'zod'

import { Reader } from '../generated/runtime.js'
import { invertSchema } from './invert-schema.ts'

/** Encodes and decodes one kind of message. The encoder refuses every value that the decoder refuses. */
export interface MessageCodec<Value> {
  /**
   * Returns the bytes of a value. Small results share a buffer of 8 KiB, whose bytes are never written again.
   *
   * @throws {InvalidRequestError} when the value breaks a limit. The message has the path of the field.
   */
  encode(this: void, value: Value): Uint8Array<ArrayBuffer>
  /**
   * Returns the checked value. Its byte fields are views of `bytes`; CIDs are copies.
   *
   * @throws {CorruptError} when the bytes are malformed, or break a limit. The message has the path of the field.
   */
  decode(this: void, bytes: Uint8Array): Value
}

/** The values of a codec, or the decoded values of a schema. */
export type ValueOf<Of> = Readonly<Of extends MessageCodec<infer Value> ? Value : z.output<Of>>

/** A class in `pb`. */
interface MessageClass<Message> {
  readonly prototype: Message
  encode(message: never): { finish(): Uint8Array }
  decode(bytes: Uint8Array): unknown
}

interface CodecOptions {
  /** The limit for the whole message. It is checked before decoding. Without it, the caller must limit the size. */
  readonly maxBytes?: number
  /** Runs before decoding, and throws any error to refuse the bytes. */
  readonly checkBytes?: (bytes: Uint8Array) => void
}

/**
 * Otherwise zod makes an issue for each wrong item of a list: seconds for one frame. The option is internal to zod, so
 * a test checks it.
 */
const FIRST_ISSUE: z.core.ParseContextInternal<z.core.$ZodIssue> = { abortEarly: true }

/**
 * The names of the fields that `Message` does not have with this type. protobufjs would drop or change them without an
 * error.
 */
type WrongFields<Input, Message, Name = 'message'> = Input extends undefined
  ? never
  : Input extends Uint8Array | string | number | boolean | null
    ? Input extends Message
      ? never
      : Name
    : Input extends readonly (infer Item)[]
      ? WrongFields<Item, Message extends readonly (infer Other)[] ? Other : never, Name>
      : {
          [Key in keyof Input]-?: Key extends keyof NonNullable<Message>
            ? WrongFields<Input[Key], NonNullable<Message>[Key], Key>
            : Key
        }[keyof Input]

type Matching<Input, Message> = [WrongFields<Input, Message>] extends [never]
  ? unknown
  : { readonly notInProtoFile: WrongFields<Input, Message> }

/** One item for each codec and call of the loaded modules. `npm run formats` compares them with the records. */
export const declaredSchemas: Readonly<Record<string, z.ZodType>>[] = []

/** The generated class of each codec, also for `npm run formats`. */
export const declaredMessages = new WeakMap<object, object>()

/** A class whose decoder skips unknown fields. Use it only where a reader without these fields still acts correctly. */
export function skipUnknownFields<Message>(type: MessageClass<Message>): MessageClass<Message> {
  return {
    prototype: type.prototype,
    encode: (message) => type.encode(message),
    decode: (bytes) => type.decode(Object.assign(Reader.create(bytes), { skipsUnknown: true }) as never),
  }
}

/**
 * Creates the codec of a message. Its decoder refuses unknown fields. Call it at the top level of a module.
 *
 * @example
 *   const row = createCodec(
 *     'expiry row',
 *     pb.ExpiryRow,
 *     z.object({ dueMs: field.int(), key: field.bytes({ max: 16 }) }),
 *   )
 *
 * @param name - begins each error message: `pin.metadata[2].key: …`.
 * @param schema - has the limits. Its input is the protobuf message, and its output is the decoded value. It runs in
 *   both directions (https://zod.dev/codecs). It may leave out fields of the message; a field that the message does not
 *   have is a type error.
 */
export function createCodec<Message, Schema extends z.ZodType>(
  name: string,
  type: MessageClass<Message>,
  schema: Schema & Matching<z.input<Schema>, Message>,
  options?: CodecOptions,
): MessageCodec<Readonly<z.output<Schema>>> {
  declaredSchemas.push({ [`schema ${name}`]: schema })
  const codec = createSchemaCodec<Message, Schema>(name, type, schema, options)
  declaredMessages.set(codec, type)
  return codec
}

/** As `createCodec`, but the caller declares the schema. */
export function createSchemaCodec<Message, Schema extends z.ZodType>(
  name: string,
  type: MessageClass<Message>,
  schema: Schema,
  options?: CodecOptions,
): MessageCodec<Readonly<z.output<Schema>>> {
  let decoder: Schema | undefined
  let encoder: z.ZodType | undefined
  const mapping = {
    decode: (message: Message) => {
      decoder ??= z.compile<Schema>(schema)
      return decoder.parse(message, FIRST_ISSUE)
    },
    encode: (value: z.output<Schema>) => {
      encoder ??= z.compile(invertSchema(schema))
      return encoder.parse(value) as Message
    },
  }
  return createPlainCodec(name, type, mapping, options)
}

/**
 * As `createCodec`, with two functions instead of a schema. They throw any error to refuse a value. Use this only where
 * zod is too slow.
 */
export function createPlainCodec<Message, Value>(
  name: string,
  type: MessageClass<Message>,
  mapping: { decode(message: Message): Value; encode(value: Value): Partial<NoInfer<Message>> },
  { maxBytes = Infinity, checkBytes }: CodecOptions = {},
): MessageCodec<Value> {
  const checkSize = (bytes: Uint8Array): Uint8Array<ArrayBuffer> => {
    if (bytes.length > maxBytes) throw new RangeError(`${bytes.length} bytes, at most ${maxBytes} are allowed`)
    return bytes as Uint8Array<ArrayBuffer>
  }

  return {
    encode: (value) => {
      try {
        return checkSize(type.encode(mapping.encode(value) as never).finish())
      } catch (error) {
        throw new InvalidRequestError(name + describe(error))
      }
    },
    decode: (bytes) => {
      try {
        checkSize(bytes)
        checkBytes?.(bytes)
        return mapping.decode(type.decode(bytes) as Message)
      } catch (error) {
        throw new CorruptError(name + describe(error))
      }
    },
  }
}

function describe(error: unknown): string {
  const issue = error instanceof z.ZodError ? error.issues[0] : undefined
  if (issue === undefined) return `: ${messageOf(error)}`

  const path = issue.path.map((key) => (typeof key === 'number' ? `[${key}]` : `.${String(key)}`)).join('')
  const isMissing = issue.code === 'invalid_type' && issue.expected === 'object'
  return `${path}: ${isMissing ? 'missing' : issue.message}`
}
