/** Finds the format of a list of pins by its first line. */
import { findThirdPartyKeys, type Line, readLineBatches } from '@pinset/model'

import { translateAddedLines } from './added-lines.ts'
import { LIST_KEYS, listError, MAX_CHARACTERS } from './list-format.ts'

const HEAD_BYTES = 4096
const LINES = { maxCharacters: MAX_CHARACTERS, isStrict: true, toError: listError }

/** JSON that has not one pin per line: an array, an indented object, or an object around the pins. */
const JSON_DOCUMENT = /^(?:\[|\{\s*(?:\n|\}|"(?:Keys|count|results)"))/u
/** A page in one line, which may be too long for the reader of lines. */
const JSON_PAGE = new RegExp(String.raw`^\{.*"(?:${LIST_KEYS.join('|')})"\s*:\s*\[`, 'u')
/** Kubo ends each line with a line break. People who write a list of CIDs may leave out the last one. */
const KUBO_LINE = /^(?:added )?\w{40,}\s/u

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
    const all = (async function* () {
      yield head
      yield* { [Symbol.asyncIterator]: () => source }
    })()

    const start = head.toString('utf8', 0, HEAD_BYTES).trimStart()
    if (JSON_DOCUMENT.test(start) || JSON_PAGE.test(start)) {
      const { readJsonList } = await import('./json-list.ts')
      yield* translateAddedLines(readJsonList(all))
    } else if (hasCsvHeader(start)) {
      const { readCsvList } = await import('./csv-list.ts')
      yield* readCsvList(readLineBatches(all, LINES))
    } else {
      yield* translateAddedLines(readPlainLines(all))
    }
  } finally {
    await source.return?.()
  }
}

function hasCsvHeader(start: string): boolean {
  const [line = ''] = start.split('\n', 1)
  if (line.startsWith('{') || KUBO_LINE.test(line)) return false

  return findThirdPartyKeys(line.replaceAll('"', '').split(/[,;]/u)).cid !== undefined
}

async function* readPlainLines(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<readonly Line[]> {
  for await (const lines of readLineBatches(chunks, LINES)) {
    const last = lines.at(-1)
    if (last?.isComplete === false && KUBO_LINE.test(last.text)) {
      throw listError(`the list may be cut off: line ${last.line} has no line break at its end`)
    }

    yield lines
  }
}

/** Reads at least the first line, or `HEAD_BYTES` of it. */
async function readHead(source: AsyncIterator<Uint8Array>): Promise<Buffer> {
  let head = Buffer.alloc(0)
  while (head.length < HEAD_BYTES && !head.toString().trimStart().includes('\n')) {
    const next = await source.next()
    if (next.done === true) break
    head = Buffer.concat([head, next.value])
  }
  return head
}
