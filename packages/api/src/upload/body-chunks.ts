/**
 * Reads the body of a request, chunk by chunk.
 *
 * - It reads only a little ahead. If the handler does not read, the sender has to wait.
 * - The upload fails when the sender is silent for `uploadIdleMs`.
 * - No listener stays on the stream between two reads, so the server can discard the rest.
 */
import { InvalidRequestError } from '@pinset/interface'

import type { Call } from '../endpoint.ts'
import { TooLargeError } from '../failure.ts'
import { boundaryOf, multipartParts, type Part } from './multipart.ts'

const MAX_AHEAD_BYTES = 1 << 20

/** What the readers of a body need of a call. */
export type BodyCall = Pick<Call, 'headers' | 'raw' | 'settings' | 'signal'>

/**
 * The parts of a multipart body.
 *
 * @throws {InvalidRequestError} when the body has another content type.
 */
export function bodyParts(call: BodyCall, chunks: AsyncIterable<Uint8Array> = bodyChunks(call)): AsyncGenerator<Part> {
  return multipartParts(chunks, boundaryOf(call.headers['content-type']), { maxParts: call.settings.maxUploadParts })
}

/**
 * Joins the chunks of a small body or part.
 *
 * @throws {InvalidRequestError} when the chunks have more than `maxBytes`. Its message is `tooLarge`.
 */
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
    // Copy, because the source may free a chunk when the next one is requested.
    all.push(Buffer.from(chunk))
  }
  return Buffer.concat(all)
}

/**
 * Yields the chunks of the body.
 *
 * @throws {InvalidRequestError} when the body ends early, or the sender is silent for `uploadIdleMs`.
 * @throws {TooLargeError} when the body has more than `maxUploadBytes`.
 */
export async function* bodyChunks(call: BodyCall): AsyncGenerator<Uint8Array> {
  const { raw: stream, settings, signal } = call

  let bytes = 0
  while (!stream.readableEnded) {
    signal.throwIfAborted()
    if (stream.errored !== null || stream.destroyed) {
      throw stream.errored ?? new InvalidRequestError('the upload ended early; repeat it')
    }

    for (const chunk of await readChunks(call)) {
      signal.throwIfAborted()
      bytes += chunk.length
      if (bytes > settings.maxUploadBytes) {
        throw new TooLargeError(`the body is larger than ${settings.maxUploadBytes} bytes`)
      }
      yield chunk
    }
  }
}

/**
 * Reads all chunks that arrive in one turn of the event loop, because a timer and listeners for each chunk are slow.
 * None if the stream has ended or failed.
 */
function readChunks({ raw: stream, settings: { uploadIdleMs }, signal }: BodyCall): Promise<readonly Uint8Array[]> {
  const { promise, resolve, reject } = Promise.withResolvers<readonly Uint8Array[]>()
  const chunks: Uint8Array[] = []
  let bytes = 0

  const finish = (): void => resolve(chunks)
  const onData = (chunk: Uint8Array): void => {
    if (chunks.length === 0) setImmediate(finish)
    chunks.push(chunk)
    bytes += chunk.length
    if (bytes >= MAX_AHEAD_BYTES) stream.pause()
  }
  const onAbort = (): void => reject(signal.reason)
  const onIdle = (): void =>
    reject(new InvalidRequestError(`no data arrived for ${uploadIdleMs} ms; repeat the upload`))

  const timer = setTimeout(onIdle, uploadIdleMs)
  signal.addEventListener('abort', onAbort)
  stream.on('data', onData).on('end', finish).on('close', finish).on('error', finish).resume()

  return promise.finally(() => {
    clearTimeout(timer)
    signal.removeEventListener('abort', onAbort)
    // Do not pause after an abort: the server may have resumed the stream to discard the rest.
    if (!signal.aborted) stream.pause()
    stream.off('data', onData).off('end', finish).off('close', finish).off('error', finish)
  })
}
