/**
 * Checks the tests themselves, before and after they run with mutants.
 *
 * Every test must fail if a package of the copy throws an error, and must pass without a mutant.
 */
import type { Catcher, CatcherOptions, Verdict } from './catchers.ts'
import type { WorkingCopy } from './working-copy.ts'

const POISON = 'this source runs'
/** These seeds run before the first mutant. */
const FIRST_SEEDS = 10

/**
 * @returns the names of the catchers that fail without a mutant.
 * @throws {Error} when a catcher does not run the sources of the copy.
 */
export async function selfCheck(
  copies: readonly WorkingCopy[],
  catchers: readonly Catcher[],
  options: CatcherOptions,
  say: (line: string) => void,
): Promise<ReadonlySet<string>> {
  for (const copy of copies) {
    for (const catcher of catchers) {
      for (const name of catcher.packages) await mustNotice(copy, catcher, name, options)
    }
  }

  const failing = new Set<string>()
  const queue = catchers.toReversed()
  const work = async (copy: WorkingCopy): Promise<void> => {
    for (let catcher = queue.shift(); catcher !== undefined; catcher = queue.shift()) {
      const began = performance.now()
      const verdict = await catcher.run(copy.directory, { ...options, seeds: { first: 1, last: FIRST_SEEDS } })
      const seconds = ((performance.now() - began) / 1000).toFixed(1)
      if (verdict.kind === 'missed') {
        say(`${catcher.name}: green without a mutant, ${seconds} s`)
      } else {
        failing.add(catcher.name)
        say(`${catcher.name}: FAILS without a mutant: ${JSON.stringify(verdict)}`)
      }
    }
  }
  await Promise.all(copies.map(work))
  return failing
}

/** Seeds that pass without a mutant. */
export class GreenSeeds {
  readonly #known = new Map<string, Promise<Verdict>>()

  /** @param copy - without a mutant. */
  async check(copy: WorkingCopy, catcher: Catcher, seed: number, options: CatcherOptions): Promise<Verdict> {
    const key = `${catcher.name} ${seed}`
    const verdict =
      this.#known.get(key) ?? catcher.run(copy.directory, { ...options, seeds: { first: seed, last: seed } })
    this.#known.set(key, verdict)
    return await verdict
  }
}

async function mustNotice(copy: WorkingCopy, catcher: Catcher, name: string, options: CatcherOptions): Promise<void> {
  try {
    // The tests of these packages load only some of their files.
    const loaded = {
      catalog: 'lists/pin-many.ts',
      placement: 'allocator/allocate.ts',
      tracker: 'pin-tracker.ts',
      consensus: 'codec/pin-codec.ts',
      peer: 'auth/users.ts',
    }[name]
    const source = loaded ?? 'index.ts'
    await copy.edit(`packages/${name}/src/${source}`, (text) => `${text}\nthrow new Error('${POISON}')\n`)
    const verdict = await catcher.run(copy.directory, options)
    if (verdict.kind === 'missed' || !('what' in verdict) || !verdict.what.includes(POISON)) {
      throw new Error(
        `${catcher.name} does not run the sources of ${name} in ${copy.directory}: ${JSON.stringify(verdict)}`,
      )
    }
  } finally {
    await copy.restore()
  }
}
