/** Explains a wrong command line, with the messages of commander. */
import type { Command } from 'commander'

import { commandText } from '../output/format.ts'
import { isContentAddress } from './names.ts'

/** What to use instead of words that people know from other programs. */
const ADVICE = new Map([
  ['backup', '`pinset add` for files, or `pinset state export` for the state of the cluster'],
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
  ['service', '`pinset up`'],
  ['share', '`pinset link`'],
  ['stop', '`pinset down`'],
  ['undo', '`pinset undelete` for removed pins, or `pinset rollback` for an old version'],
  ['upload', '`pinset add`'],
])

/** commander guesses by spelling, so it would answer `run` with `rm`. */
const HARMFUL_GUESS =
  / \(Did you mean [^)]*\b(?:rm|gc|down|leave|recover|un\w+|all|force|keep|replace|delete|remove)\b[^)]*\)/u

/** The message of commander, without its repetition of the argument, and with what to do next. */
export function usageMessage(text: string, program: Command, argv: readonly string[]): string {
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
  const path = commandWords(program, argv)
  const unknown = /^unknown command '(.*?)'/su.exec(message)?.[1] ?? ''
  if (path === 'pinset' && ADVICE.has(unknown)) return `unknown command '${unknown}'; use ${ADVICE.get(unknown)}`
  if (path === 'pinset pin' && isContentAddress(unknown)) {
    return `to pin it, use ${commandText('pin add', undefined, unknown)}`
  }
  if (/^unknown option '-[^-'].+'$/u.test(message)) return `${message}; if this is a name, write -- before it`
  const needsHelp =
    /^(?:unknown|missing|too many)|argument missing$/u.test(message) && !message.includes('(Did you mean')
  return needsHelp ? `${message}; see \`${path} --help\`` : message
}

/** The words of the command that the command line names, such as `pinset pin add`. */
function commandWords(program: Command, argv: readonly string[]): string {
  let group = program
  let path = program.name()
  for (const word of argv.filter((argument) => argument !== '--json')) {
    const next = group.commands.find((candidate) => candidate.name() === word)
    if (next === undefined) break
    group = next
    path += ` ${word}`
  }
  return path
}
