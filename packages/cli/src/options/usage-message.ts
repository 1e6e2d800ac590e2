/** Explains a wrong command line, with the messages of commander. */
import type { Command } from 'commander'

/** Words that people know from other programs. */
const SYNONYMS: Readonly<Record<string, string>> = {
  backup: 'export',
  delete: 'rm',
  download: 'get',
  join: 'init',
  list: 'ls',
  remove: 'rm',
  restore: 'import',
  unpin: 'rm',
  upload: 'add',
}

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
  const { group, path } = groupOf(program, argv)
  const unknown = /^unknown command '(.*?)'/su.exec(message)?.[1]
  const meant =
    unknown === undefined ? undefined : (find(group, path, unknown) ?? find(program, program.name(), unknown))
  if (meant !== undefined) return `unknown command '${unknown}'; use \`${meant}\``
  if (/^unknown option '-[^-'].+'$/u.test(message)) return `${message}; if this is a name, write -- before it`
  const needsHelp =
    /^(?:unknown|missing|too many)|argument missing$/u.test(message) && !message.includes('(Did you mean')
  return needsHelp ? `${message}; see \`${path} --help\`` : message
}

/** The command that the command line names, and its words, such as `pinset pin add`. */
function groupOf(program: Command, argv: readonly string[]): { readonly group: Command; readonly path: string } {
  let group = program
  let path = program.name()
  for (const word of argv.filter((argument) => argument !== '--json')) {
    const next = group.commands.find((candidate) => candidate.name() === word)
    if (next === undefined) break
    group = next
    path += ` ${word}`
  }
  return { group, path }
}

/** Finds a command with this name or meaning in a group, or in the groups below it. */
function find(group: Command, path: string, word: string): string | undefined {
  const commands = group.createHelp().visibleCommands(group)
  const found = commands.find((command) => [word, SYNONYMS[word]].includes(command.name()))
  if (found !== undefined) return `${path} ${found.name()}`
  for (const command of commands) {
    const below = find(command, `${path} ${command.name()}`, word)
    if (below !== undefined) return below
  }
  return undefined
}
