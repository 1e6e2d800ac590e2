import type * as z from 'zod'

/**
 * One line for each field of the encoded form, with its type and limits. The code of checks and mappings is not
 * described.
 *
 * @param prefix - what the schemas around this schema have said about the same field.
 * @throws {TypeError} when no codec can use this type of schema.
 */
export function describeSchema(path: string, schema: z.core.$ZodType, prefix = ''): string[] {
  const def = definitionOf(schema)
  const line = `${path}: ${prefix}${describeType(schema)}`

  if (def.type === 'optional' || def.type === 'nullable') {
    return describeSchema(path, def.innerType, `${prefix}${def.type} `)
  }
  if (def.type === 'pipe') {
    const isMapping = def.transform !== undefined
    return isMapping
      ? describeSchema(path, def.in, prefix)
      : describeSchema(path, def.out, `${prefix}${describeType(def.in)} `)
  }
  if (def.type === 'array') return [line, ...describeSchema(`${path}[]`, def.element)]
  if (def.type === 'object') {
    return [line, ...Object.entries(def.shape).flatMap(([name, field]) => describeSchema(`${path}.${name}`, field))]
  }
  if (['any', 'boolean', 'custom', 'literal', 'null'].includes(def.type)) return [line]
  throw new TypeError(`${path} cannot use z.${def.type}(); use the schemas of \`field\``)
}

function describeType(schema: z.core.$ZodType): string {
  const def = definitionOf(schema)
  if (def.type === 'literal') return JSON.stringify(def.values)
  return def.type === 'custom' ? String(def.params?.['format'] ?? def.type) : def.type
}

export function definitionOf(schema: z.core.$ZodType): z.core.$ZodTypes['_zod']['def'] {
  return (schema as z.ZodType).def as z.core.$ZodTypes['_zod']['def']
}
