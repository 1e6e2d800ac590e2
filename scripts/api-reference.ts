/**
 * Writes the tables of endpoints and options into docs/API.md: `node scripts/api-reference.ts`. With `--check`, it only
 * compares.
 */
import { type RouteDefinition, type Options, parameterSchema, PIN_OPTIONS, SECTIONS } from '@pinset/endpoints'

import { updateWrittenPart } from './written-part.ts'

const ofPins = new Set<unknown>(Object.values(PIN_OPTIONS))

/** Clients of IPFS Cluster send such options, and nobody else should. */
function isForOldClients(description = ''): boolean {
  return /^(?:For clients of IPFS Cluster|Refused)/u.test(description)
}

function endpointRow({ method, path, scope, summary, query, idempotencyKey }: RouteDefinition): string {
  const own = Object.entries(query)
    .filter(([, option]) => !ofPins.has(option) && !isForOldClients(parameterSchema(option).description))
    .map(([name]) => name)
  const takesPinOptions = Object.values(query).some((option) => ofPins.has(option))
  const options = [...(takesPinOptions ? ['[pin options](#pin-options)'] : []), ...own.map((name) => `\`${name}\``)]
  if (idempotencyKey !== undefined) options.push('and the header `Idempotency-Key`')
  return `| \`${method} ${path}\` | ${scope} | ${summary} | ${options.join(' ')} |`
}

function optionTable(title: string, queries: readonly Options[]): string {
  const rows = new Set<string>()
  for (const query of queries) {
    for (const [name, option] of Object.entries(query)) {
      const {
        description,
        enum: words,
        examples = [],
      } = parameterSchema(option) as {
        readonly description?: string
        readonly enum?: readonly string[]
        readonly examples?: readonly string[]
      }
      const values = (words ?? examples).map((value) => `\`${value}\``).join(', ')
      if (description !== undefined && !isForOldClients(description)) {
        rows.add(`| \`${name}\` | ${description} | ${values} |`)
      }
    }
  }
  return [`### ${title}\n`, '| option | | values |', '|---|---|---|', ...rows, ''].join('\n')
}

function reference(): string {
  const sections = Object.entries(SECTIONS).map(([title, endpoints]) =>
    [
      `### ${title}\n`,
      '| endpoint | scope | | options |',
      '|---|---|---|---|',
      ...Object.values<RouteDefinition>(endpoints).map(endpointRow),
      '',
    ].join('\n'),
  )
  const all = Object.values(SECTIONS).flatMap((endpoints) => Object.values<RouteDefinition>(endpoints))
  const others = all.map(({ query }) =>
    Object.fromEntries(Object.entries(query).filter(([, option]) => !ofPins.has(option))),
  )
  return [...sections, optionTable('Pin options', [PIN_OPTIONS]), optionTable('Other options', others)].join('\n')
}

updateWrittenPart('docs/API.md', 'scripts/api-reference.ts', reference())
