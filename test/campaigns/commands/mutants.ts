/**
 * Puts one mistake after the other into the production code, and shows which test notices it.
 *
 * Start with `npm run campaign -- mutants`. It changes copies, never the repository itself.
 */
import { appendFile, writeFile } from 'node:fs/promises'
import { parseArgs } from 'node:util'

import {
  catchers,
  modelCatcher,
  namedTest,
  unitTests,
  type Catcher,
  type CatcherOptions,
  type Verdict,
} from '../mutants/catchers.ts'
import { LastCatches } from '../mutants/last-catches.ts'
import { mutants } from '../mutants/list.ts'
import { MODEL_SEEDS } from '../mutants/model-seeds.ts'
import { packageOf, type Mutant } from '../mutants/mutant.ts'
import { GreenSeeds, selfCheck } from '../mutants/self-check.ts'
import { markdownTable, rowText, type Row } from '../mutants/table.ts'
import { WorkingCopy } from '../mutants/working-copy.ts'

const usage = `mutants [--only ID,…] [--catcher NAME] [--every] [--out FILE] …

  --list            list the mutants, what each one breaks and what harm it does
  --only ID,…       only these; the beginning of an id selects all ids that begin with it, such as content-
  --catcher NAME    only this catcher: ${catchers.map(({ name }) => name).join(', ')}
  --model           only the model of test/simulation/model; without --only, the mutants that have a seed for it
  --every           run all catchers, also after one has caught the mutant
  --also-unit       also run the unit tests of the package; their result does not count
  --seeds N         seeds of a simulator or the model (default 200)
  --events N        events under faults of a seed (default 20000)
  --workers N       working copies, one process each (default 2)
  --skip-check      skip the first test run without a mutant
  --out FILE        write the table to FILE: as JSON if its name ends with .json, else as Markdown
  --help            show this help

Exit code: 0 when all are caught, 1 when one is not, 2 when the arguments are wrong, 130 after Ctrl-C.
`

const values = parse()

function parse() {
  try {
    return parseArgs({
      options: {
        list: { type: 'boolean', default: false },
        only: { type: 'string' },
        catcher: { type: 'string' },
        model: { type: 'boolean', default: false },
        every: { type: 'boolean', default: false },
        'also-unit': { type: 'boolean', default: false },
        seeds: { type: 'string', default: '200' },
        events: { type: 'string', default: '20000' },
        workers: { type: 'string', default: '2' },
        'skip-check': { type: 'boolean', default: false },
        out: { type: 'string' },
        help: { type: 'boolean', default: false },
      },
    }).values
  } catch (error) {
    const [reason = ''] = (error instanceof Error ? error.message : String(error)).split('\n')
    return fail(`${reason.replace(/\.$/, '')}; see --help`)
  }
}

function fail(message: string): never {
  console.error(`mutants: ${message}`)
  process.exit(2)
}

function count(name: string, text: string): number {
  const value = Number(text)
  return Number.isSafeInteger(value) && value > 0 ? value : fail(`--${name} is a whole number above 0, not "${text}"`)
}

function chosenMutants(): readonly Mutant[] {
  if (values.only === undefined) return mutants.filter(({ id }) => !values.model || id in MODEL_SEEDS)
  const prefixes = values.only.split(',')
  if (prefixes.includes('')) fail(`--only is a list of ids such as p05,p07, not "${values.only}"`)
  const unknown = prefixes.find((prefix) => !mutants.some(({ id }) => id.startsWith(prefix)))
  if (unknown !== undefined) fail(`no mutant begins with "${unknown}"; --list prints them all`)
  return mutants.filter(({ id }) => prefixes.some((prefix) => id.startsWith(prefix)))
}

function chosenCatchers(): readonly Catcher[] {
  if (values.catcher === undefined) return catchers
  const found = catchers.filter(({ name }) => name === values.catcher)
  return found.length > 0
    ? found
    : fail(`no catcher is called "${values.catcher}"; there are ${catchers.map(({ name }) => name).join(', ')}`)
}

/** The tests that the mutant names, unless `--catcher` asks for others. */
function catchersFor(mutant: Mutant): readonly Catcher[] {
  if (values.model) return [modelCatcher]
  if (mutant.test !== undefined && values.catcher === undefined) return [namedTest(mutant.test)]
  return asked.filter(({ packages }) => packages.includes(packageOf(mutant)))
}

if (values.help) {
  process.stdout.write(usage)
  process.exit(0)
}

const chosen = chosenMutants()
if (values.list) {
  for (const { id, breaks, file, harm } of chosen) console.log(`${id}  [${breaks}]  ${file}\n    ${harm}`)
  console.log(`\n${chosen.length} ${chosen.length === 1 ? 'mutant' : 'mutants'}`)
  process.exit(0)
}

const stop = new AbortController()
const options: CatcherOptions = {
  seeds: { first: 1, last: count('seeds', values.seeds) },
  events: count('events', values.events),
  signal: stop.signal,
}
const asked = chosenCatchers()
const workers = Math.min(count('workers', values.workers), chosen.length)
if (values.out !== undefined) {
  // Check now whether the file is writable, not after an hour.
  await appendFile(values.out, '').catch((error: unknown) => fail(`--out cannot be written: ${String(error)}`))
}
const root = new URL('../../..', import.meta.url).pathname
const green = new GreenSeeds()
const lastCatches = new LastCatches(root)
const copies: WorkingCopy[] = []
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => stop.abort())
// If the reader of the output ends, as `head` does, stop and remove the copies.
process.stdout.on('error', () => stop.abort())

try {
  process.exitCode = await main()
} catch (error) {
  if (!stop.signal.aborted) throw error
  console.error('interrupted')
  process.exitCode = 130
} finally {
  await Promise.all(copies.map((copy) => copy.remove()))
}

async function main(): Promise<number> {
  const began = performance.now()
  for (let worker = 0; worker < workers; worker++) copies.push(await WorkingCopy.make(root))
  const failing = values['skip-check'] ? new Set<string>() : await findFailingCatchers(began)

  const rows: Row[] = []
  const queue = [...chosen]
  const work = async (copy: WorkingCopy): Promise<void> => {
    for (let mutant = queue.shift(); mutant !== undefined; mutant = queue.shift()) {
      const broken = catchersFor(mutant).find(({ name }) => failing.has(name))
      const row = broken === undefined ? await judge(copy, mutant) : brokenRow(mutant, broken)
      rows.push(row)
      console.log(`${String(rows.length).padStart(3)}/${chosen.length}  ${rowText(row)}`)
    }
  }
  const stopAll = (reason: unknown): never => {
    queue.length = 0
    throw reason
  }
  const ends = await Promise.allSettled(copies.map((copy) => work(copy).catch(stopAll)))
  rows.sort((a, b) => chosen.indexOf(a.mutant) - chosen.indexOf(b.mutant))
  const exitCode = await conclude(rows, began) // Print the results so far, even after an error.
  const failed = ends.find((end) => end.status === 'rejected')
  if (failed !== undefined) throw failed.reason
  return exitCode
}

async function findFailingCatchers(began: number): Promise<ReadonlySet<string>> {
  console.log('first a test run without a mutant, which takes some minutes; --skip-check skips it')
  const needed = new Map(chosen.flatMap(catchersFor).map((catcher) => [catcher.name, catcher]))
  const failing = await selfCheck(copies, [...needed.values()], options, (line) => console.log(line))
  console.log(`${needed.size - failing.size} of ${needed.size} tests pass without a mutant: ${seconds(began)} s\n`)
  return failing
}

/** A test that always fails would seem to catch every mutant. */
function brokenRow(mutant: Mutant, { name }: Catcher): Row {
  const verdict: Verdict = { kind: 'broken', what: 'it fails without a mutant' }
  return { mutant, verdicts: [{ catcher: name, verdict, counts: true }], seconds: 0 }
}

async function judge(copy: WorkingCopy, mutant: Mutant): Promise<Row> {
  const began = performance.now()
  const last = lastCatches.get(mutant.id)
  const found: { readonly catcher: Catcher; readonly verdict: Verdict; readonly counts: boolean }[] = []
  const run = async (catcher: Catcher, counts: boolean): Promise<Verdict> => {
    const title = catcher.name === last?.catcher ? last.title : undefined
    const seed = catcher === modelCatcher ? MODEL_SEEDS[mutant.id] : undefined
    const seeds = seed === undefined ? options.seeds : { first: seed, last: seed }

    let verdict = await catcher.run(copy.directory, { ...options, title, seeds })
    if ((title ?? seed) !== undefined && verdict.kind !== 'caught') verdict = await catcher.run(copy.directory, options)
    if (counts && verdict.kind === 'caught') lastCatches.set(mutant.id, { catcher: catcher.name, title: verdict.title })
    found.push({ catcher, verdict, counts })
    return verdict
  }
  const isLast = ({ name }: Catcher): number => Number(name === last?.catcher)
  try {
    await copy.apply(mutant)
    for (const catcher of catchersFor(mutant).toSorted((a, b) => isLast(b) - isLast(a))) {
      const { kind } = await run(catcher, true)
      if (kind === 'broken' || (kind === 'caught' && !values.every)) break
    }
    if (values['also-unit']) await run(unitTests(packageOf(mutant)), false)
  } finally {
    await copy.restore()
  }
  const verdicts: Row['verdicts'][number][] = []
  for (const { catcher, verdict, counts } of found) {
    verdicts.push({ catcher: catcher.name, verdict: await confirmed(copy, catcher, verdict), counts })
  }
  return { mutant, verdicts, seconds: (performance.now() - began) / 1000 }
}

/** Checks that the seed passes without the mutant. Otherwise the mutant was not caught. */
async function confirmed(copy: WorkingCopy, catcher: Catcher, verdict: Verdict): Promise<Verdict> {
  if (verdict.kind !== 'caught' || verdict.seed === null) return verdict
  const without = await green.check(copy, catcher, verdict.seed, options)
  return without.kind === 'missed'
    ? verdict
    : { kind: 'broken', what: `seed ${verdict.seed} fails without the mutant too: ${JSON.stringify(without)}` }
}

async function conclude(rows: readonly Row[], began: number): Promise<number> {
  const { text, bad } = markdownTable(rows)
  if (values.out !== undefined) {
    const json = rows.map(({ mutant, ...row }) => ({ ...row, id: mutant.id, breaks: mutant.breaks, harm: mutant.harm }))
    await writeFile(values.out, values.out.endsWith('.json') ? `${JSON.stringify(json, null, 2)}\n` : `${text}\n`)
  }
  console.log(
    `\n${text}\n\n${rows.length} ${rows.length === 1 ? 'mutant' : 'mutants'} in ${seconds(began)} s, ${bad} not caught`,
  )
  return bad === 0 ? 0 : 1
}

function seconds(began: number): string {
  return ((performance.now() - began) / 1000).toFixed(0)
}
