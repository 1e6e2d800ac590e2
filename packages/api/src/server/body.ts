/** Reads the JSON body of a request. */
import type { Json } from '@pinset/endpoints'
import { InvalidRequestError, messageOf } from '@pinset/interface'
import type { IncomingMessage } from 'node:http'

import { type BodyInit, bodyChunks } from '../upload/body-chunks.ts'

/** @throws {TooLargeError | InvalidRequestError} */
export async function readBody<Value>(request: IncomingMessage, format: Json<Value>, init: BodyInit): Promise<Value> {
  const chunks: Uint8Array[] = []
  for await (const chunk of bodyChunks(request, init)) chunks.push(chunk)
  const body = parsed(Buffer.concat(chunks).toString())
  try {
    return format.read(body)
  } catch (error) {
    throw new InvalidRequestError(`the body is wrong: ${messageOf(error)}`, { cause: error })
  }
}

function parsed(text: string): unknown {
  if (text === '') return undefined
  try {
    return JSON.parse(text)
  } catch {
    throw new InvalidRequestError('the body is not JSON')
  }
}
