/** Describes the schemas of all codecs and calls. Their limits are part of a format: a peer refuses other values. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

import { declaredSchemas } from '../../packages/protocol/src/codec.ts'
import { describeSchema } from '../../packages/protocol/src/describe-schema.ts'

const DECLARATION = /\b(?:createCodec|declareCall)\(/gu
const COMMENT = /^\s*(?:\/?\*|\/\/).*$/gmu

/** @throws {Error} when a schema is declared inside of a function, where this check cannot see it. */
export async function describeSchemas(repository: string): Promise<string[]> {
  let expected = 0
  for (const name of globSync('packages/*/src/**/*.ts', { cwd: repository })) {
    const path = join(repository, name)
    const found = readFileSync(path, 'utf8').replaceAll(COMMENT, '').match(DECLARATION)
    if (found === null) continue
    expected += found.length
    await import(pathToFileURL(path).href)
  }

  if (declaredSchemas.length < expected) {
    throw new Error('call `createCodec` and `declareCall` only at the top level of a module')
  }
  return declaredSchemas
    .flatMap((each) => Object.entries(each))
    .flatMap(([name, schema]) => describeSchema(name, schema))
}
