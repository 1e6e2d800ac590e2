/** `pinset versions`, `pinset diff`, `pinset rollback` and `pinset rename`. */
import type { ListedRequest } from '@pinset/client'
import { LISTED_REQUEST } from '@pinset/endpoints'
import { KEEP_ALL, UNKNOWN_SOURCE } from '@pinset/interface'
import { countText, ownerToName, sizeText, visibilityOf } from '@pinset/model'
import { InvalidArgumentError } from 'commander'

import { CommandError } from '../command-error.ts'
import type { Command } from '../command.ts'
import type { Context } from '../context.ts'
import type { ReadFlags } from '../files/download.ts'
import { BLOCK_TIMEOUT_OPTION, OWNER_OPTION } from '../options/arguments.ts'
import { explainingConflict, IF_NEWEST_OPTION, type IfNewestFlags, ifNewestOf } from '../options/if-newest.ts'
import { commandText, dateText, quoted, untilText, versionText, visible } from '../output/format.ts'
import type { Column } from '../output/table.ts'
import { noteDomains } from '../views/pin-notes.ts'

export const VERSIONS: Command = {
  summary: 'List the versions of a name',
  description:
    'List the versions of a name, the oldest first. With a path, list the versions that have added, changed or removed it. Other commands take a version as NAME@VERSION.',
  arguments: { '<pin[/path]>': 'the name, and perhaps a file or folder in it' },
  options: { ...BLOCK_TIMEOUT_OPTION, ...OWNER_OPTION },
  examples: ['pinset versions photos', 'pinset versions photos/cat.jpg', 'pinset get photos@2 -o old-photos'],
  run: listVersions,
}

async function listVersions(context: Context, text: string, flags: ReadFlags): Promise<void> {
  const { names } = context
  const found = await names.findVersions(text, { takesPath: true })
  if (found.path !== '') {
    return await (await import('../files/history.ts')).listChanges(context, found, flags.blockTimeout)
  }

  const { request, versions } = found
  const oldestFirst = versions.toReversed()
  if (context.json) return await context.printAll(oldestFirst, LISTED_REQUEST.write)

  const { isTerminal } = context
  const { name, owner, keep, source, nameVisibility } = versions[0] ?? request
  const columns: readonly Column<ListedRequest>[] = [
    { title: 'VERSION', least: 7, cell: ({ version }) => `${version}` },
    { title: 'ADDED', least: 19, cell: ({ createdMs }) => dateText(createdMs) },
    { title: 'SIZE', least: 8, cell: ({ bytes }) => (isTerminal ? sizeText(bytes) : `${bytes ?? ''}`) },
    { title: 'CID', least: 16, cell: ({ cid }) => cid.toString() },
    { title: '', least: 60, cell: (version) => remarksOn(version, oldestFirst.slice(0, oldestFirst.indexOf(version))) },
  ]
  await context.printTable(columns, oldestFirst)
  if (!isTerminal) return

  const facts = [
    owner !== (await names.owner()) && `belongs to ${ownerToName(owner)}`,
    source !== UNKNOWN_SOURCE && `comes from ${source}`,
    nameVisibility === 'public' && 'makes new versions public',
    `keeps ${keep === KEEP_ALL ? 'all versions' : countText(keep, 'version')}`,
  ]
  context.note(`${name} ${facts.filter(Boolean).join(', and ')}`)
  await noteDomains(context, [request])
}

function remarksOn(version: ListedRequest, older: readonly ListedRequest[]): string {
  const same = older.findLast(({ cid }) => cid.equals(version.cid))
  const remarks = [
    version.isPartial && 'partial',
    visibilityOf(version) === 'public' && 'public',
    same !== undefined && `same as ${same.version}`,
    version.successor !== null && 'to be removed',
    version.expireAtMs !== null && `expires ${untilText(version.expireAtMs, Date.now())}`,
  ]
  return remarks.filter(Boolean).join(', ')
}

export const DIFF: Command = {
  summary: 'Show which files differ between two versions',
  description:
    'List the files that were added, removed or changed between two versions. With only a name, compare its last two versions.',
  arguments: {
    '<old>': 'NAME, NAME@VERSION or CID, and perhaps a path in it',
    '[pin]': 'the same for the new content; by default the newest version',
  },
  options: { ...BLOCK_TIMEOUT_OPTION, ...OWNER_OPTION },
  examples: ['pinset diff photos', 'pinset diff photos@1 photos@3', 'pinset diff photos@1/2024'],
  onClosedOutput: 'end',
  run: async (context, old: string, next: string | undefined, flags: ReadFlags) =>
    (await import('../files/diff.ts')).diff(context, old, next, flags),
}

export const ROLLBACK: Command = {
  summary: 'Go back to an old version',
  description: 'Make the content of an old version the newest version again. This adds a version.',
  arguments: {
    '<pin>': 'NAME or NAME@VERSION',
    '[version]': { about: 'its number; by default the last complete version with other content', parse: versionNumber },
  },
  options: { ...IF_NEWEST_OPTION, ...OWNER_OPTION },
  examples: ['pinset rollback site', 'pinset rollback site 3'],
  run: rollback,
}

async function rollback(
  context: Context,
  text: string,
  number: number | undefined,
  flags: IfNewestFlags,
): Promise<void> {
  const { client, names } = context
  const { request: found, versions, hasNumber } = await names.findVersions(text, { isChange: true })
  if (hasNumber && number !== undefined) throw new CommandError('give the version once: NAME@VERSION, or NAME VERSION')

  const { name } = found
  const version = hasNumber ? found.version : number
  const options = { version, owner: context.options.owner, ifNewest: ifNewestOf(flags) }
  const { request } = await explainingConflict(names, name, flags, () => client.rollback(name, options))

  const old = version ?? versions.find(({ cid }) => cid.equals(request.cid))?.version
  const result = versions.some(({ id }) => id === request.id)
    ? `nothing has changed: ${versionText(request)} has this content already`
    : `${versionText(request)} is the newest version, with the content of version ${old ?? request.cid.toString()}`
  const line = visibilityOf(request) === 'public' ? `${result}; it is public` : result
  await context.print(LISTED_REQUEST.write(request), visible(line))

  await noteDomains(context, [request])
  noteStillPublic(
    context,
    versions.filter(({ cid }) => !cid.equals(request.cid)),
  )
}

/**
 * People roll back to take something off their website, but a rollback hides nothing.
 *
 * @param others - the versions with other content, the newest first.
 */
function noteStillPublic(context: Context, others: readonly ListedRequest[]): void {
  const [newest, ...older] = others.filter((version) => visibilityOf(version) === 'public')
  if (newest === undefined || context.json) return

  const label = versionText(newest)
  const subject =
    older.length === 0 ? `${label} stays` : `${label} and ${countText(older.length, 'older version')} stay`
  const hide = commandText('pin set --private', context.options.owner, label)
  context.note(`${subject} public for everybody who knows a CID, and for volunteers; to hide ${label}: ${hide}`)
}

function versionNumber(text: string): number {
  if (/^[1-9]\d{0,14}$/u.test(text)) return Number(text)
  throw new InvalidArgumentError('it takes a number that `pinset versions` shows')
}

export const RENAME: Command = {
  summary: 'Change a name',
  description:
    'Give all versions another name. Its settings, domains and IPNS name stay. Links from `pinset link` end.',
  arguments: { '<pin>': 'the name', '<new-name>': 'a name that is not in use' },
  options: OWNER_OPTION,
  examples: ['pinset rename dist site'],
  run: rename,
}

async function rename(context: Context, text: string, to: string): Promise<void> {
  const { request, hasNumber } = await context.names.findVersions(text, { isChange: true })
  if (hasNumber) throw new CommandError('all versions get the new name; give the name without a version')

  const { owner, name, source } = request
  await context.client.rename(name, to, { owner: context.options.owner })
  await context.print({ owner, name: to }, visible(`renamed ${name} to ${to}`))
  if (source !== UNKNOWN_SOURCE && !context.json) {
    context.note(`to add its next version, give \`pinset add\` the option --name ${quoted(to)}`)
  }
  await noteDomains(context, [{ owner, name: to }])
}
