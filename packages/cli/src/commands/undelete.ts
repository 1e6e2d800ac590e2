/** `pinset undelete`. */
import type { ListedRequest, RemovedRequest } from '@pinset/client'
import { LISTED_REQUEST, REMOVED_REQUEST } from '@pinset/endpoints'
import {
  DeniedError,
  messageOf,
  NotFoundError,
  QuotaExceededError,
  RefusedError,
  SecretFilesError,
  UNNAMED,
  UNNUMBERED,
} from '@pinset/interface'
import { attempt, countText, ownerToName, parseCid, sizeText, visibilityOf } from '@pinset/model'

import { CommandError, refusal } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import type { Context } from '../context.ts'
import { ALLOW_SECRETS_OPTION, OWNER_OPTION } from '../options/arguments.ts'
import { dateText, visible } from '../output/format.ts'
import type { Column } from '../output/table.ts'
import { noteDomains } from '../views/pin-notes.ts'

const OPTIONS = {
  '--all': 'bring back all removed versions of a name, not only the newest',
  '-n, --name <name>': 'bring it back under this name',
  '--public': 'let everybody read it; otherwise it comes back private, but its shared links work again',
  ...ALLOW_SECRETS_OPTION,
  ...OWNER_OPTION,
} as const

/** These errors concern one pin, so the command goes on with the others. */
const REFUSALS = [DeniedError, NotFoundError, QuotaExceededError, RefusedError, SecretFilesError]

export const UNDELETE: Command = {
  summary: 'Bring back what was removed',
  description:
    'Bring back pins that were removed in the last 7 days, if a machine still has their content. Without arguments, list them. A version gets its old place, and replaces no other version.',
  arguments: { '[removed...]': 'NAME, NAME@VERSION or CID of a removed pin' },
  options: OPTIONS,
  examples: ['pinset undelete', 'pinset undelete photos', 'pinset undelete photos@2 --name old-photos'],
  async run(context, wanted: readonly string[], flags: Flags<typeof OPTIONS>) {
    if (wanted.length > 0) return await undelete(context, wanted, flags)

    if ((flags.all ?? flags.name ?? flags.public) !== undefined) {
      throw new CommandError('name what to bring back; `pinset undelete` lists the removed pins')
    }
    await listRemoved(context)
  },
}

async function listRemoved(context: Context): Promise<void> {
  const removed = context.client.removed({ owner: context.options.owner })
  if (context.json) return await context.printAll(removed, REMOVED_REQUEST.write)

  const columns: readonly Column<RemovedRequest>[] = [
    { title: 'NAME', least: 12, cell: (each) => (each.name === UNNAMED ? '' : labelOf(each)) },
    { title: 'OWNER', least: 5, cell: ({ owner }) => ownerToName(owner) },
    { title: 'REMOVED', least: 19, cell: ({ removedMs }) => dateText(removedMs) },
    { title: 'SIZE', least: 8, cell: ({ bytes }) => (context.isTerminal ? sizeText(bytes) : `${bytes ?? ''}`) },
    { title: 'CID', least: 16, cell: ({ cid }) => cid.toString() },
  ]
  await context.printTable(columns, await Array.fromAsync(removed), 'nothing was removed in the last 7 days')
}

async function undelete(context: Context, wanted: readonly string[], flags: Flags<typeof OPTIONS>): Promise<void> {
  const { client, names } = context
  const all = await Array.fromAsync(client.removed({ owner: await names.owner() }))
  const chosen = new Set(wanted.flatMap((text) => findMatches(all, text).slice(0, flags.all === true ? Infinity : 1)))

  const { name, allowSecrets } = flags
  const options = { name, allowSecrets, visibility: flags.public === true ? 'public' : undefined } as const
  const back: ListedRequest[] = []
  for (const removed of chosen) {
    try {
      const { request } = await client.undelete(removed, options)
      back.push(request)
      const text = `${labelOf(request)} is back, as a ${visibilityOf(request)} pin`
      await context.print(LISTED_REQUEST.write(request), visible(text))
    } catch (error) {
      if (chosen.size === 1 || !REFUSALS.some((kind) => error instanceof kind)) throw error
      context.note(`${labelOf(removed)}: ${messageOf(error)}`)
    }
  }

  noteLostSettings(context, back)
  await noteDomains(context, back)

  const failures = chosen.size - back.length
  if (failures > 0) throw refusal(`${failures} of ${countText(chosen.size, 'pin')} did not come back; see above`)
}

/** The settings of a name end with its last version. A plain pin has no number, and had no settings. */
function noteLostSettings(context: Context, back: readonly ListedRequest[]): void {
  if (context.json) return

  const bare = back.filter(
    ({ version, keep, source, nameVisibility }) => version !== UNNUMBERED && !(keep || source || nameVisibility),
  )
  for (const name of new Set(bare.map((request) => request.name))) {
    context.note(
      `${name} now keeps all versions, and takes any folder; if it had --keep, set that again with \`pinset pin set\``,
    )
  }
}

/**
 * The best match comes first: the last removal of a CID, or the newest version of a name.
 *
 * @throws {CommandError} when there is none.
 */
function findMatches(all: readonly RemovedRequest[], text: string): readonly RemovedRequest[] {
  const cid = attempt(() => parseCid(text))
  const matches =
    cid === undefined
      ? all.filter((each) => each.name !== UNNAMED && [each.name, labelOf(each)].includes(text))
      : all.filter((each) => each.cid.equals(cid))
  if (matches.length === 0) {
    throw refusal(`${text} is not among your removed pins; \`pinset undelete\` lists them, with their owners`)
  }
  return cid === undefined ? matches.toSorted((a, b) => b.createdMs - a.createdMs) : matches
}

function labelOf({ name, version, cid }: Pick<RemovedRequest, 'cid' | 'name' | 'version'>): string {
  if (name === UNNAMED) return cid.toString()
  return version === UNNUMBERED ? name : `${name}@${version}`
}
