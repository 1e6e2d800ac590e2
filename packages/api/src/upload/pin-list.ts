/**
 * Pins a list with one pin per line: a CID, or JSON as in the response of `GET /allocations` and in an export of IPFS Cluster.
 *
 * A wrong line is refused with its line number, and the list continues. After too many wrong lines the list ends, because the file is probably
 * not a list of pins. If the list replaces the pinset, it ends at the first wrong line, because the pin of that line must not be removed. Its last line
 * must have a line break, because otherwise the list may be cut off.
 */
import { listedPinReader } from '@pinset/endpoints'
import {
  type Cluster,
  InvalidRequestError,
  type ListedPin,
  messageOf,
  type PinListOptions,
  type PinListProgress,
  type PinOptions,
  type PinRequest,
} from '@pinset/interface'
import { RESERVED_METADATA } from '@pinset/model'
import type { CID } from 'multiformats/cid'

const MAX_LINE_CHARACTERS = 262_144
const MAX_REFUSED = 1000

interface Line {
  readonly text: string
  /** The first line is 1. */
  readonly line: number
}

interface ListInit {
  /** False: refuse pins with requests of the Pinning Service, because each request names its user. */
  readonly isAdmin: boolean
  /** The bytes of the list. Reading ends when the signal is aborted. */
  readonly body: (signal: AbortSignal) => AsyncIterable<Uint8Array>
}

/** @param pinOptions - apply to all pins. */
export async function* pinList(
  cluster: Cluster,
  pinOptions: Partial<PinOptions>,
  { isAdmin, body }: ListInit,
  options: PinListOptions,
): AsyncGenerator<PinListProgress> {
  const reading = new AbortController()
  const read = listedPinReader(pinOptions)
  let refused: PinListProgress['refused'][number][] = []
  let refusedCount = 0
  let last = { recorded: 0, changed: 0, revision: 0 }
  let skipped = 0
  let hasNews = false
  const refuse = (line: number, reason: string, cid?: CID): void => {
    refused.push({ line, reason, ...(cid === undefined ? {} : { cid }) })
    refusedCount += 1
    hasNews = true
  }
  const requests = async function* (): AsyncGenerator<ListedPin & { readonly line: number }> {
    for await (const { text, line } of linesOf(body(reading.signal), { mustBeWhole: options.replace === true })) {
      if (refusedCount >= MAX_REFUSED) {
        throw new InvalidRequestError(
          `line ${line} and all after it were not read, because ${refusedCount} lines before it are wrong; correct the list and repeat the request`,
        )
      }
      let request: ListedPin | null
      try {
        request = read(text)
        if (request === null) {
          skipped += 1
          hasNews = true
          continue
        }
        if (!isAdmin) checkMetadata(request)
      } catch (error) {
        if (options.replace === true && options.dryRun !== true)
          throw new InvalidRequestError(`nothing was unpinned, because line ${line} is wrong: ${messageOf(error)}`)
        refuse(line, messageOf(error))
        continue
      }
      yield { ...request, line }
    }
  }
  /** Its refused lines are in the order of the list. */
  const report = (): PinListProgress => {
    const taken = refused.toSorted((a, b) => a.line - b.line)
    refused = []
    hasNews = false
    return { ...last, skipped, refused: taken }
  }
  try {
    for await (const progress of cluster.pinMany(requests(), options)) {
      for (const { request, reason } of progress.refused) refuse(request.line, reason, request.cid)
      const { recorded, changed, revision, changes } = progress
      last = { recorded, changed, revision }
      yield changes === undefined ? report() : { ...report(), changes }
    }
  } catch (error) {
    if (hasNews) yield report()
    throw error
  } finally {
    reading.abort()
  }
  if (hasNews) yield report()
}

/** Skips empty lines. */
async function* linesOf(
  chunks: AsyncIterable<Uint8Array>,
  { mustBeWhole }: { readonly mustBeWhole: boolean },
): AsyncGenerator<Line> {
  const decoder = new TextDecoder('utf-8', { fatal: true })
  let line = 0
  let held = ''
  const decoded = (chunk?: Uint8Array): string => {
    try {
      return chunk === undefined ? decoder.decode() : decoder.decode(chunk, { stream: true })
    } catch {
      throw new InvalidRequestError(
        `line ${line + 1} or a later one is not text in UTF-8; check that this is the right file`,
      )
    }
  }
  const checked = (text: string): Line => {
    line += 1
    if (text.length > MAX_LINE_CHARACTERS) {
      throw new InvalidRequestError(`line ${line} is longer than ${MAX_LINE_CHARACTERS} characters`)
    }
    return { text: text.trim(), line }
  }
  for await (const chunk of chunks) {
    const texts = (held + decoded(chunk)).split('\n')
    held = texts.pop() ?? ''
    for (const text of texts) {
      const next = checked(text)
      if (next.text !== '') yield next
    }
    if (held.length > MAX_LINE_CHARACTERS) checked(held)
  }
  const end = checked(held + decoded())
  if (end.text === '') return
  if (mustBeWhole)
    throw new InvalidRequestError(
      `nothing was unpinned, because the list may be cut off: line ${line} has no line break at its end; if the list is complete, add one`,
    )
  yield end
}

/** @throws {InvalidRequestError} */
function checkMetadata({ metadata }: PinRequest): void {
  const reserved = Object.keys(metadata).find((key) => key.startsWith(RESERVED_METADATA))
  if (reserved === undefined) return
  throw new InvalidRequestError(
    `only an administrator may record ${JSON.stringify(reserved.slice(0, 80))}, which belongs to the Pinning Service; remove this key from "metadata", or use the token of an administrator`,
  )
}
