/** Documentation that a script writes into a page, between two comments. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import process from 'node:process'

const END = '<!-- End of the written part -->\n'

/** Replaces the written part of a page. See `updateWrittenFile`. */
export function updateWrittenPart(page: string, script: string, text: string): void {
  const begin = `<!-- Written by ${script} -->\n`
  const [head = '', rest = ''] = readFileSync(new URL(`../${page}`, import.meta.url), 'utf8').split(begin)
  updateWrittenFile(page, `${head}${begin}\n${text}\n${END}${rest.split(END)[1] ?? ''}`)
}

/** Replaces a file. With `--check`, only compares, and ends the process with an error if the file is old. */
export function updateWrittenFile(path: string, text: string): void {
  const file = new URL(`../${path}`, import.meta.url)
  if (existsSync(file) && readFileSync(file, 'utf8') === text) return
  if (process.argv.includes('--check')) {
    process.stderr.write(`${path} is out of date; run \`npm run fix\`\n`)
    process.exit(1)
  }
  writeFileSync(file, text)
}
