/**
 * Pins a list in any format that `readList` knows.
 *
 * A wrong line is refused with its line number, and the list continues. After too many wrong lines the list ends,
 * because the file is probably not a list of pins. If the list replaces the pinset, it ends at the first wrong line,
 * because the pin of that line must not be removed. Its last line must have a line break, because otherwise the list
 * may be cut off.
 */
import { type ListedPath, listedPinReader, type PINS } from '@pinset/endpoints'
import {
  DEFAULT_PIN_OPTIONS,
  InvalidRequestError,
  type ListedPin,
  LOCAL_USER,
  messageOf,
  NO_REVISION,
  type PinListProgress,
  type PinOptions,
} from '@pinset/interface'
import type { Line } from '@pinset/model'
import { isSliceOver, pause } from '@pinset/resources'
import { readList } from '@pinset/sources'
import type { CID } from 'multiformats/cid'

import type { Call } from '../endpoint.ts'
import { restrictOrigins } from '../origins.ts'
import { bodyChunks } from './body-chunks.ts'

type ListCall = Call<string, typeof PINS.pinMany.query>

const MAX_REFUSED = 1000

/**
 * Pins the list in the body, and yields the progress with the refused lines.
 *
 * @param pinOptions - apply to all pins.
 * @param resolve - finds the CID for a line with a path.
 * @throws {InvalidRequestError} when the list ends early for one of the reasons above. Recorded pins stay.
 */
export async function* pinList(
  call: ListCall,
  pinOptions: Partial<PinOptions>,
  resolve: (line: ListedPath) => Promise<CID>,
): AsyncGenerator<PinListProgress> {
  const { cluster, actor, onlyOwner, signal } = call
  const { adopt, cids, merge, replace, dryRun, unchangedSince, owner: forced } = call.query
  const options = { actor, signal, unchangedSince, merge, replace, dryRun, adopt, cids }
  const reading = new AbortController()
  const read = listedPinReader(pinOptions, { fallback: call.owner, forced }, (origin) => isOrigin(call, origin))
  /** Why the rest of the list is unreadable. It is thrown after the pins before it are recorded. */
  let failure = undefined as Error | undefined
  const reports = new ProgressReports()

  const refuseLine = (line: number, error: unknown): null => {
    signal.throwIfAborted()
    if (replace === true && dryRun !== true) {
      throw new InvalidRequestError(`nothing was unpinned, because line ${line} is wrong: ${messageOf(error)}`)
    }
    reports.refuse(line, messageOf(error))
    return null
  }

  /** Returns null for a skipped or refused line. Only a path gets a promise, which would slow down other lines. */
  const readLine = ({ text, line, isComplete }: Line): ListedPin | null | Promise<ListedPin | null> => {
    if (replace === true && !isComplete) {
      throw new InvalidRequestError(
        `nothing was unpinned, because the list may be cut off: line ${line} has no line break at its end; if the list is complete, add one`,
      )
    }
    const { refusedCount } = reports
    if (refusedCount >= MAX_REFUSED) {
      throw new InvalidRequestError(
        `line ${line} and all after it were not read, because ${refusedCount} lines before it are wrong; correct the list and repeat the request`,
      )
    }

    try {
      const request = read(text)
      if (request !== null && 'path' in request) {
        return resolve(request)
          .then((cid) => checkOwner({ ...request, cid }, onlyOwner))
          .catch((error: unknown) => refuseLine(line, error))
      }
      if (request !== null) return checkOwner(request, onlyOwner)
      reports.skip()
    } catch (error) {
      refuseLine(line, error)
    }
    return null
  }

  const requests = async function* (): AsyncGenerator<ListedPin & { readonly line: number }> {
    const chunks = bodyChunks({ ...call, signal: AbortSignal.any([signal, reading.signal]) })
    try {
      for await (const lines of readList(chunks)) {
        for (const each of lines) {
          if (isSliceOver()) await pause()
          const result = readLine(each)
          const request = result instanceof Promise ? await result : result
          if (request !== null) yield Object.assign(request, { line: each.line })
        }
      }
    } catch (error) {
      if (replace === true || !(error instanceof InvalidRequestError)) throw error
      failure = error
    }
  }

  try {
    for await (const progress of cluster.pinMany(requests(), options)) {
      for (const { request, reason } of progress.refused) reports.refuse(request.line, reason, request.cid)

      const { recorded, changed, revision, changes, pins, adoption } = progress
      reports.totals = { recorded, changed, revision, ...(adoption && { adoption }) }
      yield { ...reports.take(), ...(changes && { changes }), ...(pins && { pins }) }
    }
  } catch (error) {
    if (reports.hasNews) yield reports.take()
    throw error
  } finally {
    reading.abort()
  }

  if (reports.hasNews) yield reports.take()
  if (failure !== undefined) throw failure
}

/** Collects the refused and the skipped lines for the next report. */
class ProgressReports {
  totals: Omit<PinListProgress, 'refused' | 'skipped'> = { recorded: 0, changed: 0, revision: NO_REVISION }
  /** The number of refused lines in the whole list. */
  refusedCount = 0
  /** Whether a line was refused or skipped since the last report. */
  hasNews = false
  readonly #refused: PinListProgress['refused'][number][] = []
  #skipped = 0

  refuse(line: number, reason: string, cid?: CID): void {
    this.#refused.push({ line, reason, ...(cid && { cid }) })
    this.refusedCount += 1
    this.hasNews = true
  }

  skip(): void {
    this.#skipped += 1
    this.hasNews = true
  }

  /** Returns the totals, and the newly refused lines in the order of the list. */
  take(): PinListProgress {
    this.hasNews = false
    const refused = this.#refused.splice(0).sort((a, b) => a.line - b.line)
    return { ...this.totals, skipped: this.#skipped, refused }
  }
}

function isOrigin({ cluster }: ListCall, origin: string): boolean {
  try {
    cluster.checkPinOptions({ ...DEFAULT_PIN_OPTIONS, origins: [origin] })
    return true
  } catch {
    return false
  }
}

function checkOwner(request: ListedPin, onlyOwner: string | undefined): ListedPin {
  if (onlyOwner === undefined) return request
  if (request.owner === onlyOwner) return restrictOrigins(request)
  throw new InvalidRequestError(
    `only an administrator may import the pins of another owner; to make them your own, add --owner ${onlyOwner || LOCAL_USER}`,
  )
}
