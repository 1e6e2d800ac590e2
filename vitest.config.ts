import { globSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

// The `pinset-source` condition runs the TypeScript sources of sibling packages without a build.
const conditions = ['pinset-source', 'node', 'import', 'module', 'default']
const resolve = { conditions }
const ssr = { resolve: { conditions } }

/** The files that `npm test` leaves to `npm run test:all`: the longest simulations, and most tests with real processes. */
const LONG = [
  'test/simulator/*/{seeds-to-*,crash-points,fleet}.test.ts',
  'test/end-to-end/**/!(clients|dates|local-cluster|nginx|open-api).test.ts',
  'test/machines/*.test.ts',
  'packages/api/test/car.test.ts',
  'packages/cli/test/add-again.test.ts',
  'packages/ipfs-node/test/{gateways,providers}.test.ts',
  'packages/kubo-rpc/test/generated-trees.test.ts',
  'packages/peer/test/owners.test.ts',
]

/** Files that take more than 40 seconds. After all others, they would leave a core without work. */
const FIRST =
  /\/test\/(?:simulator\/peers\/(?:seeds-to-\d+|crash-points)|end-to-end\/(?:pages|faults|membership|content|dashboard|files-page|file-browser|problems|recovery|backups|allocations|copies))\.test\.ts$/

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isLong = ({ moduleId }: TestSpecification): number => Number(FIRST.test(moduleId))
    return (await super.sort(files)).toSorted((one, other) => isLong(other) - isLong(one))
  }
}

const packages = readdirSync(new URL('./packages', import.meta.url))

/** The test files in a folder. @param mode - of `vitest --mode`. `quick`: without the long files. `long`: only those. Otherwise all. */
function filesIn(folder: string, mode: string): string[] {
  const cwd = import.meta.dirname
  const long = new Set(globSync(LONG, { cwd }))
  const files = globSync(`${folder}/**/*.test.ts`, { cwd })
  return files.filter((file) => (long.has(file) ? mode !== 'quick' : mode !== 'long'))
}

export default defineConfig(({ mode }) => ({
  // Vitest leaves one core free by itself, which is half of a small machine. So each project asks for all of them.
  test: {
    sequence: { sequencer: LongestFirst },
    coverage: { provider: 'v8', include: ['packages/*/src/**'] },
    projects: [
      ...packages.map((name) => ({
        resolve,
        ssr,
        test: {
          name,
          include: filesIn(`packages/${name}/test`, mode),
          setupFiles: ['test/property-seed.ts'],
          testTimeout: 20_000,
          hookTimeout: 20_000,
          // Load the modules once for all files of a package. Fixtures of these two add their hooks when they are loaded, so each file must load them.
          isolate: name === 'cluster' || name === 'peer',
          maxWorkers: '100%',
          sequence: { groupOrder: 0 },
        },
      })),
      {
        resolve,
        ssr,
        test: {
          name: 'simulator',
          include: filesIn('test/simulator', mode),
          testTimeout: 300_000,
          maxWorkers: '100%',
          sequence: { groupOrder: 0 },
        },
      },
      ...['scenarios', 'linearizability', 'mutants'].map((name) => ({
        resolve,
        ssr,
        test: {
          name,
          include: filesIn(`test/${name}`, mode),
          testTimeout: 60_000,
          maxWorkers: '100%',
          sequence: { groupOrder: 0 },
        },
      })),
      // Real processes of the built packages, after everything else. The three machines need both cores for themselves.
      ...['end-to-end', 'machines'].map((name, position) => ({
        test: {
          name,
          include: filesIn(`test/${name}`, mode),
          testTimeout: 180_000,
          hookTimeout: 120_000,
          // Peers wait more than they work, so three files together use two cores well.
          maxWorkers: name === 'machines' ? 1 : 3,
          // The many processes start faster when they find compiled code.
          env: { NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules', '.cache', 'pinset-tests') },
          sequence: { groupOrder: 1 + position },
        },
      })),
    ],
  },
}))
