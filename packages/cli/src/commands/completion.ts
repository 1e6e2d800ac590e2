/**
 * `pinset completion SHELL` prints a script for the shell. At each press of the Tab key, this script repeats the
 * command with the words before the cursor. The suggestions come from the definitions of the commands, and the names of
 * pins and peers from the running peer.
 */
import type { PinsetClient } from '@pinset/client'
import { UNNAMED } from '@pinset/interface'
import { nameOf, nameToOwner, ownerToName } from '@pinset/model'
import type { Command as Parser, Option } from 'commander'

import type { Command } from '../command.ts'
import type { Context, GlobalOptions } from '../context.ts'
import { dateText, versionText, visible } from '../output/format.ts'

/** A person waits for the suggestions. A peer usually responds within 50 ms, but the machine may be busy. */
const MAX_WAIT_MS = 1000
const MAX_PINS = 10_000

/** Without a suggestion, the shells complete the names of files. */
const SCRIPTS: Readonly<Record<string, string>> = {
  bash: String.raw`_pinset() {
  local value description
  COMPREPLY=()
  while IFS=$'\t' read -r value description; do
    # After a quote, the word needs no other quotes.
    [[ \${COMP_WORDS[COMP_CWORD]} == [\"\']* ]] || value=$(printf %q "$value")
    COMPREPLY+=("$value")
  done < <(pinset completion bash -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -o default -F _pinset pinset`,
  zsh: String.raw`#compdef pinset
_pinset() {
  local line
  local -a suggestions
  while IFS= read -r line; do
    line=\${line//:/\\:}
    suggestions+=("\${line/$'\t'/:}")
  done < <(pinset completion zsh -- "\${(@)words[2,CURRENT]}" 2>/dev/null)
  if (( \${#suggestions} )); then _describe pinset suggestions; else _files; fi
}
(( $+functions[compdef] )) || { autoload -Uz compinit && compinit -i }
compdef _pinset pinset`,
  fish: String.raw`function __pinset_complete
  set -l words (commandline -opc)
  set -l current (commandline -ct)
  set -l suggestions (pinset completion fish -- $words[2..-1] "$current" 2>/dev/null)
  if test (count $suggestions) -gt 0
    printf '%s\n' $suggestions
  else
    __fish_complete_path "$current"
  end
end
complete -c pinset -f -a '(__pinset_complete)'`,
}

export const COMPLETION: Command = {
  summary: 'Complete commands with the Tab key',
  description: 'Print a script that lets your shell complete commands, options, and the names of pins and peers.',
  arguments: {
    '<shell>': { about: 'your shell', choices: Object.keys(SCRIPTS) },
    '[words...]': 'for the script: the words to complete',
  },
  examples: [
    "echo 'source <(pinset completion bash)' >> ~/.bashrc",
    "echo 'source <(pinset completion zsh)' >> ~/.zshrc",
    'pinset completion fish > ~/.config/fish/completions/pinset.fish',
  ],
  async run(context, shell: string, typed: readonly string[], _flags, parser: Parser) {
    if (typed.length > 0) await printSuggestions(context, parser.parent ?? parser, typed)
    else await context.write(`${SCRIPTS[shell]?.replaceAll(String.raw`\$`, '$')}\n`)
  },
}

/** Prints one suggestion for the last word on each line, with its description after a tab. */
async function printSuggestions(context: Context, program: Parser, typed: readonly string[]): Promise<void> {
  const words = typed.map(unquoted)
  const current = words.pop() ?? ''

  for (const { value, description } of await suggestions(context, readWords(program, words), current)) {
    if (value.startsWith(current)) await context.write(`${visible(value)}\t${visible(description)}\n`)
  }
}

interface Suggestion {
  readonly value: string
  readonly description: string
}

/** Bash passes the words as they were typed. */
function unquoted(word: string): string {
  return word.replace(/^["']/u, '').replaceAll(/\\(.)/gu, '$1')
}

/** All that may come after these words. The caller picks those that begin with the `current` word. */
async function suggestions(context: Context, line: CommandLine, current: string): Promise<readonly Suggestion[]> {
  const { command, parents, option, position, target } = line
  if (option !== undefined) return await valuesOf(option.argChoices, option.flags, context, { ...target, current })

  const help = command.createHelp()
  if (current.startsWith('-')) {
    const options = [command, ...parents].flatMap((each) => help.visibleOptions(each))
    return options.map(({ long, short, description }) => ({ value: long ?? short ?? '', description }))
  }
  if (command.commands.length > 0) {
    return help
      .visibleCommands(command)
      .map((each) => ({ value: each.name(), description: help.subcommandDescription(each) }))
  }

  const last = command.registeredArguments.at(-1)
  const argument = command.registeredArguments[position] ?? (last?.variadic === true ? last : undefined)
  return argument ? await valuesOf(argument.argChoices, `<${argument.name()}>`, context, { ...target, current }) : []
}

interface CommandLine {
  readonly command: Parser
  readonly parents: readonly Parser[]
  /** The option whose value comes next. */
  readonly option: Option | undefined
  /** Of the next argument. */
  readonly position: number
  readonly target: Pick<GlobalOptions, 'data' | 'api' | 'owner'>
}

function readWords(program: Parser, words: readonly string[]): CommandLine {
  let command = program
  const parents: Parser[] = []
  let option: Option | undefined
  let position = 0
  const values: Record<string, string> = {}

  for (const word of words) {
    const known = [command, ...parents].flatMap(({ options }) => options)
    const subcommand = command.commands.find((each) => each.name() === word || each.alias() === word)
    if (option !== undefined) {
      values[option.attributeName()] = word
      option = undefined
    } else if (word.startsWith('-')) {
      option = known.find((each) => (each.long === word || each.short === word) && each.required)
    } else if (subcommand === undefined) {
      position += 1
    } else {
      parents.push(command)
      command = subcommand
    }
  }

  const { data, api, owner } = values
  const target = { ...(data && { data }), ...(api && { api }), ...(owner && { owner: nameToOwner(owner) }) }
  return { command, parents, option, position, target }
}

/** @param placeholder - ends with the name of the value in brackets, such as `<peer>`. */
async function valuesOf(
  choices: readonly string[] | undefined,
  placeholder: string,
  context: Context,
  { current, owner, ...target }: CommandLine['target'] & { readonly current: string },
): Promise<readonly Suggestion[]> {
  if (choices !== undefined) return choices.map((value) => ({ value, description: '' }))
  if (placeholder.endsWith('<setting>')) {
    return (await import('@pinset/config')).ALL_SETTINGS.map(({ name, about }) => ({ value: name, description: about }))
  }

  const [, list] = LISTS.find(([pattern]) => pattern.test(placeholder)) ?? []
  if (list === undefined) return []

  const found = new Map<string, Suggestion>()
  try {
    const client = context.connect(Object.keys(target).length === 0 ? undefined : target)
    for await (const each of list(client, { current, owner, signal: AbortSignal.timeout(MAX_WAIT_MS) })) {
      if (!found.has(each.value)) found.set(each.value, each)
    }
  } catch {
    // No peer runs, or it is slow. Suggest what has arrived.
  }
  return [...found.values()]
}

interface Search {
  /** The word at the cursor. */
  readonly current: string
  readonly owner: string | undefined
  readonly signal: AbortSignal
}

/** The values that come from the peer, by their placeholder. A list may repeat a value. */
const LISTS = [
  [/<peers?>$/u, listPeers],
  [/<domain>$/u, listDomains],
  [/<site>$/u, listSites],
  [/<owner>$/u, listOwners],
  [/<(?:pins?|old)\b[^>]*>$/u, listPins],
] as const

async function* listPeers(client: PinsetClient, { signal }: Search): AsyncGenerator<Suggestion> {
  const { members } = await client.cluster({ signal })
  for (const member of members) yield { value: nameOf(member), description: member.peerId }
}

async function* listDomains(client: PinsetClient, { signal }: Search): AsyncGenerator<Suggestion> {
  for await (const { domain, name } of client.domains({ signal })) yield { value: domain, description: name }
}

async function* listSites(client: PinsetClient, { signal }: Search): AsyncGenerator<Suggestion> {
  for await (const { domain, name } of client.domains({ signal })) yield { value: name, description: domain }
}

async function* listOwners(client: PinsetClient, { signal }: Search): AsyncGenerator<Suggestion> {
  for await (const { owner } of client.requests({ signal, limit: MAX_PINS })) {
    yield { value: ownerToName(owner), description: '' }
  }
}

/** Yields the names. After `NAME@`, the versions of this name come first. */
async function* listPins(client: PinsetClient, { current, owner, signal }: Search): AsyncGenerator<Suggestion> {
  const name = /^(.+)@\d*$/su.exec(current)?.[1]
  if (name !== undefined) {
    for await (const request of client.requests({ name, owner, signal, limit: MAX_PINS })) {
      yield { value: versionText(request), description: dateText(request.createdMs) }
    }
  }

  for await (const request of client.requests({ owner, signal, limit: MAX_PINS })) {
    if (request.name !== UNNAMED) yield { value: request.name, description: request.cid.toString() }
  }
}
