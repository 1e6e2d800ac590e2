/**
 * Reads the body of a request, chunk by chunk.
 *
 * - It reads nothing ahead. If the handler does not read, the sender has to wait.
 * - The upload fails when the sender is silent for `uploadIdleMs`.
 * - No listener stays on the stream between two reads, so the server can discard the rest.
 */
import { InvalidRequestError } from '@pinset/interface'
import type { Readable } from 'node:stream'

import type { Call } from '../endpoint.ts'
import { TooLargeError } from '../failure.ts'
import { boundaryOf, multipartParts, type Part } from './multipart.ts'

/** What the readers of a body need of a call. */
export type BodyCall = Pick<Call, 'headers' | 'raw' | 'settings' | 'signal'>

/** The parts of a multipart body. @throws {InvalidRequestError} for another content type. */
export function bodyParts(call: BodyCall, chunks: AsyncIterable<Uint8Array> = bodyChunks(call)): AsyncGenerator<Part> {
  return multipartParts(chunks, boundaryOf(call.headers['content-type']), { maxParts: call.settings.maxUploadParts })
}

/** Joins the chunks of a small body or part. @throws {InvalidRequestError} with `tooLarge` for more than `maxBytes`. */
export async function readWhole(
  chunks: AsyncIterable<Uint8Array>,
  maxBytes: number,
  tooLarge: string,
): Promise<Buffer> {
  const all: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of chunks) {
    bytes += chunk.length
    if (bytes > maxBytes) throw new InvalidRequestError(tooLarge)
    all.push(chunk)
  }
  return Buffer.concat(all)
}

export async function* bodyChunks({ raw: stream, settings, signal }: BodyCall): AsyncGenerator<Uint8Array> {
  const { maxUploadBytes: maxBytes, uploadIdleMs: idleMs } = settings
  let bytes = 0
  for (;;) {
    signal.throwIfAborted()
    const chunk = stream.read() as Uint8Array | null
    if (chunk !== null) {
      bytes += chunk.length
      if (bytes > maxBytes) throw new TooLargeError(`the body is larger than ${maxBytes} bytes`)
      yield chunk
    } else if (stream.readableEnded) {
      return
    } else if (stream.errored !== null || stream.destroyed) {
      throw stream.errored ?? new InvalidRequestError('the upload ended early; repeat it')
    } else {
      await moreOf(stream, idleMs, signal)
    }
  }
}

/** Resolves when there is more data, or the stream has ended or failed. */
function moreOf(stream: Readable, idleMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const settle = (act: () => void): void => {
      clearTimeout(timer)
      for (const event of ['readable', 'end', 'close']) stream.off(event, changed)
      stream.off('error', failed)
      signal.removeEventListener('abort', aborted)
      act()
    }
    const changed = (): void => settle(resolve)
    const failed = (error: Error): void => settle(() => reject(error))
    const aborted = (): void => settle(() => reject(signal.reason as Error))
    const timer = setTimeout(() => {
      settle(() => reject(new InvalidRequestError(`no data arrived for ${idleMs} ms; repeat the upload`)))
    }, idleMs)
    for (const event of ['readable', 'end', 'close']) stream.on(event, changed)
    stream.on('error', failed)
    signal.addEventListener('abort', aborted)
  })
}
