/** `pinset status` and `pinset recover`. */
import type { FoundPin } from '@pinset/client'
import { PIN_STATUS, STATUS_FILTER } from '@pinset/endpoints'
import { type GlobalPinInfo, UNNAMED } from '@pinset/interface'
import { FAILED_STATUSES, isSpare, silentNames } from '@pinset/model'

import type { Command, Flags } from '../command.ts'
import { checkMember } from '../connection/target.ts'
import type { Context } from '../context.ts'
import { checkNoOwner, duration, OWNER_OPTION, parsing } from '../options/arguments.ts'
import { NOTHING_PINNED, requestText, stuckTexts } from '../output/format.ts'
import { noteNotForeign } from '../views/pin-notes.ts'
import { printStatus, printStatusList } from '../views/status-list.ts'
import { MAX_LISTED, needsSummary, printStatusSummary } from '../views/status-summary.ts'
import { waitForAll } from '../wait.ts'

/** For the API, `error` also means `cluster_error`. While one peer is off, this would be every pin. */
const filter = parsing((text) =>
  STATUS_FILTER.read(text).flatMap((word) => (word === 'error' ? FAILED_STATUSES : word)),
)

const OPTIONS = {
  '--all': `list all pins; without it, a list of more than ${MAX_LISTED} pins shows only those with problems`,
  '--local': 'show only the peer that you ask',
  '--filter <statuses>': {
    about: 'show only pins with one of these statuses, such as error,queued or pinned',
    parse: filter,
  },
  '-w, --wait': 'first wait until all pins are complete, and show the progress',
  '--wt, --wait-timeout <duration>': {
    about: 'with --wait: stop waiting when nothing has arrived for this time, 5m by default',
    parse: duration,
    needs: 'wait',
  },
  ...OWNER_OPTION,
} as const

type StatusFlags = Flags<typeof OPTIONS>

export const STATUS: Command = {
  summary: 'Show which machines have what',
  description: 'Show how many peers have each pin, or the details of some pins',
  arguments: { '[pin...]': 'NAME, NAME@VERSION or CID of pins, for their details' },
  options: OPTIONS,
  examples: ['pinset status', 'pinset status --filter error,queued', 'pinset status photos'],
  onClosedOutput: 'end',
  run: status,
}

async function status(context: Context, wanted: readonly string[], flags: StatusFlags): Promise<void> {
  const { client, names } = context
  const { local = false } = flags
  const cluster = context.json || local ? undefined : await checkMember(client)
  for (const text of cluster === undefined ? [] : stuckTexts(cluster)) context.note(text)

  const { members = [], problems = [] } = cluster ?? {}
  for (const { message } of problems) context.note(message)
  if (flags.wait === true) await waitForAll(context, flags.waitTimeout)

  const found = []
  for (const text of wanted) found.push(await names.findWhole(text))
  const cids = found.map(({ cid }) => cid)
  if (cids.length === 0) checkNoOwner(context)
  if (cids.length > 0 && flags.filter === undefined) {
    for (const pin of found) await printDetails(context, pin, { local })
    return
  }

  const wantsList = context.json || flags.all === true || local || flags.filter !== undefined
  if (!wantsList && (await needsSummary(context))) return await printStatusSummary(context, members)

  const selection = { local, ...(flags.filter && { filter: flags.filter }), ...(cids.length > 0 && { cids }) }
  if (context.json) return await context.printJsonLines(client.jsonLines.statusAll(selection))

  const all = client.statusAll(selection)
  const isFiltered = flags.filter !== undefined
  const silent = silentNames(members.filter((member) => !isSpare(member)))
  const nothing = ['no pin has this status', ...silent.map((name) => `${name} does not answer`)].join('; ')
  await printAll(context, all, { nothing: isFiltered ? nothing : NOTHING_PINNED, removing: isFiltered, isLocal: local })
}

async function printDetails(context: Context, { cid, request }: FoundPin, { local = false }): Promise<void> {
  const info = await context.client.status(cid, { local, missingPaths: true })
  // The CID may have other names too.
  await printStatus(context, { ...info, name: request?.name ?? info.name })
  noteNotForeign(context, info)

  const hint = request === undefined ? await context.names.otherVersionHint(cid) : undefined
  if (hint !== undefined) context.note(hint)
}

const NO_FAILED_PIN =
  'no pin has failed on the peers that respond; if most machines are gone, see `pinset cluster recover --help`'

export const RECOVER_PINS: Command = {
  summary: 'Try failed pins again now',
  description: 'Try all failed pins again now, or only one. The peers also do this by themselves, after some minutes.',
  arguments: { '[pin]': 'name or CID of the pin' },
  options: { '--local': 'only on the peer that you ask', ...OWNER_OPTION },
  examples: ['pinset recover', 'pinset recover photos'],
  run: recover,
}

async function recover(context: Context, what: string | undefined, { local = false }): Promise<void> {
  const { client, names } = context
  const list = { nothing: local ? 'no pin has failed on this peer' : NO_FAILED_PIN, removing: true, isLocal: local }
  if (what === undefined) {
    checkNoOwner(context)
    return await printAll(context, client.recoverAll({ local }), list)
  }
  await printStatus(context, await client.recover((await names.findWhole(what)).cid, { local }))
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
    const requests = name === UNNAMED || group.length === 1 ? [] : await names.requests({ name })
    for (const info of group) {
      const request = requests.find(({ cid }) => cid.equals(info.cid))
      yield request === undefined ? info : { ...info, name: requestText(request, await names.owner()) }
    }
  }
}
