/**
 * Writes the tables of settings into docs/guide/configuration.md: `node scripts/settings-reference.ts`. With `--check`,
 * it only compares.
 */
import { ALL_SETTINGS, type NamedSetting, OTHER_VARIABLES, valueToText } from '@pinset/config'

import { updateWrittenPart } from './written-part.ts'

const TITLES: Readonly<Record<string, string>> = {
  cluster: 'Between the peers',
  api: 'HTTP APIs and web page',
  ipfs: 'IPFS node',
  scrub: 'Scrub',
  log: 'Raft log',
  backups: 'Backups',
}

function row(setting: NamedSetting): string {
  const { name, variable, about, values, example, defaultIs, default: value } = setting
  const usual = defaultIs ?? (value === undefined ? 'not set' : `\`${valueToText(value)}\``)
  const accepted = values.includes(example) ? values : `${values}, such as \`${example}\``
  return `| \`${name}\`<br>\`${variable}\` | ${about} | ${accepted} | ${usual} |`
}

const groups = Map.groupBy(ALL_SETTINGS, ({ path }) => (path.length === 1 ? '' : (path[0] ?? '')))
const tables = [...groups].map(([group, settings]) =>
  [
    `### ${TITLES[group] ?? 'Peer'}\n`,
    '| setting | | values | default |',
    '|---|---|---|---|',
    ...settings.map(row),
    '',
  ].join('\n'),
)
const others = [
  '### Other environment variables\n',
  'Commands read these variables, too. They are not settings of a peer.\n',
  '| variable | |',
  '|---|---|',
  ...Object.entries(OTHER_VARIABLES).map(([name, about]) => `| \`${name}\` | ${about} |`),
  '',
]
updateWrittenPart(
  'docs/guide/configuration.md',
  'scripts/settings-reference.ts',
  [...tables, others.join('\n')].join('\n'),
)
