/** Pins in JSON: one after the other, in an array, in the `Keys` of Kubo, or in the `results` of a pinning service. */
import { InvalidRequestError } from '@pinset/interface'
import type { Line } from '@pinset/model'
import { JSONParser } from '@streamparser/json'

import { listError, MAX_CHARACTERS } from './list-error.ts'

/** Each pin has the number of the line in which it ends. */
export async function* readJsonList(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<readonly Line[]> {
  const lines: Line[] = []
  let [line, pins, announced, pendingBytes] = [1, 0, 0, 0]
  let problem = undefined as string | undefined
  const parser = createParser(
    (pin) => {
      lines.push({ text: JSON.stringify(pin), line, isComplete: true })
      pins += 1
      pendingBytes = 0
    },
    (count) => {
      announced = Math.max(announced, count)
    },
  )
  parser.onError = () => {
    problem ??= `the JSON is wrong or cut off in line ${line}`
  }
  for await (const chunk of chunks) {
    for (let at = 0, end = 0; at < chunk.length; at = end) {
      end = chunk.indexOf(0x0a, at) + 1 || chunk.length
      pendingBytes += end - at
      parser.write(chunk.subarray(at, end))
      if (pendingBytes > MAX_CHARACTERS) problem ??= `the pin in line ${line} is longer than ${MAX_CHARACTERS} bytes`
      if (problem !== undefined) break
      if (chunk[end - 1] === 0x0a) line += 1
    }
    if (lines.length > 0) yield lines.splice(0)
    if (problem !== undefined) break
  }
  parser.end()
  if (problem !== undefined) throw listError(problem)
  if (pins < announced) {
    throw new InvalidRequestError(`the list has only ${pins} of ${announced} pins; put all pages into one file`)
  }
}

/** The parser forgets each pin, so its memory does not grow with the list. */
function createParser(onPin: (pin: unknown) => void, onCount: (count: number) => void): JSONParser {
  const parser = new JSONParser({ separator: '' })
  let isWrapper = false
  parser.onValue = ({ value, key = '', parent = {}, stack }) => {
    const field = stack[1]?.key ?? key
    const isInList = field === 'Keys' || field === 'results'
    isWrapper ||= isInList || field === 'count' || typeof field === 'number'
    if (stack.length === 0) {
      // Kubo writes `{}` if it has no pins.
      if (!isWrapper && Object.keys(value ?? {}).length > 0) onPin(value)
      isWrapper = false
    }
    if (!isWrapper || stack.length > (isInList ? 2 : 1)) return
    if (field === 'count' && typeof value === 'number') onCount(value)
    if (stack.length === 2 && field === 'Keys') onPin({ ...(value as object), Cid: key })
    else if (stack.length === 2 || typeof field === 'number') onPin(value)
    if (Array.isArray(parent)) parent.pop()
    else Reflect.deleteProperty(parent, key)
  }
  return parser
}
