/**
 * The folder of a test gives its project, and the suffix of its file gives its level. See test/README.md.
 *
 * `--mode LEVEL` runs the tests of one level. Without a mode, all tests run.
 */
import { readdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, matchesGlob, relative } from 'node:path'
import { configDefaults, defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

type TestOptions = NonNullable<TestProjectInlineConfiguration['test']>

const root = import.meta.dirname
const cores = availableParallelism()

interface Level {
  readonly files: string
  readonly exclude?: readonly string[]
  /** Replaces the time limits of the projects in `IN_PROCESS`, because a whole level keeps the machine busy. */
  readonly timeoutMs?: number
}

const QUICK: Level = { files: '*.test.ts', exclude: ['**/*.{long,full}.test.ts'] }
const SLOWER_LEVELS: Readonly<Record<string, Level>> = {
  long: { files: '*.long.test.ts', timeoutMs: 300_000 },
  full: { files: '*.full.test.ts', timeoutMs: 300_000 },
}
const ALL_LEVELS: Level = { files: '*.test.ts' }

interface Project {
  readonly name: string
  readonly folders: readonly string[]
  /** Subfolders that belong to other projects. */
  readonly except?: readonly string[]
  readonly timeoutMs: number
  /** Default: one for each core. */
  readonly workers?: number
}

/** These tests run the sources in their own process. */
const IN_PROCESS: readonly Project[] = [
  ...readdirSync(join(root, 'packages')).map((name) => ({
    name,
    folders: [`packages/${name}/src`, `packages/${name}/test`],
    timeoutMs: 20_000,
  })),
  {
    name: 'integration',
    folders: ['test/integration', 'test/support', 'test/compatibility', 'test/campaigns/mutants'],
    timeoutMs: 60_000,
  },
  { name: 'scenarios', folders: ['test/simulation/scenarios', 'test/simulation/linearizability'], timeoutMs: 60_000 },
  { name: 'all-features', folders: ['test/simulation/model'], timeoutMs: 300_000 },
  { name: 'simulator', folders: ['test/simulation/simulator'], timeoutMs: 300_000 },
]

/** These tests start processes of the built packages. Peers mostly wait, so three files can share two cores. */
const END_TO_END: Project = {
  name: 'end-to-end',
  folders: ['test/end-to-end', 'test/campaigns/processes'],
  except: ['test/end-to-end/machines', 'test/end-to-end/installation'],
  timeoutMs: 180_000,
  workers: 3,
}
const MACHINES: Project = { name: 'machines', folders: ['test/end-to-end/machines'], timeoutMs: 180_000, workers: 1 }
const INSTALLATION: Project = { ...MACHINES, name: 'installation', folders: ['test/end-to-end/installation'] }

/** The longest files start first. After all others, they would leave a core without work. */
const LONGEST = [
  'packages/ipfs-connector/test/conformance/*',
  'test/end-to-end/{pages,windows,faults,membership,content,dashboard,files-page,file-browser,problems}.*',
  'test/end-to-end/{recovery,backups,restore,allocations,copies,clients}.*',
  'test/integration/{planner,bring-back,pool,shard-sharing,public,provenance}.*',
  'test/simulation/model/model.*',
  'test/simulation/scenarios/peer/peers.*',
  'test/simulation/simulator/peers/{seeds-to-*,crash-points}.*',
]

/** Each worker and each process of a peer loads many modules. They start faster when they find compiled code. */
const env = { NODE_COMPILE_CACHE: join(root, 'node_modules', '.cache', 'pinset-tests') }

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isLong = ({ moduleId }: TestSpecification): boolean =>
      LONGEST.some((pattern) => matchesGlob(relative(root, moduleId), pattern))
    const sorted = await super.sort(files)
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))]
  }
}

export default defineConfig(({ mode }) => ({
  test: {
    projects: mode === 'quick' ? createQuickProjects() : createProjects(SLOWER_LEVELS[mode] ?? ALL_LEVELS),
    sequence: { sequencer: LongestFirst },
    coverage: { provider: 'v8', include: ['packages/*/src/**'] },
  },
}))

/** The projects with processes run one after the other, after all other projects. */
function createProjects(level: Level): TestProjectInlineConfiguration[] {
  return [
    ...IN_PROCESS.map((project) => inProcess(project, level)),
    withProcesses(END_TO_END, level, { sequence: { groupOrder: 1 } }),
    withProcesses(MACHINES, level, { sequence: { groupOrder: 2 } }),
    withProcesses(INSTALLATION, level, { sequence: { groupOrder: 3 }, hookTimeout: 600_000, env: {} }),
  ]
}

/**
 * One project has all tests without processes, so each worker loads the modules only once. Many tests wait, so there
 * are more workers than cores.
 */
function createQuickProjects(): TestProjectInlineConfiguration[] {
  const workers = cores + 2
  const folders = IN_PROCESS.flatMap((project) => project.folders)
  return [
    withProcesses({ ...END_TO_END, workers }, QUICK),
    inProcess({ name: 'packages', folders, timeoutMs: 60_000, workers }, QUICK),
  ]
}

/** Node.js runs the TypeScript sources itself, which is faster than Vite. Files share their workers. */
function inProcess(project: Project, level: Level): TestProjectInlineConfiguration {
  // The `pinset-source` condition runs the sources of sibling packages without a build.
  const resolve = { conditions: ['pinset-source', 'node', 'import', 'module', 'default'] }
  const timeoutMs = level.timeoutMs ?? project.timeoutMs
  return {
    resolve,
    ssr: { resolve },
    test: {
      ...selectTests(project, level),
      setupFiles: ['test/support/property-seed.ts'],
      testTimeout: timeoutMs,
      hookTimeout: timeoutMs,
      isolate: false,
      experimental: { viteModuleRunner: false, nodeLoader: false },
    },
  }
}

function withProcesses(project: Project, level: Level, options?: TestOptions): TestProjectInlineConfiguration {
  return { test: { ...selectTests(project, level), testTimeout: project.timeoutMs, hookTimeout: 120_000, ...options } }
}

function selectTests({ name, folders, except = [], workers = cores }: Project, level: Level): TestOptions {
  return {
    name,
    include: folders.map((folder) => `${folder}/**/${level.files}`),
    exclude: [...configDefaults.exclude, ...except.map((folder) => `${folder}/**`), ...(level.exclude ?? [])],
    maxWorkers: workers,
    env,
  }
}
