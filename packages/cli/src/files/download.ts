/** The work of `pinset get`, `cat` and `ls`. It is loaded only for them, so that other commands start faster. */
import type { FoundPin } from '@pinset/client'
import { type Block, exportDag, type GetBlock } from '@pinset/dag'
import { LISTED_REQUEST } from '@pinset/endpoints'
import { ADMIN_OWNER, type IpfsLink, NotFoundError } from '@pinset/interface'
import { bytesText, countText } from '@pinset/model'
import { release } from '@pinset/resources'
import { decodeNode, createDescriber, readEntries, readFile, readNode, resolvePath, UnixfsError } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'
import { mkdir } from 'node:fs/promises'
import { join, sep } from 'node:path'

import { CommandError } from '../command-error.ts'
import { stoppedStore } from '../connection/target.ts'
import type { Context } from '../context.ts'
import { PinNames } from '../options/pin-names.ts'
import { dateText, quoted, requestText, visible } from '../output/format.ts'
import type { Column } from '../output/table.ts'
import { transferReporter } from '../views/progress.ts'
import { type ContentSource, runningSource, stoppedSource, type StoppedSource } from './content-source.ts'
import { rethrowWithHint } from './history.ts'
import { checkName, unpack, type Unpacked, type UnpackOptions, UnreadableError } from './unpack.ts'
import { writeFileOnce } from './write-file.ts'

export { stoppedSource }

const MAX_NAMES_OF_ROOT = 5
const STORED_COLUMNS: readonly Column<readonly string[]>[] = [
  { title: 'CID', least: 59, cell: ([cid = '']) => cid },
  { title: 'DATE', least: 10, cell: ([, date = '']) => date },
  { title: 'NAME', least: 12, cell: ([, , name = '']) => name },
]

export interface ReadFlags {
  /** In milliseconds. */
  readonly blockTimeout: number
}

export interface GetFlags extends ReadFlags {
  readonly output?: string
  readonly force?: boolean
  readonly limit: boolean
  readonly format: 'unixfs' | 'car'
}

interface Content {
  readonly cid: CID
  /** The name for a new file or folder. */
  readonly name: string
  readonly getBlock: GetBlock
}

/** Where `get` writes: below a folder with the name of each content, or to exactly one path. */
interface Destination {
  readonly kind: 'folder' | 'path'
  readonly path: string
}

/**
 * Writes each content to disk. It saves all that can be read, and names the rest.
 *
 * @throws {CommandError} before the first write when a name or a target is wrong, and at the end when some entries
 *   were not saved.
 */
export async function get(context: Context, wanted: readonly string[], flags: GetFlags): Promise<void> {
  const destination = outputToDestination(flags.output || './', wanted.length)

  await withSource(context, flags, async (source) => {
    const found = await findTargets(context, source, wanted, { ...destination, format: flags.format })
    // If this fails, the download says why.
    if (destination.kind === 'folder') await mkdir(destination.path).catch(() => {})

    let failures = 0
    let advice = ''
    const onFailure = (path: string, error: Error): void => {
      failures += 1
      if (error instanceof UnreadableError) advice = `. ${source.advice}`
      context.note(`not saved: ${path}: ${error.message}`)
    }
    for (const [target, content] of found) {
      await download(context, content, target, { ...flags, maxLosses: source.maxLosses, onFailure })
    }

    if (failures > 0) {
      throw new CommandError(`${failures === 1 ? '1 entry was' : `${failures} entries were`} not saved${advice}`)
    }
  })
}

function outputToDestination(path: string, contents: number): Destination {
  if (path.endsWith('/') || path.endsWith(sep)) return { kind: 'folder', path }

  if (contents > 1) {
    throw new CommandError(`to write all of them into one folder, add a slash: -o ${quoted(`${path}/`)}`)
  }
  if (path === '-') throw new CommandError('`pinset get` writes files; to print one, use `pinset cat`')
  return { kind: 'path', path }
}

/** Returns the contents by the paths that they will get. */
async function findTargets(
  context: Context,
  source: ContentSource,
  wanted: readonly string[],
  { kind, path, format }: Destination & Pick<GetFlags, 'format'>,
): Promise<ReadonlyMap<string, Content>> {
  const found = new Map<string, Content>()
  // People who know `cp` may write the target as the last argument.
  const hint = wanted.length > 1 ? '`pinset ls` lists the names. Write the target after -o' : undefined

  for (const what of wanted) {
    const content = await findContent(context, source, what, hint)
    if (kind === 'folder' && checkName(Buffer.from(content.name)) !== undefined) {
      throw new CommandError(`${JSON.stringify(what)} is no name for a file; give a name with -o`)
    }

    const fileName = format === 'car' ? `${content.name}.car` : content.name
    const target = kind === 'folder' ? join(path, fileName) : path
    if (found.has(target)) {
      throw new CommandError(`two of them would be written to ${target}; get each of them alone, with its own --output`)
    }
    found.set(target, content)
  }
  return found
}

async function download(
  context: Context,
  { cid, name, getBlock }: Content,
  target: string,
  flags: GetFlags & Pick<UnpackOptions, 'maxLosses' | 'onFailure'>,
): Promise<void> {
  const { force: replace = false, limit: isLimited, maxLosses } = flags
  const { signal } = context
  const isCar = flags.format === 'car'
  const onProgress = transferReporter(context, 'getting')
  context.progress.show(`looking for ${name}`)

  const onInterrupt = (): void =>
    context.note(isCar ? `stopped; nothing was written to ${target}` : 'stopped; run the same command to continue')
  context.io.interrupt.addEventListener('abort', onInterrupt, { once: true })

  let failures = 0
  const onFailure: UnpackOptions['onFailure'] = (path, error) => {
    failures += 1
    flags.onFailure(path, error)
  }

  const writeCar = async (): Promise<Unpacked> => {
    let bytes = 0
    const onBytes = (more: number): void => {
      bytes += more
      onProgress(bytes)
    }
    await writeFileOnce(exportDag(getBlock, cid), target, { replace, onBytes })
    return { files: 1, bytes, present: 0 }
  }
  const { files, bytes, present } = isCar
    ? await writeCar()
    : await unpack(getBlock, cid, target, { replace, isLimited, maxLosses, signal, onProgress, onFailure })
  context.io.interrupt.removeEventListener('abort', onInterrupt)
  context.progress.remove()
  if (failures > 0 && files === 0 && !context.json) return

  const before = present === 0 ? '' : `; ${present} ${present === 1 ? 'was' : 'were'} there already`
  const text = `wrote ${target}: ${files === 1 ? '1 file' : `${files} files`}, ${bytesText(bytes)}${before}`
  await context.print({ path: target, files, bytes }, visible(text))
}

/**
 * Writes a file to standard output.
 *
 * @throws {CommandError} when it is a directory or a link, or a block cannot be read.
 */
export async function cat(context: Context, what: string, flags: ReadFlags): Promise<void> {
  await withSource(context, flags, async (source) => {
    const { cid, getBlock } = await findContent(context, source, what)
    const node = await readNode(getBlock, cid)
    if (node.kind === 'directory') throw new CommandError('this is a directory; give the path of a file in it')
    if (node.kind === 'symlink') {
      throw new CommandError(`this is a symbolic link to ${node.target.toString()}; give the path of a file`)
    }

    for await (const chunk of readFile(getBlock, node)) await context.write(chunk, () => release(chunk))
  })
}

/** The entries of a folder on the disk of a stopped peer. A file is its own only entry. */
export async function* storedLinks(context: Context, source: ContentSource, what: string): AsyncGenerator<IpfsLink> {
  const { cid, name, getBlock } = await findContent(context, source, what)
  const node = await readNode(getBlock, cid)
  const groups =
    node.kind === 'directory' ? readEntries(getBlock, { cid, node }) : [[{ name: Buffer.from(name), cid, dagBytes: 0 }]]

  const describe = createDescriber(getBlock)
  for await (const links of groups) {
    for (const link of links) {
      const unknown: IpfsLink = { name: link.name.toString(), cid: link.cid, kind: 'unknown', contentBytes: 0 }
      yield await describe(link).catch(() => unknown)
    }
  }
}

/** Lists the pins of a stopped peer. Without a pinset, lists the roots of its blocks. */
export async function listStored(context: Context, source: StoppedSource): Promise<void> {
  const pins = await source.allRequests()
  const rows =
    pins?.map((pin) => [pin.cid.toString(), dateText(pin.createdMs), pin.name && requestText(pin, ADMIN_OWNER)]) ?? []
  if (pins === null) {
    context.note('this disk has no names of pins; reading all blocks to find the files and folders')
    for await (const root of source.roots()) rows.push(rowOf(root))
    context.note(`found ${countText(rows.length, 'root')}; some may be removed pins, or parts of incomplete pins`)
  }

  if (!context.json) await context.printTable(STORED_COLUMNS, rows)
  else if (pins !== null) await context.printAll(pins, LISTED_REQUEST.write)
  else await context.printAll(rows, ([cid, , content]) => ({ cid, content }))
}

function rowOf({ cid, bytes }: Block): string[] {
  try {
    const node = decodeNode(cid, bytes)
    const date = new Date((node.mtimeSeconds ?? Number.NaN) * 1000).getTime()
    const names = node.kind === 'directory' ? node.entries.slice(0, MAX_NAMES_OF_ROOT).map(({ name }) => name) : []
    const text = `(${node.kind}, ${bytesText(node.dagBytes)}${names.length === 0 ? '' : `: ${names.join(', ')}`})`
    return [cid.toString(), Number.isNaN(date) ? '' : dateText(date), text]
  } catch (error) {
    if (!(error instanceof UnixfsError)) throw error
    return [cid.toString(), '', '(other data; save it with --format car)']
  }
}

/**
 * Lets `work` read from the peer, or from its disk if it does not run.
 *
 * @throws {CommandError} with advice, when `work` fails because a block is missing or damaged.
 */
export async function withSource(
  context: Context,
  flags: ReadFlags,
  work: (source: ContentSource) => Promise<void>,
): Promise<void> {
  const stopped = await stoppedStore(context.options, context.io.env)
  using source =
    stopped === null ? runningSource(context.client, flags.blockTimeout) : await stoppedSource(context, stopped)
  try {
    await work(source)
  } catch (error) {
    throw error instanceof UnreadableError ? new CommandError(`${error.message}. ${source.advice}`) : error
  }
}

async function findContent(context: Context, source: ContentSource, what: string, hint?: string): Promise<Content> {
  const found = await new PinNames(context, source).findRead(what, hint)
  // The plain name is often the folder that the person works in. An old version must not be mixed into it.
  const number = found.hasNumber && found.path === '' ? `@${found.request?.version}` : ''
  const content = await openContent(source, found).catch((error: unknown) =>
    rethrowWithHint(error, context, found, source),
  )
  return { ...content, name: `${found.name}${number}` }
}

/**
 * Follows the path, and returns the CID at its end with a reader for its blocks.
 *
 * @throws {NotFoundError} when the path does not exist.
 */
export async function openContent(source: ContentSource, { cid, path }: FoundPin): Promise<Omit<Content, 'name'>> {
  const getBlock = source.reader(cid)
  const missing = (entry: string): Error =>
    new NotFoundError(`there is nothing at this path: no file or folder is named ${JSON.stringify(entry)}`)
  return { cid: await resolvePath(getBlock, cid, path === '' ? [] : path.split('/'), missing), getBlock }
}
