/** All commands with their options and help. */
import { Command } from 'commander'
import { readFileSync } from 'node:fs'

import { CommandError } from './command-error.ts'
import { addCommand } from './commands/add.ts'
import { clusterCommand } from './commands/cluster.ts'
import { completeCommand, completionCommand } from './commands/completion.ts'
import { configCommand } from './commands/config.ts'
import { duCommand } from './commands/du.ts'
import { initCommand } from './commands/init.ts'
import { invitationsCommand, inviteCommand } from './commands/invite.ts'
import { ipfsCommand } from './commands/ipfs.ts'
import { leadCommand } from './commands/lead.ts'
import { leaveCommand } from './commands/leave.ts'
import { linkCommand } from './commands/link.ts'
import { idCommand, peersCommand, versionCommand } from './commands/peers.ts'
import { pinCommand } from './commands/pin.ts'
import { publishCommand, unpublishCommand } from './commands/publish.ts'
import { catCommand, getCommand, lsCommand } from './commands/read.ts'
import { rebalanceCommand } from './commands/rebalance.ts'
import { removeCommand } from './commands/remove.ts'
import { serviceCommand } from './commands/service.ts'
import { startCommand } from './commands/start.ts'
import { stateCommand } from './commands/state.ts'
import { retryCommand, statusCommand } from './commands/status.ts'
import { usersCommand } from './commands/users.ts'
import { verifyCommand } from './commands/verify.ts'
import { diffCommand, rollbackCommand, versionsCommand } from './commands/versions.ts'
import { watchCommand } from './commands/watch.ts'
import type { Context, GlobalOptions, OnClosedOutput } from './context.ts'
import { type CommandGroups, helpLayout } from './help.ts'
import { duration, example } from './options/arguments.ts'

const { version: VERSION } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as {
  version: string
}

/** All other commands continue. So a new command is never cut short by mistake. */
const ON_CLOSED_OUTPUT: Readonly<Record<string, OnClosedOutput>> = {
  'pinset cat': 'end',
  'pinset diff': 'end',
  'pinset ls': 'end',
  'pinset pin ls': 'end',
  'pinset status': 'end',
  'pinset watch': 'end',
  'pinset invite': 'fail',
  'pinset state export': 'fail',
  'pinset users add': 'fail',
}

/** `onUsageError` gets the messages of commander about a wrong command line. */
export function createProgram(context: Context, onUsageError: (text: string) => void): Command {
  const { stdout } = context.io
  const print = (text: string): void => void stdout.write(text)
  const common = commonCommands(context)
  const rare = rareCommands(context)
  const program = new Command('pinset')
    .description('Keep your files alive on several machines.')
    .option('--data <dir>', 'data directory (env PINSET_PATH, default ~/.pinset)')
    .option('--api <url>', 'use the peer at this URL (env PINSET_API, PINSET_TOKEN)')
    .option('--json', 'print JSON, one document per line')
    .option('--timeout <duration>', 'wait only this long for the response, such as 30s', duration)
    .version(VERSION, '-V, --version', 'print the version of this program')
    .helpOption('-h, --help', 'show this help')
    .configureHelp(helpLayout(common, rare))
    .configureOutput({
      writeOut: print,
      writeErr: print,
      outputError: onUsageError,
    })
    .helpCommand(false) // `run` replaces it
    .exitOverride()
    .hook('preAction', (_program, command) => {
      const options = command.optsWithGlobals<GlobalOptions>()
      context.configure(options, ON_CLOSED_OUTPUT[wordsOf(command)] ?? 'continue')
      checkNotEmpty(command, options)
    })
    .addHelpText('afterAll', ({ command }) =>
      command.parent === null ? '' : '\n`pinset --help` shows the options of all commands, such as --data and --json.',
    )
  for (const command of [...Object.values(common), ...Object.values(rare)].flat())
    program.addCommand(inheriting(command, program))
  for (const command of [retryCommand(context, 'recover'), completeCommand(context, program)])
    program.addCommand(inheriting(command, program), { hidden: true })
  return program
}

function commonCommands(context: Context): CommandGroups {
  const remove = example(removeCommand(context), 'pinset rm photos', 'pinset rm photos@2', 'pinset rm photos --keep 3')
  return {
    'Everyday commands:': [
      addCommand(context),
      statusCommand(context),
      lsCommand(context),
      getCommand(context),
      remove.alias('remove'),
      versionsCommand(context),
      rollbackCommand(context),
      publishCommand(context),
    ],
    'Set up a cluster:': [
      initCommand(context),
      startCommand(context),
      inviteCommand(context),
      clusterCommand(context),
      usersCommand(context),
    ],
  }
}

function rareCommands(context: Context): CommandGroups {
  return {
    'files:': [
      catCommand(context),
      diffCommand(context),
      duCommand(context),
      linkCommand(context),
      pinCommand(context),
      unpublishCommand(context),
    ],
    'machines:': [
      peersCommand(context),
      invitationsCommand(context),
      idCommand(context),
      leaveCommand(context),
      versionCommand(context),
    ],
    'operation:': [
      watchCommand(context),
      verifyCommand(context),
      retryCommand(context, 'retry'),
      rebalanceCommand(context),
      stateCommand(context),
      ipfsCommand(context),
    ],
    'system:': [configCommand(context), serviceCommand(context), completionCommand(context), leadCommand(context)],
  }
}

function wordsOf(command: Command): string {
  return command.parent === null ? command.name() : `${wordsOf(command.parent)} ${command.name()}`
}

/** For example, `pinset init --data "$DIR"` must not use the current directory. */
function checkNotEmpty(command: Command, { data, api }: GlobalOptions): void {
  // These two commands take the words of another command line, which may be empty.
  const isPassing = ['complete', 'lead'].includes(command.name())
  if (data === '' || api === '' || (command.args.includes('') && !isPassing))
    throw new CommandError('an argument is empty; perhaps a variable of your shell is not set')
}

/** Commander passes settings only to commands that it creates itself, so copy them. */
function inheriting(command: Command, parent: Command): Command {
  command.copyInheritedSettings(parent).helpCommand(false)
  for (const child of command.commands) inheriting(child, command)
  return command
}
