/** `pinset state import`. */
import type { PinListOptions } from '@pinset/client'
import { type Pin, type PinListProgress } from '@pinset/interface'
import { countText } from '@pinset/model'
import { Command } from 'commander'

import { CommandError, EXIT } from '../command-error.ts'
import type { Context } from '../context.ts'
import { ListFile } from '../files/list-file.ts'
import { example, modeOption, type PinFlags, pinOptionsOf, withPinFlags } from '../options/arguments.ts'
import { confirm } from '../output/confirm.ts'
import { visible, visibleJson } from '../output/format.ts'

/** Without `--json`, the command names so many refused lines. */
const MOST_NAMED = 20

interface ImportFlags extends PinFlags {
  readonly mode?: Pin['mode']
  readonly replace?: boolean
  readonly dryRun?: boolean
  readonly yes?: boolean
}

export function importCommand(context: Context): Command {
  const command = withPinFlags(
    new Command('import')
      .description(
        'Pin everything in a list. The list has one CID per line, or it comes from `pinset state export`, from the folder `backups` of a peer, or from `ipfs-cluster-service state export`. The options below apply to all pins of the list.',
      )
      .summary('Pin everything in a list, or return to an export')
      .argument('[file]', 'the list; without a file, read standard input')
      .option('--replace', 'also unpin what is not in the list, so that the pinset is as it was')
      .option('--dry-run', 'only show what would change')
      .option('-y, --yes', 'do not ask before --replace changes something'),
    'r',
  )
    .addOption(modeOption())
    .action((path: string | undefined, flags: ImportFlags) => importPins(context, path, flags))
  return example(
    command,
    'pinset state import cids.txt --replication 2',
    'pinset state import --replace --dry-run pins.ndjson',
  )
}

async function importPins(context: Context, path = '-', flags: ImportFlags): Promise<void> {
  const { replace = false, dryRun = false, yes = false, mode } = flags
  const { stdin } = context.io
  const { signal } = context
  if (path === '-' && 'isTTY' in stdin && stdin.isTTY === true)
    throw new CommandError('name the file with the list, or send the list to standard input')
  await using list = await ListFile.open(path, context, { again: replace && !dryRun })
  const client = await context.client()
  const options = {
    ...(await pinOptionsOf(flags, client, { signal })),
    ...(mode === undefined ? {} : { mode }),
  }
  const send = (how: PinListOptions): AsyncIterable<PinListProgress> =>
    client.pinMany(list.chunks(), options, { ...how, signal })
  const hint = '; `pinset status` shows which peers have the content'
  if (!replace && !dryRun) {
    const { recorded, changed, skipped } = await record(context, list, send({}))
    noteSkipped(context, skipped)
    if (recorded === 0) return context.note('the list has no pins')
    if (changed === 0) return context.note('the pinset has all pins of the list already')
    const present = recorded === changed ? '' : `, had ${countText(recorded - changed, 'pin')} already`
    return context.note(`recorded ${countText(changed, 'pin')}${present}${hint}`)
  }
  const { added, removed, changed, revision } = await compare(context, list, send({ replace, dryRun: true }), flags)
  const differences = `+${added} −${removed} ~${changed}`
  if (dryRun) return context.note(`${differences}; nothing has changed`)
  if (added + removed + changed === 0) return context.note('the pinset has all pins of the list already, and no others')
  const explained = `${countText(added, 'new pin')}, ${removed} unpinned, ${changed} changed`
  await confirm(context, `make the pinset equal to ${path}: ${differences} (${explained})`, { yes })
  const written = await record(context, list, send({ replace, unchangedSince: revision }))
  context.note(differences + hint)
  // For example, the leader has reallocated a pin.
  const left = added + removed + changed - written.changed
  if (left > 0)
    context.note(
      `left out ${countText(left, 'pin')} that ${left === 1 ? 'has' : 'have'} changed meanwhile; run the command again`,
    )
}

/** Counts what the list would change. Nothing may change if one of its lines is wrong. */
async function compare(
  context: Context,
  list: ListFile,
  reports: AsyncIterable<PinListProgress>,
  { dryRun = false }: ImportFlags,
): Promise<{ readonly added: number; readonly removed: number; readonly changed: number; readonly revision: number }> {
  const counts = { '+': 0, '-': 0, '~': 0 }
  let [revision, skipped] = [0, 0]
  for await (const report of reports) {
    const [wrong] = report.refused
    if (wrong !== undefined)
      throw new CommandError(`nothing has changed, because line ${wrong.line} is wrong: ${wrong.reason}`)
    ;({ revision, skipped } = report)
    for (const { change, cid, name } of report.changes ?? []) {
      counts[change] += 1
      const shown = { change, cid: cid.toString(), name }
      if (dryRun)
        await context.print(
          shown,
          (value) => value,
          () => visible(Object.values(shown).join(' ').trimEnd()),
        )
    }
    context.progress.show(`compared ${countText(report.recorded, 'pin')}${list.share}`)
  }
  context.progress.remove()
  noteSkipped(context, skipped)
  return { added: counts['+'], removed: counts['-'], changed: counts['~'], revision }
}

/** Shows the progress. @returns the last report. @throws {CommandError} when a line was refused. */
async function record(
  context: Context,
  list: ListFile,
  reports: AsyncIterable<PinListProgress>,
): Promise<Pick<PinListProgress, 'recorded' | 'changed' | 'skipped'>> {
  let last = { recorded: 0, changed: 0, skipped: 0 }
  let refused = 0
  const result = (): string => `recorded ${countText(last.recorded, 'pin')}`
  try {
    for await (const report of reports) {
      if (context.json) await context.write(`${visibleJson(report)}\n`)
      for (const { line, reason } of report.refused) {
        refused += 1
        if (!context.json && refused <= MOST_NAMED) context.note(`line ${line}: ${reason}`)
      }
      last = report
      context.progress.show(`${result()}${list.share}`)
    }
  } catch (error) {
    context.progress.remove()
    if (last.recorded > 0 || context.io.interrupt.aborted)
      context.note(`${result()}, then stopped; to continue, run the same command again`)
    throw error
  }
  context.progress.remove()
  if (refused === 0) return last
  const named = refused <= MOST_NAMED || context.json ? '' : `; the first ${MOST_NAMED} are above, --json shows all`
  throw new CommandError(
    `${result()}, refused ${countText(refused, 'line')}${named}; correct ${refused === 1 ? 'it' : 'them'} and run the command again`,
    { exitCode: EXIT.refused },
  )
}

function noteSkipped(context: Context, skipped: number): void {
  if (skipped > 0) context.note(`left out ${countText(skipped, 'line')} with expired pins or shards`)
}
