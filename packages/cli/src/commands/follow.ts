/** `pinset follow` and `pinset unfollow`. */
import { type Follow, FOLLOW, followOwner, followsName, type FollowStatus } from '@pinset/endpoints'
import { KEEP_ALL, NO_PROBLEM } from '@pinset/interface'
import { bytesText, countText, durationText, parseBytes } from '@pinset/model'
import { InvalidArgumentError } from 'commander'

import { CommandError } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import type { Context } from '../context.ts'
import { lifetime, origins, versionCount } from '../options/arguments.ts'
import { tokenFrom, TOKEN_FILE_OPTION } from '../options/secrets.ts'
import { commandText, dateText, visible } from '../output/format.ts'
import type { Column } from '../output/table.ts'

const COLUMNS: readonly Column<FollowStatus>[] = [
  { title: 'NAME', least: 12, cell: ({ name }) => name },
  { title: 'SOURCE', least: 20, cell: ({ source }) => source },
  { title: 'EVERY', least: 5, cell: ({ everyMs }) => durationText(everyMs) },
  { title: 'KEEPS', least: 17, cell: keepText },
  { title: 'QUOTA', least: 8, cell: quotaText },
  {
    title: 'LAST SUCCESS (UTC)',
    least: 19,
    cell: ({ lastSuccessMs }) => (lastSuccessMs === null ? 'none yet' : dateText(lastSuccessMs)),
  },
]

const OPTIONS = {
  '-n, --name <name>': 'name of the follow, and of the versions of a followed name',
  '--every <duration>': { about: 'read the source this often (default: 10m)', parse: lifetime },
  '--keep <amount>': {
    about:
      'for a name: how many versions stay, or all (default: 1); for a list: how long a pin stays after it has left the list, or forever (default: 30d)',
    parse: retention,
  },
  '--max-bytes <size>': {
    about: 'the quota for content, or none; of a published list, a share of this size is kept (default: 100GB)',
    parse: limit(parseBytes, '2GB'),
  },
  '--max-pins <count>': { about: 'the quota for pins, or none (default: 100000)', parse: limit(Number, '1000') },
  '--origin <address>': {
    about: 'for an IPNS name: another gateway that has it (https://HOST); may be repeated',
    parse: origins,
  },
  ...TOKEN_FILE_OPTION,
  '--replace': 'also if the name has another source; for the same source: accept that it went back',
} as const

export const FOLLOW_SOURCE: Command = {
  summary: 'Keep a copy of a name or a list that changes',
  description:
    'Keep a copy of an IPNS name, a DNSLink domain, or all pins of a Pinset, IPFS Cluster, Kubo or pinning service. A source that fails removes nothing. Repeat the command to change options, or to read the source now. Without arguments, list the follows.',
  usage: '[options] [<source> --name <name>]',
  arguments: { '[source]': '/ipns/NAME, https://GATEWAY/ipns/NAME, or the URL of an API or a list' },
  options: OPTIONS,
  examples: [
    'pinset follow /ipns/example.org --name docs --keep 3',
    'pinset follow https://example.org/ipns/k51… -n maps --max-bytes 2GB',
    'pinset follow https://pins.example.org -n anna --token-file anna.token',
  ],
  run: follow,
}

export const UNFOLLOW: Command = {
  description: 'Stop following a source; its pins stay',
  arguments: { '<name>': 'name of the follow' },
  options: { '--remove-pins': 'remove its pins too, also after the follow has ended' },
  examples: ['pinset unfollow docs'],
  async run(context, name: string, { removePins }: { readonly removePins?: boolean }) {
    const found = (await Array.fromAsync(context.client.follows())).find((each) => each.name === name)
    await context.client.rmFollow(name, { removePins })

    if (removePins) return await context.print({ name }, 'ended the follow, and removed its pins')
    if (found === undefined) return
    await context.print(FOLLOW.write(found), `ended the follow; its pins stay, and ${listCommand(found)} shows them`)
  },
}

async function follow(context: Context, source: string | undefined, flags: Flags<typeof OPTIONS>): Promise<void> {
  const { name, every: everyMs, keep, maxBytes, maxPins, tokenFile, replace } = flags
  if (source === undefined && Object.keys(flags).length === 0) return await listFollows(context)
  if (source === undefined || name === undefined) {
    throw new CommandError('give a source and a name, such as `pinset follow /ipns/example.org --name docs`')
  }

  const token = await tokenFrom(tokenFile, context.io)
  await context.client.addFollow({
    name,
    source,
    token,
    everyMs,
    ...keep,
    maxBytes,
    maxPins,
    origins: flags.origin,
    replace,
  })

  for await (const each of context.client.follows()) {
    if (each.name !== name) continue
    await context.print(
      FOLLOW.write(each),
      `${name} follows ${each.source} every ${durationText(each.everyMs)}; its quota: ${quotaText(each)}`,
    )
    if (!context.json) context.note(`${listCommand(each)} shows its pins, and \`pinset follow\` its last success`)
  }
}

async function listFollows(context: Context): Promise<void> {
  const follows = await Array.fromAsync(context.client.follows())
  if (context.json) return await context.printAll(follows, FOLLOW.write)

  await context.printTable(COLUMNS, follows, 'nothing is followed; see `pinset follow --help`')
  for (const { name, problem } of follows) {
    if (problem !== NO_PROBLEM) await context.print(null, visible(`${name}: ${problem}`))
  }
}

/** Reads a number of versions or a duration. The peer refuses the kind that does not fit the source. */
function retention(text: string): Pick<Follow, 'keep'> | Pick<Follow, 'keepRemovedMs'> {
  if (/^(?:\d+|all)$/u.test(text)) return { keep: versionCount(text) }
  return { keepRemovedMs: text === 'forever' ? 0 : lifetime(text) }
}

/** The parser returns 0 for no limit. */
function limit(parse: (text: string) => number, sample: string): (text: string) => number {
  return (text) => {
    if (text === 'none') return 0

    const value = parse(text)
    if (Number.isSafeInteger(value) && value > 0) return value
    throw new InvalidArgumentError(`Write it like ${sample}, or write none for no limit.`)
  }
}

function quotaText({ maxBytes, maxPins }: Follow): string {
  return [maxBytes && bytesText(maxBytes), maxPins && countText(maxPins, 'pin')].filter(Boolean).join(', ') || 'none'
}

function keepText({ source, keep, keepRemovedMs, isPublicList }: Follow): string {
  if (followsName({ source }) && !isPublicList) return keep === KEEP_ALL ? 'all' : countText(keep, 'version')
  return keepRemovedMs === 0 ? 'all' : `${durationText(keepRemovedMs)} after removal`
}

function listCommand(follow: Follow): string {
  return followsName(follow) && !follow.isPublicList
    ? commandText('versions', followOwner(follow), follow.name)
    : commandText('ls', followOwner(follow))
}
