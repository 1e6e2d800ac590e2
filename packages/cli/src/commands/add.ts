/** `pinset add`. */
import type { AddedRoot, ClientAddOptions, PinsetClient } from '@pinset/client'
import { ADDED, CHUNKER } from '@pinset/endpoints'
import { HASH_NAMES, type HashName, messageOf, type PinOptions } from '@pinset/interface'
import { bytesText } from '@pinset/model'
import { Command, InvalidArgumentError, Option } from 'commander'
import { basename, resolve } from 'node:path'

import { CommandError, EXIT } from '../command-error.ts'
import type { Context } from '../context.ts'
import { entriesOf, findFiles, type FoundFile } from '../files/read-files.ts'
import type { PinFlags } from '../options/arguments.ts'
import { duration, example, pinOptionsOf, withPinFlags } from '../options/arguments.ts'
import { addedText, argumentsText } from '../output/format.ts'
import { transferReporter } from '../output/progress.ts'
import { pinnedOn } from '../output/status-list.ts'
import { waitForStatus } from '../wait.ts'
import { limitOf, noteVainAllocations } from './pin.ts'

/** A folder may have thousands of symbolic links. */
const MOST_NAMED = 10

interface AddFlags extends PinFlags {
  readonly wrapWithDirectory?: boolean
  readonly hidden?: boolean
  readonly chunker?: string
  readonly trickle?: boolean
  readonly hash?: HashName
  readonly rawLeaves?: boolean
  readonly cidVersion?: '0' | '1'
  readonly preserve: boolean
  readonly format: 'unixfs' | 'car'
  readonly pin: boolean
  readonly quiet?: boolean
  readonly quieter?: boolean
  readonly wait?: boolean
  readonly waitTimeout?: number
}

export function addCommand(context: Context): Command {
  const command = withPinFlags(
    new Command('add')
      .description('Add files and folders, and keep them on the machines of the cluster')
      .summary('Add files and folders')
      .argument('<path...>', 'files and folders to add'),
    null,
  )
    .option(
      '-r, --recursive',
      'no effect: directories are always added whole; for scripts written for ipfs-cluster-ctl',
    )
    .option('-w, --wrap-with-directory', 'put everything into one new directory, and pin that directory')
    .option('-H, --hidden', 'include files whose names begin with a dot')
    .option(
      '-s, --chunker <chunker>',
      'how to cut files into blocks: size-N, or where the content changes: rabin-MIN-AVG-MAX, buzhash',
      chunker,
    )
    .option('-t, --trickle', 'arrange the blocks of a file for reading it from the beginning to the end')
    .addOption(new Option('--hash <function>', 'hash function of the CIDs, sha2-256 by default').choices(HASH_NAMES))
    .option('--no-preserve', 'leave out dates and permissions; then the CIDs are the same as with `ipfs add`')
    .addOption(
      new Option('--raw-leaves', 'store the data of files in raw blocks; implies --no-preserve').implies({
        preserve: false,
      }),
    )
    .addOption(
      new Option(
        '--cid-version <version>',
        'version of the CIDs, 0 by default; 1 with --no-preserve implies --raw-leaves',
      ).choices(['0', '1']),
    )
    .addOption(
      new Option(
        '-f, --format <format>',
        'car: the paths are CAR files, as `pinset get --format car` writes them; add what is in them',
      )
        .choices(['unixfs', 'car'])
        .default('unixfs'),
    )
    .option('--no-pin', 'add the files without pinning them')
    .option('-q, --quiet', 'print only CIDs')
    .option('-Q, --quieter', 'print only the CIDs of the files and directories that you name')
    .option('--wait', 'wait until the peers have the content, and show their progress')
    .option('--wt, --wait-timeout <duration>', 'with --wait: stop waiting after this time, such as 1m', duration)
    .action((paths: readonly string[], flags: AddFlags) => add(context, paths, flags))
  return example(command, 'pinset add --wait --name holiday photos/', 'pinset add -Q cat.jpg')
}

/** The files of one pin. */
interface Upload {
  readonly name: string
  readonly files: readonly FoundFile[]
  /** How many files and folders could not be read until now. */
  missing: number
}

async function add(context: Context, paths: readonly string[], flags: AddFlags): Promise<void> {
  const client = await context.client()
  const pinOptions = await pinOptionsOf(flags, client, { signal: context.signal })
  const uploads = await findUploads(context, paths, flags)
  const found = uploads.flatMap((upload) => upload.files)
  const totalBytes = found.reduce((sum, { bytes }) => sum + bytes, 0)
  let files = found.filter(({ kind }) => kind === 'file').length
  const report = transferReporter(context, 'adding')
  const roots: AddedRoot[] = []
  let pinName = ''
  const incomplete = new Set<string>()
  let sentBytes = 0
  const onInterrupt = (): void => context.note('stopped before everything was added; to finish, run the command again')
  context.io.interrupt.addEventListener('abort', onInterrupt, { once: true })
  for (const upload of uploads) {
    if (upload.files.length === 0) continue
    pinName = pinNameOf(upload)
    let left = upload.files.length
    const rootsBefore = roots.length
    const entries = entriesOf(upload.files, {
      onBytes(bytes) {
        sentBytes += bytes
        report(sentBytes, totalBytes)
      },
      onUnreadable(reason) {
        left -= 1
        files -= 1
        noteMissing(context, upload, reason)
      },
    })
    const options = { ...importOptions(upload, flags, pinOptions), signal: context.signal }
    try {
      for await (const entry of client.add(entries, options)) {
        const isRoot = flags.wrapWithDirectory === true ? entry.path === '' : !entry.path.includes('/')
        if (isRoot) roots.push(entry)
        await printAdded(context, entry, isRoot, flags)
      }
    } catch (error) {
      // Peers refuse an empty upload.
      if (left === 0) continue
      throw error
    }
    // Some proxies end a response as if it was complete when they lose the peer.
    if (roots.length === rootsBefore)
      throw new CommandError('the answer of the peer ended early; run the command again', { exitCode: EXIT.timedOut })
    if (upload.missing > 0 && flags.pin) incomplete.add(pinNameOf(upload))
    const root = roots.at(-1)
    if (root !== undefined && flags.pin && pinName !== pinNameOf(upload)) {
      pinName = pinNameOf(upload)
      await client.pin(root.cid, { ...pinOptions, name: pinName }, { signal: context.signal })
    }
    if (root?.formerName && root.formerName !== pinName && isForPerson(context, flags)) {
      const { formerName } = root
      if (flags.name === undefined && upload.missing === 0) {
        context.note(`${pinName || 'this'} is in the cluster already, with the name ${formerName}`)
        pinName = formerName
      } else context.note(`${formerName} has the same content; the name of this pin is now ${pinName}`)
    }
  }
  context.io.interrupt.removeEventListener('abort', onInterrupt)
  context.progress.remove()
  if (flags.pin && roots[0] !== undefined) noteVainAllocations(context, flags, roots[0])
  if (flags.wait === true && flags.pin) await waitForRoots(context, client, roots, flags)
  else if (isForPerson(context, flags)) {
    const added = `added ${files === 1 ? '1 file' : `${files} files`}, ${bytesText(sentBytes)}`
    const name = roots.length === 1 ? ` ${argumentsText(pinName || String(roots[0]?.cid))}` : ''
    context.note(flags.pin ? `${added}; \`pinset status${name}\` shows which peers have it` : `${added}; not pinned`)
  }
  failIfMissing(uploads, [...incomplete])
}

/** Lists the files before anything is sent. */
async function findUploads(context: Context, paths: readonly string[], flags: AddFlags): Promise<readonly Upload[]> {
  let hidden = 0
  let skipped = 0
  const uploads: Upload[] = []
  // Each path is a separate upload, because each pin has its own name.
  for (const part of flags.wrapWithDirectory === true ? [paths] : paths.map((path) => [path])) {
    const files: FoundFile[] = []
    const upload = { name: nameOf(part, flags), files, missing: 0 }
    const options = {
      hidden: flags.hidden === true,
      onSkip(path: string, reason: string) {
        skipped += 1
        if (skipped <= MOST_NAMED) context.note(`left out ${path}: it is ${reason}`)
      },
      onHidden: () => void (hidden += 1),
      onUnreadable: (reason: string) => noteMissing(context, upload, reason),
    }
    for await (const file of findFiles(part, options)) files.push(file)
    uploads.push(upload)
  }
  if (uploads.every(({ files }) => files.length === 0))
    throw new CommandError('nothing was added; name a file or folder that can be read')
  if (skipped > MOST_NAMED) context.note(`left out ${skipped - MOST_NAMED} more links, pipes or devices`)
  if (hidden > 0)
    context.note(
      `left out ${hidden} hidden ${hidden === 1 ? 'file or folder' : 'files or folders'}; --hidden adds everything`,
    )
  return uploads
}

function noteMissing(context: Context, upload: Upload, reason: string): void {
  upload.missing += 1
  context.note(reason)
}

function failIfMissing(uploads: readonly Upload[], incomplete: readonly string[]): void {
  const missing = uploads.reduce((sum, upload) => sum + upload.missing, 0)
  if (missing === 0) return
  const what =
    missing === 1 ? '1 file or folder cannot be read; make it' : `${missing} files or folders cannot be read; make them`
  throw new CommandError(
    `not everything was added, because ${what} readable, then add everything again` +
      (incomplete.length === 0 ? '' : `, and run \`pinset rm ${argumentsText(...incomplete)}\``),
  )
}

/** Everybody who sees the pin must know if it is not the whole folder. */
function pinNameOf({ name, missing }: Upload): string {
  return missing === 0 ? name : `${name} (incomplete)`.trim()
}

async function waitForRoots(
  context: Context,
  client: PinsetClient,
  roots: readonly AddedRoot[],
  flags: AddFlags,
): Promise<void> {
  const ends = []
  for (const root of roots) {
    const { pin, revision } = await client.get(root.cid, { signal: context.signal })
    const wait = { target: 'pinned', limit: limitOf(pin), timeoutMs: flags.waitTimeout, minRevision: revision } as const
    ends.push(await waitForStatus(context, client, pin, wait))
  }
  const [first] = ends
  if (first === undefined) return
  if (ends.length === 1) return context.note(first.summary)
  const fewest = Math.min(...ends.map(({ info }) => pinnedOn(info).done))
  context.note(`${ends.length} pins: pinned on ${fewest} of ${pinnedOn(first.info).all} peers`)
}

/**
 * The name of the pin is the name of the file or folder, because people look for this name. File names may contain control characters, but names of
 * pins must not.
 */
function nameOf(upload: readonly string[], flags: AddFlags): string {
  const [path = ''] = upload
  const extension = flags.format === 'car' ? '.car' : ''
  return (
    flags.name ??
    (upload.length === 1 ? basename(resolve(path), extension).replaceAll(/[\p{Cc}\u2028\u2029]/gu, ' ') : '')
  )
}

function isForPerson({ json }: Context, { quiet, quieter }: AddFlags): boolean {
  return !json && quiet !== true && quieter !== true
}

async function printAdded(context: Context, entry: AddedRoot, isRoot: boolean, flags: AddFlags): Promise<void> {
  const short = flags.quiet === true || flags.quieter === true
  // A folder may have thousands of files. A person sees only the folder, a script sees all of them.
  const isHidden = context.io.stdout.isTTY === true && isForPerson(context, flags)
  if (!isRoot && (flags.quieter === true || isHidden)) return
  await context.print(entry, ADDED.write, (value) => (short ? value.cid.toString() : addedText(value)))
}

function importOptions(upload: Upload, flags: AddFlags, pinOptions: Partial<PinOptions>): ClientAddOptions {
  return {
    pin: { ...pinOptions, name: pinNameOf(upload) },
    noPin: !flags.pin,
    // The name of a file should not replace a name that somebody has chosen.
    keepName: flags.name === undefined && upload.missing === 0,
    format: flags.format,
    wrapWithDirectory: flags.wrapWithDirectory,
    chunker: flags.chunker,
    layout: flags.trickle === true ? 'trickle' : undefined,
    hash: flags.hash,
    rawLeaves: flags.rawLeaves,
    preserveMtime: flags.preserve,
    preserveMode: flags.preserve,
    ...(flags.cidVersion === undefined ? {} : { cidVersion: flags.cidVersion === '1' ? 1 : 0 }),
  }
}

/** Also reads a size without `size-`. */
function chunker(text: string): string {
  try {
    return CHUNKER.read(/^\d+$/u.test(text) ? `size-${text}` : text)
  } catch (error) {
    throw new InvalidArgumentError(messageOf(error))
  }
}
