/** Builds an older commit of this repository, outside of the checkout. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, statSync, utimesSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'

const ROOT = join(import.meta.dirname, '..', '..')
const CACHE = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'pinset', 'baselines')
/** Each build has its own `node_modules`. */
const MAX_CACHED_BUILDS = 3

/**
 * @param baseline - a commit in any form that git knows, or the directory of a built checkout.
 * @returns the path of its program, as for `SpawnedCluster.program`.
 */
export function findBaseline(baseline: string): string {
  // npm runs its scripts in the root, and tells where the user was.
  const directory = resolve(process.env['INIT_CWD'] ?? '.', baseline)
  const cli = join(
    existsSync(join(directory, 'packages', 'cli')) ? directory : buildCommit(baseline),
    'packages',
    'cli',
  )
  if (!existsSync(join(cli, 'bundle'))) {
    throw new Error(`${baseline} is not built; run \`npm ci && npm run build\` there`)
  }
  return join(cli, 'bin', 'pinset.js')
}

function buildCommit(name: string): string {
  const found = spawnSync('git', ['rev-parse', '--verify', '--quiet', `${name}^{commit}`], {
    cwd: ROOT,
    encoding: 'utf8',
  })
  if (found.status !== 0) throw new Error(`"${name}" is neither a commit nor a checkout; see \`git log\``)
  const commit = found.stdout.trim()
  const directory = join(CACHE, commit)
  if (!existsSync(directory)) {
    process.stderr.write(`bench: building ${name} once, in ${directory}\n`)
    mkdirSync(CACHE, { recursive: true })
    removeOldBuilds()
    // An interrupted build must not look complete.
    const building = mkdtempSync(`${directory}-`)
    const archive = join(building, 'sources.tar')
    execFileSync('git', ['archive', '--output', archive, commit], { cwd: ROOT })
    execFileSync('tar', ['-xf', archive], { cwd: building })
    execFileSync(process.execPath, ['scripts/set-up.mjs'], { cwd: building, stdio: ['ignore', 2, 2] })
    renameSync(building, directory)
  }
  utimesSync(directory, new Date(), new Date())
  return directory
}

function removeOldBuilds(): void {
  const lastUsedFirst = readdirSync(CACHE)
    .map((name) => join(CACHE, name))
    .toSorted((one, other) => statSync(other).mtimeMs - statSync(one).mtimeMs)
  for (const old of lastUsedFirst.slice(MAX_CACHED_BUILDS - 1)) rmSync(old, { recursive: true, force: true })
}
