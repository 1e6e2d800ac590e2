/**
 * Generates functions that read and write the fields of one message, as source text.
 *
 * Loops over a table take two to three times as long, because the engine cannot optimise them for one shape of object. The source text contains only
 * data from the tables in this project.
 */
import type { Reader, Writer } from './bytes.ts'
import { inField, refusal } from './refusal.ts'
import type { RepeatedType, FieldType } from './types.ts'

/** The number and the type of each field, by name. */
export type Fields = Readonly<
  Record<string, readonly [number: number, type: FieldType<unknown> | RepeatedType<unknown>]>
>

export interface Compiled<Value> {
  readonly read: (from: Reader) => Value
  readonly write: (to: Writer, value: Value) => void
}

/** The limit of protobuf. */
const MAX_FIELD_NUMBER = 2 ** 29 - 1

/** Skips a field that only a newer version knows. */
function skipField(from: Reader, tag: number, numbers: readonly number[]): void {
  const number = Math.floor(tag / 8)
  if (number === 0 || number > MAX_FIELD_NUMBER) throw refusal(`${number} is no number of a field`)
  if (numbers.includes(number)) throw refusal(`${number} is known here with another type`)
  switch (tag % 8) {
    case 0:
      from.number()
      return
    case 1:
      from.skip(8)
      return
    case 2:
      from.skip(from.number())
      return
    case 5:
      from.skip(4)
      return
    default:
      throw refusal(`${number} has an unknown type`)
  }
}

export function compile<Value>(fields: Fields, check: ((value: Value) => void) | undefined): Compiled<Value> {
  const table = Object.entries(fields).map(([name, [number, type]], at) => {
    const key = JSON.stringify(name)
    return { at, key, tag: number * 8 + type.wire, type, value: `value[${key}]` }
  })
  const read = table.map(({ at, tag, type }) => {
    const call = 'take' in type ? `take(from, v${at})` : 'read(from)'
    return `case ${tag}: at = ${at}; v${at} = type${at}.${call}; break`
  })
  const demand = table
    .filter(({ type }) => type.absent === undefined)
    .map(({ at }) => `if (v${at} === undefined) { at = ${at}; throw refusal('missing') }`)
  const write = table.map(({ at, tag, type, value }) => {
    if ('put' in type) return `at = ${at}; type${at}.put(to, ${value}, ${tag})`
    const put = `at = ${at}; type${at}.write(to, ${value}); to.number(${tag})`
    if (type.absent === undefined) return put
    const isPresent = type.absent instanceof Uint8Array ? `${value}.length !== 0` : `${value} !== absent${at}`
    return `if (${isPresent}) { ${put} }`
  })
  const source = `
    ${table.map(({ at }) => `const type${at} = types[${at}], absent${at} = type${at}.absent`).join('\n')}
    return {
      read: (from) => {
        ${table.map(({ at }) => `let v${at} = absent${at}`).join('\n')}
        let at = 0
        try {
          while (from.at < from.end) {
            const tag = from.number()
            switch (tag) {
              ${read.join('\n')}
              default: at = ${table.length}; skipField(from, tag, numbers)
            }
          }
          ${demand.join('\n')}
        } catch (error) {
          throw inField(names[at], error)
        }
        const value = { ${table.map(({ at, key }) => `${key}: v${at}`).join(', ')} }
        ${check === undefined ? '' : 'check(value)'}
        return value
      },
      write: (to, value) => {
        ${check === undefined ? '' : 'check(value)'}
        let at = 0
        try {
          ${write.toReversed().join('\n')}
        } catch (error) {
          throw inField(names[at], error)
        }
      },
    }`
  const parts = {
    types: table.map(({ type }) => type),
    names: [...Object.keys(fields), 'unknown field'],
    numbers: Object.values(fields).map(([number]) => number),
    check,
    inField,
    refusal,
    skipField,
  }
  // oxlint-disable-next-line typescript/no-implied-eval -- see above
  const make = new Function(...Object.keys(parts), source) as (...values: unknown[]) => Compiled<Value>
  return make(...Object.values(parts))
}
