/** Describes the schemas of all codecs and calls. Their limits are part of a format: a peer refuses other values. */
import { createPinsetMachine } from '@pinset/consensus/internal'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

import { EXTENSIONS } from '../../packages/peer/src/extensions.ts'
import { declaredMessages, declaredSchemas } from '../../packages/protocol/src/codec.ts'
import { describeSchema } from '../../packages/protocol/src/describe-schema.ts'
import { REPLICA_TABLES } from '../../packages/replica/src/state/replica-tables.ts'
import { describeExtension } from './records.ts'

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

/** The names of the tables that belong to no extension. */
export function describeCoreTables(): string[] {
  return [...REPLICA_TABLES, ...createPinsetMachine().tables].map(({ name }) => `table ${name}`)
}

/**
 * The names, commands and tables of the extensions that a peer has.
 *
 * @throws {Error} when the message of a command cannot be found, because then its versions are not known.
 */
export function describeExtensions(protoLines: readonly string[]): string[] {
  return EXTENSIONS.flatMap(({ name, codec, tables }) => {
    const message = declaredMessages.get(codec)
    if (typeof message !== 'function') throw new Error(`make the codec of the extension ${name} with \`createCodec\``)
    if (!protoLines.some((line) => line.startsWith(`field ${message.name} `))) {
      throw new Error(`the command of the extension ${name} must be a top-level message with a field`)
    }

    return [describeExtension(name, message.name), ...tables.map((table) => `table ${table.name} of ${name}`)]
  })
}
