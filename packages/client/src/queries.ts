/** Turns the options of the client into queries, and reads the headers of responses. */
import { type Options, type PIN_FILTERS, pinOptionsToQuery, type QueryOf, type REST } from '@pinset/endpoints'
import { CorruptError, type ReadOptions, type WriteOptions } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { ResponseHeaders, ClientAddOptions, PinFilters } from './client.ts'

export interface WriteRequest<Query extends Options> {
  readonly query: QueryOf<Query>
  readonly headers: Readonly<Record<string, string>>
  readonly signal: AbortSignal | undefined
}

export function writeRequest<Query extends object>(
  { ifModifiedIndex, idempotencyKey, signal }: WriteOptions,
  query?: Query,
): { readonly query: Query & { 'if-modified-index': number | undefined } } & Omit<WriteRequest<Options>, 'query'> {
  return {
    query: { ...(query ?? ({} as Query)), 'if-modified-index': ifModifiedIndex },
    headers: idempotencyKey === undefined ? {} : { 'idempotency-key': idempotencyKey },
    signal,
  }
}

export function contentPath(cid: CID, path = ''): { readonly '*': string } {
  return { '*': `${cid.toString()}/${path}` }
}

export function filterQuery({
  name,
  search,
  allocation,
  metadata,
  after,
  ...options
}: ReadOptions & PinFilters): QueryOf<typeof PIN_FILTERS> & ReturnType<typeof readQuery> {
  return { ...readQuery(options), name, search, allocation, 'meta-*': metadata, after }
}

export function readQuery({ minRevision, consistency }: ReadOptions): {
  readonly 'min-revision': number | undefined
  readonly consistency: 'local' | 'linearizable' | undefined
} {
  return { 'min-revision': minRevision, consistency }
}

export function addQuery(options: ClientAddOptions): QueryOf<(typeof REST)['add']['query']> {
  return {
    ...pinOptionsToQuery(options.pin ?? {}),
    'wrap-with-directory': options.wrapWithDirectory,
    'cid-version': options.cidVersion,
    'raw-leaves': options.rawLeaves,
    chunker: options.chunker,
    layout: options.layout,
    hash: options.hash,
    'preserve-mtime': options.preserveMtime,
    'preserve-mode': options.preserveMode,
    'no-pin': options.noPin,
    'keep-name': options.keepName,
    format: options.format,
  }
}

/** IPFS Cluster does not send this header. The revision is then 0. */
export function committed(headers: ResponseHeaders): { readonly revision: number } {
  return { revision: integerOf(headers, 'x-pinset-revision') }
}

export function integerOf(headers: ResponseHeaders, name: string): number {
  const value = Number(headers.get(name) ?? 0)
  if (!Number.isSafeInteger(value))
    throw new CorruptError(`header ${name} is not an integer: ${String(headers.get(name))}`)
  return value
}
