/** Fits tables and messages into a window. It uses the width that characters have in a terminal. */
import stringWidth from 'fast-string-width'

import type { Output } from '../io.ts'
import { visible } from './format.ts'

export interface Column {
  readonly title: string
  /** The smallest width of the column. If the window is too narrow, later columns are cut first. */
  readonly least: number
}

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

/** Breaks lines between words. A command in backquotes stays whole, so that it can be copied. Other programs get the text as it is. */
export function wrapped(text: string, { isTTY, columns }: Pick<Output, 'isTTY' | 'columns'>): string {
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

/** The lines of a table, with a title line, for a window of this width. */
export function tableLines(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  windowWidth: number,
): string[] {
  const all = [columns.map(({ title }) => title), ...rows.map((row) => row.map(visible))]
  const widths = columns.map((_, at) => all.reduce((widest, row) => Math.max(widest, stringWidth(row[at] ?? '')), 0))
  let excess = widths.reduce((sum, width) => sum + width, (columns.length - 1) * GAP.length) - windowWidth
  for (const [at, { least }] of [...columns.entries()].toReversed()) {
    const taken = Math.min(Math.max(0, excess), Math.max(0, (widths[at] ?? 0) - least))
    widths[at] = (widths[at] ?? 0) - taken
    excess -= taken
  }
  return all.map((row) => {
    const cells = row.map((text, at) => padded(cut(text, widths[at] ?? 0), widths[at] ?? 0))
    return cut(cells.join(GAP).trimEnd(), windowWidth)
  })
}

function padded(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - stringWidth(text)))
}
