/** All commands with their options and help. */
import { Argument, Command as Parser, Option } from 'commander'
import { readFileSync } from 'node:fs'

import { CommandError } from './command-error.ts'
import type { Command, Parameter, ParameterTable } from './command.ts'
import { ADD } from './commands/add.ts'
import { CLUSTER } from './commands/cluster.ts'
import { COMPLETION } from './commands/completion.ts'
import { CONFIG } from './commands/config.ts'
import { DENY } from './commands/deny.ts'
import { DU } from './commands/du.ts'
import { FOLLOW_SOURCE, UNFOLLOW } from './commands/follow.ts'
import { INIT } from './commands/init.ts'
import { INVITATIONS, INVITE } from './commands/invite.ts'
import { IPFS } from './commands/ipfs.ts'
import { LEAVE } from './commands/leave.ts'
import { LINK } from './commands/link.ts'
import { ID, PEERS, VERSION } from './commands/peers.ts'
import { PIN_GROUP } from './commands/pin.ts'
import { PUBLISH } from './commands/publish.ts'
import { CAT, GET, LS } from './commands/read.ts'
import { REBALANCE } from './commands/rebalance.ts'
import { REMOVE } from './commands/remove.ts'
import { START } from './commands/start.ts'
import { STATE } from './commands/state.ts'
import { RECOVER_PINS, STATUS } from './commands/status.ts'
import { UNDELETE } from './commands/undelete.ts'
import { UNPUBLISH } from './commands/unpublish.ts'
import { DOWN, UP } from './commands/up.ts'
import { USERS } from './commands/users.ts'
import { VERIFY } from './commands/verify.ts'
import { DIFF, RENAME, ROLLBACK, VERSIONS } from './commands/versions.ts'
import { WATCH } from './commands/watch.ts'
import type { Context, GlobalOptions } from './context.ts'
import { helpLayout } from './help.ts'
import { duration } from './options/arguments.ts'
import { withDataOption } from './output/format.ts'

const { version } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as {
  version: string
}

/** The help describes each of these commands. */
const COMMON = {
  'Machines:': { up: UP, invite: INVITE, peers: PEERS, cluster: CLUSTER, down: DOWN },
  'Content:': {
    pin: PIN_GROUP,
    add: ADD,
    status: STATUS,
    ls: LS,
    get: GET,
    rm: { ...REMOVE, alias: 'unpin' },
    versions: VERSIONS,
  },
}

/** The help only names these commands, so that it fits on a screen. */
const RARE = {
  'files:': {
    cat: CAT,
    diff: DIFF,
    rollback: ROLLBACK,
    rename: RENAME,
    undelete: UNDELETE,
    du: DU,
    follow: FOLLOW_SOURCE,
    unfollow: UNFOLLOW,
  },
  'sharing:': { link: LINK, publish: PUBLISH, unpublish: UNPUBLISH, users: USERS, deny: DENY },
  'machines:': { init: INIT, start: START, id: ID, config: CONFIG, invitations: INVITATIONS, leave: LEAVE },
  'operation:': { watch: WATCH, verify: VERIFY, recover: RECOVER_PINS, rebalance: REBALANCE, state: STATE, ipfs: IPFS },
  'shell:': { completion: COMPLETION },
}

/**
 * Returns the parser, which runs a command when it has parsed it. It throws instead of ending the process.
 *
 * @param onUsageError - gets the messages of commander about a wrong command line.
 * @param firstWord - of the command line. If it names a command, the program gets only this command, which saves time.
 */
export function createProgram(context: Context, onUsageError: (text: string) => void, firstWord?: string): Parser {
  const { stdout } = context.io
  const print = (text: string): void => void stdout.write(text)

  const program = new Parser('pinset')
    .description(
      'Pinset keeps files and IPFS content on several machines. Each machine runs a peer, and the peers agree by Raft on what stays pinned.',
    )
    .option('--data <dir>', 'data directory (env PINSET_PATH, default ~/.pinset)')
    .option('--api <url>', 'use the peer at this URL (env PINSET_API, PINSET_TOKEN)')
    .option('--json', 'print JSON, one document per line')
    .option('--timeout <duration>', 'wait only this long for the response, such as 30s', duration)
    .version(version, '-V, --version', 'print the version of this program')
    .helpOption('-h, --help', 'show this help')
    .configureHelp(helpLayout(COMMON, RARE))
    .configureOutput({ writeOut: print, writeErr: print, outputError: onUsageError })
    .helpCommand(false) // `run` replaces it
    .exitOverride()
    .addHelpText('afterAll', ({ command }) =>
      command.parent === null ? '' : '\n`pinset --help` shows the options of all commands, such as --data and --json.',
    )

  const all = Object.values({ ...COMMON, ...RARE }).flatMap((commands) => Object.entries<Command>(commands))
  // The completion needs all commands for its suggestions.
  const named = all.filter(([name, command]) => name === firstWord && command !== COMPLETION)
  addCommands(program, Object.fromEntries(named.length > 0 ? named : all), context)

  // `ipfs-cluster-ctl` has this command. It is hidden, because it looks like `versions`.
  addCommands(program, { version: { ...VERSION, isHidden: true } }, context)
  return program
}

function addCommands(parent: Parser, commands: Readonly<Record<string, Command>>, context: Context): void {
  for (const [name, command] of Object.entries(commands)) {
    const { summary = '', description, usage, examples = [], isDefault = false, isHidden = false, run } = command
    const parser = parent
      .command(name, { isDefault, hidden: isHidden })
      .summary(summary)
      .description(description)
      .helpCommand(false)
    if (command.alias !== undefined) parser.alias(command.alias)
    if (usage !== undefined) parser.usage(usage)

    for (const [syntax, parameter] of listParameters(command.arguments)) {
      parser.addArgument(withValues(new Argument(syntax, parameter.about), parameter))
    }
    for (const [syntax, parameter] of listParameters(command.options)) parser.addOption(toOption(syntax, parameter))

    const heading = `\nExample${examples.length === 1 ? '' : 's'}:`
    if (examples.length > 0) parser.addHelpText('after', [heading, ...examples].join('\n  $ '))

    addCommands(parser, command.commands ?? {}, context)
    if (run === undefined) continue

    parser.action(async (...values: unknown[]) => {
      context.options = parser.optsWithGlobals()
      context.onClosedOutput = command.onClosedOutput ?? 'continue'
      checkNotEmpty(parser, context.options)
      checkNeededFlags(parser, command.options)

      await run(context, ...(values as never[])).catch((error: unknown) => {
        if (command.isLocal !== true || !(error instanceof Error) || error instanceof DOMException) throw error
        throw Object.assign(error, { message: withDataOption(error.message, context.options.data) })
      })
    })
  }
}

function listParameters(table: ParameterTable = {}): [syntax: string, Parameter][] {
  return Object.entries(table).map(([syntax, each]) => [syntax, typeof each === 'string' ? { about: each } : each])
}

function toOption(syntax: string, parameter: Parameter): Option {
  const { about, conflicts = [], implies, isHidden = false } = parameter
  const option = new Option(syntax, about).conflicts([conflicts].flat()).hideHelp(isHidden)
  if (implies !== undefined) option.implies(implies)
  return withValues(option, parameter)
}

function withValues<Target extends Argument | Option>(
  target: Target,
  { parse, choices, default: usual }: Parameter,
): Target {
  if (choices !== undefined) target.choices(choices)
  if (parse !== undefined) target.parseArg = parse as never
  if (usual !== undefined) target.default(parse?.(usual, undefined as never) ?? usual, parse && usual)
  return target
}

function checkNeededFlags(parser: Parser, table: ParameterTable | undefined): void {
  const given = parser.opts()
  for (const [syntax, { needs }] of listParameters(table)) {
    if (needs === undefined || given[needs] !== undefined) continue

    const option = new Option(syntax)
    if (given[option.attributeName()] !== undefined) {
      throw new CommandError(`${option.long} has no effect without --${needs}; add --${needs}, or leave it out`)
    }
  }
}

/** For example, `pinset init --data "$DIR"` must not use the current directory. */
function checkNotEmpty(command: Parser, { data, api }: GlobalOptions): void {
  // This command takes the words of another command line, which may be empty.
  const isPassing = command.name() === 'completion'
  if (data === '' || api === '' || (command.args.includes('') && !isPassing)) {
    throw new CommandError('an argument is empty; perhaps a variable of your shell is not set')
  }
}
