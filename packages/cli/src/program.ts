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
import { idCommand, peersCommand } from './commands/peers.ts'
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
import { versionCommand } from './commands/version.ts'
import { diffCommand, rollbackCommand, versionsCommand } from './commands/versions.ts'
import { watchCommand } from './commands/watch.ts'
import type { Context, GlobalOptions } from './context.ts'
import { duration, example } from './options/arguments.ts'

const { version: VERSION } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as {
  version: string
}

/** `onUsageError` gets the messages of commander about a wrong command line. */
export function createProgram(context: Context, onUsageError: (text: string) => void): Command {
  const { stdout } = context.io
  const print = (text: string): void => void stdout.write(text)
  const program = new Command('pinset')
    .description('Keep your files alive on several machines.')
    .version(VERSION, '-V, --version', 'print the version of this program')
    .option('--data <dir>', 'data directory of the peer (env PINSET_PATH, default ~/.pinset)')
    .option(
      '--api <url>',
      'use the peer with this HTTP API, instead of --data (env PINSET_API, with the token in PINSET_TOKEN)',
    )
    .option('--json', 'print JSON, one document per line')
    .option('--timeout <duration>', 'stop waiting for the answer after this time, such as 30s', duration)
    .configureHelp({ minWidthToWrap: 20, subcommandTerm: (command) => command.name() })
    .configureOutput({
      writeOut: print,
      writeErr: print,
      outputError: onUsageError,
    })
    .helpCommand(false) // `run` replaces it
    .exitOverride()
    .hook('preAction', (_program, command) => {
      const options = command.optsWithGlobals<GlobalOptions>()
      context.configure(options)
      checkNotEmpty(command, options)
    })
    .addHelpText('afterAll', ({ command }) =>
      command.parent === null ? '' : '\n`pinset --help` shows the options of all commands, such as --data and --json.',
    )
    .addHelpText(
      'after',
      '\nExamples:\n  $ pinset add photos\n  $ pinset status\n  $ pinset get photos\n\n`pinset COMMAND --help` explains a command.\n\nExit codes: 0 done, 1 wrong request, 2 refused by the peer, 62 timed out\n(a change may have taken effect), 130 interrupted.',
    )
  const groups: Readonly<Record<string, readonly Command[]>> = {
    'To begin:': [initCommand(context), startCommand(context), inviteCommand(context)],
    'Files and folders:': [
      addCommand(context),
      statusCommand(context),
      getCommand(context),
      lsCommand(context),
      catCommand(context),
      linkCommand(context),
      publishCommand(context),
      unpublishCommand(context),
      duCommand(context),
      example(removeCommand(context), 'pinset rm photos', 'pinset rm photos@2', 'pinset rm photos --keep 3').alias(
        'remove',
      ),
      pinCommand(context),
    ],
    'Versions:': [versionsCommand(context), diffCommand(context), rollbackCommand(context)],
    'Machines:': [
      clusterCommand(context),
      peersCommand(context),
      invitationsCommand(context),
      idCommand(context),
      leaveCommand(context),
      leadCommand(context),
    ],
    'Care:': [
      watchCommand(context),
      verifyCommand(context),
      retryCommand(context, 'retry'),
      rebalanceCommand(context),
      stateCommand(context),
      ipfsCommand(context),
    ],
    'Settings:': [
      configCommand(context),
      serviceCommand(context),
      usersCommand(context),
      completionCommand(context),
      versionCommand(context),
    ],
  }
  for (const [heading, commands] of Object.entries(groups)) {
    program.commandsGroup(heading)
    for (const command of commands) program.addCommand(inheriting(command, program))
  }
  for (const command of [retryCommand(context, 'recover'), completeCommand(context, program)])
    program.addCommand(inheriting(command, program), { hidden: true })
  return program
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
  command.copyInheritedSettings(parent)
  for (const child of command.commands) inheriting(child, command)
  return command
}
