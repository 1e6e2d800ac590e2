import type { Codec } from '@pinset/interface'

import { message } from './message.ts'
import { refusal } from './refusal.ts'
import { converted, type RepeatedType, text, type FieldType } from './types.ts'

/** A message with one value, in field 1. */
export function part<Value>(name: string, type: FieldType<Value>): FieldType<Value> {
  return converted(message(name, { value: [1, type] }) as FieldType<{ readonly value: Value }>, {
    read: ({ value }) => value,
    write: (value) => ({ value }),
  })
}

/** A message whose only field has number 1. Its value is the value of the field. @param key - the name of the field, for errors. */
export function single<Value>(name: string, key: string, type: FieldType<Value> | RepeatedType<Value>): Codec<Value> {
  const whole = message(name, { [key]: [1, type] })
  return {
    encode: (value) => whole.encode({ [key]: value }),
    decode: (bytes) => whole.decode(bytes)[key] as Value,
  }
}

interface MapLimits {
  readonly maxEntries: number
  readonly maxKeyBytes: number
  readonly maxValueBytes: number
}

/** Texts by name, sorted by name. In the message, each entry is a part with the fields 1 and 2. */
export function textMap({
  maxEntries,
  maxKeyBytes,
  maxValueBytes,
}: MapLimits): RepeatedType<Readonly<Record<string, string>>> {
  const absent: Readonly<Record<string, string>> = Object.freeze({})
  const entry = message('entry', {
    key: [1, text({ min: 1, max: maxKeyBytes })],
    value: [2, text({ max: maxValueBytes })],
  })
  return {
    wire: 2,
    absent,
    take: (from, before) => {
      const { key, value } = entry.read(from)
      const keys = Object.keys(before)
      if (keys.length === maxEntries) throw refusal(`more than ${maxEntries} entries`)
      if (keys.some((known) => known >= key)) throw refusal(`key ${JSON.stringify(key)} is out of order or twice`)
      return { ...before, [key]: value }
    },
    put: (to, value, tag) => {
      const keys = Object.keys(value).sort().toReversed()
      if (keys.length > maxEntries) throw refusal(`${keys.length} entries, at most ${maxEntries} are allowed`)
      for (const key of keys) {
        entry.write(to, { key, value: value[key] ?? '' })
        to.number(tag)
      }
    },
  }
}
