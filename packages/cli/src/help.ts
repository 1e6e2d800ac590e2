/** The layout of `--help`. What people need every day comes first. */
import { type Command, Help, type HelpConfiguration, Option } from 'commander'

/** The names of commands by the heading of their group. */
type CommandGroups = Readonly<Record<string, Readonly<Record<string, unknown>>>>

/** A command with more options than this shows them in groups. */
const MAX_UNGROUPED_OPTIONS = 6

/** The groups after "Options:", in their order. An option has the same group in every command. */
const OPTION_GROUPS: Readonly<Record<string, string>> = {
  'Less common options:':
    '--replication-min --replication-max --allocations --metadata --mode --owner --new-source --allow-empty --dereference-symlinks --wrap-with-directory --format --no-pin --successor',
  'Options for scripts:':
    '--quiet --quieter --if-newest --if-modified-index --no-status --no-wait --wait-limit --wait-timeout --peers --secret',
  'Options that change the blocks, and so the CIDs:':
    '--no-preserve --profile --cid-version --raw-leaves --chunker --trickle --hash',
}

const ENDING = `Examples:
  $ pinset up
  $ pinset add photos
  $ pinset add --help            # each command has its own help

Exit codes: 0 done, 1 wrong request, 2 refused by the peer, 62 timed out
(a change may have taken effect), 130 interrupted.
`

/**
 * The help of `pinset` describes each command of `common`. It only names those of `rare`, so that it fits on a screen.
 */
export function helpLayout(common: CommandGroups, rare: CommandGroups): HelpConfiguration {
  return {
    minWidthToWrap: 20,
    subcommandTerm: (command) => command.name(),
    // Abbreviations such as `--rmin` exist for scripts that were written for ipfs-cluster-ctl.
    optionTerm: (option) => option.flags.replace(/^--\w+, /u, ''),
    formatHelp(command, help) {
      if (command.parent === null) return programHelp(command, help, common, rare)
      return Help.prototype.formatHelp.call(help, command, help)
    },
    groupItems(all, visible, headingOf) {
      const hasGroups = all.length > MAX_UNGROUPED_OPTIONS
      const groups = new Map<string, typeof visible>(
        ['Options:', ...Object.keys(OPTION_GROUPS)].map((name) => [name, []]),
      )

      for (const item of visible) {
        const heading = (hasGroups && item instanceof Option && groupOf(item)) || headingOf(item)
        groups.set(heading, [...(groups.get(heading) ?? []), item])
      }
      return groups
    },
  }
}

function groupOf({ long = '' }: Option): string | undefined {
  return Object.entries(OPTION_GROUPS).find(([, flags]) => flags.split(' ').includes(long))?.[0]
}

function programHelp(program: Command, help: Help, common: CommandGroups, rare: CommandGroups): string {
  const section = (heading: string, rows: readonly (readonly [term: string, text: string])[]): string => {
    const width = Math.max(11, ...rows.map(([term]) => term.length))
    return `${heading}\n${rows.map(([term, text]) => `${help.formatItem(term, width, text, help)}\n`).join('')}`
  }

  const summaries = program.commands.map((command) => [command.name(), help.subcommandDescription(command)] as const)
  const groups = Object.entries(common).map(([heading, group]) =>
    section(
      heading,
      summaries.filter(([name]) => name in group),
    ),
  )
  const topics = Object.entries(rare).map(([topic, group]) => [topic, Object.keys(group).join(', ')] as const)
  const options = program.options.map(({ flags, description }) => [flags, description] as const)

  const sections = [...groups, section('More commands:', topics), section('Options of all commands:', options)]
  const about = help.boxWrap(program.description(), Math.min(80, help.helpWidth ?? 80))
  return [`${about}\n`, `Usage: ${help.commandUsage(program)}\n`, ...sections, ENDING].join('\n')
}
