/**
 * Checks the documentation: links between pages work, and every `pinset` command in a text exists with its options.
 * This includes the texts of the programs, which tell people what to do next: `node -C pinset-source
 * scripts/check-docs.ts`.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

import { Context } from '../packages/cli/src/context.ts'
import type { Io } from '../packages/cli/src/io.ts'
import { createProgram } from '../packages/cli/src/program.ts'

/** A newcomer must be able to read the guide. Words are counted as by `wc -w`. */
const MAX_GUIDE_WORDS = 18_000

const problems: string[] = []
const program = createProgram(new Context(process as unknown as Io), () => {})
const files = execFileSync('git', ['ls-files', '*.md', 'packages/*/src/*.ts', 'packages/*/src/*.tsx'], {
  encoding: 'utf8',
})

let guideWords = 0
for (const file of files.trim().split('\n').filter(existsSync)) {
  const text = readFileSync(file, 'utf8')
  if (file.endsWith('.md')) checkLinks(file, text)
  if (file.startsWith('docs/guide/')) guideWords += text.match(/\S+/gu)?.length ?? 0
  for (const [, test = ''] of text.matchAll(/^ *```(?:sh|console) (test\/.*)$/gmu)) {
    if (!existsSync(test)) problems.push(`${file}: there is no test ${test}`)
  }
  const code = file.endsWith('.md') ? (text.match(/^ *```.*?^ *```$|`[^`\n]*`/gmsu) ?? []).join('\n') : text
  // A command ends at a comment, a pipe, a placeholder or two spaces.
  for (const [, command = ''] of code.matchAll(
    /(?:^ *(?:\$ )?|`)pinset ([a-z-]+(?![\w:-])(?: [^ `$\\#|>…'\n]+)*)/gmu,
  )) {
    checkCommand(file, command)
  }
}
if (guideWords > MAX_GUIDE_WORDS) {
  problems.push(`docs/guide has ${guideWords} words; shorten it to ${MAX_GUIDE_WORDS} or fewer`)
}
if (problems.length > 0) {
  process.stderr.write(`${problems.join('\n')}\n`)
  process.exit(1)
}
process.stdout.write('documentation: all links and commands exist\n')

function checkLinks(file: string, text: string): void {
  const prose = text.replaceAll(/^ *```.*?^ *```$/gmsu, '').replaceAll(/`[^`]*`/gu, '')
  for (const [, link = ''] of prose.matchAll(/\]\(([^)\s]+)\)/gu)) {
    if (/^[a-z]+:/u.test(link)) continue
    const [path = '', anchor] = link.split('#')
    const target = path === '' ? file : join(dirname(file), path)
    if (!existsSync(target)) {
      problems.push(`${file}: ${link}: there is no such file`)
    } else if (anchor !== undefined && !anchorsOf(target).has(anchor)) {
      problems.push(`${file}: ${link}: there is no such heading`)
    }
  }
}

/** The anchors that GitHub makes from headings. */
function anchorsOf(file: string): ReadonlySet<string> {
  const headings = readFileSync(file, 'utf8').matchAll(/^#+ (.*)$/gmu)
  return new Set(
    Array.from(headings, ([, heading = '']) =>
      heading
        .toLowerCase()
        .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
        .trim()
        .replaceAll(/\s/gu, '-'),
    ),
  )
}

function checkCommand(file: string, text: string): void {
  let command: Pick<typeof program, 'commands' | 'options'> = program
  const options = [...program.options]
  for (const word of text.replace(/^help /u, '').split(' ')) {
    const found = command.commands.find((each) => each.name() === word || each.alias() === word)
    if (found !== undefined) {
      command = found
      options.push(...command.options)
    } else if (command.commands.length > 0 && /^[a-z]/u.test(word)) {
      return void problems.push(`${file}: pinset ${text}: there is no command "${word}"`)
    } else if (
      /^--[a-z]/u.test(word) &&
      word !== '--help' &&
      !options.some(({ long }) => long === word.replace(/=.*/u, ''))
    ) {
      return void problems.push(`${file}: pinset ${text}: there is no option ${word}`)
    }
  }
}
