/**
 * Refuses an upload that would become the newest version of something else. Retention would then remove the real
 * versions.
 *
 * The peer checks the source again. Here, the person gets the refusal before the upload.
 */
import type { ListedRequest } from '@pinset/client'
import { createHash } from 'node:crypto'
import { statSync } from 'node:fs'
import { hostname } from 'node:os'
import { dirname, resolve } from 'node:path'

import { CommandError, refusal } from '../command-error.ts'
import type { IfNewestFlags } from '../options/if-newest.ts'
import type { PinNames } from '../options/pin-names.ts'
import { visible } from '../output/format.ts'

const MAX_SOURCE_BYTES = 1024
/** A character has up to 4 bytes. */
const SHORT_SOURCE_CHARACTERS = 200

export interface SafetyFlags extends IfNewestFlags {
  readonly name?: string
  readonly newSource?: boolean
}

/** The paths of one future pin. */
export interface PlannedPin {
  readonly name: string
  readonly paths: readonly string[]
}

/** `host:/absolute/path`. Several paths in one pin have the folder of the first one. */
export function sourceOf([first = '', ...others]: readonly string[]): string {
  const source = visible(`${hostname()}:${others.length === 0 ? resolve(first) : dirname(resolve(first))}`)
  if (Buffer.byteLength(source) <= MAX_SOURCE_BYTES) return source
  const hash = createHash('sha256').update(source).digest('hex').slice(0, 16)
  return `${source.slice(0, SHORT_SOURCE_CHARACTERS).toWellFormed()}…${hash}`
}

/**
 * Checks all pins of a command, before anything is sent.
 *
 * @returns the newest versions of their names.
 * @throws {CommandError} with the option that allows the upload.
 */
export async function checkPlannedPins(
  names: PinNames,
  planned: readonly PlannedPin[],
  flags: SafetyFlags,
): Promise<readonly ListedRequest[]> {
  for (const [name, [first, second]] of Map.groupBy(planned, (pin) => pin.name)) {
    if (name !== '' && second !== undefined && flags.newSource !== true) {
      throw refusal(
        `nothing was added, because ${first?.paths[0]} and ${second.paths[0]} would both be versions of ${name}`,
        [
          'to keep both: add them one after the other, each with its own --name',
          'to put them into one folder: add --wrap-with-directory',
          'if one replaces the other: add --new-source',
        ],
      )
    }
  }
  if (flags.ifNewest !== undefined && planned.length > 1) {
    throw new CommandError('--if-newest takes only one file or folder, because each name has another newest version')
  }
  const versions: ListedRequest[] = []
  for (const pin of planned) {
    if (pin.name === '') continue
    const [newest] = await names.requests({ name: pin.name, owner: await names.owner(), limit: 1 })
    if (newest === undefined) continue
    if (!mayHaveNewSource(pin.paths, flags)) checkSource(pin, newest)
    versions.push(newest)
  }
  return versions
}

/** A file with `--name` may come from anywhere, as in `pinset add db-2026-05-01.sql --name db`. */
export function mayHaveNewSource(paths: readonly string[], { name, newSource = false }: SafetyFlags): boolean {
  if (newSource || name === undefined || paths.length !== 1) return newSource
  return statSync(paths[0] ?? '', { throwIfNoEntry: false })?.isFile() === true
}

function checkSource({ name, paths }: PlannedPin, newest: ListedRequest): void {
  const source = sourceOf(paths)
  if (newest.source === '' || newest.source === source) return
  throw refusal(`nothing was added, because ${name} comes from ${newest.source}, and this is ${source}`, [
    'to keep both: choose another name with --name',
    `if this is the next version of ${name}: add --new-source`,
  ])
}
