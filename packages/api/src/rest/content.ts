/** Handlers that add and read files. The response to an upload names a root only after its pin is committed. */
import { freeAfterUse } from '@pinset/dag'
import {
  type AddedRoot,
  type CONTENT,
  type QueryOf,
  REFUSED_ADD_OPTIONS,
  unixfsOptionsFromQuery,
} from '@pinset/endpoints'
import {
  type AddedEntry,
  type AddEntry,
  type AddOptions,
  CAR_TYPE,
  DEFAULT_PIN_OPTIONS,
  type ImportOptions,
  InvalidRequestError,
  type PeerGarbage,
  type PeerVerification,
} from '@pinset/interface'
import { buildTree, resolveOptions } from '@pinset/unixfs'

import type { Call, EndpointContext, Handlers } from '../endpoint.ts'
import { contentPathFrom } from '../gateway/content-path.ts'
import { entriesAt } from '../gateway/entries.ts'
import { file, signedFile } from '../gateway/handlers.ts'
import { bodyChunks } from '../upload/body-chunks.ts'
import { entriesFromParts } from '../upload/entries.ts'
import { boundaryOf, multipartParts, type Part } from '../upload/multipart.ts'
import { asOneVersion, type Uploaded } from '../upload/named-upload.ts'
import { createRootPinner } from '../upload/pin-roots.ts'
import { readAhead } from '../upload/read-ahead.ts'
import { checkCanPinFiles } from './readiness.ts'
import { chosenOptions } from './requests.ts'

export const CONTENT_HANDLERS: Handlers<typeof CONTENT> = {
  add(call, context) {
    const { cluster } = context
    const { query } = call
    const isCar = isBareCar(call)
    if (!isCar) boundaryOf(call.headers['content-type'])
    const addOptions = addOptionsFromQuery(isCar ? { ...query, format: 'car' } : query)
    const pinOptions = chosenOptions(call)
    if (pinOptions.mode === 'direct')
      throw new InvalidRequestError(
        'option mode=direct is not supported here: files are always added with all of their blocks',
      )
    const noPin = query['no-pin'] === true
    if (!noPin) {
      checkCanPinFiles(cluster)
      cluster.checkPinOptions({ ...DEFAULT_PIN_OPTIONS, ...pinOptions })
    }
    const add = async function* (): AsyncGenerator<AddedRoot> {
      await using pinRoot = createRootPinner(cluster, call)
      const options = { ...addOptions, onProtected: pinRoot.onProtected, signal: call.signal }
      const name = noPin ? undefined : pinOptions.name
      const entries = asOneVersion(addedFrom(call, context, options), name, addOptions.format === 'car')
      for await (const entry of entries) {
        const emptyBytes = query['allow-empty'] === true ? undefined : entry.emptyBytes
        const isPinned = !noPin && entry.isRoot
        const pinned = isPinned ? await pinRoot({ ...pinOptions, cid: entry.cid }, emptyBytes) : null
        // For a CAR file, IPFS Cluster has the sum of its blocks in the field `bytes`.
        const contentBytes = addOptions.format === 'car' ? entry.dagBytes : entry.contentBytes
        yield { ...entry, contentBytes, allocations: [], ...pinned }
      }
      await pinRoot.finish()
    }
    const headers = { 'x-chunked-output': '1' }
    const items = addOptions.format === 'car' ? readAhead(add()) : add()
    return query['stream-channels'] === false
      ? { kind: 'array', headers, items }
      : { kind: 'lines', headers, items, heartbeat: true }
  },

  has({ query, body, signal }, { cluster }) {
    const ask = async function* (): AsyncGenerator<{ readonly has: readonly boolean[] }> {
      yield { has: await cluster.content.has(body.cids, { blocks: query.blocks, signal }) }
    }
    return { kind: 'lines', items: ask(), heartbeat: true }
  },

  file,
  signedFile,

  list(call, { cluster }) {
    return { kind: 'lines', items: entriesAt(cluster.content, contentPathFrom(call.raw.url ?? ''), call.signal) }
  },

  blocks({ query: { cids = [], pin, 'wait-ms': waitMs = 10_000 }, signal }, { cluster }) {
    const headers = { 'content-type': 'application/octet-stream' }
    return { kind: 'bytes', headers, chunks: cluster.content.blocks(cids, { pin, waitMs, signal }) }
  },

  collectGarbage({ query, signal }, { cluster }) {
    const collect = async function* (): AsyncGenerator<readonly PeerGarbage[]> {
      yield await cluster.collectGarbage({ local: query.local === true, signal })
    }
    return { kind: 'lines', items: collect(), heartbeat: true }
  },

  verifyContent({ query, signal }, { cluster }) {
    const verify = async function* (): AsyncGenerator<readonly PeerVerification[]> {
      yield await cluster.verifyContent(query.cids ?? [], { signal })
    }
    return { kind: 'lines', items: verify(), heartbeat: true }
  },
}

/**
 * Adds the files of an upload.
 *
 * @param options.onlyHash - compute the CIDs, but store nothing.
 * @param entriesOf - may give names to parts without a name.
 */
export async function* addedFrom(
  { headers, raw, signal: whole }: Pick<Call, 'headers' | 'raw' | 'signal'>,
  { cluster, limits }: EndpointContext,
  { onlyHash = false, ...options }: ImportOptions & { readonly onlyHash?: boolean },
  entriesOf: (parts: AsyncIterable<Part>) => AsyncIterable<AddEntry> = entriesFromParts,
): AsyncGenerator<Uploaded> {
  const reading = new AbortController()
  const signal = AbortSignal.any([whole, reading.signal])
  const body = freeAfterUse(bodyChunks(raw, { signal, idleMs: limits.uploadIdleMs, maxBytes: limits.maxUploadBytes }))
  async function* entries(): AsyncGenerator<AddEntry> {
    if (options.format === 'car' && isBareCar({ headers })) return yield { path: '', content: body }
    let isEmpty = true
    const parts = multipartParts(body, boundaryOf(headers['content-type']), { maxParts: limits.maxUploadParts })
    for await (const entry of entriesOf(parts)) {
      isEmpty = false
      yield entry
    }
    if (isEmpty) throw new InvalidRequestError('the upload contains no file; send each file as a part with a filename')
  }
  try {
    const added = onlyHash ? buildTree(entries(), options, () => {}) : cluster.createImportStream(entries(), options)
    for await (const entry of added) yield { ...entry, isRoot: isRoot(entry, options) }
  } finally {
    reading.abort()
  }
}

/** The body is one CAR file, without multipart around it. */
function isBareCar({ headers }: Pick<Call, 'headers'>): boolean {
  return headers['content-type']?.split(';')[0]?.trim().toLowerCase() === CAR_TYPE
}

function isRoot(entry: AddedEntry, options: AddOptions): boolean {
  return options.wrapWithDirectory === true ? entry.path === '' : !entry.path.includes('/')
}

/** Refuses options that this peer does not support, or that exclude each other. */
function addOptionsFromQuery(query: QueryOf<(typeof CONTENT)['add']['query']>): AddOptions {
  for (const [name, reason] of Object.entries(REFUSED_ADD_OPTIONS)) {
    if (query[name as keyof typeof REFUSED_ADD_OPTIONS] === true)
      throw new InvalidRequestError(`option ${name} is not supported: ${reason}`)
  }
  const options = unixfsOptionsFromQuery(query)
  resolveOptions(options)
  if (query.format !== 'car') return options
  if (options.wrapWithDirectory === true)
    throw new InvalidRequestError('a CAR file cannot be put into a directory; leave out wrap-with-directory')
  return { format: 'car' }
}
