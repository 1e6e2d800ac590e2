/** Reads the query of a request as IPFS Cluster does: the first of several equal names counts, and an empty value means that the option is missing. */
import type { RouteDefinition } from '@pinset/endpoints'
import { InvalidRequestError, messageOf } from '@pinset/interface'

import type { Call } from '../endpoint.ts'

const MAX_OPTIONS = 256

/** @throws {InvalidRequestError} for an unknown option, unless they are ignored. If a filter or limit were ignored, the response would be wrong. */
export function parseQuery(text: string, route: RouteDefinition, ignoresUnknown: boolean): Call['query'] {
  if (text === '') return {}
  if (text.split('&', MAX_OPTIONS + 1).length > MAX_OPTIONS)
    throw new InvalidRequestError(`more than ${MAX_OPTIONS} options in the query`)
  const query: Record<string, unknown> = {}
  const metadata: [string, string][] = []
  const { query: known } = route
  for (const [name, value] of new URLSearchParams(text)) {
    if (name.startsWith('meta-') && name !== 'meta-' && Object.hasOwn(known, 'meta-*')) {
      metadata.unshift([name.slice('meta-'.length), value])
    } else if (value !== '' && !Object.hasOwn(query, name)) {
      const parameter = Object.hasOwn(known, name) ? known[name] : undefined
      if (parameter !== undefined) query[name] = read(name, () => parameter.read(value))
      else if (!ignoresUnknown) throw unknownOption(name, route)
    }
  }
  if (metadata.length > 0) query['meta-*'] = Object.fromEntries(metadata)
  return query
}

function read(name: string, parse: () => unknown): unknown {
  try {
    return parse()
  } catch (error) {
    throw new InvalidRequestError(`option ${name} is invalid: ${messageOf(error)}`, { cause: error })
  }
}

function unknownOption(name: string, { method, path, query }: RouteDefinition): InvalidRequestError {
  const known = Object.keys(query).join(', ') || 'none'
  return new InvalidRequestError(
    `there is no option ${JSON.stringify(name.slice(0, 80))}; ${method} ${path} takes ${known}`,
  )
}
