/** The types of fields, with their limits. Writing refuses the same values as reading. */
import { cidFromBytes } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { Reader, Writer } from './bytes.ts'
import { inField, refusal } from './refusal.ts'

/** Reads and writes one value after the tag of its field. */
export interface FieldType<Value> {
  /** 0: a varint. 2: a length and this number of bytes. 5: four bytes. */
  readonly wire: 0 | 2 | 5
  /** The value of a missing field. This value is never written. Undefined: a message without the field is refused. */
  readonly absent: Value | undefined
  read(from: Reader): Value
  write(to: Writer, value: Value): void
}

/** Reads and writes fields that may occur several times, or that may be missing. */
export interface RepeatedType<Value> {
  readonly wire: 0 | 2 | 5
  readonly absent: Value
  /** @param before - the value from earlier occurrences of the field. At first, `absent`. */
  take(from: Reader, before: Value): Value
  /** @param tag - written in front of each value. */
  put(to: Writer, value: Value, tag: number): void
}

export type ValueOf<SomeType> = SomeType extends FieldType<infer Value> | RepeatedType<infer Value> ? Value : never

interface Range {
  /** @default 0 */
  readonly min?: number
  readonly max?: number
}

const EMPTY = new Uint8Array(0)

function checkRange(value: number, min: number, max: number): number {
  if (!Number.isSafeInteger(value) || value < min || value > max)
    throw refusal(`${value} is not an integer from ${min} to ${max}`)
  return value
}

function checkLength(length: number, min: number, max: number): number {
  if (length < min || length > max) throw refusal(`${length} bytes, must be ${min} to ${max}`)
  return length
}

/** An integer ≥ 0. */
export function uint({ min = 0, max = Number.MAX_SAFE_INTEGER }: Range = {}): FieldType<number> {
  return {
    wire: 0,
    absent: min === 0 ? 0 : undefined,
    read: (from) => checkRange(from.number(), min, max),
    write: (to, value) => to.number(checkRange(value, min, max)),
  }
}

/** An integer. Its limits are at most 2⁵² away from zero. */
export function sint({ min, max }: Required<Range>): FieldType<number> {
  return {
    wire: 0,
    absent: 0,
    read: (from) => {
      const zigzag = from.number()
      return checkRange(zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2, min, max)
    },
    write: (to, value) => to.number(checkRange(value, min, max) < 0 ? -2 * value - 1 : 2 * value),
  }
}

export const bool: FieldType<boolean> = {
  wire: 0,
  absent: false,
  read: (from) => from.number() !== 0,
  write: (to, value) => to.number(value ? 1 : 0),
}

/** An unsigned number of 32 bits, always in 4 bytes. */
export const fixed32: FieldType<number> = {
  wire: 5,
  absent: 0,
  read: (from) => {
    const at = from.bytes.byteOffset + from.skip(4)
    return new DataView(from.bytes.buffer).getUint32(at, true)
  },
  write: (to, value) => {
    for (let shift = 24; shift >= 0; shift -= 8) to.byte((value >>> shift) & 255)
  },
}

/** The limits count bytes. The result of reading is a view of the message, not a copy. */
export function bytes({ min = 0, max = Infinity }: Range = {}): FieldType<Uint8Array> {
  return {
    wire: 2,
    absent: min === 0 ? EMPTY : undefined,
    read: (from) => {
      const start = from.skip(checkLength(from.number(), min, max))
      return from.bytes.subarray(start, from.at)
    },
    write: (to, value) => {
      checkLength(value.length, min, max)
      to.part(value)
    },
  }
}

/** The limits count bytes of UTF-8. A text with half of a surrogate pair is refused, because UTF-8 cannot express it. */
export function text({ min = 0, max = Infinity }: Range = {}): FieldType<string> {
  return {
    wire: 2,
    absent: min === 0 ? '' : undefined,
    read: (from) => from.text(checkLength(from.number(), min, max)),
    write: (to, value) => {
      const length = checkLength(to.text(value), min, max)
      if (length !== value.length && !value.isWellFormed()) throw refusal('not a Unicode text')
    },
  }
}

/** A text for people. Texts longer than `max` bytes are cut when they are written. */
export function note(max: number): FieldType<string> {
  const type = text({ max })
  const cut = (value: string): string => (value.length * 3 > max ? value.slice(0, max / 3) : value)
  return { ...type, write: (to, value) => type.write(to, cut(value).toWellFormed()) }
}

const KEPT_IDS = 256

/**
 * An ASCII text that matches the pattern, for a few values that occur often, such as peer ids.
 *
 * The last values are cached, so that they are not created and checked again.
 */
export function id<Id extends string>(pattern: RegExp, max: number): FieldType<Id> {
  const kept = Array.from({ length: KEPT_IDS }, () => '')
  const written = new Set<string>()
  const check = (value: string): void => {
    checkLength(value.length, 1, max)
    if (!pattern.test(value)) throw refusal(`${JSON.stringify(value.slice(0, 64))} does not match ${pattern.source}`)
  }
  return {
    wire: 2,
    absent: undefined,
    read: (from) => {
      const { bytes } = from
      const length = from.number()
      const start = from.skip(length)
      const slot = (7 * (bytes[from.at - 1] ?? 0) + (bytes[start + (length >>> 1)] ?? 0)) % KEPT_IDS
      const known = kept[slot] as Id
      if (known.length === length) {
        let at = 0
        while (at < length && known.charCodeAt(at) === bytes[start + at]) at++
        if (at === length && length > 0) return known
      }
      checkLength(length, 1, max)
      const value = String.fromCharCode(...bytes.subarray(start, from.at)) as Id
      check(value)
      kept[slot] = value
      return value
    },
    write: (to, value) => {
      if (!written.has(value)) {
        check(value)
        if (written.size === KEPT_IDS) written.clear()
        written.add(value)
      }
      to.text(value)
    },
  }
}

/** One of several words, written as a number. The numbers begin at 1 and never change. */
export function word<Word extends string>(numbers: Readonly<Record<Word, number>>): FieldType<Word> {
  const words = new Map((Object.keys(numbers) as Word[]).map((each) => [numbers[each], each]))
  return {
    wire: 0,
    absent: undefined,
    read: (from) => {
      const number = from.number()
      const found = words.get(number)
      if (found === undefined) throw refusal(`${number} is none of ${JSON.stringify(numbers)}`)
      return found
    },
    write: (to, value) => {
      const number = numbers[value] as number | undefined
      if (number === undefined) throw refusal(`${JSON.stringify(value)} is none of ${JSON.stringify(numbers)}`)
      to.number(number)
    },
  }
}

export function cid(maxBytes: number): FieldType<CID> {
  return {
    wire: 2,
    absent: undefined,
    read: (from) => {
      const start = from.skip(checkLength(from.number(), 1, maxBytes))
      try {
        return cidFromBytes(from.bytes.subarray(start, from.at))
      } catch {
        throw refusal('not a CID')
      }
    },
    write: (to, value) => {
      checkLength(value.bytes.length, 1, maxBytes)
      to.part(value.bytes)
    },
  }
}

interface Conversion<Value, Encoded> {
  /** Throws a `refusal` if the encoded value is invalid. */
  readonly read: (encoded: Encoded) => Value
  readonly write: (value: Value) => Encoded
}

/** Stores values of one type as values of another type. */
export function converted<Value, Encoded>(
  type: FieldType<Encoded>,
  conversion: Conversion<Value, Encoded>,
): FieldType<Value> {
  return {
    wire: type.wire,
    absent: undefined,
    read: (from) => conversion.read(type.read(from)),
    write: (to, value) => type.write(to, conversion.write(value)),
  }
}

/** Null if the field is missing. */
export function optional<Value>(type: FieldType<Value>): RepeatedType<Value | null> {
  return {
    wire: type.wire,
    absent: null,
    take: (from) => type.read(from),
    put: (to, value, tag) => {
      if (value === null) return
      type.write(to, value)
      to.number(tag)
    },
  }
}

/** A field that occurs once for each item. */
export function list<Value>(type: FieldType<Value>, maxItems: number): RepeatedType<readonly Value[]> {
  const absent: readonly Value[] = Object.freeze([])
  return {
    wire: type.wire,
    absent,
    take: (from, before) => {
      if (before.length === maxItems) throw refusal(`more than ${maxItems} items`)
      const items = before === absent ? [] : (before as Value[])
      try {
        items.push(type.read(from))
      } catch (error) {
        throw inField(`[${before.length}]`, error)
      }
      return items
    },
    put: (to, value, tag) => {
      if (value.length > maxItems) throw refusal(`${value.length} items, at most ${maxItems} are allowed`)
      let at = value.length - 1
      try {
        for (; at >= 0; at--) {
          type.write(to, value[at] as Value)
          to.number(tag)
        }
      } catch (error) {
        throw inField(`[${at}]`, error)
      }
    },
  }
}
