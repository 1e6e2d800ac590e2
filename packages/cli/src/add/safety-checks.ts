/**
 * Refuses an upload that would become the newest version of something else. Retention would then remove the real
 * versions.
 *
 * The peer checks the source again. Here, the person gets the refusal before the upload.
 */
import type { ListedRequest } from '@pinset/client'
import { UNKNOWN_SOURCE, UNNAMED } from '@pinset/interface'
import { take } from '@pinset/model'
import { createHash } from 'node:crypto'
import { statSync } from 'node:fs'
import { hostname } from 'node:os'
import { dirname, resolve } from 'node:path'

import { CommandError, refusal } from '../command-error.ts'
import type { Context } from '../context.ts'
import type { IfNewestFlags } from '../options/if-newest.ts'
import { quoted, visible } from '../output/format.ts'

const MAX_SOURCE_BYTES = 1024
/** A character has up to 4 bytes. */
const SHORT_SOURCE_CHARACTERS = 200
/** Each costs one request. */
const MAX_CHECKED_DOMAINS = 32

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
 * @throws {CommandError} when two paths have one name, a name has another source, or a folder belongs to a website with
 *   another name. The error names the option that allows the upload.
 */
export async function checkPlannedPins(
  context: Context,
  planned: readonly PlannedPin[],
  flags: SafetyFlags,
): Promise<readonly ListedRequest[]> {
  for (const [name, [first, second]] of Map.groupBy(planned, (pin) => pin.name)) {
    if (name !== UNNAMED && second !== undefined && flags.newSource !== true) {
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

  const { names } = context
  const versions: ListedRequest[] = []
  for (const pin of planned) {
    if (pin.name === UNNAMED) continue
    const [newest] = await names.requests({ name: pin.name, owner: await names.owner(), limit: 1 })
    if (newest === undefined) continue

    if (!mayHaveNewSource(pin.paths, flags)) checkSource(pin, newest)
    versions.push(newest)
  }

  if (flags.name === undefined) {
    const known = new Set(versions.map(({ name }) => name))
    await checkNoSite(
      context,
      planned.filter(({ name, paths }) => name !== UNNAMED && !known.has(name) && !isFile(paths)),
    )
  }
  return versions
}

/**
 * After a rename, a script that adds the folder as before would start a new name, and the website would get no update.
 * The cluster has no index of sources, so this checks only names with a domain.
 */
async function checkNoSite({ client, names }: Context, newFolders: readonly PlannedPin[]): Promise<void> {
  if (newFolders.length === 0) return

  const owner = await names.owner()
  const sources = new Set(newFolders.map(({ paths }) => sourceOf(paths)))
  // A peer without this feature has no websites.
  const domains = await Array.fromAsync(take(client.domains({ owner }), MAX_CHECKED_DOMAINS)).catch(() => [])

  for (const name of new Set(domains.map((domain) => domain.name))) {
    const [newest] = await names.requests({ name, owner, limit: 1 })
    if (newest === undefined || !sources.has(newest.source)) continue

    throw refusal(`nothing was added, because ${newest.source} is the folder of the site ${name}`, [
      `to publish its next version: add --name ${quoted(name)}`,
      'to keep it apart: choose another name with --name',
    ])
  }
}

/**
 * Whether the check of the source is off: with `--new-source`, and for one file with `--name`, as in `pinset add
 * db-2026-05-01.sql --name db`.
 */
export function mayHaveNewSource(paths: readonly string[], { name, newSource = false }: SafetyFlags): boolean {
  const isNamedFile = name !== undefined && paths.length === 1 && isFile(paths)
  return newSource || isNamedFile
}

function isFile([first = '']: readonly string[]): boolean {
  return statSync(first, { throwIfNoEntry: false })?.isFile() === true
}

function checkSource({ name, paths }: PlannedPin, newest: ListedRequest): void {
  const source = sourceOf(paths)
  if (newest.source === UNKNOWN_SOURCE || newest.source === source) return
  throw refusal(`nothing was added, because ${name} comes from ${newest.source}, and this is ${source}`, [
    'to keep both: choose another name with --name',
    `if this is the next version of ${name}: add --new-source`,
  ])
}
