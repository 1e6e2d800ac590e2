/** `pinset pin`. */
import type { IpfsPath, PinsetClient, UnpinResult } from '@pinset/client'
import { PIN } from '@pinset/endpoints'
import { type AbortOptions, NotFoundError, type PeerId, type Pin, type WriteOptions } from '@pinset/interface'
import { countText, visibilityOf } from '@pinset/model'
import { Command, Option } from 'commander'
import type { CID } from 'multiformats/cid'
import { setTimeout as sleep } from 'node:timers/promises'

import { CommandError, EXIT } from '../command-error.ts'
import type { Context } from '../context.ts'
import type { PinFlags, VisibilityFlags } from '../options/arguments.ts'
import {
  content,
  duration,
  example,
  expireInOption,
  integer,
  modeOption,
  origins,
  pinOptionsOf,
  pinTypes,
  visibilityOptionOf,
  withPinFlags,
  withVisibilityFlags,
} from '../options/arguments.ts'
import { findCid, findOld, findPath, findRemoved, peerNames } from '../options/names.ts'
import {
  byName,
  dateText,
  NOTHING_PINNED,
  pinText,
  quoted,
  replicationText,
  tagsText,
  untilText,
  visible,
} from '../output/format.ts'
import { printStatus, PUBLIC_COLUMN } from '../output/status-list.ts'
import type { Column } from '../output/table.ts'
import { waitForStatus } from '../wait.ts'
import { importCommand } from './import.ts'
import { notePrivate, setPinCommand } from './visibility.ts'

const LIST_COLUMNS: readonly Column[] = [
  { title: 'NAME', least: 12 },
  { title: 'CID', least: 16 },
  { title: 'PEERS', least: 8 },
  { title: 'ADDED', least: 19 },
]
const EXPIRY_COLUMN: Column = { title: 'EXPIRES', least: 13 }
/** A pin with more allocated peers shows their number. */
const MOST_NAMES = 3
/** How long `rm --old` waits for the verification of the new version. */
const RELEASE_WAIT_MS = 3_000
const RELEASE_PAUSE_MS = 100

interface Removal {
  readonly pin: CID | IpfsPath
  readonly successor: CID | undefined
}

interface WaitFlags {
  readonly status: boolean
  readonly wait?: boolean
  readonly waitLimit?: number
  readonly waitTimeout?: number
  readonly ifModifiedIndex?: number
}

interface RemoveFlags extends WaitFlags {
  readonly old?: boolean
  readonly successor?: string
}

interface UpdateFlags extends WaitFlags, VisibilityFlags {
  readonly name?: string
  readonly expireIn?: number
}

interface AddPinFlags extends PinFlags, WaitFlags {
  readonly mode?: Pin['mode']
  readonly origin?: readonly string[]
}

export function pinCommand(context: Context): Command {
  const add = withPinFlags(
    new Command('add')
      .description('Pin a CID on the peers of the cluster')
      .argument('<cid[/path]>', 'CID of the content, or path of a file or folder below a CID or pin', content),
    'r',
  )
    .addOption(modeOption())
    .option(
      '--origin <multiaddr>',
      'address of an IPFS node that has the content; `ipfs id` prints it there; may be repeated',
      origins,
    )
    .action((what: string, flags: AddPinFlags) => addPin(context, what, flags))
  const update = withVisibilityFlags(new Command('update'))
    .description(
      'Pin a new version with the options of an old pin, on the same peers. It expires only with --expire-in. The old pin stays.',
    )
    .summary('Pin a new version with the options of an old pin')
    .argument('<old>', 'name or CID of the old pin')
    .argument('<new>', 'CID of the new content, or path of a file or folder below a CID or pin', content)
    .option('-n, --name <name>', 'name of the new pin, if it should have another one')
    .addOption(expireInOption())
    .action((old: string, what: string, flags: UpdateFlags) => updatePin(context, old, what, flags))
  const list = new Command('ls')
    .description('List all pins with the peers that keep them, or show everything about one pin')
    .summary('List all pins, or show one')
    .argument('[pin]', 'name or CID of one pin')
    .option(
      '--filter <types>',
      'types of pins, for scripts written for ipfs-cluster-ctl; here every pin has the type "pin"',
      pinTypes,
    )
    .action((what: string | undefined, flags: { readonly filter?: readonly string[] }) =>
      listPins(context, what, flags.filter),
    )
  return new Command('pin')
    .description('Add, remove and list pins')
    .addCommand(example(withWaitFlags(add), 'pinset pin add --name site --wait bafybei…'))
    .addCommand(importCommand(context), { hidden: true }) // the same as `pinset state import`
    .addCommand(example(removeCommand(context), 'pinset pin rm --wait site'))
    .addCommand(example(withWaitFlags(update), 'pinset pin update --wait site bafybei…'))
    .addCommand(example(setPinCommand(context), 'pinset pin set site --public', 'pinset pin set site --private'))
    .addCommand(example(list, 'pinset pin ls', 'pinset pin ls --json site'))
}

/** `pinset pin rm`, and the same as `pinset rm`. */
export function removeCommand(context: Context): Command {
  const command = new Command('rm')
    .description(
      'Stop keeping files or folders on the machines of the cluster. Your own copies outside of the cluster stay. If one of several pins is not found, nothing is removed.',
    )
    .summary('Stop keeping files or folders')
    .argument('<pin...>', 'name, CID or path of the pin')
    .option('--old', 'if several pins have this name, remove all except the newest, as soon as the newest is verified')
    .addOption(new Option('--successor <pin>', 'remove the pins as soon as this pin is verified').conflicts('old'))
    .action((wanted: readonly string[], flags: RemoveFlags) => removePins(context, wanted, flags))
  return withWaitFlags(command)
}

function withWaitFlags(command: Command): Command {
  return command
    .option('--ns, --no-status', 'print the pin instead of its status')
    .option('-w, --wait', 'wait until the peers have finished, and show their progress')
    .option('--wl, --wait-limit <n>', 'with --wait: stop waiting when this many peers have finished', integer)
    .option('--wt, --wait-timeout <duration>', 'with --wait: stop waiting after this time, such as 1m', duration)
    .option(
      '--if-modified-index <n>',
      'change the pin only if its modified index is still n (0: only if it does not exist yet)',
      integer,
    )
}

async function addPin(context: Context, what: string, flags: AddPinFlags): Promise<void> {
  const client = await context.client()
  const options = {
    ...(await pinOptionsOf(flags, client, { signal: context.signal })),
    ...(flags.mode === undefined ? {} : { mode: flags.mode }),
    ...(flags.origin === undefined ? {} : { origins: flags.origin }),
  }
  const found = await findPath(client, what, { signal: context.signal })
  const name = flags.name ?? (await presentName(client, found, { signal: context.signal }))
  const { pin, revision } = await client.pin(found, { ...options, name }, writeOptions(context, flags))
  noteVainAllocations(context, flags, pin)
  notePrivate(context, flags, pin)
  await waitAndPrint(context, client, flags, {
    pin,
    revision,
    target: 'pinned',
    limit: flags.waitLimit ?? limitOf(pin),
  })
}

/** The name of the pin with this CID, because `pinset pin add CID` must not take it away. */
async function presentName(client: PinsetClient, found: CID | IpfsPath, options: AbortOptions): Promise<string> {
  if (typeof found === 'string') return ''
  try {
    return (await client.get(found, options)).pin.name
  } catch (error) {
    if (error instanceof NotFoundError) return ''
    throw error
  }
}

/** If all peers keep the pin, there is nothing to choose. */
export function noteVainAllocations(
  context: Context,
  flags: PinFlags,
  { allocations }: Pick<Pin, 'allocations'>,
): void {
  if (flags.allocations !== undefined && allocations.length === 0)
    context.note('all peers keep this pin, so --allocations has no effect; to choose some peers, add --replication')
}

async function updatePin(context: Context, old: string, what: string, flags: UpdateFlags): Promise<void> {
  const client = await context.client()
  const pinUpdate = await findCid(client, old, { signal: context.signal })
  const options = {
    pinUpdate,
    ...visibilityOptionOf(flags),
    ...(flags.name === undefined ? {} : { name: flags.name }),
    ...(flags.expireIn === undefined ? {} : { expireAtMs: Date.now() + flags.expireIn }),
  }
  const found = await findPath(client, what, { signal: context.signal })
  const { pin, revision } = await client.pin(found, options, writeOptions(context, flags))
  notePrivate(context, flags, pin)
  const limit = flags.waitLimit ?? limitOf(pin)
  await waitAndPrint(context, client, flags, { pin, revision, target: 'pinned', limit })
  if (!context.json && pin.cid.toString() !== pinUpdate.toString())
    context.note(
      `the old version is still pinned; to remove it: \`pinset rm ${pinUpdate.toString()} --successor ${pin.cid.toString()}\``,
    )
}

async function removePins(context: Context, wanted: readonly string[], flags: RemoveFlags): Promise<void> {
  const client = await context.client()
  const found = await findAllRemoved(context, client, wanted, flags)
  if (found.length > 1 && flags.ifModifiedIndex !== undefined)
    throw new CommandError('--if-modified-index takes only one pin, because each pin has another index')
  const removed: UnpinResult[] = []
  for (const { pin: each, successor } of found) {
    try {
      removed.push(await client.unpin(each, { ...writeOptions(context, flags), successor }))
    } catch (error) {
      if (removed.length > 0) context.note(`removed ${countText(removed.length, 'pin')}; stopped at ${each.toString()}`)
      throw error
    }
  }
  const isConditional = flags.wait !== true && found.some(({ successor }) => successor !== undefined)
  const staying = isConditional ? await stayingPins(client, removed, context.signal) : new Set()
  if (staying.size > 0)
    context.note(
      `${countText(staying.size, 'old version stays', 'old versions stay')} until the new version is complete and verified; the cluster then removes ${staying.size === 1 ? 'it' : 'them'} by itself. \`pinset status\` shows the progress`,
    )
  for (const { pin, revision } of removed.filter((each) => !staying.has(each))) {
    // At this moment, the status still shows peers that have the pin.
    if (context.io.stdout.isTTY === true && !context.json && flags.status && flags.wait !== true) {
      const cid = pin.cid.toString()
      const name = pin.name === '' ? '' : ` --name ${quoted(pin.name)}`
      const [version, order] = flags.old === true ? ['an old version of ', ', as the newest version'] : ['', '']
      context.note(
        `removed ${version}${pin.name || cid}; to keep it again${order}: \`pinset pin add ${cid}${name} --${visibilityOf(pin)}\``,
      )
    } else
      await waitAndPrint(context, client, flags, { pin, revision, target: 'unpinned', limit: flags.waitLimit ?? null })
  }
}

/** The old versions that are still pinned after a moment. */
async function stayingPins(
  client: PinsetClient,
  removed: readonly UnpinResult[],
  signal: AbortSignal,
): Promise<ReadonlySet<UnpinResult>> {
  const untilMs = performance.now() + RELEASE_WAIT_MS
  const staying = new Set(removed)
  const isHeld = ({ pin, revision }: UnpinResult): Promise<boolean> =>
    client.get(pin.cid, { signal, minRevision: revision }).then(
      () => true,
      (error: unknown) => (error instanceof NotFoundError ? false : Promise.reject(error)),
    )
  for (; ; await sleep(RELEASE_PAUSE_MS, undefined, { signal })) {
    for (const each of staying) if (!(await isHeld(each))) staying.delete(each)
    if (staying.size === 0 || performance.now() > untilMs) return staying
  }
}

/** Finds all pins before one is removed, so that a wrong name changes nothing. Returns each pin once. */
async function findAllRemoved(
  context: Context,
  client: PinsetClient,
  wanted: readonly string[],
  flags: RemoveFlags,
): Promise<readonly Removal[]> {
  const { signal } = context
  const note = (text: string): void => context.note(text)
  const found = new Map<string, Removal>()
  const successor = flags.successor === undefined ? undefined : await findCid(client, flags.successor, { signal })
  for (const text of wanted) {
    const pins =
      flags.old === true
        ? await findOld(client, text, { signal, note })
        : [{ pin: await findRemoved(client, text, { signal }), successor }]
    for (const each of pins) {
      if (wanted.length > 1) await checkPinned(client, each.pin, { signal })
      found.set(each.pin.toString(), each)
    }
  }
  return [...found.values()]
}

async function checkPinned(client: PinsetClient, cid: CID | IpfsPath, options: AbortOptions): Promise<void> {
  // Only the peer can find the CID of a path.
  if (typeof cid === 'string')
    throw new CommandError(`nothing was removed: with several pins, name the CID of ${cid}, not its path`)
  try {
    await client.get(cid, options)
  } catch (error) {
    if (!(error instanceof NotFoundError)) throw error
    throw new CommandError(`${cid.toString()} is not pinned; nothing was removed`, {
      cause: error,
      exitCode: EXIT.refused,
    })
  }
}

async function waitAndPrint(
  context: Context,
  client: PinsetClient,
  flags: WaitFlags,
  change: { pin: Pin; revision: number; target: 'pinned' | 'unpinned'; limit: number | null },
): Promise<void> {
  const { pin, revision, target, limit } = change
  if (flags.wait === true) {
    const { info, summary } = await waitForStatus(context, client, pin, {
      target,
      limit: limit === null || limit <= 0 ? null : limit,
      timeoutMs: flags.waitTimeout,
      minRevision: revision,
    })
    if (flags.status) await printStatus(context, info)
    else await context.print(pin, PIN.write, pinText)
    return context.note(summary)
  }
  if (!flags.status) return await context.print(pin, PIN.write, pinText)
  await printStatus(context, await client.status(pin.cid, { signal: context.signal, minRevision: revision }))
}

/** The number of peers that must have the pin before it is complete: the lower replication factor. Null: all peers. */
export function limitOf(pin: Pin): number | null {
  return pin.replicationFactorMin > 0 ? pin.replicationFactorMin : null
}

function writeOptions(context: Context, { ifModifiedIndex }: WaitFlags): WriteOptions {
  return { signal: context.signal, ifModifiedIndex }
}

export async function listPins(context: Context, what?: string, types: readonly string[] = []): Promise<void> {
  if (types.length > 0 && !types.includes('all') && !types.includes('pin')) return
  const client = await context.client()
  if (what === undefined) {
    if (!context.json && context.io.stdout.isTTY === true) return await printPinTable(context, client)
    return await context.printAll(client.pins({ signal: context.signal }), PIN.write, pinText)
  }
  const found = await findCid(client, what, { signal: context.signal })
  const { pin } = await client.get(found, { signal: context.signal })
  if (context.json || context.io.stdout.isTTY !== true) return await context.print(pin, PIN.write, pinText)
  await context.write(`${detailLines(pin, await peerNames(client, { signal: context.signal })).join('\n')}\n`)
}

/** Everything about one pin, with the words of the table and of the options. */
function detailLines(pin: Pin, names: ReadonlyMap<PeerId, string>): string[] {
  const nameOf = (peerId: PeerId): string => names.get(peerId) ?? peerId
  const { replicationFactorMin: min, replicationFactorMax: max, userAllocations, expireAtMs } = pin
  const fields: readonly (readonly [string, string])[] = [
    ['NAME', pin.name],
    ['CID', pin.cid.toString()],
    ['PEERS', max === -1 ? 'all' : pin.allocations.map(nameOf).sort().join(', ')],
    ['REPLICATION', max === -1 ? '' : replicationText({ min, max })],
    ['PREFERRED', userAllocations.map(nameOf).sort().join(', ')],
    ['VISIBILITY', visibilityOf(pin)],
    ['MODE', pin.mode === 'direct' ? 'direct: only the first block' : ''],
    ['METADATA', tagsText(pin.metadata)],
    ['ORIGINS', pin.origins.join(', ')],
    ['ADDED', dateText(pin.timestampMs)],
    ['EXPIRES', expireAtMs === null ? 'never' : `${untilText(expireAtMs, Date.now())}, ${dateText(expireAtMs)}`],
  ]
  return fields.filter(([, text]) => text !== '').map(([title, text]) => `${title.padEnd(11)}  ${visible(text)}`)
}

/** Prints a table on a terminal. Otherwise the output is that of `ipfs-cluster-ctl`. */
async function printPinTable(context: Context, client: PinsetClient): Promise<void> {
  const pins: Pin[] = []
  for await (const pin of client.pins({ signal: context.signal })) pins.push(pin)
  if (pins.length === 0) return context.note(NOTHING_PINNED)
  const names = await peerNames(client, { signal: context.signal })
  const nowMs = Date.now()
  const doExpire = pins.some(({ expireAtMs }) => expireAtMs !== null)
  const arePublic = pins.some((pin) => visibilityOf(pin) === 'public')
  const cells = pins
    .sort((a, b) => byName(a, b) || a.timestampMs - b.timestampMs)
    .map((pin) => [
      pin.name,
      pin.cid.toString(),
      allocationsText(pin, names),
      dateText(pin.timestampMs),
      ...(arePublic ? [visibilityOf(pin) === 'public' ? 'yes' : 'no'] : []),
      ...(doExpire ? [pin.expireAtMs === null ? 'never' : untilText(pin.expireAtMs, nowMs)] : []),
    ])
  const columns = [...LIST_COLUMNS, ...(arePublic ? [PUBLIC_COLUMN] : []), ...(doExpire ? [EXPIRY_COLUMN] : [])]
  await context.printTable(columns, cells)
}

function allocationsText({ replicationFactorMax, allocations }: Pin, names: ReadonlyMap<PeerId, string>): string {
  if (replicationFactorMax === -1) return 'all'
  if (allocations.length > MOST_NAMES) return countText(allocations.length, 'peer')
  return allocations
    .map((peerId) => names.get(peerId) ?? peerId)
    .sort()
    .join(', ')
}
