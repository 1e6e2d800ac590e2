/** Finds the format of a list of pins by its first line. */
import { type Line, readLineBatches } from '@pinset/model'

import { listError, MAX_CHARACTERS } from './list-error.ts'

const HEAD_BYTES = 4096
/** JSON that has not one pin per line: an array, an indented object, or an object around the pins. */
const JSON_DOCUMENT = /^(?:\[|\{\s*(?:\n|\}|"(?:Keys|count|results)"))/u
const CSV_HEADER = /^(?:[^{].*[,;] *)?"?cid"? *(?:[,;\r\n]|$)/iu
/** Kubo ends each line with a line break. People who write a list of CIDs may leave out the last one. */
const KUBO_LINE = /^\w{40,}\s/u

/**
 * Turns a list into one line for each pin, for `listedPinReader`. It streams plain lines, JSON and CSV.
 *
 * @throws {InvalidRequestError} when the rest of the list is unreadable or missing. The pins before this place come
 *   first.
 */
export async function* readList(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<readonly Line[]> {
  const source = chunks[Symbol.asyncIterator]()
  try {
    const head = await readHead(source)
    const start = head.toString('utf8', 0, HEAD_BYTES).trimStart()
    const all = (async function* () {
      yield head
      yield* { [Symbol.asyncIterator]: () => source }
    })()
    if (JSON_DOCUMENT.test(start)) return yield* (await import('./json-list.ts')).readJsonList(all)
    const batches = readLineBatches(all, { maxCharacters: MAX_CHARACTERS, isStrict: true, toError: listError })
    if (CSV_HEADER.test(start)) return yield* (await import('./csv-list.ts')).readCsvList(batches)
    for await (const lines of batches) {
      const last = lines.at(-1)
      if (last?.isComplete === false && KUBO_LINE.test(last.text)) {
        throw listError(`the list may be cut off: line ${last.line} has no line break at its end`)
      }
      yield lines
    }
  } finally {
    await source.return?.()
  }
}

async function readHead(source: AsyncIterator<Uint8Array>): Promise<Buffer> {
  let head = Buffer.alloc(0)
  while (head.length < HEAD_BYTES && !head.toString().trimStart().includes('\n')) {
    const next = await source.next()
    if (next.done === true) break
    head = Buffer.concat([head, next.value])
  }
  return head
}
