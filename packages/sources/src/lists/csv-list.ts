/** Pins in CSV, with commas or semicolons. The header names the columns. */
import { attempt, type Line } from '@pinset/model'
import { parse } from 'csv-parse/sync'

import { listError, MAX_CHARACTERS } from './list-error.ts'

const COLUMNS = [/^cid$/iu, /^name$/iu, /^(?:created(?:[ _]?at)?|date|timestamp)$/iu]
/** Other forms are ambiguous, such as 01/02/2026. */
const ISO_DATE = /^\d{4}-\d\d-\d\d/u

export async function* readCsvList(batches: AsyncIterable<readonly Line[]>): AsyncGenerator<readonly Line[]> {
  let readRow: ((row: string) => string) | undefined
  let [row, line, quotes] = ['', 0, 0]
  for await (const batch of batches) {
    const lines: Line[] = []
    for (const each of batch) {
      if (row === '') line = each.line
      row = row === '' ? each.text : `${row} ${each.text}`
      quotes += each.text.split('"').length - 1
      // A value in quotes continues in the next line.
      if (quotes % 2 === 1) continue
      if (readRow === undefined) readRow = createRowReader(row)
      else lines.push({ ...each, line, text: readRow(row) })
      row = ''
    }
    if (lines.length > 0) yield lines
    if (row.length > MAX_CHARACTERS) break
  }
  if (row !== '') throw listError(`a quote in line ${line} is not closed`)
}

/** A wrong row becomes a line with an `error`, which `listedPinReader` refuses. So the list continues. */
function createRowReader(header: string): (row: string) => string {
  const delimiter = header.includes(';') ? ';' : ','
  const split = (row: string): readonly string[] =>
    row.includes('"') ? (attempt(() => parse(row, { delimiter, trim: true })[0]) ?? []) : row.split(delimiter)
  const names = split(header)
  const places = COLUMNS.map((column) => names.findIndex((name) => column.test(name.trim())))
  return (row) => {
    const values = split(row)
    if (values.length !== names.length) {
      return JSON.stringify({ error: `the row must have ${names.length} values, as the header; check its quotes` })
    }
    const [cid, name, date = ''] = places.map((at) => values[at]?.trim())
    return JSON.stringify({ cid, name, timestamp: ISO_DATE.test(date) ? date : undefined })
  }
}
