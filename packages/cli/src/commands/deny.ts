/** `pinset deny`. */
import type { DenyRule } from '@pinset/dag'
import { messageOf, NotFoundError } from '@pinset/interface'
import { countText, type Line, readLineBatches } from '@pinset/model'

import { CommandError } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import type { Context } from '../context.ts'
import { ListFile } from '../files/list-file.ts'
import { noteKubos } from '../views/still-public.ts'

const LIST_LIMITS = { maxLines: 2_000_000, maxCharacters: 200_000_000 }
const OPTIONS = { '--file <path>': 'a list in the format of IPIP-383; - is standard input' } as const
const PARAMETERS = {
  arguments: { '[rule...]': 'CID, CID/PATH, CID/PREFIX*, /ipns/NAME or //HASH; ! before it makes an exception' },
  options: OPTIONS,
}

export const DENY: Command = {
  description: 'Block content on all peers',
  commands: {
    add: {
      summary: 'Add rules',
      description:
        'Add rules. Gateways and built-in IPFS nodes stop serving the content, and nobody can pin it. Present pins stay. A Kubo still sends its blocks.',
      ...PARAMETERS,
      examples: ['pinset deny add CID', 'pinset deny add --file badbits.deny'],
      async run(context, texts: readonly string[], flags: Flags<typeof OPTIONS>) {
        const rules = await send(context, await readRules(context, texts, flags.file), false)
        await context.print({ rules }, `recorded ${countText(rules, 'rule')}; present pins stay`)
        if (texts.some((text) => /^\/ip[fn]s\/[^/]+\/[^*]/u.test(withNamespace(text)))) {
          context.note('a path blocks only this address; to block the content everywhere, deny its CID too')
        }
        await noteKubos(context)
      },
    },
    rm: {
      description: 'Remove rules',
      ...PARAMETERS,
      examples: ['pinset deny rm CID'],
      async run(context, texts: readonly string[], flags: Flags<typeof OPTIONS>) {
        const rules = await send(context, await readRules(context, texts, flags.file), true)
        await context.print({ rules }, rules === 1 ? 'removed the rule' : 'removed the rules')
      },
    },
    ls: {
      description: 'List the rules, in the format of IPIP-383',
      examples: ['pinset deny ls > rules.deny'],
      onClosedOutput: 'end',
      async run(context) {
        for await (const each of context.client.denyRules()) await context.print(each, each.rule)
      },
    },
  },
}

async function send(context: Context, rules: readonly DenyRule[], remove: boolean): Promise<number> {
  const { batchDenyRules, splitDenyLine } = await import('../deny-rules.ts')
  let sent = 0
  let hasChanged = false
  for (const batch of batchDenyRules(rules)) {
    sent += batch.length
    try {
      await context.client.changeDenyRules({ rules: batch.map(({ line }) => splitDenyLine(line).text), remove })
      hasChanged = true
    } catch (error) {
      if (!(error instanceof NotFoundError) || (sent === rules.length && !hasChanged)) throw error
    }
    context.progress.show(`sent ${countText(sent, 'rule')}`)
  }
  context.progress.remove()
  return sent
}

/** Checks all rules first, so that a wrong line changes nothing. */
async function readRules(context: Context, texts: readonly string[], path?: string): Promise<readonly DenyRule[]> {
  if (texts.length === 0 && path === undefined) throw new CommandError('give a CID or a path, or a list with --file')
  const listed = path === undefined ? [] : await readList(context, path)

  // Loaded here, so that the other commands start without the hash functions.
  const { parseDenyRule } = await import('../deny-rules.ts')
  return [...listed, ...texts.map((text) => ({ text: withNamespace(text), line: 0 }))].map(({ text, line }) => {
    try {
      return parseDenyRule(text)
    } catch (error) {
      throw new CommandError(`${line === 0 ? '' : `${path}: line ${line}: `}${messageOf(error)}; nothing has changed`)
    }
  })
}

/** Ignores hints, and all of the header except its version. */
async function readList(context: Context, path: string): Promise<readonly Pick<Line, 'text' | 'line'>[]> {
  const toError = (problem: string): Error => new CommandError(`${path}: ${problem}; nothing has changed`)
  const lines: Line[] = []
  let characters = 0
  const options = { maxCharacters: 2 << 20, isStrict: true, toError }

  for await (const batch of readLineBatches(new ListFile(path, context).chunks(), options)) {
    for (const line of batch) {
      characters += line.text.length
      if (line.line > LIST_LIMITS.maxLines || characters > LIST_LIMITS.maxCharacters) {
        throw toError('the list is too long')
      }
      if (!line.text.startsWith('#')) lines.push(line)
    }
  }

  // A header in YAML may also begin with this line.
  if (lines[0]?.text === '---') lines.shift()

  // The second of two joined lists must not turn the first one into a header.
  const end = lines.findIndex(({ text }) => /^(?:---$|[!+]?\/(?:ip[fn]s)?\/)/u.test(text))
  const header = lines[end]?.text === '---' ? lines.splice(0, end + 1) : []
  const version = header.find(({ text }) => /^version:(?!\s*["']?1\b)/u.test(text))
  if (version !== undefined) throw toError(`line ${version.line}: Pinset reads only version 1`)
  return lines.map(({ text, line }) => ({ text: text.replace(/\s.*/su, ''), line }))
}

/** An IPNS key is a valid CID too, but below `/ipfs/` it would block nothing. */
function withNamespace(text: string): string {
  return text.replace(/^[!+]?(?=k51|k2k4|kzwf|12D3Koo)/u, '$&/ipns/').replace(/^[!+]?(?=\w)(?!https?:)/u, '$&/ipfs/')
}
