/** Gets IPNS records from routing servers and gateways, and sends records to routing servers. */
import { messageOf } from '@pinset/interface'
import { buffer } from 'node:stream/consumers'

import { Backoff } from '../network/backoff.ts'
import { request } from '../network/http.ts'
import { MAX_RECORD_BYTES, type RecordSource, type RecordStore } from './records.ts'

/** The media type of a signed IPNS record. */
export const RECORD_TYPE = 'application/vnd.ipfs.ipns-record'

/**
 * Returns the store of a routing server. Searches for providers have their own backoff, because a server may know
 * providers and no names.
 */
export function createRoutingSource(server: string): RecordStore {
  const source = createSource(server, 'routing', true)
  const backoff = new Backoff()

  const find: RecordSource['find'] = async (name, signal) => {
    if (backoff.isPaused) throw new Error(backoff.problem)

    const records = await source.find(name, signal).catch((err: Error) => {
      if (!signal.aborted || err.name === 'TimeoutError') backoff.noteFailure(messageOf(err))
      throw err
    })
    backoff.noteSuccess()
    return records
  }

  const put: RecordStore['put'] = async ({ name, bytes: body }, signal) => {
    const url = new URL(server.replace(/\/?$/u, `/routing/v1/ipns/${name}`))
    const headers = { 'content-type': RECORD_TYPE }
    using response = await request(url, { method: 'PUT', headers, body, allowsPrivate: true, maxBytes: 0, signal })
    if (response.status >= 300) throw new Error(`HTTP status ${response.status}`)
  }

  return { ...source, find, put }
}

/**
 * Returns the source for the URL of a routing server or a gateway.
 *
 * @param onHeaders - called for each response, also for an error.
 */
export function createSource(
  server: string,
  kind: 'routing' | 'gateway',
  allowsPrivate: boolean,
  onHeaders?: (headers: Readonly<Record<string, unknown>>) => void,
): RecordSource {
  const base = new URL(server.replace(/\/?$/u, '/'))
  // For a missing record, Kubo sends a text: with the status 200 as a routing server, and with 500 as a gateway.
  const missingStatus = kind === 'routing' ? 200 : 500
  const options = { headers: { accept: RECORD_TYPE }, allowsPrivate, maxBytes: MAX_RECORD_BYTES }

  const find: RecordSource['find'] = async (name, signal) => {
    const path = kind === 'routing' ? `routing/v1/ipns/${name}` : `ipns/${name}?format=ipns-record`
    using response = await request(new URL(path, base), { ...options, signal })
    const { status, headers, body } = response
    onHeaders?.(headers)

    if (status === 200 && headers['content-type']?.startsWith(RECORD_TYPE) === true) return [await buffer(body)]
    if (status === 404 || status === missingStatus) return []
    throw new Error(`HTTP status ${status} without a record`)
  }

  return { label: base.host, find }
}
