/** Explains a wrong command line, with the messages of commander. */
import type { Environment } from '@pinset/config'
import type { Command } from 'commander'

import { isInContainer } from '../connection/container.ts'
import { commandText } from '../output/format.ts'
import { isContentAddress } from './names.ts'

/** What to use instead of words that people know from other programs. */
const ADVICE = new Map([
  ['backup', '`pinset add` for files, or `pinset state export` for the state of the cluster'],
  ['daemon', '`pinset up`, or `pinset start` to run the peer in this terminal'],
  ['download', '`pinset get`'],
  ['export', '`pinset state export`'],
  ['import', '`pinset state import`'],
  ['join', '`pinset up INVITATION`'],
  ['list', '`pinset ls`'],
  ['logs', 'the command that `pinset up` prints after "Log:"'],
  ['restart', '`pinset down`, and then `pinset up`'],
  [
    'restore',
    '`pinset get` for files, `pinset undelete` for removed pins, or `pinset cluster restore` for a backup of the cluster',
  ],
  ['retry', '`pinset recover`'],
  ['service', '`pinset up`'],
  ['share', '`pinset link`'],
  ['stop', '`pinset down`'],
  ['undo', '`pinset undelete` for removed pins, or `pinset rollback` for an old version'],
  ['upload', '`pinset add`'],
])

const CONTAINER_ADVICE = new Map([
  ...ADVICE,
  ['daemon', '`pinset start` as the command of the container'],
  ['join', 'the variable PINSET_JOIN of a new container'],
  ['logs', 'your container runtime, such as `docker logs`'],
  ['restart', 'your container runtime, such as `docker restart`'],
  ['service', 'the restart policy of the container'],
  ['stop', 'your container runtime, such as `docker stop`'],
])

/** commander guesses by spelling, so it would answer `run` with `rm`. */
const HARMFUL_GUESS =
  / \(Did you mean [^)]*\b(?:rm|gc|down|leave|recover|un\w+|all|force|keep|replace|delete|remove)\b[^)]*\)/u

/** The message of commander, without its repetition of the argument, and with what to do next. */
export function usageMessage(text: string, program: Command, argv: readonly string[], env: Environment): string {
  const message = text
    .trim()
    .replace(/^error: /u, '')
    .replace(
      /^command-argument value ('.*?') is invalid for argument '.*?'\. Allowed choices are /su,
      '$1 is not one of ',
    )
    .replace(/^command-argument value '.*?' is invalid for argument '.*?'\. /su, '')
    .replace(/^option '.*?' argument '.*?' is invalid\. (?=option )/su, '')
    .replace(/^option '.*?(--[\w-]+) <[^']*>' argument '(.*?)' is invalid\. /su, '$1 $2 is invalid: ')
    .replace('Allowed choices are ', 'it takes ')
    .replace(/\.$/u, '')
    .replaceAll(/\s*\n\s*/gu, ' ')
    .replace(HARMFUL_GUESS, '')

  const { path } = findCommand(program, argv)
  const unknown = /^unknown command '(.*?)'/su.exec(message)?.[1] ?? ''
  const advice = (isInContainer(env) ? CONTAINER_ADVICE : ADVICE).get(unknown)
  if (path === 'pinset' && advice !== undefined) return `unknown command '${unknown}'; use ${advice}`
  if (path === 'pinset pin' && isContentAddress(unknown)) {
    return `to pin it, use ${commandText('pin add', undefined, unknown)}`
  }
  if (/^unknown option '-[^-'].+'$/u.test(message)) return `${message}; if this is a name, write -- before it`

  const needsHelp =
    /^(?:unknown|missing|too many)|argument missing$/u.test(message) && !message.includes('(Did you mean')
  return needsHelp ? `${message}; see \`${path} --help\`` : message
}

/** Drops `--help` after an unknown command. Otherwise commander prints the help of its group, and succeeds. */
export function withoutMisleadingHelp(program: Command, argv: readonly string[]): readonly string[] {
  const { command, nextWord } = findCommand(program, argv)
  const isUnknown = command.commands.length > 0 && nextWord !== undefined && !nextWord.startsWith('-')
  return isUnknown ? argv.filter((word) => word !== '--help' && word !== '-h') : argv
}

/** Returns the command that the line begins with, its path such as `pinset pin add`, and the word after it. */
function findCommand(program: Command, argv: readonly string[]): { command: Command; path: string; nextWord?: string } {
  let command = program
  let path = program.name()

  for (const word of argv.filter((argument) => argument !== '--json')) {
    const next = command.commands.find((candidate) => candidate.name() === word || candidate.alias() === word)
    if (next === undefined) return { command, path, nextWord: word }

    command = next
    path += ` ${word}`
  }
  return { command, path }
}
