/**
 * Each test belongs to exactly one mode of `vitest --mode`. Without a mode, all tests run.
 *
 * - `quick` is `npm test`.
 * - `long` is what `.ci/run` adds before a change lands.
 * - `rest` is what `npm run verify:full` adds to that.
 */
import { globSync, readdirSync, readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, resolve as resolvePath, sep } from 'node:path'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

const root = import.meta.dirname

/** The files that `npm test` leaves to the modes `long` and `rest`. */
const LONG = [
  // Simulations and random cases.
  'test/simulator/{campaign,shrink}.test.ts',
  'test/simulator/*/{seeds-to-*,crash-points,fleet,simulate}.test.ts',
  'test/simulator/peers/{calm,clients,sabotage}.test.ts',
  'test/linearizability/{checker,random}.test.ts',
  'packages/api/test/mutated-requests.test.ts',
  'packages/consensus/test/machine/machine-properties.test.ts',
  'packages/ipfs-node/test/{chaos,dag-oracles}.test.ts',
  'packages/ipfs-connector/test/generated-trees.test.ts',
  'packages/raft/test/fuzz.test.ts',
  'packages/storage/test/log/log-model.test.ts',
  'packages/unixfs/test/diff-trees.test.ts',
  // Many processes or libp2p nodes, or much content.
  'test/end-to-end/**/!(clients).test.ts',
  'test/machines/*.test.ts',
  'test/rules/follows.test.ts',
  'packages/api/test/{browser,car,contract,gateway-like-kubo,pinning-service}.test.ts',
  'packages/cli/test/{add-again,closed-output,completion,terminal,verify}.test.ts',
  'packages/ipfs-node/test/{dag-transfer,gateways,process,providers,requests}.test.ts',
  'packages/ipfs-connector/test/conformance/kubo.test.ts',
  'packages/peer/test/{block-cache,client-names,owners,routes,signed-urls,start-peer}.test.ts',
  'packages/transport/test/{libp2p-transport,relay}.test.ts',
  'packages/unixfs/test/streams.test.ts',
]

/** The long files that only the mode `rest` runs. `!(…)` names the files that stay in the mode `long`. */
const REST = [
  'test/simulator/**/*.test.ts',
  'test/end-to-end/**/!(dashboard|faults|incomplete-pins|lasting-faults|local-accounts|lost-data|membership|pages|parsers|privacy|restore|snapshots|sound-log).test.ts',
  'test/machines/!(three-machines).test.ts',
]

/** In a quick file, the tests and suites with this word in their name belong to the mode `long`. */
const LONG_TEST = '@long'

/** The longest files of their projects. After all others, they would leave a core without work. */
const FIRST = [
  'test/model/model.test.ts',
  'test/simulator/peers/{seeds-to-*,crash-points}.test.ts',
  'test/end-to-end/{pages,windows,faults,membership,content,dashboard,files-page,file-browser,problems,recovery,backups,restore,allocations,copies,clients}.test.ts',
  'test/scenarios/peer/peers.test.ts',
  'packages/consensus/test/{lost-database,recovery}.test.ts',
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
  ...['peers', 'rules', 'releases', 'library', 'scenarios', 'linearizability', 'mutants'].map((name) => ({
    name,
    folder: `test/${name}`,
    timeoutMs: 60_000,
  })),
  { name: 'all-features', folder: 'test/model', timeoutMs: 300_000 },
  { name: 'simulator', folder: 'test/simulator', timeoutMs: 300_000 },
]

/** Each worker and each process of a peer loads many modules. They start faster when they find compiled code. */
const env = { NODE_COMPILE_CACHE: join(root, 'node_modules', '.cache', 'pinset-tests') }

const longFiles = new Set(findFiles(LONG))
const restFiles = new Set(findFiles(REST))

function modeOf(file: string): string {
  if (!longFiles.has(file)) return 'quick'
  return restFiles.has(file) ? 'rest' : 'long'
}

/** The test files of a mode in a folder. */
function filesIn(folder: string, mode: string): string[] {
  const files = findFiles([`${folder}/**/*.test.ts`])
  return ['quick', 'long', 'rest'].includes(mode) ? files.filter((file) => modeOf(file) === mode) : files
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
      setupFiles: ['test/property-seed.ts'],
      testTimeout: timeoutMs,
      hookTimeout: timeoutMs,
      isolate: false,
      experimental: { viteModuleRunner: false, nodeLoader: false },
    },
  }
}

/** Real processes of the built packages. */
function withProcesses(
  name: string,
  mode: string,
  maxWorkers: number,
  groupOrder: number,
): TestProjectInlineConfiguration {
  const include = filesIn(`test/${name}`, mode)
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
