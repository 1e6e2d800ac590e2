/** `pinset add`. */
import type { AddedRoot, ClientAddOptions, ListedRequest } from '@pinset/client'
import { ADDED, CHUNKER } from '@pinset/endpoints'
import { type AddedEntry, HASH_NAMES, PROFILE_NAMES, type UnixfsOptions, UNNAMED } from '@pinset/interface'
import { bytesText, countCopies, countText, SAFE_COPIES, sumBy, visibilityOf } from '@pinset/model'
import { existsSync } from 'node:fs'
import { basename, resolve } from 'node:path'

import { CopyCheck } from '../add/copy-check.ts'
import { checkPlannedPins, mayHaveNewSource, sourceOf } from '../add/safety-checks.ts'
import type { Counts, Uploaded } from '../add/uploader.ts'
import { CommandError } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import type { Context } from '../context.ts'
import {
  collected,
  duration,
  NAME_OPTION,
  OWNER_OPTION,
  parsing,
  pinOptionsOf,
  PLACEMENT_OPTIONS,
  REPLICATION,
  versionCount,
  VISIBILITY_OPTIONS,
} from '../options/arguments.ts'
import { explainingConflict, IF_NEWEST_OPTION, ifNewestOf } from '../options/if-newest.ts'
import { isContentAddress } from '../options/names.ts'
import { commandText, dateText, requestText, versionText, visible, visibleJson } from '../output/format.ts'
import { wrapped } from '../output/table.ts'
import { findOldestCheck, noteOldestCheck } from '../views/oldest-check.ts'
import { noteDomains, noteStronger, noteVainAllocations } from '../views/pin-notes.ts'
import { checkPrivate } from '../views/still-public.ts'
import { waitForSecondCopy, waitForStatus, warnOfOneDisk } from '../wait.ts'

/** Also reads a size without `size-`. */
const chunker = parsing((text) => CHUNKER.read(/^\d+$/u.test(text) ? `size-${text}` : text))

const OPTIONS = {
  ...VISIBILITY_OPTIONS,
  '--replication <copies>': REPLICATION,
  ...PLACEMENT_OPTIONS,
  ...NAME_OPTION,
  '--keep <n>': { about: 'how many versions of the name stay from now on: a number, or all', parse: versionCount },
  ...IF_NEWEST_OPTION,
  ...OWNER_OPTION,
  '--new-source': 'add a version although the name came from another folder or machine',
  '--allow-empty': 'add a version although it is empty now, or has lost most of its bytes',
  '--dereference-symlinks': 'add the files and folders that symbolic links point to, instead of the links',
  // Scripts that were written for ipfs-cluster-ctl use these two. With -r, they get its output: a line for each file.
  '-r, --recursive': { about: '', isHidden: true },
  '-H, --hidden': { about: '', isHidden: true },
  '-w, --wrap-with-directory': 'put everything into one new directory, and pin that directory',
  '--exclude <pattern>': {
    about: 'leave out files that match this pattern, as in .gitignore; may be repeated',
    parse: collected,
  },
  '--profile <name>': {
    about: 'make the same CIDs as other programs with this profile; implies --no-preserve',
    choices: PROFILE_NAMES,
    implies: { preserve: false },
  },
  '-s, --chunker <chunker>': {
    about: 'how to cut files into blocks: size-N, or where the content changes: rabin-MIN-AVG-MAX, buzhash',
    parse: chunker,
  },
  '-t, --trickle': 'arrange the blocks of a file for reading it from the beginning to the end',
  '--hash <function>': { about: 'hash function of the CIDs, sha2-256 by default', choices: HASH_NAMES },
  '--no-preserve': 'leave out dates and permissions; then the CIDs are the same as with `ipfs add`',
  '--raw-leaves': {
    about: 'store the data of files in raw blocks; implies --no-preserve',
    implies: { preserve: false },
  },
  '--cid-version <version>': {
    about: 'version of the CIDs, 0 by default; 1 with --no-preserve implies --raw-leaves',
    choices: ['0', '1'],
  },
  '--format <format>': {
    about: 'car: the paths are CAR files, as `pinset get --format car` writes them; add what is in them',
    choices: ['unixfs', 'car'],
    default: 'unixfs',
  },
  '--no-pin': {
    about: 'add the files without pinning them',
    conflicts: [
      'name',
      'replication',
      'replicationMin',
      'replicationMax',
      'allocations',
      'expireIn',
      'metadata',
      'keep',
      'ifNewest',
      'public',
      'waitTimeout',
    ],
  },
  '-q, --quiet': 'print only CIDs',
  '-Q, --quieter': 'print only the CIDs of the files and directories that you name',
  '--wait': 'wait for all needed copies, not only for two',
  '--no-wait': 'do not wait for a second peer to have the content',
  '--wt, --wait-timeout <duration>': {
    about: 'stop waiting for the peers after this time, such as 1m',
    parse: duration,
  },
} as const

type AddFlags = Flags<typeof OPTIONS>

export const ADD: Command = {
  summary: 'Keep files and folders on the machines of the cluster',
  description:
    'Keep files and folders on the machines of the cluster. A folder is added whole, with hidden files. Add it again to make a new version. The command ends when two machines have the content.\n\nContent that is larger than one machine needs --replication, such as 2.',
  arguments: { '<path...>': 'files and folders to add' },
  options: OPTIONS,
  examples: [
    'pinset add photos',
    'pinset add --wait --name holiday photos',
    "pinset add --exclude '*.tmp' notes",
    'pinset add --keep 30 photos',
    'pinset add -Q cat.jpg',
  ],
  run: add,
}

/** A root, and the name of its pin. */
interface Added {
  readonly root: AddedRoot
  readonly name: string
  readonly copyCheck: CopyCheck
}

type AddedList = readonly [Added, ...Added[]]

async function add(context: Context, paths: readonly string[], flags: AddFlags): Promise<void> {
  checkArguments(context, paths, flags)
  checkFlags(flags)
  const { added, total } = await uploadAll(context, paths, flags)

  if (flags.pin) await finishPins(context, added, total, flags)
  else if (isForPerson(context, flags)) context.note(`${totalText(added, total)}; not pinned`)

  failIfIncomplete(total)
}

/**
 * Uploads the paths, and prints each root.
 *
 * @throws {CommandError} when no path can be read.
 */
async function uploadAll(
  context: Context,
  paths: readonly string[],
  flags: AddFlags,
): Promise<{ readonly added: AddedList; readonly total: Counts }> {
  const added: Added[] = []
  const total: Counts = { files: 0, bytes: 0, unreadable: 0, changed: 0 }
  const onInterrupt = (): void => context.note('stopped before everything was added; to finish, run the command again')
  context.io.interrupt.addEventListener('abort', onInterrupt, { once: true })

  const before: ListedRequest[] = []
  for await (const uploaded of uploads(context, paths, flags, before)) {
    for (const key of ['files', 'bytes', 'unreadable', 'changed'] as const) total[key] += uploaded[key]
    const copyCheck = new CopyCheck(context, uploaded.originals)
    for (const root of uploaded.roots) {
      await printAdded(context, [root], flags)
      const name = uploaded.nameOf(root)
      added.push({ root, name, copyCheck })

      if (root.isSharded === true && isForPerson(context, flags)) {
        context.note(
          `${name || root.cid.toString()} is sharded: its parts are spread over ${countText(root.allocations.length, 'peer')}`,
        )
      }
      if (flags.pin && isForPerson(context, flags)) await noteVersion(context, root, flags, before, uploaded)
    }
  }
  context.io.interrupt.removeEventListener('abort', onInterrupt)
  context.progress.remove()

  const [first, ...others] = added
  if (first === undefined) throw new CommandError('nothing was added; name a file or folder that can be read')
  return { added: [first, ...others], total }
}

/** Waits for the copies that the flags ask for, and says what the person may not expect. */
async function finishPins(context: Context, added: AddedList, total: Counts, flags: AddFlags): Promise<void> {
  const { names } = context
  const pinned = added.map(({ root: { cid }, name }) => ({ cid, label: name || cid.toString() }))

  // The response to an upload names all peers, also if the pin has no allocations.
  const [request] = flags.allocations ? await names.requests({ cid: added[0].root.cid }) : []
  if (request !== undefined) noteVainAllocations(context, flags, request)

  const awaited = awaitedCopies(flags)
  if (awaited === 'two') {
    for (const { root, name, copyCheck } of added) {
      await waitForSecondCopy(context, { ...root, name }, { timeoutMs: flags.waitTimeout, copyCheck })
    }
  }
  if (awaited === 'all') {
    await waitForRoots(context, added, flags)
  } else if (isForPerson(context, flags)) {
    const labels = pinned.length === 1 ? pinned.map(({ label }) => label) : []
    const status = commandText('status', context.options.owner, ...labels)
    context.note(`${totalText(added, total)}; ${status} shows which peers have it`)
  }

  if (isForPerson(context, flags)) {
    const owner = await names.owner()
    const addedNames = added.map(({ name }) => ({ owner, name }))
    await noteDomains(context, addedNames)
  }
  await checkPrivate(context, flags, pinned)
}

function awaitedCopies({ wait }: AddFlags): 'none' | 'two' | 'all' {
  if (wait === undefined) return 'two'
  return wait ? 'all' : 'none'
}

/** For example `added 3 files, 1.2 MB`. */
function totalText(added: AddedList, { files, bytes }: Counts): string {
  const verb = added.every(({ root }) => root.isUnchanged === true) ? 'checked' : 'added'
  return `${verb} ${files === 1 ? '1 file' : `${files} files`}, ${bytesText(bytes)}`
}

/** @throws {CommandError} when a path does not exist, and looks like an argument of `pinset pin add`. */
function checkArguments({ options }: Context, paths: readonly string[], flags: AddFlags): void {
  for (const path of paths.filter((each) => !existsSync(each))) {
    if (isContentAddress(path)) {
      throw new CommandError(`this is no file or folder; to pin it, use ${commandText('pin add', options.owner, path)}`)
    }
    if (flags.recursive === true && /^(?:all|-1|\d+(?:\.\.\d+)?)$/u.test(path)) {
      throw new CommandError(
        `there is no file ${path}, and -r means recursive here; for copies, use --replication ${path}`,
      )
    }
  }
}

/** @throws {CommandError} when an option would have no effect because of another option. */
function checkFlags(flags: AddFlags): void {
  if (flags.wait === true && !flags.pin) throw new CommandError('--wait needs a pin; leave out --wait or --no-pin')
  if (flags.wait === false && flags.waitTimeout !== undefined) {
    throw new CommandError('--wait-timeout has no effect with --no-wait; leave out one of them')
  }

  const { exclude, dereferenceSymlinks, profile, chunker: cut, trickle, hash, rawLeaves, cidVersion } = flags
  const forFiles = [exclude, dereferenceSymlinks, profile, cut, trickle, hash, rawLeaves, cidVersion]
  if (flags.format === 'car' && (!flags.preserve || forFiles.some((value) => value !== undefined))) {
    throw new CommandError(
      'a CAR file keeps its blocks and its CIDs; leave out the options that choose files, or that change their CIDs',
    )
  }
}

/** Each path is a separate upload, because each pin has its own name. Other commands do not load the code for this. */
async function* uploads(
  context: Context,
  paths: readonly string[],
  flags: AddFlags,
  /** Gets the newest version of each name, as it was before the upload. */
  before: ListedRequest[],
): AsyncGenerator<Uploaded & { readonly nameOf: (root: AddedRoot) => string }> {
  const { names } = context
  const pinOptions = {
    ...(await pinOptionsOf(context.client, flags)),
    owner: context.options.owner,
    keep: flags.keep,
    ifNewest: ifNewestOf(flags),
  }
  const optionsOf = (group: readonly string[], counts?: Counts): ClientAddOptions => ({
    pin: {
      ...pinOptions,
      name: nameOf(group, flags),
      source: sourceOf(group),
      isNewSource: mayHaveNewSource(group, flags) || undefined,
      isPartial: (counts !== undefined && counts.unreadable + counts.changed > 0) || undefined,
    },
    noPin: !flags.pin,
    allowEmpty: flags.allowEmpty === true,
  })

  const isWrapped = flags.wrapWithDirectory === true
  const groups = isWrapped ? [paths] : paths.map((path) => [path])
  const planned = groups.map((group) => ({ name: nameOf(group, flags), paths: group }))

  if (flags.format === 'car') {
    const { uploadCarFiles } = await import('../add/car-files.ts')
    // With --name, several files are the parts of one version.
    const pins = flags.name === undefined ? planned : planned.slice(0, 1)
    if (flags.pin) before.push(...(await checkPlannedPins(context, pins, flags)))

    const carOptions = (path: string): ClientAddOptions => ({ ...optionsOf([path]), wrapWithDirectory: isWrapped })
    const uploaded = await explainingConflict(names, pins[0]?.name ?? UNNAMED, flags, () =>
      uploadCarFiles(context, paths, carOptions, sumBytes(before)),
    )
    return yield { ...uploaded, nameOf: ({ path }) => nameOf([path], flags) }
  }

  const { Uploader } = await import('../add/uploader.ts')
  // A folder may have thousands of files. A person sees only the folder, a script also sees the files.
  const isHidden = flags.quieter === true || (context.io.stdout.isTTY === true && isForPerson(context, flags))
  const uploader = new Uploader(context, paths, {
    unixfs: unixfsOptions(flags),
    exclude: flags.exclude ?? [],
    followsLinks: flags.dereferenceSymlinks === true,
    isWrapped,
    printsAll: flags.recursive === true || !isForPerson(context, flags),
    print: isHidden ? undefined : (entries) => printAdded(context, entries, flags),
  })
  if (flags.pin) before.push(...(await checkPlannedPins(context, planned, flags)))

  for (const [at, { name, paths: group }] of planned.entries()) {
    const found = uploader.uploads[at] ?? []
    const previous = before.filter((version) => version.name === name)
    const copies = flags.pin === true ? await findReplicationFactor(context, [pinOptions, ...previous]) : undefined
    const version = { storedBytes: sumBytes(previous), copies }
    const upload = (): Promise<Uploaded> => uploader.upload(found, (counts) => optionsOf(group, counts), version)
    yield { ...(await explainingConflict(names, name, flags, upload)), nameOf: () => name }
  }
}

/**
 * @param choices - the first one with factors counts, and otherwise the default of the cluster.
 * @returns undefined if all peers keep the pin.
 */
async function findReplicationFactor(
  { client }: Context,
  choices: readonly NonNullable<ClientAddOptions['pin']>[],
): Promise<number | undefined> {
  const chosen = choices.map((each) => each.replicationFactorMin || each.replicationFactorMax).find(Boolean)
  const factor = chosen ?? (await client.cluster()).replication.min
  return factor > 0 ? factor : undefined
}

function sumBytes(versions: readonly ListedRequest[]): number {
  return sumBy(versions, ({ bytes }) => bytes ?? Infinity)
}

/**
 * Says which version the upload has made, and whether it is public. A new version inherits that, which is easy to
 * forget.
 */
async function noteVersion(
  context: Context,
  root: AddedRoot,
  flags: AddFlags,
  before: readonly ListedRequest[],
  { symlinks, files }: Uploaded,
): Promise<void> {
  const all = await context.names.requests({ cid: root.cid })
  const request = all.find(({ id }) => id === root.requestId)
  if (request === undefined) return

  const isPublic = (each: ListedRequest): boolean => visibilityOf(each) === 'public'
  const { name, version, isPartial, owner } = request
  const sharing = all.find(isPublic)
  const { expireAtMs } = request
  const hasOtherExpiry = before.some((each) => each.id === request.id && each.expireAtMs !== expireAtMs)

  const parts: string[] = []
  if (name !== UNNAMED) {
    const unchanged = `${hasOtherExpiry ? 'no file' : 'nothing'} has changed since ${versionText(request)}`
    parts.push(root.isUnchanged === true ? unchanged : `this is version ${version} of ${name}`)
  }

  if (expireAtMs !== null) parts.push(`it expires at ${dateText(expireAtMs)} UTC`)
  else if (hasOtherExpiry) parts.push('it no longer expires')
  if (isPartial) parts.push('it is partial, so it replaces no other version')

  if (isPublic(request)) {
    parts.push('the content is public: every IPFS node that knows the CID can get it')
  } else if (sharing !== undefined && flags.private !== true) {
    parts.push(`the content is public, because ${requestText(sharing, owner)} is public and has the same CID`)
  }

  if (parts.length > 0) context.note(parts.join('; '))
  noteStronger(context, flags, request, all)
  if (isPublic(request)) symlinks?.all.warnOfGateway(context)

  const previous = before.find((each) => each.name === name)
  const keepsDates = flags.format !== 'car' && flags.preserve !== false
  if (previous !== undefined && keepsDates && files > 1 && context.io.stderr.isTTY === true) {
    await (await import('../add/new-dates.ts')).noteNewDates(context, previous.cid, root.cid)
  }
}

function failIfIncomplete({ unreadable, changed }: Counts): void {
  if (unreadable + changed === 0) return

  const reasons = [
    unreadable === 1 && '1 file or folder cannot be read; make it readable or use --exclude',
    unreadable > 1 && `${unreadable} files or folders cannot be read; make them readable or use --exclude`,
    changed === 1 && '1 file changed while it was read; stop the program that writes it, or use --exclude',
    changed > 1 && `${changed} files changed while they were read; stop the programs that write them, or use --exclude`,
  ]
  throw new CommandError(
    `not everything was added, because ${reasons.filter(Boolean).join('; and ')}, then add everything again`,
  )
}

async function waitForRoots(context: Context, added: readonly Added[], flags: AddFlags): Promise<void> {
  const ends = []
  for (const { root, name, copyCheck } of added) {
    const { pin, revision } = await context.client.get(root.cid)
    const limit = pin.replicationFactorMin === 1 ? SAFE_COPIES : pin.replicationFactorMin
    const wait = { target: 'pinned', limit, timeoutMs: flags.waitTimeout, minRevision: revision } as const
    const end = await waitForStatus(context, { ...pin, name }, { ...wait, copyCheck, retries: root.wasPinned === true })
    warnOfOneDisk(context, end.info, name)
    ends.push(end)
  }

  noteOldestCheck(
    context,
    ends.reduce((oldestMs, { info }) => Math.min(oldestMs, findOldestCheck(info)), Infinity),
  )

  const [first] = ends
  if (first === undefined) return
  if (ends.length === 1) return context.note(first.summary)

  const fewest = Math.min(...ends.map(({ info }) => countCopies(info).complete))
  context.note(`${ends.length} pins: pinned on ${fewest} of ${countCopies(first.info).wanted} peers`)
}

/**
 * The name of the pin is the name of the file or folder, because people look for this name. File names may contain
 * control characters, but names of pins must not.
 */
function nameOf(upload: readonly string[], flags: AddFlags): string {
  const [path = ''] = upload
  const extension = flags.format === 'car' ? '.car' : ''
  const fileName = basename(resolve(path), extension).replaceAll(/[\p{Cc}\u2028\u2029]/gu, ' ')
  return flags.name ?? (upload.length === 1 ? fileName : '')
}

function isForPerson({ json }: Context, { quiet, quieter }: AddFlags): boolean {
  return !json && quiet !== true && quieter !== true
}

/** Prints all lines with one write. */
async function printAdded(context: Context, entries: readonly AddedEntry[], flags: AddFlags): Promise<void> {
  const isShort = flags.quiet === true || flags.quieter === true
  const lines = entries.map((entry) => {
    if (context.json) return visibleJson(ADDED.write({ allocations: [], ...entry }))
    return wrapped(
      isShort ? entry.cid.toString() : visible(`added ${entry.cid.toString()} ${entry.path}`),
      context.io.stdout,
    )
  })
  if (lines.length > 0) await context.write(`${lines.join('\n')}\n`)
}

function unixfsOptions(flags: AddFlags): UnixfsOptions {
  return {
    profile: flags.profile,
    chunker: flags.chunker,
    layout: flags.trickle === true ? 'trickle' : undefined,
    hash: flags.hash,
    rawLeaves: flags.rawLeaves,
    preserveMtime: flags.preserve,
    preserveMode: flags.preserve,
    separateAttributes: true,
    ...(flags.cidVersion === undefined ? {} : { cidVersion: flags.cidVersion === '1' ? 1 : 0 }),
  }
}
