/** Finds the endpoint of a request. A fixed name wins over a parameter: `recover` in `/pins/recover` is not a CID. */
import { PATH_PARAMETERS } from '@pinset/endpoints'
import { InvalidRequestError } from '@pinset/interface'

import type { Call, Endpoint } from '../endpoint.ts'

interface Route {
  readonly endpoint: Endpoint
  readonly segments: readonly string[]
}

export interface Found {
  /** Undefined if the path has no endpoint for this method. */
  readonly endpoint: Endpoint | undefined
  /** Reads the parameters in the path. @throws {InvalidRequestError} */
  readonly params: () => Call['params']
  /** Methods of the endpoints at this path. Empty: there is no such path. */
  readonly allowed: readonly string[]
}

export function endpointFinder(endpoints: readonly Endpoint[]): (method: string, url: string) => Found {
  const all = endpoints.map((endpoint) => ({ endpoint, segments: segmentsOf(endpoint.route.path) }))
  const byFirstSegment = Map.groupBy(
    all.toSorted((a, b) => rank(a) - rank(b)),
    ({ segments }) => segments[0] ?? '',
  )
  return (method, url) => {
    const end = url.indexOf('?')
    const path = segmentsOf(end === -1 ? url : url.slice(0, end))
    const fitting = byFirstSegment.get(path[0] ?? '')?.filter((route) => fits(route, path)) ?? []
    const found = fitting.find(({ endpoint }) => endpoint.route.method === (method === 'HEAD' ? 'GET' : method))
    if (found !== undefined) return { endpoint: found.endpoint, params: () => paramsOf(found, path), allowed: [] }
    const methods = fitting.map(({ endpoint }) => endpoint.route.method)
    const allowed = methods.flatMap((each) => (each === 'GET' ? ['GET', 'HEAD'] : [each]))
    return { endpoint: undefined, params: () => ({}), allowed: [...new Set(allowed)] }
  }
}

function rank({ segments }: Route): number {
  return segments[1] === undefined || /^[:*]/u.test(segments[1]) ? 1 : 0
}

/** Ignores a slash at the end. */
function segmentsOf(path: string): readonly string[] {
  const segments = path.split('/').slice(1)
  if (segments.length > 1 && segments.at(-1) === '') segments.pop()
  return segments
}

function fits({ segments }: Route, path: readonly string[]): boolean {
  const hasRest = segments.at(-1) === '*'
  if (hasRest ? path.length < segments.length : path.length !== segments.length) return false
  return segments.every((segment, place) => segment === path[place] || segment === '*' || segment.startsWith(':'))
}

function paramsOf({ segments }: Route, path: readonly string[]): Call['params'] {
  const params: Record<string, unknown> = {}
  for (const [place, segment] of segments.entries()) {
    if (segment === '*') params['*'] = decodedPart(path.slice(place).join('/'))
    else if (segment.startsWith(':')) {
      const name = segment.slice(1) as keyof typeof PATH_PARAMETERS
      params[name] = PATH_PARAMETERS[name].read(decodedPart(path[place] ?? ''))
    }
  }
  return params
}

/** @throws {InvalidRequestError} for a wrong `%`. */
export function decodedPart(text: string): string {
  if (!text.includes('%')) return text
  try {
    return decodeURIComponent(text)
  } catch {
    throw new InvalidRequestError(`${JSON.stringify(text.slice(0, 80))} is not part of a URL; write % as %25`)
  }
}
