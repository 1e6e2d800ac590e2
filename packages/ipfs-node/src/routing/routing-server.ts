/**
 * Asks an HTTP server which nodes have a block.
 *
 * The server is not trusted: at most `MAX_RESPONSE_BYTES` are read, invalid entries are ignored, and redirects are not
 * followed.
 *
 * @see https://specs.ipfs.tech/routing/http-routing-v1/
 */
import { readLines } from '@pinset/model'
import { request } from '@pinset/sources'
import type { CID } from 'multiformats/cid'
import { text as readText } from 'node:stream/consumers'

/** A node that has a block, according to a routing server or the DHT. */
export interface Provider {
  readonly id: string
  readonly addresses: readonly string[]
}

const MAX_RESPONSE_BYTES = 4 << 20
const PROTOCOLS = new Set<unknown>(['transport-bitswap', 'transport-ipfs-gateway-http'])

/**
 * Yields the providers that a server names for a block.
 *
 * @throws {Error} when the server gives no valid response.
 */
export async function* findProviders(server: string, cid: CID, signal: AbortSignal): AsyncGenerator<Provider> {
  const url = new URL(`routing/v1/providers/${cid.toV1().toString()}`, server.endsWith('/') ? server : `${server}/`)
  // With a stream, the first nodes arrive at once. Servers without streams send one JSON document.
  const headers = { accept: 'application/x-ndjson, application/json;q=0.9' }
  using response = await request(url, { headers, allowsPrivate: true, maxBytes: MAX_RESPONSE_BYTES, signal })

  const { status, body } = response
  if (status === 204 || status === 404) return
  if (status >= 300) throw new Error(`HTTP status ${status}`)

  if (response.headers['content-type']?.startsWith('application/x-ndjson') === true) {
    for await (const { text } of readLines(body, { maxCharacters: MAX_RESPONSE_BYTES, toError: Error })) {
      yield* toProvider(parse(text))
    }
  } else {
    const records = parse(await readText(body))?.Providers
    if (Array.isArray(records)) yield* records.flatMap(toProvider)
  }
}

function parse(text: string): { readonly Providers?: unknown } | null {
  try {
    return JSON.parse(text) as { readonly Providers?: unknown } | null
  } catch (cause) {
    throw new Error('the answer is not JSON', { cause })
  }
}

function toProvider(record: unknown): readonly Provider[] {
  const { ID: id, Addrs, Protocols } = (record ?? {}) as Readonly<Record<string, unknown>>
  if (typeof id !== 'string') return []

  const isKnown = !Array.isArray(Protocols) || Protocols.length === 0 || Protocols.some((name) => PROTOCOLS.has(name))
  const addresses = isKnown && Array.isArray(Addrs) ? Addrs.filter((address) => typeof address === 'string') : []
  return [{ id, addresses }]
}
