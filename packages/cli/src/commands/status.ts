/** `pinset status` and `pinset retry`. */
import { PIN_STATUS, STATUS_FILTER, type StatusWord } from '@pinset/endpoints'
import { type GlobalPinInfo } from '@pinset/interface'
import { FAILED_STATUSES, isSpare, silentNames } from '@pinset/model'
import { Command } from 'commander'

import { CommandError } from '../command-error.ts'
import { checkMember } from '../connection/target.ts'
import type { Context } from '../context.ts'
import { duration, example, ownerOption, parsing } from '../options/arguments.ts'
import { NOTHING_PINNED, requestText } from '../output/format.ts'
import { printStatus, printStatusList } from '../views/status-list.ts'
import { MAX_LISTED, needsSummary, printStatusSummary } from '../views/status-summary.ts'
import { waitForAll } from '../wait.ts'

/** For the API, `error` also means `cluster_error`. While one peer is off, this would be every pin. */
const filter = parsing((text) =>
  STATUS_FILTER.read(text).flatMap((word) => (word === 'error' ? FAILED_STATUSES : word)),
)

interface StatusFlags {
  readonly all?: boolean
  readonly local?: boolean
  readonly filter?: readonly StatusWord[]
  readonly wait?: boolean
  readonly waitTimeout?: number
}

export function statusCommand(context: Context): Command {
  const command = new Command('status')
    .description('Show how many peers have each pin, or the details of some pins')
    .summary('Show which machines have what')
    .argument('[pin...]', 'NAME, NAME@VERSION or CID of pins, for their details')
    .option('--all', `list all pins; without it, a list of more than ${MAX_LISTED} pins shows only those with problems`)
    .option('--local', 'show only the peer that you ask')
    .option('--filter <statuses>', 'show only pins with one of these statuses, such as error,queued or pinned', filter)
    .option('-w, --wait', 'first wait until all pins are complete, and show the progress')
    .option(
      '--wt, --wait-timeout <duration>',
      'with --wait: stop waiting when nothing has arrived for this time, 5m by default',
      duration,
    )
    .addOption(ownerOption())
    .action((wanted: readonly string[], flags: StatusFlags) => status(context, wanted, flags))
  return example(command, 'pinset status', 'pinset status --filter error,queued', 'pinset status photos')
}

async function status(context: Context, wanted: readonly string[], flags: StatusFlags): Promise<void> {
  const { client, names, signal } = context
  const { local = false } = flags
  const members = context.json || local ? [] : (await checkMember(client, { signal })).members
  if (flags.wait === true) await waitForAll(context, flags.waitTimeout)
  const found = []
  for (const text of wanted) found.push(await names.findWhole(text))
  const cids = found.map(({ cid }) => cid)
  if (cids.length === 0 && context.options.owner !== undefined)
    throw new CommandError('--owner needs the name of a pin; `pinset ls --owner` lists the names')
  if (cids.length > 0 && flags.filter === undefined) {
    for (const { cid, request } of found) {
      const info = await client.status(cid, { signal, local })
      // The CID may have other names too.
      await printStatus(context, { ...info, name: request?.name ?? info.name })
      const hint = request === undefined ? await names.otherVersionHint(cid) : undefined
      if (hint !== undefined) context.note(hint)
    }
    return
  }
  const wantsList = context.json || flags.all === true || local || flags.filter !== undefined
  if (!wantsList && (await needsSummary(context))) return await printStatusSummary(context, members)
  const selection = {
    signal,
    local,
    ...(flags.filter === undefined ? {} : { filter: flags.filter }),
    ...(cids.length === 0 ? {} : { cids }),
  }
  if (context.json) return await context.printJsonLines(client.jsonLines.statusAll(selection))
  const all = client.statusAll(selection)
  const isFiltered = flags.filter !== undefined
  const silent = silentNames(members.filter((member) => !isSpare(member)))
  const nothing = ['no pin has this status', ...silent.map((name) => `${name} does not answer`)].join('; ')
  await printAll(context, all, { nothing: isFiltered ? nothing : NOTHING_PINNED, removing: isFiltered, isLocal: local })
}

/** @param name - `ipfs-cluster-ctl` calls it `recover`. */
export function retryCommand(context: Context, name: 'retry' | 'recover'): Command {
  const command = new Command(name)
    .description(
      'Try all failed pins again now, or only one. The peers also do this by themselves, after some minutes.',
    )
    .summary('Try failed pins again now')
    .argument('[pin]', 'name or CID of the pin')
    .option('--local', 'only on the peer that you ask')
    .addOption(ownerOption())
    .action(async (what: string | undefined, { local = false }: StatusFlags) => {
      const { client, names, signal } = context
      const list = { nothing: 'no pin has failed', removing: true, isLocal: local }
      if (what === undefined) return await printAll(context, client.recoverAll({ local, signal }), list)
      await printStatus(context, await client.recover((await names.findWhole(what)).cid, { local, signal }))
    })
  return example(command, `pinset ${name}`, `pinset ${name} photos`)
}

async function printAll(
  context: Context,
  infos: AsyncIterable<GlobalPinInfo>,
  options: Parameters<typeof printStatusList>[2],
): Promise<void> {
  if (context.json) await context.printAll(infos, PIN_STATUS.write)
  else await printStatusList(context, context.io.stdout.isTTY === true ? withVersions(context, infos) : infos, options)
}

/** Pins with the same name get their version and owner. Not in a long list, because each name needs a call. */
async function* withVersions(context: Context, infos: AsyncIterable<GlobalPinInfo>): AsyncGenerator<GlobalPinInfo> {
  const first: GlobalPinInfo[] = []
  let count = 0
  for await (const info of infos) {
    count += 1
    if (count <= MAX_LISTED) first.push(info)
    else yield info
  }
  if (count > MAX_LISTED) return yield* first
  const { names } = context
  for (const [name, group] of Map.groupBy(first, (info) => info.name)) {
    const requests = name === '' || group.length === 1 ? [] : await names.requests({ name })
    for (const info of group) {
      const request = requests.find(({ cid }) => cid.equals(info.cid))
      yield request === undefined ? info : { ...info, name: requestText(request, await names.owner()) }
    }
  }
}
