/** A write with the header `Idempotency-Key` takes effect once, or is refused. */
import type { RouteDefinition } from '@pinset/endpoints'
import { InvalidRequestError } from '@pinset/interface'

import type { Call } from '../endpoint.ts'
import { effectOf } from '../failure.ts'

const UUID_V7 = /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/iu

/**
 * Returns the key of a write. A read ignores the header, because it is safe to repeat.
 *
 * @throws {InvalidRequestError} when the key is malformed, or the route does not declare it for these options.
 */
export function readIdempotencyKey(
  route: RouteDefinition,
  { 'idempotency-key': key }: Call['headers'],
  query: Call['query'],
): string | undefined {
  if (key === undefined || effectOf(route) === 'read') return undefined
  if (route.idempotencyKey === undefined) throw notSupported(`by ${route.method} ${route.path}`)

  const option = route.idempotencyKey.exceptWith.find((name) => (route.properties.get(name) ?? name) in query)
  if (option !== undefined) throw notSupported(`with the option ${option}`)

  if (typeof key !== 'string' || !UUID_V7.test(key)) {
    throw new InvalidRequestError('header Idempotency-Key is invalid; it takes a UUID of version 7')
  }
  return key.toLowerCase()
}

function notSupported(where: string): InvalidRequestError {
  return new InvalidRequestError(
    `header Idempotency-Key is not supported ${where}, so nothing was changed. Leave it out; if you then get no response, check the current state before you repeat the request`,
  )
}
