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

/** @param pinOptions - apply to all pins. */
export async function* pinList(
  call: ListCall,
  pinOptions: Partial<PinOptions>,
  resolve: (line: ListedPath) => Promise<CID>,
): AsyncGenerator<PinListProgress> {
  const { cluster, actor, onlyOwner, signal } = call
  const { adopt, cids, merge, replace, dryRun, unchangedSince, owner: forced } = call.query
  const options = { actor, signal, unchangedSince, merge, replace, dryRun, adopt, cids, onlyOwner }
  const reading = new AbortController()
  const read = listedPinReader(pinOptions, { fallback: call.owner, forced }, (origin) => isOrigin(call, origin))
  /** Why the rest of the list is unreadable. It is thrown after the pins before it are recorded. */
  let failure = undefined as Error | undefined
  let refused: PinListProgress['refused'][number][] = []
  let refusedCount = 0
  let last: Omit<PinListProgress, 'refused' | 'skipped'> = { recorded: 0, changed: 0, revision: 0 }
  let skipped = 0
  let hasNews = false
  const refuse = (line: number, reason: string, cid?: CID): void => {
    refused.push({ line, reason, ...(cid === undefined ? {} : { cid }) })
    refusedCount += 1
    hasNews = true
  }
  const refuseLine = (line: number, error: unknown): null => {
    signal.throwIfAborted()
    if (replace === true && dryRun !== true) {
      throw new InvalidRequestError(`nothing was unpinned, because line ${line} is wrong: ${messageOf(error)}`)
    }
    refuse(line, messageOf(error))
    return null
  }
  /**
   * @returns null if the line is skipped or refused. Only a path needs a promise, which would slow down other lines.
   */
  const readLine = ({ text, line, isComplete }: Line): ListedPin | null | Promise<ListedPin | null> => {
    if (replace === true && !isComplete) {
      throw new InvalidRequestError(
        `nothing was unpinned, because the list may be cut off: line ${line} has no line break at its end; if the list is complete, add one`,
      )
    }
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
      skipped += 1
      hasNews = true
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
      const { recorded, changed, revision, changes, pins, adoption } = progress
      last = { recorded, changed, revision, ...(adoption && { adoption }) }
      yield { ...report(), ...(changes && { changes }), ...(pins && { pins }) }
    }
  } catch (error) {
    if (hasNews) yield report()
    throw error
  } finally {
    reading.abort()
  }
  if (hasNews) yield report()
  if (failure !== undefined) throw failure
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
