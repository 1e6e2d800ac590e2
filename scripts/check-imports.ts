/**
 * Checks the structure of the sources: `node scripts/check-imports.ts`.
 *
 * - A package imports only packages of a lower level in the table of ARCHITECTURE.md, and only their entry points.
 * - No files import each other in a cycle, not even their types.
 * - A package has few files outside of folders.
 */
import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const MAX_LOOSE_FILES = 15
/** These packages must not import `node:` modules, because they run in any JavaScript engine or must be deterministic. */
const WITHOUT_NODE = new Set(['interface', 'model', 'raft', 'endpoints', 'client', 'dashboard'])

const rows = readFileSync('ARCHITECTURE.md', 'utf8').matchAll(/^\| (\d+) \| \[`([\w-]+)`\]/gmu)
const levels = new Map(Array.from(rows, ([, level, name]) => [name, Number(level)]))
const packages = globSync('packages/*/package.json').map((path) => path.split('/')[1] ?? '')
const problems: string[] = []
/** The files of the same package that each file imports. */
const imports = new Map<string, string[]>()

for (const name of packages) {
  if (!levels.has(name)) problems.push(`packages/${name}: add it to the table in ARCHITECTURE.md`)
  if (name !== 'raft' && globSync(`packages/${name}/src/*.ts`).length > MAX_LOOSE_FILES)
    problems.push(`packages/${name}/src: has more than ${MAX_LOOSE_FILES} files; put some of them into a folder`)
  for (const file of globSync(`packages/${name}/src/**/*.{ts,tsx}`)) checkFile(name, file)
}
const checked = new Set<string>()
for (const file of imports.keys()) findCycles(file, [])

if (problems.length > 0) {
  process.stderr.write(`${problems.join('\n')}\n`)
  process.exit(1)
}
process.stdout.write(`imports: ${packages.length} packages, all imports point down, no cycles\n`)

function checkFile(name: string, file: string): void {
  const code = readFileSync(file, 'utf8').replaceAll(/^\s*\/\*[^]*?\*\/|^\s*\/\/.*/gmu, '')
  const targets = Array.from(code.matchAll(/(?:from|import)\s*\(?\s*'([^']+)'/gu), ([, target = '']) => target)
  const files = targets.filter((target) => target.startsWith('.')).map((target) => join(dirname(file), target))
  imports.set(file, files)
  for (const other of files)
    if (!other.startsWith(`packages/${name}/`)) problems.push(`${file}: import ${other} by the name of its package`)
    else if (other.includes('/testing/') && !file.includes('/testing/')) problems.push(`${file}: imports a test double`)
  for (const target of targets) {
    const [, other, path] = /^@pinset\/([^/]+)(\/.*)?$/u.exec(target) ?? []
    if (target === 'pinset' || (other !== undefined && (levels.get(other) ?? Infinity) >= (levels.get(name) ?? 0)))
      problems.push(`${file}: imports ${target}, which has no lower level in ARCHITECTURE.md`)
    if (path !== undefined) problems.push(`${file}: imports ${target}; import other packages only by their name`)
    if (target.startsWith('node:') && WITHOUT_NODE.has(name))
      problems.push(`${file}: imports ${target}, but this package must also run outside Node`)
  }
  const isImpure = /\b(Date|Math\.random|setTimeout|setInterval|Promise|queueMicrotask)\b\s*[.(<]/u.test(code)
  if (name === 'raft' && !file.endsWith('/ports.ts') && isImpure)
    problems.push(`${file}: packages/raft may not use the clock, random numbers or promises`)
}

function findCycles(file: string, path: readonly string[]): void {
  if (path.includes(file)) problems.push(`import cycle: ${[...path.slice(path.indexOf(file)), file].join(' → ')}`)
  if (checked.has(file)) return
  checked.add(file)
  for (const other of new Set(imports.get(file))) findCycles(other, [...path, file])
}
