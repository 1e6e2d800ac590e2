/**
 * Runs one benchmark: `npm run bench -- NAME [OPTION …]`. The head of each file in this folder explains its options.
 */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'

import { exitWithUsage } from '../scripts/usage.ts'

const names = readdirSync(import.meta.dirname)
  .filter((file) => file.endsWith('.ts') && file !== 'run.ts')
  .map((file) => file.slice(0, -'.ts'.length))
const [name = ''] = process.argv.splice(2, 1)
if (!names.includes(name)) {
  process.stderr.write(`usage: npm run bench -- NAME [--help | OPTION …]\nNAME is one of: ${names.join(', ')}\n`)
  process.stderr.write('docs/PERFORMANCE.md says what each one measures.\n')
  process.exit(2)
}

await import(`./${name}.ts`).catch((error: unknown) => exitWithUsage(join(import.meta.dirname, `${name}.ts`), error))
