/**
 * Runs one benchmark: `npm run bench -- NAME [OPTION …]`. The head of each file in this folder explains its options.
 */
import { readdirSync } from 'node:fs'
import process from 'node:process'

const names = readdirSync(import.meta.dirname)
  .filter((file) => file.endsWith('.ts') && file !== 'run.ts')
  .map((file) => file.slice(0, -'.ts'.length))
const [name = ''] = process.argv.splice(2, 1)
if (!names.includes(name)) {
  process.stderr.write(`usage: npm run bench -- NAME [OPTION …]\nNAME is one of: ${names.join(', ')}\n`)
  process.exit(1)
}
await import(`./${name}.ts`)
