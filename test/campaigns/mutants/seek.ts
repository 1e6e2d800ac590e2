/**
 * Runs a simulator with one seed after another, until a seed finds a violation.
 *
 * `test/campaigns/mutants/seek.ts <raft|peers> <first seed> <last seed> <events>` prints a line of JSON for each seed,
 * and one at the end.
 */
import { loadWorld, worldNames } from '../../simulation/simulator/worlds.ts'

/** These seeds run twice, and both runs must be the same. */
const REPEATED_SEEDS = 2

function say(line: object): void {
  process.stdout.write(`${JSON.stringify(line)}\n`)
}

/** The names of the error and its causes. They show whether the code of the mutant is wrong. */
function namesOf(error: unknown): readonly string[] {
  return error instanceof Error ? [error.name, ...namesOf(error.cause)] : []
}

async function seek(name: string, first: number, last: number, events: number): Promise<void> {
  const found = worldNames.find((each) => each === name)
  if (found === undefined) throw new Error(`no simulator is called "${name}"`)
  const world = await loadWorld(found)
  for (let seed = first; seed <= last; seed++) {
    say({ seed })
    const run = await world.run(seed, { events })
    if (run.violation !== null) {
      say({
        end: 'violation',
        seed,
        rule: run.violation.rule,
        what: run.violation.message,
        names: namesOf(run.violation),
      })
      return
    }
    if (seed <= REPEATED_SEEDS && (await world.run(seed, { events })).traceHash !== run.traceHash) {
      say({ end: 'violation', seed, rule: 'determinism', what: 'the same seed gave another run', names: [] })
      return
    }
  }
  say({ end: 'nothing' })
}

const [name = '', first = '', last = '', events = ''] = process.argv.slice(2)
try {
  await seek(name, Number(first), Number(last), Number(events))
} catch (error) {
  const what = error instanceof Error ? error.message : String(error)
  say({ end: 'threw', what, names: namesOf(error) })
}
