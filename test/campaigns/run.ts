/** Runs one campaign: `npm run campaign -- NAME [OPTION …]`. Each one has a file in the folder `commands`. */
import { spawn } from 'node:child_process'
import { join } from 'node:path'

const SOURCES = ['-C', 'pinset-source']
const BUILT_PACKAGES: string[] = []

/** The options of Node.js for each campaign. */
const CAMPAIGNS = new Map([
  ['simulate', SOURCES],
  ['scenarios', SOURCES],
  ['model', SOURCES],
  ['mutants', SOURCES],
  ['processes', BUILT_PACKAGES],
  ['content', BUILT_PACKAGES],
  ['power', BUILT_PACKAGES],
  ['conformance', BUILT_PACKAGES],
  ['damaged-requests', [...SOURCES, '--expose-gc']],
])

const [name = '', ...args] = process.argv.slice(2)
const nodeOptions = CAMPAIGNS.get(name)
if (nodeOptions === undefined) {
  const names = [...CAMPAIGNS.keys()].join(', ')
  process.stderr.write(`usage: npm run campaign -- NAME [--help | OPTION …]\nNAME is one of: ${names}\n`)
  process.stderr.write('test/README.md says what each one does.\n')
  process.exit(2)
}

const file = join(import.meta.dirname, 'commands', `${name}.ts`)
const child = spawn(process.execPath, [...nodeOptions, file, ...args], { stdio: 'inherit' })
child.on('exit', (code, signal) => process.exit(code ?? (signal === 'SIGINT' ? 130 : 1)))

// The campaign decides when to end. Ctrl-C in a terminal reaches it directly.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(signal, () => {
    if (signal !== 'SIGINT' || !process.stdin.isTTY) child.kill(signal)
  })
}
