/**
 * Each test belongs to exactly one mode of `vitest --mode`. Without a mode, all tests run.
 *
 * - `quick` is `npm test`.
 * - `long` is what `.ci/run` adds before a change lands.
 * - `full` is what `npm run verify:full` adds to that.
 */
import { globSync, readdirSync, readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, resolve as resolvePath, sep } from 'node:path'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

const root = import.meta.dirname

/** In a quick file, the tests and suites with this word in their name belong to the mode `long`. */
const LONG_TEST = '@long'

/** The longest files of their projects. After all others, they would leave a core without work. */
const FIRST = [
  'test/simulation/model/model.long.test.ts',
  'test/simulation/simulator/peers/{seeds-to-*,crash-points}.*test.ts',
  'test/end-to-end/{pages,windows,faults,membership,content,dashboard,files-page,file-browser,problems,recovery,backups,restore,allocations,copies,clients}.*test.ts',
  'test/simulation/scenarios/peer/peers.test.ts',
  'packages/consensus/test/{lost-database,recovery}.*test.ts',
  'packages/placement/test/move-pins-away.test.ts',
  'packages/ipfs-connector/test/conformance/*.test.ts',
]

/** With slashes on every system, because Vitest takes these paths as patterns. */
function findFiles(patterns: readonly string[]): string[] {
  return globSync(patterns, { cwd: root }).map((file) => file.replaceAll(sep, '/'))
}

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const first = new Set(globSync(FIRST, { cwd: root }).map((file) => join(root, file)))
    const isLong = ({ moduleId }: TestSpecification): number => Number(first.has(resolvePath(moduleId)))
    return (await super.sort(files)).toSorted((one, other) => isLong(other) - isLong(one))
  }
}

const IN_PROCESS = [
  ...readdirSync(join(root, 'packages')).map((name) => ({
    name,
    folder: `packages/${name}/{src,test}`,
    timeoutMs: 20_000,
  })),
  { name: 'integration', folder: 'test/{integration,support,compatibility,campaigns/mutants}', timeoutMs: 60_000 },
  { name: 'scenarios', folder: 'test/simulation/{scenarios,linearizability}', timeoutMs: 60_000 },
  { name: 'all-features', folder: 'test/simulation/model', timeoutMs: 300_000 },
  { name: 'simulator', folder: 'test/simulation/simulator', timeoutMs: 300_000 },
]

/** Each worker and each process of a peer loads many modules. They start faster when they find compiled code. */
const env = { NODE_COMPILE_CACHE: join(root, 'node_modules', '.cache', 'pinset-tests') }

function modeOf(file: string): string {
  return /\.(long|full)\.test\.ts$/u.exec(file)?.[1] ?? 'quick'
}

/** The test files of a mode in a folder. */
function filesIn(folder: string, mode: string): string[] {
  const files = findFiles([`${folder}/**/*.test.ts`])
  return ['quick', 'long', 'full'].includes(mode) ? files.filter((file) => modeOf(file) === mode) : files
}

/**
 * Node.js runs the TypeScript sources itself, which is faster than Vite. The files of a project share their workers,
 * and so the loaded modules.
 */
function inProcess(
  name: string,
  include: string[],
  timeoutMs: number,
  maxWorkers: number,
): TestProjectInlineConfiguration {
  // The `pinset-source` condition runs the sources of sibling packages without a build.
  const resolve = { conditions: ['pinset-source', 'node', 'import', 'module', 'default'] }
  return {
    resolve,
    ssr: { resolve },
    test: {
      name,
      include,
      env,
      maxWorkers,
      setupFiles: ['test/support/property-seed.ts'],
      testTimeout: timeoutMs,
      hookTimeout: timeoutMs,
      isolate: false,
      experimental: { viteModuleRunner: false, nodeLoader: false },
    },
  }
}

const PROCESS_FOLDERS = {
  'end-to-end': ['test/end-to-end', 'test/campaigns/processes'],
  machines: ['test/end-to-end/machines'],
}

/** Real processes of the built packages. */
function withProcesses(
  name: keyof typeof PROCESS_FOLDERS,
  mode: string,
  maxWorkers: number,
  groupOrder: number,
): TestProjectInlineConfiguration {
  const include = PROCESS_FOLDERS[name]
    .flatMap((folder) => filesIn(folder, mode))
    .filter((file) => name === 'machines' || !/\/(?:machines|installation)\//u.test(file))
  return {
    test: { name, include, env, maxWorkers, testTimeout: 180_000, hookTimeout: 120_000, sequence: { groupOrder } },
  }
}

/**
 * All packages share their workers, and no group of tests waits for another one. Many tests wait, so there are more
 * workers than cores.
 */
function quickProjects(): TestProjectInlineConfiguration[] {
  const workers = availableParallelism() + 2
  const files = IN_PROCESS.flatMap(({ folder }) => filesIn(folder, 'quick'))
  return [withProcesses('end-to-end', 'quick', workers, 0), inProcess('packages', files, 60_000, workers)]
}

/**
 * One project for each package. Vitest leaves one core free by itself, which is half of a small machine. So the
 * projects ask for all cores.
 */
function allProjects(mode: string): TestProjectInlineConfiguration[] {
  return [
    ...IN_PROCESS.map(({ name, folder, timeoutMs }) =>
      inProcess(name, filesIn(folder, mode), timeoutMs, availableParallelism()),
    ),
    // Peers wait more than they work, so three files together use two cores well. The three machines need both cores
    // for themselves.
    withProcesses('end-to-end', mode, 3, 1),
    withProcesses('machines', mode, 1, 2),
  ]
}

/** The long tests of quick files. */
function longTestProjects(): TestProjectInlineConfiguration[] {
  return quickProjects().map(({ test, ...project }, at) => {
    const include = test?.include?.filter((file) => readFileSync(join(root, file), 'utf8').includes(LONG_TEST)) ?? []
    const only = { name: `long-tests-${at}`, include, testNamePattern: new RegExp(LONG_TEST, 'u') }
    return { ...project, test: { ...test, ...only, maxWorkers: availableParallelism(), testTimeout: 300_000 } }
  })
}

function projectsOf(mode: string): TestProjectInlineConfiguration[] {
  if (mode === 'quick') return quickProjects()
  return mode === 'long' ? [...allProjects(mode), ...longTestProjects()] : allProjects(mode)
}

export default defineConfig(({ mode }) => ({
  test: {
    sequence: { sequencer: LongestFirst },
    ...(mode === 'quick' && { testNamePattern: new RegExp(`^(?!.*${LONG_TEST})`, 'su') }),
    coverage: { provider: 'v8', include: ['packages/*/src/**'] },
    projects: projectsOf(mode),
  },
}))
