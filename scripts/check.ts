/** Runs the static checks: `npm run check -- [NAME …]`. Without a name, all checks run. */
import { runCommands } from './shell.ts'

const CHECKS = new Map([
  ['formats', ['node scripts/task.ts formats']],
  [
    'generated-docs',
    [
      'node -C pinset-source scripts/api-reference.ts --check',
      'node -C pinset-source scripts/settings-reference.ts --check',
      'node scripts/performance-page.ts --check',
    ],
  ],
  ['style', ['oxfmt --check']],
  ['lint', ['oxlint --type-aware --deny-warnings']],
  ['types', ['tsc -b', 'tsc -p tsconfig.test.json']],
  ['imports', ['node scripts/check-imports.ts']],
  ['packages', ['node scripts/check-packages.ts', 'node scripts/check-exports.ts', 'knip']],
  ['docs', ['node -C pinset-source scripts/check-docs.ts']],
])

const names = process.argv.slice(2)
if (names.some((name) => !CHECKS.has(name))) {
  process.stderr.write(`usage: npm run check -- [NAME …]\nNAME is one of: ${[...CHECKS.keys()].join(', ')}\n`)
  process.exit(2)
}

for (const [name, commands] of CHECKS) {
  if (names.length === 0 || names.includes(name)) runCommands(commands)
}
