/**
 * Reads the query of a request as IPFS Cluster does: the first of several equal names counts, and an empty value means
 * that the option is missing.
 */
import type { Options, Parameter, RouteDefinition } from '@pinset/endpoints'
import { InvalidRequestError, messageOf } from '@pinset/interface'

import type { Call } from '../endpoint.ts'

const MAX_OPTIONS = 256

/**
 * Returns the options in a query, by the names of their properties.
 *
 * @throws {InvalidRequestError} when a value is malformed, or an option is unknown and `ignoresUnknown` is false. An
 *   ignored filter or limit would make the response wrong.
 */
export function parseQuery(text: string, route: RouteDefinition, ignoresUnknown: boolean): Call['query'] {
  if (text === '') return {}
  if (text.split('&', MAX_OPTIONS + 1).length > MAX_OPTIONS) {
    throw new InvalidRequestError(`more than ${MAX_OPTIONS} options in the query`)
  }

  const query: Record<string, unknown> = {}
  const metadata: [string, string][] = []
  const { query: known } = route

  for (const [name, value] of new URLSearchParams(text)) {
    if (name.startsWith('meta-') && name !== 'meta-' && Object.hasOwn(known, 'meta-*')) {
      metadata.unshift([name.slice('meta-'.length), value])
    } else if (name === 'dry-run' && value === '') {
      // If this counted as missing, the request would make the real change.
      throw new InvalidRequestError('option dry-run needs a value; write dry-run=true')
    } else if (value !== '') {
      const property = route.properties.get(name)
      if (property !== undefined && !Object.hasOwn(query, property)) query[property] = read(name, known, value)
      else if (property === undefined && !ignoresUnknown) throw unknownOption(name, route)
    }
  }

  if (metadata.length > 0) query['metadata'] = Object.fromEntries(metadata)
  return query
}

function read(name: string, known: Options, text: string): unknown {
  const option = known[name] as Parameter<unknown>
  let value: unknown
  try {
    value = option.read(text)
  } catch (error) {
    throw new InvalidRequestError(`option ${name} is invalid: ${messageOf(error)}`, { cause: error })
  }

  if (value !== true || option.refusal === undefined) return value
  throw new InvalidRequestError(`option ${name} is not supported: ${option.refusal}`)
}

function unknownOption(name: string, { method, path, query }: RouteDefinition): InvalidRequestError {
  const known = Object.keys(query).join(', ') || 'none'
  return new InvalidRequestError(
    `there is no option ${JSON.stringify(name.slice(0, 80))}; ${method} ${path} takes ${known}`,
  )
}
