import * as z from 'zod'

import { definitionOf } from './describe-schema.ts'

/**
 * Returns a schema whose `parse` does what `schema.encode` does, with all checks. `z.compile` speeds up only `parse`,
 * and `z.invertCodec` does not invert the schemas inside of a codec.
 *
 * @throws {TypeError} when no codec can use this type of schema.
 */
export function invertSchema(schema: z.core.$ZodType): z.ZodType {
  const def = definitionOf(schema)
  // The checks of a schema see its output, so here they run first.
  const withChecks = (inverse: z.ZodType): z.ZodType =>
    def.checks?.length ? z.pipe(z.any().check(...(def.checks as z.core.$ZodCheck<unknown>[])), inverse) : inverse

  if (['any', 'boolean', 'custom', 'literal', 'null'].includes(def.type)) return schema as z.ZodType
  if (def.type === 'array') return withChecks(z.array(invertSchema(def.element)))
  if (def.type === 'nullable') return withChecks(z.nullable(invertSchema(def.innerType)))
  if (def.type === 'optional') return withChecks(z.optional(invertSchema(def.innerType)))
  if (def.type === 'object') {
    const fields = Object.entries(def.shape).map(([name, field]) => [name, invertSchema(field)] as const)
    return withChecks(z.object(Object.fromEntries(fields)))
  }
  if (def.type !== 'pipe') throw new TypeError(`a codec cannot use z.${def.type}(); use the schemas of \`field\``)

  const [from, to] = [invertSchema(def.out), invertSchema(def.in)]
  const { transform: encode, reverseTransform: decode } = def
  return withChecks(decode && encode ? z.codec(from, to, { decode, encode }) : z.pipe(from, to))
}
