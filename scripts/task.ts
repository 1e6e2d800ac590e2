/** Runs a task that writes files or publishes them: `npm run task -- NAME [OPTION …]`. CONTRIBUTING.md lists them. */
import { normalize } from 'node:path'

import { runCommands } from './shell.ts'

const PUBLISHED_PACKAGES = [
  'pinset',
  '@pinset/client',
  '@pinset/consensus',
  '@pinset/resources',
  '@pinset/endpoints',
  '@pinset/interface',
  '@pinset/libp2p',
  '@pinset/model',
  '@pinset/protocol',
  '@pinset/raft',
  '@pinset/replica',
  '@pinset/storage',
  '@pinset/transport',
]

const [name = '', ...args] = process.argv.slice(2)
const options = args.map((arg) => JSON.stringify(arg)).join(' ')

const GENERATE = 'node scripts/generate-protobuf.ts'

const TASKS = new Map([
  ['generate', [GENERATE]],
  ['build', [GENERATE, 'tsc -b', 'vite build packages/dashboard', 'vite build packages/cli']],
  [
    'fix',
    [
      GENERATE,
      'oxfmt',
      'oxlint --type-aware --fix',
      'oxfmt',
      'node -C pinset-source scripts/api-reference.ts',
      'node -C pinset-source scripts/settings-reference.ts',
      'node scripts/performance-page.ts',
    ],
  ],
  // The generated code also depends on the recorded formats.
  ['formats', [GENERATE, `node -C pinset-source scripts/formats.ts ${options}`, GENERATE]],
  ['fixtures', ['node -C pinset-source scripts/fixtures.ts']],
  ['screenshots', [`node scripts/screenshots.ts ${options}`]],
  ['reference', installAndRun('scripts/reference', 'typedoc', '--options scripts/reference/typedoc.json')],
  [
    'pack',
    [
      `node -e "fs.mkdirSync('release', { recursive: true })"`,
      `npm pack --loglevel warn --pack-destination release -w ${PUBLISHED_PACKAGES.join(' -w ')} ${options}`,
    ],
  ],
  ['version', installAndRun('scripts/release', 'lerna', 'version')],
  ['publish', installAndRun('scripts/release', 'lerna', 'publish from-package')],
])

const commands = TASKS.get(name)
if (commands === undefined) {
  process.stderr.write(`usage: npm run task -- NAME [OPTION …]\nNAME is one of: ${[...TASKS.keys()].join(', ')}\n`)
  process.exit(2)
}
runCommands(commands)

/** The commands for a tool that few people need. It has a folder with its own `package.json`. */
function installAndRun(folder: string, tool: string, toolArgs: string): string[] {
  return [`npm ci --prefix ${folder}`, `${normalize(`${folder}/node_modules/.bin/${tool}`)} ${toolArgs} ${options}`]
}
