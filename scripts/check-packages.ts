/**
 * Checks the public packages in the form in which npm would publish them: `node scripts/check-packages.ts`.
 *
 * Each one contains its licenses and needs only packages that are public, too. `pinset` contains all of its JavaScript,
 * so it needs only packages with native code.
 */
import { execSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { publint } from 'publint'
import { formatMessage } from 'publint/utils'

interface Manifest {
  readonly name: string
  readonly private?: boolean
  readonly dependencies?: Readonly<Record<string, string>>
}

const NATIVE = new Set(['classic-level'])
const EXPECTED_FILES = ['LICENSE-APACHE', 'LICENSE-MIT', 'README.md']

const problems: string[] = []
const packages = globSync('packages/*/package.json')
  .toSorted()
  .map((path) => ({ directory: dirname(path), manifest: JSON.parse(readFileSync(path, 'utf8')) as Manifest }))
const isPublic = new Map(packages.map(({ manifest }) => [manifest.name, manifest.private !== true]))

for (const { directory, manifest } of packages) {
  if (manifest.private === true) continue
  const report = (problem: string): number => problems.push(`${directory}: ${problem}`)

  // This also writes the files that exist only in packages.
  const [packed] = JSON.parse(execSync('npm pack --dry-run --json', { cwd: directory, encoding: 'utf8' })) as [
    { files: { path: string }[] },
  ]
  const files = new Set(packed.files.map(({ path }) => path))
  for (const file of EXPECTED_FILES) {
    if (!files.has(file)) report(`the package would not contain ${file}`)
  }

  const { messages, pkg } = await publint({ pkgDir: directory, strict: true })
  for (const message of messages) report(formatMessage(message, pkg) ?? message.code)

  for (const dependency of Object.keys(manifest.dependencies ?? {})) {
    if (isPublic.get(dependency) === false) report(`depends on ${dependency}, which is private`)
    if (manifest.name === 'pinset' && !NATIVE.has(dependency)) {
      report(`move ${dependency} to devDependencies: the build puts it into the bundle`)
    }
  }
}

if (problems.length > 0) {
  process.stderr.write(`${problems.join('\n')}\n`)
  process.exit(1)
}
process.stdout.write(`packages: ${[...isPublic.values()].filter(Boolean).length} are ready to publish\n`)
