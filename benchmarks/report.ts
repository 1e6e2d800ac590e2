/**
 * Runs the comparisons with Kubo, etcd and IPFS Cluster, stores their figures in docs/performance.json, and updates
 * docs/PERFORMANCE.md with its chart.
 *
 * ```
 * npm run bench -- report                    all parts; run nothing else meanwhile
 * npm run bench -- report content gateway    only these parts; the others keep their figures
 * npm run bench -- report writes --runs 5    another number of runs
 * npm run bench -- report --quick            tiny sizes, to try the benchmarks; the page then shows a warning
 * ```
 *
 * `npm run fix` updates the page without measuring. Needs Linux, Kubo and etcd, and root for the slow lines. IPFS
 * Cluster is measured if `ipfs-cluster-service` is on the PATH.
 */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, cpus, tmpdir, totalmem } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

import { BINARY as KUBO } from '../test/support/kubo/test-kubo.ts'
import { type Comparison, RESULTS_VARIABLE } from './support/comparison.ts'
import { etcdVersion } from './support/etcd.ts'
import { ipfsClusterVersion } from './support/ipfs-cluster.ts'
import { type Part, PART_NAMES, readReport, REPORT_FILE } from './support/report-file.ts'

const MAX_PART_MINUTES = 30
/** Options that skip the measurements without a comparison. */
const OPTIONS: Readonly<Record<string, readonly string[]>> = {
  content: ['--rows', 'add,get,add-files,add-again,get-files,uploads,idle,peak', '--behind-kubo'],
  network: ['--megabits', '10'],
  gateway: ['--only', 'small,large'],
}
const ROOT = join(import.meta.dirname, '..')

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { runs: { type: 'string' }, quick: { type: 'boolean', default: false } },
})
const names = PART_NAMES.filter((name) => positionals.length === 0 || positionals.includes(name))
if (names.length < positionals.length) {
  process.stderr.write(`bench: the parts of the report are ${PART_NAMES.join(', ')}\n`)
  process.exit(1)
}

const interrupt = new AbortController()
for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => interrupt.abort())

for (const name of names) {
  process.stdout.write(`\n== ${name}\n`)
  const beginMs = performance.now()
  const comparisons = await runBenchmark(name)
  if (comparisons === undefined) {
    process.stderr.write(
      `bench: ${name} did not finish, and keeps its old figures; run \`npm run bench -- report ${name}\`\n`,
    )
    process.exitCode = 1
    if (interrupt.signal.aborted) break
    continue
  }
  writeFileSync(REPORT_FILE, JSON.stringify({ ...readReport(), [name]: describe(comparisons) }, null, 2))
  process.stdout.write(`${name} took ${((performance.now() - beginMs) / 1000).toFixed(0)} s\n`)
}
output(join(ROOT, 'node_modules/.bin/oxfmt'), REPORT_FILE)
output(process.execPath, 'scripts/performance-page.ts')

/**
 * The benchmark gets a process group and a temporary directory, so that nothing of it stays.
 *
 * @returns undefined if it fails.
 */
async function runBenchmark(name: string): Promise<readonly Comparison[] | undefined> {
  const directory = mkdtempSync(join(tmpdir(), 'pinset-'))
  // Peers in network namespaces run as another user.
  chmodSync(directory, 0o711)
  const results = join(directory, 'results')
  const child = spawn(
    process.execPath,
    [
      join(import.meta.dirname, `${name}.ts`),
      ...(OPTIONS[name] ?? []),
      ...(values.quick ? ['--quick'] : []),
      ...(values.runs === undefined ? [] : ['--runs', values.runs]),
    ],
    {
      env: { ...process.env, TMPDIR: directory, [RESULTS_VARIABLE]: results },
      stdio: ['ignore', 'inherit', 'inherit'],
      detached: true,
    },
  )
  const signal = AbortSignal.any([interrupt.signal, AbortSignal.timeout(MAX_PART_MINUTES * 60_000)])
  try {
    await once(child, 'exit', { signal })
    if (child.exitCode !== 0) return undefined
    return readFileSync(results, 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line, rounded) as Comparison)
  } catch (error) {
    if (!signal.aborted) throw error
    return undefined
  } finally {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL')
    } catch {
      // All processes have ended.
    }
    rmSync(directory, { recursive: true, force: true, maxRetries: 20 })
  }
}

function rounded(_key: string, value: unknown): unknown {
  return typeof value === 'number' ? Number(value.toPrecision(4)) : value
}

function describe(comparisons: readonly Comparison[]): Part {
  const isChanged = output('git', 'status', '--porcelain', 'packages', 'benchmarks') !== ''
  const kubo = (): string => `Kubo ${output(KUBO, 'version', '--number')}`
  const versions = {
    Kubo: kubo,
    etcd: () => `etcd ${etcdVersion()}`,
    'IPFS Cluster': () => `IPFS Cluster ${ipfsClusterVersion()} with ${kubo()}`,
  }
  const others = [...new Set(comparisons.map(({ other }) => other))].map((other) => versions[other]())
  return {
    date: new Date().toISOString().slice(0, 'YYYY-MM-DD'.length),
    commit: output('git', 'rev-parse', '--short=8', 'HEAD') + (isChanged ? '-dirty' : ''),
    versions: `Node.js ${process.versions.node}, ${others.join(', ')}`,
    machine: `${availableParallelism()} cores of ${cpus()[0]?.model.trim() ?? 'an unknown processor'}, ${Math.round(totalmem() / 2 ** 30)} GiB`,
    isQuick: values.quick,
    comparisons,
  }
}

function output(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { cwd: ROOT, encoding: 'utf8' }).trim()
}
