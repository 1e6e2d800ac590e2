/** Queries of the DHT. */
import type { KadDHT, QueryEvent } from '@libp2p/kad-dht'
import { MAX_RECORD_BYTES, nameToRoutingKey } from '@pinset/sources'
import type { CID } from 'multiformats/cid'

import type { Provider } from './routing-server.ts'

const MAX_RECORDS = 32
/** Shorter than the wait of the resolver, so that the records of an unfinished query count. */
const RECORDS_MS = 15_000

export async function* findDhtProviders(dht: KadDHT, cid: CID, signal: AbortSignal): AsyncGenerator<Provider> {
  for await (const event of requireResponse(dht.findProviders(cid, { signal }))) {
    if (event.name === 'PROVIDER') {
      yield* event.providers.map(({ id, multiaddrs }) => ({ id: id.toString(), addresses: multiaddrs.map(String) }))
    }
  }
}

/** The different records of an IPNS key, in base64. They are not verified. */
export async function findDhtRecords(dht: KadDHT, name: string, wanted: AbortSignal): Promise<string[]> {
  const limit = new AbortController()
  using _ = setTimeout(() => limit.abort(), RECORDS_MS)
  const signal = AbortSignal.any([wanted, limit.signal])

  const records = new Set<string>()
  for await (const event of requireResponse(dht.get(nameToRoutingKey(name), { signal }))) {
    const bytes = event.name === 'PEER_RESPONSE' ? event.record?.value : undefined
    if (bytes !== undefined && bytes.length <= MAX_RECORD_BYTES) records.add(Buffer.from(bytes).toString('base64'))
    if (records.size === MAX_RECORDS) break
  }
  return [...records]
}

/**
 * Stores an IPNS record in the DHT.
 *
 * @throws {Error} when no node has stored it. The library itself would report a success.
 */
export async function putDhtRecord(dht: KadDHT, name: string, record: Uint8Array, signal: AbortSignal): Promise<void> {
  const events = await Array.fromAsync(requireResponse(dht.put(nameToRoutingKey(name), record, { signal })))
  if (!events.some((event) => event.name === 'PEER_RESPONSE' && event.messageName === 'PUT_VALUE')) {
    throw new Error('no node of the DHT has stored the record')
  }
}

/** A query has failed only if no node has responded. In a large DHT, it is normal to reach the time limit. */
async function* requireResponse(query: AsyncIterable<QueryEvent>): AsyncGenerator<QueryEvent> {
  let hasResponse = false
  try {
    for await (const event of query) {
      hasResponse ||= event.name === 'PEER_RESPONSE'
      yield event
    }
  } catch {
    // The responses so far are the result.
  }
  if (!hasResponse) throw new Error('no node of the DHT responds')
}
