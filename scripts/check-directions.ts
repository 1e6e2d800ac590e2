/**
 * Checks that packages import only what the table in ARCHITECTURE.md, "Packages", allows: `node scripts/check-directions.ts`.
 *
 * The table below, the dependencies in each package.json and the references in each tsconfig.json must agree. Every `@pinset/*` import in `src` must
 * be in the table. No file may import the inner files of another package.
 */
import { globSync, readFileSync } from 'node:fs'

const ALLOWED: Readonly<Record<string, readonly string[]>> = {
  interface: [],
  raft: [],
  libp2p: [],
  storage: ['interface', 'raft'],
  transport: ['interface', 'libp2p', 'raft'],
  consensus: ['interface', 'raft'],
  dag: [],
  ipfs: ['interface', 'dag'],
  'ipfs-node': ['interface', 'dag', 'libp2p'],
  endpoints: ['interface'],
  config: ['interface'],
  client: ['interface', 'endpoints'],
  dashboard: ['interface', 'endpoints', 'client'],
  api: ['interface', 'endpoints'],
  peer: [
    'interface',
    'raft',
    'storage',
    'transport',
    'consensus',
    'ipfs',
    'ipfs-node',
    'endpoints',
    'config',
    'api',
    'dashboard',
  ],
  cli: ['interface', 'dag', 'endpoints', 'config', 'peer', 'api', 'client', 'dashboard'],
}
/** These packages must not import `node:` modules, because they run in any JavaScript engine or must be deterministic. */
const WITHOUT_NODE = new Set(['interface', 'raft', 'endpoints', 'client', 'dashboard'])

const problems: string[] = []
const found = globSync('packages/*/package.json').map((path) => path.split('/')[1] ?? '')
for (const name of found)
  if (!(name in ALLOWED)) problems.push(`packages/${name}: not in the table of scripts/check-directions.ts`)

for (const [name, allowed] of Object.entries(ALLOWED)) {
  const manifest = JSON.parse(readFileSync(`packages/${name}/package.json`, 'utf8')) as {
    dependencies?: Record<string, string>
  }
  for (const dependency of Object.keys(manifest.dependencies ?? {})) {
    if (dependency.startsWith('@pinset/') && !allowed.includes(dependency.slice('@pinset/'.length))) {
      problems.push(
        `packages/${name}/package.json: depends on ${dependency}; the table of packages in ARCHITECTURE.md does not allow that`,
      )
    }
  }
  const project = JSON.parse(readFileSync(`packages/${name}/tsconfig.json`, 'utf8')) as {
    references?: { path: string }[]
  }
  for (const { path } of project.references ?? []) {
    if (!allowed.includes(path.replace('../', '')))
      problems.push(
        `packages/${name}/tsconfig.json: references ${path}; the table of packages in ARCHITECTURE.md does not allow that`,
      )
  }
  for (const file of globSync(`packages/${name}/src/**/*.{ts,tsx}`)) {
    const text = readFileSync(file, 'utf8')
    for (const match of text.matchAll(/(?:from|import)\s*\(?\s*'([^']+)'/g)) {
      const target = match[1] ?? ''
      const scoped = /^@pinset\/([^/]+)(\/.*)?$/.exec(target)
      if (scoped !== null) {
        if (!allowed.includes(scoped[1] ?? ''))
          problems.push(`${file}: imports ${target}; the table of packages in ARCHITECTURE.md does not allow that`)
        if (scoped[2] !== undefined)
          problems.push(`${file}: imports ${target}; import other packages only by their name`)
      }
      if (target === 'pinset') problems.push(`${file}: imports the command line`)
      if (target.startsWith('node:') && WITHOUT_NODE.has(name))
        problems.push(`${file}: imports ${target}, but this package must also run outside Node`)
      if (target.startsWith('.') && /(\.\.\/){2,}(?:[a-z]+\/)?src\//.test(target))
        problems.push(`${file}: imports ${target}; import other packages only by their name`)
    }
    if (
      name === 'raft' &&
      !file.endsWith('/ports.ts') &&
      /\b(Date|Math\.random|setTimeout|setInterval|Promise|queueMicrotask)\b\s*[.(<]/.test(
        text.replace(/\/\*[\s\S]*?\*\/|\/\/.*/g, ''),
      )
    ) {
      problems.push(`${file}: packages/raft may not use the clock, random numbers or promises`)
    }
  }
}

if (problems.length > 0) {
  process.stderr.write(`${problems.join('\n')}\n`)
  process.exit(1)
}
process.stdout.write(`directions: ${found.length} packages, all imports point down\n`)
