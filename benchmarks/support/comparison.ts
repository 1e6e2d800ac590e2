/**
 * How a benchmark compares Pinset with another program. `npm run bench -- report` collects the comparisons for
 * docs/PERFORMANCE.md.
 */
import { appendFileSync } from 'node:fs'

/** The environment variable that names a file for the comparisons: one line of JSON each. */
export const RESULTS_VARIABLE = 'PINSET_BENCH_RESULTS'

/** One figure for each run. */
export interface Runs<Figure = number> {
  readonly ours: readonly Figure[]
  readonly theirs: readonly Figure[]
}

export interface Comparison extends Runs {
  /** The label in the chart, at most 40 characters. */
  readonly title: string
  readonly other: 'Kubo' | 'etcd' | 'IPFS Cluster'
  /** Such as `s`, `MiB` or `requests/s`. */
  readonly unit: string
  readonly better: 'higher' | 'lower'
  /** Sizes and numbers of clients, in a few words. */
  readonly conditions: string
}

/** Measures each side `runs` times. They take turns at going first, so that none always finds the warmer machine. */
export async function takeTurns<Side, Figure>(
  sides: readonly Side[],
  runs: number,
  measure: (side: Side, run: number) => Promise<Figure>,
): Promise<(side: Side) => readonly Figure[]> {
  const figures = new Map(sides.map((side) => [side, [] as Figure[]]))
  for (let run = 0; run < runs; run += 1) {
    const first = run % sides.length
    for (const side of [...sides.slice(first), ...sides.slice(0, first)]) {
      figures.get(side)?.push(await measure(side, run))
    }
  }
  return (side) => figures.get(side) ?? []
}

/** `takeTurns` for Pinset and one other program. */
export async function alternate<Figure>(
  runs: number,
  measure: (side: keyof Runs, run: number) => Promise<Figure>,
): Promise<Runs<Figure>> {
  const figures = await takeTurns(['ours', 'theirs'] as const, runs, measure)
  return { ours: figures('ours'), theirs: figures('theirs') }
}

/**
 * Prints a comparison, and passes it on to the report.
 *
 * @throws if a figure is missing or not positive.
 */
export function record(comparison: Comparison): void {
  const { title, other, unit, ours, theirs } = comparison
  for (const figures of [ours, theirs]) {
    if (figures.length === 0 || !figures.every((figure) => Number.isFinite(figure) && figure > 0)) {
      throw new Error(`"${title}" has invalid figures: [${figures.join(', ')}]; measure more work`)
    }
  }
  process.stdout.write(
    `${title}: Pinset ${spreadText(ours)}, ${other} ${spreadText(theirs)} ${unit}; ${verdict(comparison)}\n`,
  )
  const file = process.env[RESULTS_VARIABLE]
  if (file !== undefined) appendFileSync(file, `${JSON.stringify(comparison)}\n`)
}

/** How many times better the median of Pinset is. Below 1 it is worse. */
export function advantage({ ours, theirs, better }: Comparison): number {
  return better === 'higher' ? median(ours) / median(theirs) : median(theirs) / median(ours)
}

/** Such as `2.1 × better`. */
export function verdict(comparison: Comparison): string {
  const ratio = advantage(comparison)
  const times = Math.max(ratio, 1 / ratio).toFixed(1)
  return times === '1.0' ? 'the same' : `${times} × ${ratio > 1 ? 'better' : 'worse'}`
}

/** The median, then the lowest and the highest figure. */
export function spreadText(figures: readonly number[]): string {
  const spread = ` (${figureText(Math.min(...figures))}–${figureText(Math.max(...figures))})`
  return figureText(median(figures)) + (figures.length > 1 ? spread : '')
}

export function figureText(figure: number): string {
  return figure.toLocaleString('en-US', { maximumSignificantDigits: 3 })
}

export function median(figures: readonly number[]): number {
  const sorted = figures.toSorted((a, b) => a - b)
  const middle = (sorted.length - 1) / 2
  return ((sorted[Math.floor(middle)] ?? Number.NaN) + (sorted[Math.ceil(middle)] ?? Number.NaN)) / 2
}

/** Reads the value of an option. Ends the program if it is not a whole number from 1 to `most`. */
export function count(flag: string, text: string, most: number): number {
  const number = Number(text)
  if (Number.isSafeInteger(number) && number > 0 && number <= most) return number
  process.stderr.write(`bench: ${flag} must be a whole number from 1 to ${most}, not "${text}"\n`)
  process.exit(1)
}

/** Reads an option that lists keys of `table`, and returns their values in the order of the table. Default: all. */
export function select<Value>(flag: string, text: string | undefined, table: Readonly<Record<string, Value>>): Value[] {
  const keys = text?.split(',') ?? Object.keys(table)
  if (keys.some((key) => !(key in table))) throw new Error(`${flag} takes some of these: ${Object.keys(table).join()}`)
  return Object.entries(table).flatMap(([key, value]) => (keys.includes(key) ? [value] : []))
}
