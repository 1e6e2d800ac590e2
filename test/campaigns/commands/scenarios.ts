/**
 * Runs the golden scenarios, or writes their new output into the files.
 *
 * Read what `--rewrite` has changed before you commit it.
 */
import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const usage = `scenarios [--rewrite] [NAME …]

  NAME        run the scenarios with NAME in their path (default: all)
  --rewrite   write the present output into the files; read the difference before you commit it
  --help      show this help

Exit code: 0 when every output equals its file, 1 when one differs, 2 when the arguments are wrong.
`

const root = fileURLToPath(new URL('../../..', import.meta.url))

function fail(reason: string): never {
  process.stderr.write(`scenarios: ${reason}\n`)
  process.exit(2)
}

function parse() {
  try {
    return parseArgs({
      options: { rewrite: { type: 'boolean', default: false }, help: { type: 'boolean', default: false } },
      allowPositionals: true,
    })
  } catch (error) {
    const [reason = ''] = (error instanceof Error ? error.message : String(error)).split(/\.? To |\n/)
    return fail(`${reason}; see --help`)
  }
}

/** The names of the tests for the selected scenarios. */
function titles(asked: readonly string[]): readonly string[] {
  const paths = readdirSync(new URL('../../simulation/scenarios', import.meta.url), {
    recursive: true,
    encoding: 'utf8',
  })
    .filter((path) => path.endsWith('.txt'))
    .map((path) => path.replaceAll('\\', '/').slice(0, -'.txt'.length))
  const found = asked.flatMap((name) => {
    const part = name.replace(/^(\.\/)?test\/simulation\/scenarios\//, '').replace(/\.txt$/, '')
    const matching = paths.filter((path) => path.includes(part))
    return matching.length > 0
      ? matching
      : fail(`no scenario has "${name}" in its name; see test/simulation/scenarios/README.md`)
  })
  return found.map((path) => path.slice(path.lastIndexOf('/') + 1))
}

const { values, positionals } = parse()
if (values.help) {
  process.stdout.write(usage)
  process.exit(0)
}
const chosen = titles(positionals)
const { status, signal } = spawnSync(
  process.execPath,
  [
    fileURLToPath(new URL('../../../node_modules/vitest/vitest.mjs', import.meta.url)),
    'run',
    '--project',
    'scenarios',
    ...(chosen.length === 0 ? [] : ['-t', chosen.join('|')]),
  ],
  {
    cwd: root,
    stdio: 'inherit',
    env: { ...process.env, ...(values.rewrite ? { PINSET_SCENARIOS: 'rewrite' } : {}) },
  },
)
process.exit(status ?? (signal === 'SIGINT' ? 130 : 1))
