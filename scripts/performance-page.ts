/**
 * Writes the chart and the tables of docs/PERFORMANCE.md from docs/performance.json: `node scripts/performance-page.ts
 * [--check]`.
 */
import {
  advantage,
  type Comparison,
  figureText,
  median,
  spreadText,
  verdict,
} from '../benchmarks/support/comparison.ts'
import { type Part, PART_NAMES, readReport } from '../benchmarks/support/report-file.ts'
import { updateWrittenFile, updateWrittenPart } from './written-part.ts'

const WARNING = 'These figures come from a trial with tiny sizes, and mean nothing.'
const WIDTH = 900
const MARGIN = 16
const ROW_HEIGHT = 24
/** The right ends of the columns with the figures, and the place of the axis. */
const X = { ours: 335, theirs: 395, unit: 403, middle: 685 }
/** The longest bar. */
const HALF_WIDTH = 195
const VERDICT_WIDTH = 90
/** The chart has its own background, so it is readable even if the page has the other colour scheme. */
const STYLE = `
svg { --paper: #fff; --ink: #1f2328; --faint: #59636e; --grid: #d1d9e0; --better: #2f7fd8; --worse: #d9730d; font: 13px system-ui, sans-serif }
@media (prefers-color-scheme: dark) { svg { --paper: #0d1117; --ink: #f0f6fc; --faint: #9198a1; --grid: #3d444d } }
text { fill: var(--ink); stroke: var(--paper); stroke-width: 4; stroke-linejoin: round; paint-order: stroke } .faint { fill: var(--faint) } .bold { font-weight: 600 } .end { text-anchor: end } .middle { text-anchor: middle }
.paper { fill: var(--paper) } .grid { stroke: var(--grid) } .ink { stroke: var(--ink); fill: none } .better { fill: var(--better) } .worse { fill: var(--worse) }
`

const report = readReport()
const parts = PART_NAMES.flatMap((name) => (report[name] === undefined ? [] : [{ name, ...report[name] }]))
const comparisons = parts.flatMap((part) => part.comparisons.map((row) => ({ ...row, command: `report ${part.name}` })))
const groups = Map.groupBy(comparisons, ({ other }) => other)
const isQuick = parts.some((part) => part.isQuick)
/** The axis is symmetric, so that a loss looks as large as the same win. */
const doublings = Math.max(2, ...comparisons.flatMap(rangeOf).map((ratio) => Math.ceil(Math.abs(Math.log2(ratio)))))

updateWrittenFile('docs/images/performance.svg', chart())
updateWrittenPart('docs/PERFORMANCE.md', 'scripts/performance-page.ts', page())

function page(): string {
  const sections = [...groups].map(
    ([other, rows]) =>
      `## Beside ${other}\n\n| | conditions | unit | Pinset | ${other} | Pinset is | \`npm run bench --\` |\n|---|---|---|--:|--:|---|---|\n` +
      rows
        .map((row) =>
          tableRow(
            row.title,
            row.conditions,
            row.unit,
            spreadText(row.ours),
            spreadText(row.theirs),
            verdict(row),
            `\`${row.command}\``,
          ),
        )
        .join(''),
  )
  return [
    ...(isQuick ? [`**${WARNING}**\n`] : []),
    '![A bar chart of how many times Pinset is better or worse than other programs. The tables below have the same figures.](images/performance.svg)\n',
    ...sections,
    `## When and where\n\n| part | runs | date | commit | versions | machine |\n|---|---|---|---|---|---|\n${parts.map(partRow).join('')}`,
  ].join('\n')
}

function partRow({ name, date, commit, versions, machine, comparisons }: Part & { readonly name: string }): string {
  const runs = Math.min(...comparisons.map(({ ours }) => ours.length))
  return tableRow(`[${name}](../benchmarks/${name}.ts)`, `${runs}`, date, commit, versions, machine)
}

function tableRow(...cells: readonly string[]): string {
  return `| ${cells.join(' | ')} |\n`
}

function chart(): string {
  const shapes = [
    text(X.middle - 10, 26, 'end bold', '← Pinset is worse'),
    text(X.middle + 10, 26, 'bold', 'Pinset is better →'),
  ]
  let y = 52
  for (const [other, rows] of groups) {
    shapes.push(
      text(MARGIN, y, 'bold', `Beside ${other}`),
      text(X.ours, y, 'end bold', 'Pinset'),
      text(X.theirs, y, 'end bold', other.replace('IPFS ', '')),
    )
    shapes.push(...axis(y, rows.length * ROW_HEIGHT))
    for (const row of rows) {
      y += ROW_HEIGHT
      shapes.push(...chartRow(row, y))
    }
    y += 42
  }
  const legend =
    'A bar is the ratio of the medians, on a logarithmic axis. A line spans the ratios of the most extreme runs.'
  shapes.push(text(MARGIN, y - 8, isQuick ? 'bold' : 'faint', isQuick ? WARNING : legend))
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${y + 8}" viewBox="0 0 ${WIDTH} ${y + 8}" role="img">`,
    '<title>Pinset beside other programs</title>',
    `<style>${STYLE}</style>`,
    '<rect class="paper" width="100%" height="100%" rx="6"/>',
    ...shapes,
    '</svg>\n',
  ].join('\n')
}

/**
 * At most four ticks on each side.
 *
 * @param y - the baseline of their labels.
 */
function axis(y: number, height: number): readonly string[] {
  const step = Math.ceil(doublings / 4)
  const ticks = Math.floor(doublings / step)
  return Array.from({ length: 2 * ticks + 1 }, (_, n) => (n - ticks) * step).flatMap((power) => [
    text(xOf(2 ** power), y, 'middle faint', `${2 ** Math.abs(power)}×`),
    `<path class="${power === 0 ? 'ink' : 'grid'}" d="M${xOf(2 ** power)} ${y + 7}v${height}"/>`,
  ])
}

function chartRow(row: Comparison, y: number): readonly string[] {
  const ratio = advantage(row)
  const end = xOf(ratio)
  const [low, high] = rangeOf(row).map(xOf) as [number, number]
  const [left, right] = [Math.min(low, X.middle), Math.max(high, X.middle)]
  // The verdict follows the end of its bar. Beside a long bar, there is room only on the other side of the axis.
  const isLeft =
    ratio > 1 ? right - X.middle > HALF_WIDTH - VERDICT_WIDTH : X.middle - left <= HALF_WIDTH - VERDICT_WIDTH
  return [
    text(MARGIN, y, '', row.title),
    text(X.ours, y, 'end', figureText(median(row.ours))),
    text(X.theirs, y, 'end', figureText(median(row.theirs))),
    text(X.unit, y, 'faint', row.unit),
    `<rect class="${ratio > 1 ? 'better' : 'worse'}" x="${Math.min(end, X.middle)}" y="${y - 12}" width="${Math.abs(end - X.middle)}" height="15"/>`,
    `<path class="ink" d="M${low} ${y - 8}v7m0 -3.5H${high}m0 -3.5v7"/>`,
    isLeft ? text(left - 8, y, 'end', verdict(row)) : text(right + 8, y, '', verdict(row)),
  ]
}

/** The lowest and the highest advantage that any two runs give. */
function rangeOf(row: Comparison): readonly number[] {
  const ratios = row.ours.flatMap((ours) =>
    row.theirs.map((theirs) => advantage({ ...row, ours: [ours], theirs: [theirs] })),
  )
  return [Math.min(...ratios), Math.max(...ratios)]
}

function xOf(ratio: number): number {
  return Math.round(X.middle + (Math.log2(ratio) / doublings) * HALF_WIDTH)
}

function text(x: number, y: number, classes: string, content: string): string {
  return `<text class="${classes}" x="${x}" y="${y}">${content.replaceAll('&', '&amp;').replaceAll('<', '&lt;')}</text>`
}
