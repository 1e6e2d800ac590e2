/**
 * Checks that all stored and sent formats are as recorded. `npm run formats -- N` first records them as version N.
 * docs/decisions/formats.md has the rules.
 */
import { join } from 'node:path'

import {
  describeProtoFiles,
  findBreaks,
  listOpenVersions,
  readRecords,
  RELEASED_VERSION,
  writeRecord,
} from './formats/records.ts'
import { describeCoreTables, describeExtensions, describeSchemas } from './formats/schemas.ts'

const repository = join(import.meta.dirname, '..')
const records = readRecords(repository)
const openVersions = listOpenVersions(records, RELEASED_VERSION)
const protoLines = describeProtoFiles(repository)
const lines = [
  ...new Set([
    ...protoLines,
    ...(await describeSchemas(repository)),
    ...describeCoreTables(),
    ...describeExtensions(protoLines),
  ]),
]

function check(): string[] {
  const recorded = records.flat()
  const changes = [
    ...recorded.filter((line) => !lines.includes(line)).map((line) => `- ${line}`),
    ...lines.filter((line) => !recorded.includes(line)).map((line) => `+ ${line}`),
  ]
  if (changes.length === 0) return []

  return [...changes, `A format has changed without its version. Run \`npm run formats -- ${openVersions[0]}\`.`]
}

function record(version: number): string[] {
  if (!openVersions.includes(version)) {
    return [`Give the version ${openVersions.join(' or ')}. A released version never changes.`]
  }

  const breaks = findBreaks(records.slice(0, version - 1), lines)
  if (breaks.length === 0) writeRecord(repository, version, lines)
  return breaks
}

const [given] = process.argv.slice(2)
const problems = given === undefined ? check() : record(Number(given))
for (const problem of problems) process.stderr.write(`${problem}\n`)
if (problems.length > 0) process.exitCode = 1
