/** Pins in JSON: one after the other, in an array, or in pages. A _page_ is an object around a list of pins. */
import { InvalidRequestError } from '@pinset/interface'
import { findThirdPartyKeys, type Line } from '@pinset/model'
import { JSONParser } from '@streamparser/json'

import { LIST_KEYS, listError, MAX_CHARACTERS } from './list-format.ts'

type Parsed = Parameters<JSONParser['onValue']>[0]
type JsonObject = Readonly<Record<string, unknown>>

const LINE_BREAK = 0x0a
/** The depth of a pin in `{ "data": { "files": [PIN] } }`. */
const MAX_PIN_DEPTH = 3
/** The fields of a document stay in memory until its end. */
const MAX_FIELDS = 128

/**
 * Yields each pin as one line of JSON, with the number of the line in which the pin ends.
 *
 * @throws {InvalidRequestError} after the readable pins, when the JSON is wrong, a pin is too long, or a page is
 *   missing.
 */
export async function* readJsonList(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<readonly Line[]> {
  const reader = new JsonListReader()
  for await (const chunk of chunks) {
    const lines = reader.read(chunk)
    if (lines.length > 0) yield lines
    if (reader.hasFailed) break
  }

  reader.end()
}

/** Forgets each pin, so its memory does not grow with the list. */
class JsonListReader {
  readonly #parser = new JSONParser({ separator: '' })
  readonly #lines: Line[] = []
  #line = 1
  #bytesSincePin = 0
  #pins = 0
  #pinsOfPage = 0
  #fieldsOfDocument = 0
  /** The highest total that a page has named. */
  #announcedPins = 0
  #hasNextPage = false
  #problem: string | undefined

  constructor() {
    this.#parser.onValue = (parsed) => this.#takeValue(parsed)
    this.#parser.onError = () => {
      this.#problem ??= `the JSON is wrong or cut off in line ${this.#line}`
    }
  }

  get hasFailed(): boolean {
    return this.#problem !== undefined
  }

  /** Returns the pins that end in this chunk. */
  read(chunk: Uint8Array): readonly Line[] {
    for (let start = 0; start < chunk.length && !this.hasFailed;) {
      const lineBreak = chunk.indexOf(LINE_BREAK, start)
      const end = lineBreak === -1 ? chunk.length : lineBreak + 1

      this.#bytesSincePin += end - start
      this.#parser.write(chunk.subarray(start, end))
      if (this.#bytesSincePin > MAX_CHARACTERS) {
        this.#problem ??= `the pin in line ${this.#line} is longer than ${MAX_CHARACTERS} bytes`
      }

      if (lineBreak !== -1) this.#line += 1
      start = end
    }
    return this.#lines.splice(0)
  }

  end(): void {
    this.#parser.end()
    if (this.#problem !== undefined) throw listError(this.#problem)

    const advice = 'put all pages into one file'
    if (this.#pins < this.#announcedPins) {
      throw new InvalidRequestError(`the list has only ${this.#pins} of ${this.#announcedPins} pins; ${advice}`)
    }
    if (this.#hasNextPage) {
      throw new InvalidRequestError(`the last page of the list names a next page; ${advice}, also an empty one`)
    }
  }

  #takeValue({ value, key = '', parent = {}, stack }: Parsed): void {
    if (stack.length === 0) {
      this.#endDocument(value)
    } else if (Array.isArray(parent) && isListOfPins(stack)) {
      this.#addPin(value)
      parent.pop()
    } else if (stack.length === 2 && stack[1]?.key === 'Keys') {
      this.#addPin({ ...(value as object), Cid: key })
      Reflect.deleteProperty(parent, key)
    } else if (stack.length === (stack[1]?.key === 'data' ? 2 : 1)) {
      this.#fieldsOfDocument += 1
      if (this.#fieldsOfDocument > MAX_FIELDS) this.#problem ??= `the object in line ${this.#line} has too many fields`
    }
  }

  /** A document is a pin, or what is left of a page or an array. */
  #endDocument(value: unknown): void {
    const document = Object(value) as JsonObject
    const page: JsonObject = { ...document, ...(Object(document['data']) as JsonObject) }

    if (isPage(page) && !isPin(document)) {
      const count = page['count'] ?? page['totalFiles']
      if (typeof count === 'number') this.#announcedPins = Math.max(this.#announcedPins, count)
      this.#hasNextPage = this.#pinsOfPage > 0 && Boolean(page['next_page_token'] ?? page['cursor'])
    } else if (Object.keys(document).length > 0) {
      // Kubo writes `{}` if it has no pins.
      this.#addPin(value)
    }

    this.#pinsOfPage = 0
    this.#fieldsOfDocument = 0
  }

  #addPin(pin: unknown): void {
    this.#lines.push({ text: JSON.stringify(pin), line: this.#line, isComplete: true })
    this.#pins += 1
    this.#pinsOfPage += 1
    this.#bytesSincePin = 0
  }
}

/** A pin may have an array with such a key too, such as its `files`. */
function isListOfPins(stack: Parsed['stack']): boolean {
  if (stack.length > MAX_PIN_DEPTH) return false
  if (stack.length === MAX_PIN_DEPTH && stack[1]?.key !== 'data') return false

  return stack.slice(1).every(({ key, value }) => LIST_KEYS.includes(String(key)) && !isPin(value))
}

function isPage(page: JsonObject): boolean {
  return 'Keys' in page || page['count'] === 0 || LIST_KEYS.some((key) => Array.isArray(page[key]))
}

function isPin(value: object): boolean {
  return findThirdPartyKeys(Object.keys(value)).cid !== undefined
}
