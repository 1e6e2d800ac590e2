/** Turns the options of the client into queries, and reads the headers of responses. */
import {
  cidFromText,
  type Options,
  type PIN_FILTERS,
  pinOptionsToQuery,
  type QueryOf,
  type REST,
  versionOptionsToQuery,
} from '@pinset/endpoints'
import { CorruptError, type ReadOptions, type WriteOptions } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { CidInput, ClientAddOptions, ResponseHeaders, PinFilters } from './options.ts'

type ReadQuery = QueryOf<(typeof REST)['getPin']['query']>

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

/** @throws {InvalidRequestError} when a string is not a CID. */
export function toCid(cid: CidInput): CID {
  return typeof cid === 'string' ? cidFromText(cid) : cid
}

export function contentPath(cid: CidInput, path = ''): { readonly '*': string } {
  return { '*': `${toCid(cid).toString()}/${path}` }
}

export function filterQuery(options: ReadOptions & PinFilters): QueryOf<typeof PIN_FILTERS> & ReadQuery {
  const { name, search, allocation, metadata } = options
  const after = options.after === undefined ? undefined : toCid(options.after)
  return { ...readQuery(options), name, search, allocation, 'meta-*': metadata, after }
}

export function readQuery({ minRevision, consistency }: ReadOptions): ReadQuery {
  return { 'min-revision': minRevision, consistency }
}

export function addQuery(options: ClientAddOptions): QueryOf<(typeof REST)['add']['query']> {
  return {
    ...pinOptionsToQuery(options.pin ?? {}),
    ...versionOptionsToQuery(options.pin ?? {}),
    'wrap-with-directory': options.wrapWithDirectory,
    'cid-version': options.cidVersion,
    'raw-leaves': options.rawLeaves,
    chunker: options.chunker,
    layout: options.layout,
    hash: options.hash,
    'preserve-mtime': options.preserveMtime,
    'preserve-mode': options.preserveMode,
    profile: options.profile,
    'max-file-links': options.maxFileLinks,
    'max-directory-links': options.maxDirectoryLinks,
    'max-hamt-fanout': options.maxHamtFanout,
    'empty-dirs': options.emptyDirectories,
    'allow-empty': options.allowEmpty,
    'no-pin': options.noPin,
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
