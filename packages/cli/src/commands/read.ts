/** `pinset get`, `pinset ls` and `pinset cat`. */
import { DIRECTORY_ENTRY } from '@pinset/endpoints'
import { type IpfsLink } from '@pinset/interface'
import { bytesText } from '@pinset/model'

import type { Command } from '../command.ts'
import { stoppedStore } from '../connection/target.ts'
import type { Context } from '../context.ts'
import type * as download from '../files/download.ts'
import { BLOCK_TIMEOUT_OPTION, OWNER_OPTION } from '../options/arguments.ts'
import { visible } from '../output/format.ts'
import type { Column } from '../output/table.ts'
import { listNames } from './list.ts'

const LIST_COLUMNS: readonly Column<IpfsLink>[] = [
  { title: 'NAME', least: 12, cell: nameOf },
  { title: 'SIZE', least: 8, cell: ({ kind, contentBytes }) => (kind === 'file' ? bytesText(contentBytes) : '') },
  { title: 'CID', least: 16, cell: ({ cid }) => cid.toString() },
]

const load = (): Promise<typeof download> => import('../files/download.ts')

export const GET: Command = {
  summary: 'Write files or whole folders to disk',
  description:
    'Write files or whole folders to disk. Saves all that can be read, and names the rest. Run it again to continue. Also reads the disk of a stopped peer.',
  arguments: { '<pin[/path]...>': 'NAME, NAME@VERSION or CID of a pin, and the path of a file or folder in it' },
  options: {
    '-o, --output <path>': 'the new file or folder; with a slash at its end, the folder to write it into',
    '-f, --force': 'replace files and links with other content; folders are never replaced',
    '--no-limit': 'also write content that repeats the same folders very often',
    ...BLOCK_TIMEOUT_OPTION,
    ...OWNER_OPTION,
    '--format <format>': {
      about: 'unixfs: files and folders as they are; car: one file with all blocks, for `pinset add --format car`',
      choices: ['unixfs', 'car'],
      default: 'unixfs',
    },
  },
  examples: [
    'pinset get photos',
    'pinset get photos@2 -o old-photos',
    'pinset get photos/cat.jpg photos/dog.jpg -o ~/Pictures/',
  ],
  run: async (context, wanted: string[], flags: download.GetFlags) => (await load()).get(context, wanted, flags),
}

export const LS: Command = {
  summary: 'List the files in a folder, or all names',
  description: 'List the files in a pinned folder. Without a name, list all names with their newest version.',
  arguments: { '[pin[/path]]': 'NAME, NAME@VERSION or CID of a pin, and the path of a folder in it' },
  options: OWNER_OPTION,
  examples: ['pinset ls', 'pinset ls photos', 'pinset ls --json photos/2024'],
  onClosedOutput: 'end',
  run: list,
}

async function list(context: Context, what: string | undefined): Promise<void> {
  const stopped = await stoppedStore(context.options, context.io.env)
  if (stopped !== null) {
    const { stoppedSource, listStored, storedLinks } = await load()
    using source = await stoppedSource(context, stopped)
    return await (what === undefined
      ? listStored(context, source)
      : printLinks(context, storedLinks(context, source, what)))
  }

  if (what === undefined) return await listNames(context)

  const found = await context.names.findRead(what)
  await printLinks(context, context.client.list(found.cid, { path: found.path })).catch(async (error: unknown) =>
    (await import('../files/history.ts')).rethrowWithHint(error, context, found),
  )
}

async function printLinks(context: Context, links: AsyncIterable<IpfsLink>): Promise<void> {
  if (!context.isTerminal) return await context.printAll(links, DIRECTORY_ENTRY.write, linkText)
  await context.printTable(LIST_COLUMNS, await Array.fromAsync(links), 'this folder is empty')
}

/** The same format as `ipfs ls`. */
function linkText(link: IpfsLink): string {
  return visible(`${link.cid.toString()} ${link.kind === 'file' ? link.contentBytes : '-'} ${nameOf(link)}`)
}

function nameOf({ name, kind }: IpfsLink): string {
  return kind === 'directory' ? `${name}/` : name
}

export const CAT: Command = {
  description: 'Print the content of a file',
  arguments: { '<pin[/path]>': 'the file: NAME, NAME@VERSION or CID of a pin, and the path of a file in it' },
  options: { ...BLOCK_TIMEOUT_OPTION, ...OWNER_OPTION },
  examples: ['pinset cat photos/cat.jpg > cat.jpg'],
  onClosedOutput: 'end',
  run: async (context, what: string, flags: download.ReadFlags) => (await load()).cat(context, what, flags),
}
