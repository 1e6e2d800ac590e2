/** Pins in CSV, with commas or semicolons. The header names the columns. */
import { attempt, findThirdPartyKeys, type Line, readThirdPartyDate } from '@pinset/model'
import { parse } from 'csv-parse/sync'

import { listError, MAX_CHARACTERS } from './list-format.ts'

/**
 * Yields each row after the header as one line of JSON, with the number of the line in which the row begins.
 *
 * @throws {InvalidRequestError} after the readable rows, when a quote is not closed.
 */
export async function* readCsvList(batches: AsyncIterable<readonly Line[]>): AsyncGenerator<readonly Line[]> {
  let readRow: ((row: string) => string) | undefined
  /** A row that ends inside of quotes, and continues in the next line. */
  let open: Line | undefined
  let quotes = 0

  for await (const batch of batches) {
    const lines: Line[] = []
    for (const each of batch) {
      const row: Line = open === undefined ? each : { ...each, line: open.line, text: `${open.text} ${each.text}` }
      quotes += each.text.split('"').length - 1
      open = quotes % 2 === 1 ? row : undefined
      if (open !== undefined) continue

      if (readRow === undefined) readRow = createRowReader(row.text)
      else lines.push({ ...row, text: readRow(row.text) })
    }

    if (lines.length > 0) yield lines
    if (open !== undefined && open.text.length > MAX_CHARACTERS) break
  }

  if (open !== undefined) throw listError(`a quote in line ${open.line} is not closed`)
}

/** A wrong row becomes a line with an `error`, which `listedPinReader` refuses. So the list continues. */
function createRowReader(header: string): (row: string) => string {
  const delimiter = header.includes(';') ? ';' : ','
  const split = (row: string): readonly string[] =>
    row.includes('"') ? (attempt(() => parse(row, { delimiter, trim: true })[0]) ?? []) : row.split(delimiter)

  const names = split(header)
  const keys = findThirdPartyKeys(names)
  const visibilityKey = names.find((name) => name.trim().toLowerCase() === 'visibility')
  const places = [keys.cid, keys.name, keys.date, visibilityKey].map((key) => names.findIndex((name) => name === key))

  return (row) => {
    const values = split(row)
    if (values.length !== names.length) {
      return JSON.stringify({ error: `the row must have ${names.length} values, as the header; check its quotes` })
    }

    const [cid, name, date, visibility = ''] = places.map((at) => values[at]?.trim())
    const pin = { cid, name, timestamp: readThirdPartyDate(date) }
    // Other columns are ignored, but ignoring this one would publish the content.
    return JSON.stringify(/^private$/iu.test(visibility) ? { ...pin, visibility: 'private' } : pin)
  }
}
