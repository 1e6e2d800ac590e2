/** Reads the options and arguments of Kubo's commands. Kubo ignores an option that it does not know; the proxy refuses it. */
import { DURATION, FLAG, type QueryOf, type RouteDefinition, TEXT } from '@pinset/endpoints'

import type { Call, Endpoint, EndpointContext } from '../endpoint.ts'
import { parseQuery } from '../server/query.ts'
import { bodyChunks } from '../upload/body-chunks.ts'
import { bodyArguments } from './body-arguments.ts'
import { createCidFormat, type FormatCid } from './cid-base.ts'
import { effectiveOptions } from './kubo-options.ts'

export const API_PATH = '/api/v0/'
const MAX_TIMER_MS = 2 ** 31 - 1

/** Options of all commands. `offline` forbids the search for blocks. */
export const GLOBAL_OPTIONS = { 'cid-base': TEXT, 'upgrade-cidv0-in-output': FLAG, offline: FLAG, timeout: DURATION }

type GlobalQuery = QueryOf<typeof GLOBAL_OPTIONS>

/** Gives the handler of the endpoint its options as Kubo reads them, and a signal that ends at the option `timeout`. */
export function withKuboOptions(endpoint: Endpoint): Endpoint {
  const { route } = endpoint
  return {
    route,
    handle(call, context) {
      const options = [...effectiveOptions(commandOf(route), searchOf(call))]
      // In Kubo, a flag without a value is on.
      const search = new URLSearchParams(
        options.map(([name, value]): [string, string] => [name, value || valueOfBare(route, name)]),
      )
      const query: GlobalQuery = parseQuery(search.toString(), route, false)
      cidFormatOf({ query })
      const { timeout } = query
      const limit = timeout === undefined ? [] : [AbortSignal.timeout(Math.min(Math.max(timeout, 0), MAX_TIMER_MS))]
      return endpoint.handle({ ...call, query, signal: AbortSignal.any([call.signal, ...limit]) }, context)
    },
  }
}

function valueOfBare({ query }: RouteDefinition, name: string): string {
  const isText = Object.hasOwn(query, name) && query[name]?.schema.safeParse('true').data !== true
  return isText ? '' : 'true'
}

/** The name of a command, such as `pin/add`. */
export function commandOf({ path }: RouteDefinition): string {
  return path.slice(API_PATH.length)
}

/** @throws {InvalidRequestError} for an unknown `cid-base`. */
export function cidFormatOf({ query }: { readonly query: GlobalQuery }): FormatCid {
  return createCidFormat(query['cid-base'], query['upgrade-cidv0-in-output'])
}

export function searchOf({ raw: { url = '' } }: Pick<Call, 'raw'>): URLSearchParams {
  return new URLSearchParams(url.includes('?') ? url.slice(url.indexOf('?')) : '')
}

/** The arguments in the URL, and then those in the body. */
export async function argumentsOf(
  call: Pick<Call, 'headers' | 'raw' | 'signal'>,
  { limits }: EndpointContext,
): Promise<readonly string[]> {
  const { headers, raw, signal } = call
  const body = bodyChunks(raw, { signal, idleMs: limits.uploadIdleMs, maxBytes: limits.maxUploadBytes })
  return [...searchOf(call).getAll('arg'), ...(await bodyArguments(body, headers['content-type']))]
}
