/**
 * Reads all pages of an IPFS Pinning Service API:
 * https://ipfs.github.io/pinning-services-api-spec/#section/Pagination-and-filtering.
 */
import { SourceError } from '@pinset/interface'
import { countText } from '@pinset/model'
import { hash } from 'node:crypto'

import type { Server } from './server.ts'

const FIRST_PAGE = 'GET /pins?limit=1000&status=queued,pinning,pinned,failed'
const MAX_PINS = 10_000_000
const MAX_PAGE_BYTES = 4 << 20

/**
 * Yields each `PinStatus` once, as a line of JSON.
 *
 * The specification wants a different time for each pin, but pins of a bulk import often share one. So each page
 * overlaps the one before.
 *
 * @throws {SourceError} at the end, if the pages have fewer pins than the service counts.
 */
export async function* readPages(server: Server): AsyncGenerator<Uint8Array> {
  const seen = new Set<string>()
  let expected: number | undefined
  /** The queries to try, until one brings a new pin. */
  let queries = ['']
  for (let query = queries.shift(); query !== undefined; query = queries.shift()) {
    const { count, results = null } = await server.json(FIRST_PAGE + query, MAX_PAGE_BYTES)
    if (typeof count !== 'number' || !(results === null || Array.isArray(results))) {
      throw new SourceError(`${server.name} has sent something else than a page of pins`)
    }
    expected ??= count
    let lines = ''
    let oldest = ''
    for (const result of results ?? []) {
      const { requestid, created } = Object(result) as Record<string, unknown>
      const id = hash('sha256', JSON.stringify(requestid ?? result), 'binary')
      if (!seen.has(id)) lines += `${JSON.stringify(result)}\n`
      seen.add(id)
      if (typeof created === 'string' && Date.parse(created) > 0) oldest = created
    }
    if (seen.size > MAX_PINS) throw new SourceError(`${server.name} has more than ${countText(MAX_PINS, 'pin')}`)
    if (lines === '') continue
    yield Buffer.from(lines)
    const times = oldest === '' ? [] : [new Date(Date.parse(oldest) + 1).toISOString(), oldest]
    queries = times.map((time) => `&before=${encodeURIComponent(time)}`)
  }
  if (expected !== undefined && seen.size < expected) {
    throw new SourceError(
      `${server.name} counts ${countText(expected, 'pin')}, but its pages have only ${seen.size}. If no pins were removed there meanwhile, use an export of this service; for IPFS Cluster, use its REST API (port 9094)`,
    )
  }
}
