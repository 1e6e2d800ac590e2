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
 * @throws {SourceError} when a request fails, a page is malformed, or there are too many pins. At the end, when the
 *   pages have fewer pins than the service counts.
 */
export async function* readPages(server: Server): AsyncGenerator<Uint8Array> {
  const seen = new Set<string>()
  let expected: number | undefined
  /** The queries to try, until one brings a new pin. */
  let queries = [FIRST_PAGE]

  for (let query = queries.shift(); query !== undefined; query = queries.shift()) {
    const { count, results } = await readPage(server, query)
    expected ??= count

    const lines: string[] = []
    for (const result of results) {
      const id = hash('sha256', JSON.stringify(readField(result, 'requestid') ?? result), 'binary')
      if (!seen.has(id)) lines.push(`${JSON.stringify(result)}\n`)
      seen.add(id)
    }
    if (seen.size > MAX_PINS) throw new SourceError(`${server.name} has more than ${countText(MAX_PINS, 'pin')}`)
    if (lines.length === 0) continue

    yield Buffer.from(lines.join(''))
    queries = listNextQueries(results)
  }

  if (expected !== undefined && seen.size < expected) {
    throw new SourceError(
      `${server.name} counts ${countText(expected, 'pin')}, but its pages have only ${seen.size}. If no pins were removed there meanwhile, use an export of this service; for IPFS Cluster, use its REST API (port 9094)`,
    )
  }
}

async function readPage(server: Server, query: string): Promise<{ count: number; results: readonly unknown[] }> {
  const page = await server.json(query, MAX_PAGE_BYTES)
  const count = page['count']
  const results = page['results'] ?? []
  if (typeof count !== 'number' || !Array.isArray(results)) {
    throw new SourceError(`${server.name} has sent something else than a page of pins`)
  }

  return { count, results }
}

/** The first query includes the time of the oldest pin of a page, and the second query begins before it. */
function listNextQueries(results: readonly unknown[]): string[] {
  const oldest = results
    .map((result) => readField(result, 'created'))
    .findLast((created): created is string => typeof created === 'string' && Date.parse(created) > 0)
  if (oldest === undefined) return []

  const times = [new Date(Date.parse(oldest) + 1).toISOString(), oldest]
  return times.map((time) => `${FIRST_PAGE}&before=${encodeURIComponent(time)}`)
}

function readField(result: unknown, name: string): unknown {
  return (Object(result) as Record<string, unknown>)[name]
}
