/**
 * The records in the folder `formats`. `N.txt` has one line for each part of a format that version N has added.
 * So the number of records is the version of this build.
 */
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import protobuf from 'protobufjs'

/** The lines of each version, the oldest version first. */
export type Records = readonly (readonly string[])[]

/** The newest version that is frozen for a release. Its record and all older records never change. */
export const RELEASED_VERSION = 1

const HEADING = '# What this version has added. `npm run formats` writes this file; see docs/decisions/formats.md.'

export function readRecords(repository: string): Records {
  const records: string[][] = []
  for (let version = 1; existsSync(recordPath(repository, version)); version++) {
    const lines = readFileSync(recordPath(repository, version), 'utf8').split(/\r?\n/u)
    records.push(lines.filter((line) => line !== '' && !line.startsWith('#')))
  }
  return records
}

/** The versions that may be recorded: the newest one until it is released, and the next one. */
export function listOpenVersions({ length: newest }: Records, released: number): number[] {
  return [newest, newest + 1].filter((version) => version > released)
}

/** Records the lines that no earlier version has. */
export function writeRecord(repository: string, version: number, lines: readonly string[]): void {
  const earlier = new Set(
    readRecords(repository)
      .slice(0, version - 1)
      .flat(),
  )
  const added = [...new Set(lines)].filter((line) => !earlier.has(line)).sort()
  writeFileSync(recordPath(repository, version), `${[HEADING, ...added].join('\n')}\n`)
}

function recordPath(repository: string, version: number): string {
  return join(repository, 'formats', `${version}.txt`)
}

/** The `.proto` files of all packages, from the root of the repository. */
export function listProtoFiles(repository: string): string[] {
  return globSync('packages/*/{proto,src}/**/*.proto', { cwd: repository }).sort()
}

/** An extension counts as a message whose only field is its command. So it gets its version like any field. */
export function describeExtension(name: string, message: string): string {
  return `field extension:${name} 1 ${message} command single`
}

/** The lines `field MESSAGE NUMBER TYPE NAME RULE` and `value ENUM NUMBER NAME`. */
export function describeProtoFiles(repository: string): string[] {
  const root = protobuf.loadSync(listProtoFiles(repository).map((name) => join(repository, name)))
  return describeType(root.resolveAll())
}

function describeType(type: protobuf.ReflectionObject): string[] {
  if (type instanceof protobuf.Enum) {
    return Object.entries(type.values).map(([name, number]) => `value ${nameOf(type)} ${number} ${name}`)
  }

  const fields = type instanceof protobuf.Type ? type.fieldsArray : []
  const lines = fields.map((field) => {
    const content = field.resolvedType === null ? field.type : nameOf(field.resolvedType)
    return `field ${nameOf(type)} ${field.id} ${content} ${field.name} ${ruleOf(field)}`
  })
  return [...lines, ...(type as protobuf.Namespace).nestedArray.flatMap(describeType)]
}

function nameOf({ fullName }: protobuf.ReflectionObject): string {
  return fullName.replace('.pinset.', '')
}

function ruleOf({ repeated, packed, partOf }: protobuf.Field): string {
  if (repeated) return packed ? 'repeated' : 'unpacked'
  if (partOf === null) return 'single'
  return partOf.name.startsWith('_') ? 'optional' : `oneof:${partOf.name}`
}

/** By message or enum, and then by number. The value of an enum has no `type`. */
type Additions = Record<string, Record<number, { version: number; type?: string }>>

/** The fields and values that version 1 lacks, and the fields that can contain them. */
export function listAdditions(records: Records): Additions {
  const additions: Additions = {}
  const parts = records.flatMap((lines, at) =>
    lines.flatMap((line) => {
      const [kind, owner = '', number, type = ''] = line.split(' ')
      if (kind !== 'field' && kind !== 'value') return []
      return { owner, number: Number(number), addition: { version: at + 1, ...(kind === 'field' && { type }) } }
    }),
  )

  const add = ({ owner, number, addition }: (typeof parts)[number]): void => {
    const isFirst = additions[owner] === undefined
    additions[owner] = { ...additions[owner], [number]: addition }
    if (isFirst) parts.filter((outer) => outer.addition.type === owner).forEach(add)
  }
  parts.filter(({ addition }) => addition.version > 1).forEach(add)
  return additions
}

/** Why a build with these lines cannot work with the earlier versions. */
export function findBreaks(earlier: Records, lines: readonly string[]): string[] {
  const [before, now] = [new Set(earlier.flat()), new Set(lines)]
  const lost = [...before].filter((line) => !now.has(line))

  // protobuf gives a missing field its default, but JSON does not.
  const oldPaths = new Set([...before].map((line) => line.split(': ')[0]))
  const required = lines.filter((line) => {
    const parent = /^(json [^:]+)\.\w+: (?!optional)/u.exec(line)?.[1]
    return parent !== undefined && oldPaths.has(parent) && !oldPaths.has(line.split(': ')[0])
  })

  return [
    ...lost.map((line) => `changed or removed; keep it, and add a new field or call: ${line}`),
    ...required.map((line) => `older peers do not send this field; make it optional: ${line}`),
  ]
}
