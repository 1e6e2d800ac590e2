/**
 * `pinset completion SHELL` prints a script for the shell. At each press of the Tab key, this script calls the hidden command `complete` with the
 * words before the cursor. The suggestions come from the definitions of the commands, and the names of pins and peers from the running peer.
 */
import { ALL_SETTINGS } from '@pinset/config'
import { nameOf, nameToOwner, ownerToName } from '@pinset/model'
import { Argument, Command, type Option } from 'commander'

import type { Context, GlobalOptions } from '../context.ts'
import { example } from '../options/arguments.ts'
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
  done < <(pinset complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -o default -F _pinset pinset`,
  zsh: String.raw`#compdef pinset
_pinset() {
  local line
  local -a suggestions
  while IFS= read -r line; do
    line=\${line//:/\\:}
    suggestions+=("\${line/$'\t'/:}")
  done < <(pinset complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)
  if (( \${#suggestions} )); then _describe pinset suggestions; else _files; fi
}
(( $+functions[compdef] )) || { autoload -Uz compinit && compinit -i }
compdef _pinset pinset`,
  fish: String.raw`function __pinset_complete
  set -l words (commandline -opc)
  set -l current (commandline -ct)
  set -l suggestions (pinset complete -- $words[2..-1] "$current" 2>/dev/null)
  if test (count $suggestions) -gt 0
    printf '%s\n' $suggestions
  else
    __fish_complete_path "$current"
  end
end
complete -c pinset -f -a '(__pinset_complete)'`,
}

export function completionCommand(context: Context): Command {
  const command = new Command('completion')
    .description('Print a script that lets your shell complete commands, options, and the names of pins and peers.')
    .summary('Complete commands with the Tab key')
    .addArgument(new Argument('<shell>', 'your shell').choices(Object.keys(SCRIPTS)))
    .action((shell: string) => context.write(`${SCRIPTS[shell]?.replaceAll(String.raw`\$`, '$')}\n`))
  return example(
    command,
    `echo 'source <(pinset completion bash)' >> ~/.bashrc`,
    `echo 'source <(pinset completion zsh)' >> ~/.zshrc`,
    'pinset completion fish > ~/.config/fish/completions/pinset.fish',
  )
}

/** Called by the scripts. Prints one suggestion on each line, with its description after a tab. */
export function completeCommand(context: Context, program: Command): Command {
  return new Command('complete').argument('[words...]').action(async (words: readonly string[]) => {
    for (const { value, description } of await suggestions(context, program, words.map(unquoted)))
      await context.write(`${visible(value)}\t${visible(description)}\n`)
  })
}

interface Suggestion {
  readonly value: string
  readonly description: string
}

/** Bash passes the words as they were typed. */
function unquoted(word: string): string {
  return word.replace(/^["']/u, '').replaceAll(/\\(.)/gu, '$1')
}

async function suggestions(
  context: Context,
  program: Command,
  words: readonly string[],
): Promise<readonly Suggestion[]> {
  const current = words.at(-1) ?? ''
  const { command, parents, option, position, target } = readWords(program, words.slice(0, -1))
  const possible = async (): Promise<readonly Suggestion[]> => {
    if (option !== undefined) return await valuesOf(option.argChoices, option.flags, context, { ...target, current })
    if (current.startsWith('-')) return [command, ...parents].flatMap((each) => optionsOf(each))
    if (command.commands.length > 0)
      return command
        .createHelp()
        .visibleCommands(command)
        .map((each) => ({ value: each.name(), description: each.summary() || each.description() }))
    const { registeredArguments } = command
    const last = registeredArguments.at(-1)
    const argument = registeredArguments[position] ?? (last?.variadic === true ? last : undefined)
    return argument === undefined
      ? []
      : await valuesOf(argument.argChoices, `<${argument.name()}>`, context, { ...target, current })
  }
  return (await possible()).filter(({ value }) => value.startsWith(current))
}

interface Line {
  readonly command: Command
  readonly parents: readonly Command[]
  /** The option whose value comes next. */
  readonly option: Option | undefined
  /** Of the next argument. */
  readonly position: number
  readonly target: Pick<GlobalOptions, 'data' | 'api' | 'owner'>
}

function readWords(program: Command, words: readonly string[]): Line {
  let command = program
  const parents: Command[] = []
  let option: Option | undefined
  let position = 0
  const target: Record<string, string> = {}
  for (const word of words) {
    const known = [command, ...parents].flatMap(({ options }) => options)
    const subcommand = command.commands.find((each) => each.name() === word || each.aliases().includes(word))
    if (option !== undefined) {
      target[option.attributeName()] = word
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
  const { data, api, owner } = target
  return {
    command,
    parents,
    option,
    position,
    target: { ...(data && { data }), ...(api && { api }), ...(owner && { owner: nameToOwner(owner) }) },
  }
}

function optionsOf(command: Command): readonly Suggestion[] {
  return command
    .createHelp()
    .visibleOptions(command)
    .map(({ long, short, description }) => ({ value: long ?? short ?? '', description }))
}

/** @param placeholder - ends with the name of the value in brackets, such as `<peer>`. */
async function valuesOf(
  choices: readonly string[] | undefined,
  placeholder: string,
  context: Context,
  { current, owner, ...target }: Line['target'] & { readonly current: string },
): Promise<readonly Suggestion[]> {
  if (choices !== undefined) return choices.map((value) => ({ value, description: '' }))
  if (placeholder.endsWith('<setting>'))
    return ALL_SETTINGS.map(({ name, about }) => ({ value: name, description: about }))
  const isPeer = /<peers?>$/u.test(placeholder)
  if (!isPeer && !/<(?:pins?|old|owner|domain)\b[^>]*>$/u.test(placeholder)) return []
  const found = new Map<string, string>()
  try {
    const signal = AbortSignal.timeout(MAX_WAIT_MS)
    const client = context.connect(Object.keys(target).length === 0 ? undefined : target)
    if (isPeer) {
      const { members } = await client.cluster({ signal })
      return members.map((member) => ({ value: nameOf(member), description: member.peerId }))
    }
    if (placeholder.endsWith('<domain>')) {
      const domains: Suggestion[] = []
      for await (const { domain, name } of client.domains({ signal }))
        domains.push({ value: domain, description: name })
      return domains
    }
    const name = /^(.+)@\d*$/su.exec(current)?.[1]
    if (name !== undefined)
      for await (const request of client.requests({ name, owner, signal, limit: MAX_PINS }))
        found.set(versionText(request), dateText(request.createdMs))
    for await (const request of client.requests({ owner, signal, limit: MAX_PINS }))
      if (placeholder.endsWith('<owner>')) found.set(ownerToName(request.owner), '')
      else if (request.name !== '' && !found.has(request.name)) found.set(request.name, request.cid.toString())
  } catch {
    // No peer runs, or it is slow. Suggest what has arrived.
  }
  return [...found].map(([value, description]) => ({ value, description }))
}
