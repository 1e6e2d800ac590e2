/** `pinset get`, `pinset ls` and `pinset cat`. */
import type { PinsetClient } from '@pinset/client'
import { LINK } from '@pinset/endpoints'
import { type IpfsLink } from '@pinset/interface'
import { bytesText } from '@pinset/model'
import { Command, Option } from 'commander'
import type { CID } from 'multiformats/cid'
import { mkdir } from 'node:fs/promises'
import { join, posix } from 'node:path'

import { CommandError } from '../command-error.ts'
import type { Context } from '../context.ts'
import { checkTarget, unpack, writeFileOnce } from '../files/unpack.ts'
import { example } from '../options/arguments.ts'
import { findNewest, splitPin } from '../options/names.ts'
import { quoted, visible } from '../output/format.ts'
import { transferReporter } from '../output/progress.ts'
import type { Column } from '../output/table.ts'
import { listPins } from './pin.ts'

const LIST_COLUMNS: readonly Column[] = [
  { title: 'NAME', least: 12 },
  { title: 'SIZE', least: 8 },
  { title: 'CID', least: 16 },
]

interface GetFlags {
  readonly output?: string
  readonly force?: boolean
  readonly format: 'unixfs' | 'car'
}

export function getCommand(context: Context): Command {
  const command = new Command('get')
    .description('Write files or whole folders to disk. If one of several is not found, nothing is written.')
    .summary('Write files or whole folders to disk')
    .argument('<pin[/path]...>', 'the name or CID of a pin, and the path of a file or folder in it')
    .option('-o, --output <path>', 'the new file or folder; with a slash at its end, the folder to write it into')
    .option('-f, --force', 'replace a file that exists; folders are never replaced')
    .addOption(
      new Option(
        '--format <format>',
        'unixfs: files and folders as they are; car: one file with all blocks, for `pinset add --format car`',
      )
        .choices(['unixfs', 'car'])
        .default('unixfs'),
    )
    .action((wanted: readonly string[], flags: GetFlags) => get(context, wanted, flags))
  return example(command, 'pinset get photos', 'pinset get photos/cat.jpg photos/dog.jpg -o ~/Pictures/')
}

async function get(context: Context, wanted: readonly string[], flags: GetFlags): Promise<void> {
  const { output = '', force = false, format } = flags
  const isFolder = output === '' || output.endsWith('/')
  if (wanted.length > 1 && !isFolder)
    throw new CommandError(`to write all of them into one folder, add a slash: -o ${quoted(`${output}/`)}`)
  if (output === '-') throw new CommandError('`pinset get` writes files; to print one, use `pinset cat`')
  const client = await context.client()
  const found = new Map<string, Found>()
  // People who know `cp` may write the target as the last argument.
  const severalHint = wanted.length > 1 ? '`pinset status` lists the pins. Write the target after -o' : undefined
  for (const what of wanted) {
    const each = await findRead(context, client, what, severalHint)
    const target = isFolder ? join(output, format === 'car' ? `${each.name}.car` : each.name) : output
    if (found.has(target))
      throw new CommandError(`two of them would be written to ${target}; get each of them alone, with its own --output`)
    await checkTarget(target, force)
    // Without this, a wrong path would end the command after it has written others.
    if (wanted.length > 1) for await (const _ of client.list(each.cid, { ...each, signal: context.signal })) break
    found.set(target, each)
  }
  // If this fails, the download says why.
  if (output.endsWith('/')) await mkdir(output).catch(() => {})
  for (const [target, each] of found) await download(context, client, each, target, flags)
}

async function download(
  context: Context,
  client: PinsetClient,
  { cid, path, name }: Found,
  target: string,
  { force = false, format }: GetFlags,
): Promise<void> {
  const isCar = format === 'car'
  const report = transferReporter(context, 'getting')
  context.progress.show(`looking for ${name}`)
  let received = 0
  const onBytes = (bytes: number): void => {
    received += bytes
    report(received)
  }
  const chunks = client.archive(cid, {
    path,
    format: isCar ? 'car' : 'tar',
    onSize: (bytes) => report(received, bytes),
    signal: context.signal,
  })
  // Load the codecs only for a download, so that other commands start faster.
  const { checkCarIsComplete, checkTarIsComplete } = await import('@pinset/dag')
  const archive = (isCar ? checkCarIsComplete : checkTarIsComplete)(
    chunks,
    (cause) => new CommandError('the download broke off; run the command again', { cause }),
  )
  const onSkip = (link: string): void => context.note(`left out ${link}: it is a symbolic link`)
  const onInterrupt = (): void => context.note(`stopped; nothing was written to ${target}`)
  context.io.interrupt.addEventListener('abort', onInterrupt, { once: true })
  const { files, bytes } = isCar
    ? await writeFileOnce(archive, target, { replace: force, onBytes })
    : await unpack(archive, target, { replace: force, onBytes, onSkip })
  context.io.interrupt.removeEventListener('abort', onInterrupt)
  context.progress.remove()
  await context.print(
    { path: target, files, bytes },
    (written) => written,
    () => visible(`wrote ${target}: ${files === 1 ? '1 file' : `${files} files`}, ${bytesText(bytes)}`),
  )
}

export function lsCommand(context: Context): Command {
  const command = new Command('ls')
    .description('List the files in a pinned folder. Without a name, list all pins.')
    .summary('List the files in a folder, or all pins')
    .argument('[pin[/path]]', 'the name or CID of a pin, and the path of a folder in it')
    .action(async (what?: string) => {
      if (what === undefined) return await listPins(context)
      const client = await context.client()
      const { cid, path } = await findRead(context, client, what)
      const links = client.list(cid, { path, signal: context.signal })
      if (context.json || context.io.stdout.isTTY !== true) return await context.printAll(links, LINK.write, linkText)
      const rows: string[][] = []
      for await (const link of links)
        rows.push([nameOf(link), link.kind === 'file' ? bytesText(link.contentBytes) : '', link.cid.toString()])
      if (rows.length === 0) return context.note('this folder is empty')
      await context.printTable(LIST_COLUMNS, rows)
    })
  return example(command, 'pinset ls', 'pinset ls photos', 'pinset ls --json photos/2024')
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
    .argument('<pin[/path]>', 'the file: the name or CID of a pin, and the path of a file in it')
    .action(async (what: string) => {
      const client = await context.client()
      const { cid, path } = await findRead(context, client, what)
      for await (const chunk of client.cat(cid, { path, signal: context.signal })) await context.write(chunk)
    })
  return example(command, 'pinset cat photos/cat.jpg > cat.jpg')
}

interface Found {
  readonly cid: CID
  readonly path: string
  /** The name for a new file or folder. */
  readonly name: string
}

/** @param hint - what the person can do if there is no such pin. */
export async function findRead(context: Context, client: PinsetClient, what: string, hint?: string): Promise<Found> {
  const { signal } = context
  const { pin, path } = await splitPin(client, what, { signal })
  const cid = await findNewest(client, pin, {
    signal,
    note: (text) => context.note(text),
    ...(hint === undefined ? {} : { hint }),
  })
  const isStartOfCid = cid.toString().startsWith(pin.replace(/…$/u, ''))
  return { cid, path, name: posix.basename(path || (isStartOfCid ? cid.toString() : pin)) }
}
