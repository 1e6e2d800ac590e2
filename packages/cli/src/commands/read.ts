/** `pinset get`, `pinset ls` and `pinset cat`. */
import { LINK } from '@pinset/endpoints'
import { type IpfsLink } from '@pinset/interface'
import { bytesText } from '@pinset/model'
import { Command, Option } from 'commander'

import { stoppedStore } from '../connection/target.ts'
import type { Context } from '../context.ts'
import type * as download from '../files/download.ts'
import { duration, example, ownerOption } from '../options/arguments.ts'
import { visible } from '../output/format.ts'
import type { Column } from '../output/table.ts'
import { listNames } from './list.ts'

const LIST_COLUMNS: readonly Column<IpfsLink>[] = [
  { title: 'NAME', least: 12, cell: nameOf },
  { title: 'SIZE', least: 8, cell: ({ kind, contentBytes }) => (kind === 'file' ? bytesText(contentBytes) : '') },
  { title: 'CID', least: 16, cell: ({ cid }) => cid.toString() },
]

const load = (): Promise<typeof download> => import('../files/download.ts')

export function getCommand(context: Context): Command {
  const command = new Command('get')
    .description(
      'Write files or whole folders to disk. Saves all that can be read, and names the rest. Run it again to continue. Also reads the disk of a stopped peer.',
    )
    .summary('Write files or whole folders to disk')
    .argument('<pin[/path]...>', 'NAME, NAME@VERSION or CID of a pin, and the path of a file or folder in it')
    .option('-o, --output <path>', 'the new file or folder; with a slash at its end, the folder to write it into')
    .option('-f, --force', 'replace files and links with other content; folders are never replaced')
    .option('--no-limit', 'also write content that repeats the same folders very often')
    .addOption(blockTimeoutOption())
    .addOption(ownerOption())
    .addOption(
      new Option(
        '--format <format>',
        'unixfs: files and folders as they are; car: one file with all blocks, for `pinset add --format car`',
      )
        .choices(['unixfs', 'car'])
        .default('unixfs'),
    )
    .action(
      async (wanted: readonly string[], flags: download.GetFlags) => await (await load()).get(context, wanted, flags),
    )
  return example(
    command,
    'pinset get photos',
    'pinset get photos@2 -o old-photos',
    'pinset get photos/cat.jpg photos/dog.jpg -o ~/Pictures/',
  )
}

export function blockTimeoutOption(): Option {
  return new Option('--block-timeout <duration>', 'give up a block if other peers send nothing for this long')
    .argParser(duration)
    .default(10_000, '10s')
}

export function lsCommand(context: Context): Command {
  const command = new Command('ls')
    .description('List the files in a pinned folder. Without a name, list all names with their newest version.')
    .summary('List the files in a folder, or all pins')
    .argument('[pin[/path]]', 'NAME, NAME@VERSION or CID of a pin, and the path of a folder in it')
    .addOption(ownerOption())
    .action(async (what?: string) => {
      const stopped = await stoppedStore(context.options, context.io.env)
      if (stopped !== null) {
        const { stoppedSource, listStored, storedLinks } = await load()
        using source = await stoppedSource(context, stopped)
        if (what === undefined) return await listStored(context, source)
        return await printLinks(context, storedLinks(context, source, what))
      }
      if (what === undefined) return await listNames(context)
      const { client, signal } = context
      const { cid, path } = await context.names.findRead(what)
      await printLinks(context, client.list(cid, { path, signal }))
    })
  return example(command, 'pinset ls', 'pinset ls photos', 'pinset ls --json photos/2024')
}

async function printLinks(context: Context, links: AsyncIterable<IpfsLink>): Promise<void> {
  if (!context.isTerminal) return await context.printAll(links, LINK.write, linkText)
  await context.printTable(LIST_COLUMNS, await Array.fromAsync(links), 'this folder is empty')
}

/** The same format as `ipfs ls`. */
function linkText(link: IpfsLink): string {
  return visible(`${link.cid.toString()} ${link.kind === 'file' ? link.contentBytes : '-'} ${nameOf(link)}`)
}

function nameOf({ name, kind }: IpfsLink): string {
  return kind === 'directory' ? `${name}/` : name
}

export function catCommand(context: Context): Command {
  const command = new Command('cat')
    .description('Print the content of a file')
    .argument('<pin[/path]>', 'the file: NAME, NAME@VERSION or CID of a pin, and the path of a file in it')
    .addOption(blockTimeoutOption())
    .addOption(ownerOption())
    .action(async (what: string, flags: download.ReadFlags) => await (await load()).cat(context, what, flags))
  return example(command, 'pinset cat photos/cat.jpg > cat.jpg')
}
