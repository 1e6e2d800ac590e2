/** Fits tables and messages into a window. It uses the width that characters have in a terminal. */
import { sumBy } from '@pinset/model'
import stringWidth from 'fast-string-width'

import type { Output } from '../io.ts'
import { visible } from './format.ts'

export interface Column<Row> {
  readonly title: string
  /** The smallest width of the column. If the window is too narrow, later columns are cut first. */
  readonly least: number
  readonly cell: (row: Row) => string
  /** The column is left out if all its cells have this text. */
  readonly usual?: string
}

type Window = Pick<Output, 'isTTY' | 'columns'>

const GAP = '  '

/** Cuts a text that is too wide, and adds `…`. */
export function cut(text: string, width: number): string {
  if (stringWidth(text) <= width) return text

  let kept = ''
  let keptWidth = 0
  for (const { segment } of new Intl.Segmenter().segment(text)) {
    keptWidth += stringWidth(segment)
    if (keptWidth > width - 1) break
    kept += segment
  }
  return `${kept}…`
}

/**
 * Breaks lines between words. A command in backquotes stays whole, so that it can be copied. Other programs get the
 * text as it is.
 */
export function wrapped(text: string, { isTTY, columns }: Window): string {
  if (isTTY !== true) return text

  const windowWidth = columns || 80
  let column = 0
  return text.replaceAll(/(\s*)((?:`[^`\n]*`|\S)+)/gu, (all, space: string, word: string) => {
    const start = space.includes('\n') ? 0 : column
    const width = stringWidth(word)
    const end = start + space.length - space.lastIndexOf('\n') - 1 + width

    // Do not leave a line nearly empty because of a long word, such as an address.
    const breaks = start > windowWidth / 4 && end > windowWidth && width <= windowWidth
    column = (((breaks ? width : end) - 1) % windowWidth) + 1
    return breaks ? `\n${word}` : all
  })
}

/**
 * The lines of a table. A terminal gets a title line, and lines that fit its window. Other programs get the whole
 * fields with tabs between them.
 */
export function tableLines<Row>(possible: readonly Column<Row>[], rows: readonly Row[], output: Window): string[] {
  const columns = possible.filter(({ cell, usual }) => usual === undefined || rows.some((row) => cell(row) !== usual))
  const texts = rows.map((row) => columns.map(({ cell }) => visible(cell(row))))
  if (output.isTTY !== true) return texts.map((row) => row.join('\t'))

  const windowWidth = output.columns || 80
  const all = [columns.map(({ title }) => title), ...texts]
  const widths = fitWidths(columns, all, windowWidth)
  return all.map((row) => {
    const cells = row.map((text, at) => padded(cut(text, widths[at] ?? 0), widths[at] ?? 0))
    return cut(cells.join(GAP).trimEnd(), windowWidth)
  })
}

/** Whether a terminal can show the table without cutting a cell. */
export function fitsWindow<Row>(columns: readonly Column<Row>[], rows: readonly Row[], output: Window): boolean {
  const uncut = tableLines(columns, rows, { isTTY: true, columns: Infinity })
  return uncut.every((line) => stringWidth(line) <= (output.columns || 80))
}

/** Each column gets the width of its widest cell. Then the columns shrink from the right, until the table fits. */
function fitWidths<Row>(columns: readonly Column<Row>[], rows: readonly string[][], windowWidth: number): number[] {
  const widths = columns.map((_, at) => rows.reduce((widest, row) => Math.max(widest, stringWidth(row[at] ?? '')), 0))
  let excess = sumBy(widths, (width) => width) + (columns.length - 1) * GAP.length - windowWidth

  for (const [at, { least }] of [...columns.entries()].toReversed()) {
    const width = widths[at] ?? 0
    const taken = Math.max(0, Math.min(excess, width - least))
    widths[at] = width - taken
    excess -= taken
  }
  return widths
}

function padded(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - stringWidth(text)))
}
