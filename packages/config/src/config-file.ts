/** `config.json`: the settings that differ from their defaults. It may contain comments. It holds no secret. */
import { InvalidRequestError } from '@pinset/interface'
import { writeFileAtomic } from '@pinset/resources'
import {
  applyEdits,
  findNodeAtLocation,
  getNodeValue,
  modify,
  type ParseError,
  parseTree,
  printParseErrorCode,
} from 'jsonc-parser'

import { nearest } from './nearest.ts'
import { describeErrno, tryReadFile } from './read-file.ts'
import { ALL_SETTINGS, CONFIG, type NamedSetting } from './settings.ts'

/** A checked `config.json`. The text keeps its comments. */
export interface ConfigFile {
  readonly path: string
  readonly text: string
  /** The whole content, also what is not a setting, such as `peerId`. */
  readonly fields: Readonly<Record<string, unknown>>
}

/**
 * A release that raises this number must convert the files of the release before it, and keep the old file as
 * `config.json.vN`.
 */
const FORMAT_VERSION = 2

/**
 * Reads and checks the file.
 *
 * @returns undefined if there is no such file.
 * @throws {InvalidRequestError} when the file is unreadable, has a mistake, or has another format version.
 */
export async function readConfigFile(path: string): Promise<ConfigFile | undefined> {
  const text = await tryReadFile(path)
  return text === undefined ? undefined : parseConfigFile(path, text)
}

/**
 * Replaces the file atomically.
 *
 * @throws {InvalidRequestError} when the file cannot be written.
 */
export async function writeConfigFile({ path, text }: ConfigFile): Promise<void> {
  try {
    await writeFileAtomic(path, text)
  } catch (cause) {
    const reason = `cannot write ${path}: ${describeErrno(cause)}`
    throw new InvalidRequestError(`${reason}; run the command as the user who owns the file`, { cause })
  }
}

/**
 * A new file with these fields.
 *
 * @throws {InvalidRequestError} when a setting is wrong.
 */
export function newConfigFile(path: string, given: Readonly<Record<string, unknown>>): ConfigFile {
  const fields = { version: FORMAT_VERSION, ...given }
  const text = `${JSON.stringify(fields, null, 2)}\n`
  const problem = findMistake(JSON.parse(text) as ConfigFile['fields'])
  if (problem !== undefined) throw new InvalidRequestError(`${path}: ${problem.text}`)
  return { path, text, fields }
}

/**
 * The same file with another value of one setting. Comments and other settings stay.
 *
 * @param value - undefined: removes the setting, so its default counts.
 * @throws {InvalidRequestError} when the setting does not accept the value.
 */
export function withSetting(file: ConfigFile, { path }: Pick<NamedSetting, 'path'>, value: unknown): ConfigFile {
  const edits = modify(file.text, [...path], value, { formattingOptions: { insertSpaces: true, tabSize: 2 } })
  return parseConfigFile(file.path, applyEdits(file.text, edits))
}

/** The value in `config.json`, or undefined. */
export function valueInFile({ path }: NamedSetting, { fields }: ConfigFile): unknown {
  return path.reduce<unknown>((group, name) => (group as Record<string, unknown> | undefined)?.[name], fields)
}

function parseConfigFile(path: string, text: string): ConfigFile {
  const errors: ParseError[] = []
  const root = parseTree(text, errors, { allowTrailingComma: true })
  const [error] = errors
  if (error !== undefined) throw new InvalidRequestError(`${path}, ${describeSyntaxError(text, error)}`)
  if (root?.type !== 'object') {
    throw new InvalidRequestError(`${path} must contain { and }, with the settings between them`)
  }

  const fields = getNodeValue(root) as Record<string, unknown>
  const { version } = fields
  if (!Number.isInteger(version) || Number(version) < FORMAT_VERSION) {
    throw new InvalidRequestError(`${path} needs the line "version": ${FORMAT_VERSION}`)
  }
  if (Number(version) > FORMAT_VERSION) {
    throw new InvalidRequestError(
      `${path} has the format ${Number(version)} of a newer version of Pinset; this one knows the format ${FORMAT_VERSION}. Upgrade Pinset on this machine, or put back ${path}.v${FORMAT_VERSION} if it is there`,
    )
  }

  const problem = findMistake(fields)
  if (problem === undefined) return { path, text, fields }

  const offset = findNodeAtLocation(root, [...problem.path])?.offset ?? 0
  throw new InvalidRequestError(`${path}, line ${lineAt(text, offset)}: ${problem.text}`)
}

function findMistake(
  fields: ConfigFile['fields'],
): { readonly path: readonly string[]; readonly text: string } | undefined {
  // `pinset` writes these two fields. They are not settings.
  const { version: _version, peerId: _peerId, ...settings } = fields
  const [issue] = CONFIG.safeParse(settings).error?.issues ?? []
  if (issue === undefined) return undefined

  const isUnknown = issue.code === 'unrecognized_keys'
  const path = [...issue.path, ...(isUnknown ? issue.keys.slice(0, 1) : [])].map(String)
  const setting = ALL_SETTINGS.find((each) => each.path.every((name, depth) => name === path[depth]))
  if (setting !== undefined) {
    const example = JSON.stringify(setting.fromText(setting.example))
    return { path: setting.path, text: `${setting.name} must be ${setting.values}; write ${example}, for example` }
  }

  const name = path.join('.')
  if (!isUnknown) return { path, text: `${name} must have the form { "NAME": VALUE }` }
  if (!ALL_SETTINGS.some((each) => each.name === name)) return { path, text: unknownSetting(name) }

  const nested = name.split('.').reduceRight((inner, key) => `{ "${key}": ${inner} }`, 'VALUE')
  return { path, text: `write ${name} as ${nested.slice(2, -2)}, without dots in the names` }
}

/** Returns the message for a name that is no setting. It suggests a similar name if there is one. */
export function unknownSetting(name: string): string {
  const names = ALL_SETTINGS.map((setting) => setting.name)
  const similar = nearest(name, names)
  const advice = similar === undefined ? '`pinset config` lists them' : `do you mean ${JSON.stringify(similar)}?`
  return `there is no setting ${JSON.stringify(name)}; ${advice}`
}

const SYNTAX: Readonly<Record<string, string>> = {
  CommaExpected: 'a comma is missing at the end of this line',
  ColonExpected: 'a colon is missing between a name and its value',
  PropertyNameExpected: 'a name is missing',
  ValueExpected: 'a value is missing',
  InvalidSymbol: 'names and texts need double quotes',
  CloseBraceExpected: 'a } is missing',
  CloseBracketExpected: 'a ] is missing',
  UnexpectedEndOfString: 'a double quote is missing at the end of a text',
}

/** For example `line 4: a comma is missing at the end of this line`. */
function describeSyntaxError(text: string, { error, offset }: ParseError): string {
  const code = printParseErrorCode(error)
  // The parser notices a missing comma only at the next name.
  const at = code === 'CommaExpected' ? text.slice(0, offset).trimEnd().length : offset
  return `line ${lineAt(text, at)}: ${SYNTAX[code] ?? `this is not JSON (${code})`}`
}

function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split('\n').length
}
